"""Trials, which name one run of a test so that it can be replayed.

Start with `trial`: a seed, a jitter and one of the `schedules`, under which an `exploration` runs.
The race search adds the `points` at which it disturbed the run.
"""
