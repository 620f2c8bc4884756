"""Turns what users pass to a function into a recording, or into one of its requests.

Start with `opening`. `frame_logs` decides whether a dataframe is a log, and `ids` completes the
prefix of an id.
"""
