"""The tables of a run.

`frames` has `Recording.periods`, `Recording.errors` and the like. `streams` has the metrics of each
stream as notebooks, reports, workbooks and terminals display them.
"""
