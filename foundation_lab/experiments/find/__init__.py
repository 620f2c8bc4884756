"""`lab.find`, which searches for the first value of a parameter that meets some limits.

Start with `api`. `plot` draws the values that it tried.
"""
