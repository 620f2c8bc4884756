"""Models that can be rerun: scenarios and model functions.

Start with `source`, which makes a `scenario` or a `function` of what the user passed.

- `environments`: calls a function once, and records the SimPy environment that it may return.
- `files`: imports the function named by a string such as ``model.py:shop``.
- `stored`: attaches a model function to a saved run.
- `edits`: detects edits to the variables and helpers that the function uses.
- `carried_state`: keeps a run from inheriting what earlier runs left in those variables.
- `redefinitions`: detects that the function's name now refers to different code.
"""
