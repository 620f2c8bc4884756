"""The limits that requests waited for, and the length of each wait.

Start with `workers`. For sampled traces, `sampling` and `histograms` take its place.
"""
