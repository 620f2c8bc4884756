"""Analyses of call trees: where time is spent, and what depends on what.

Start with `call_trees`.

- `workers`: breaks down how the workers of a server spend their time.
- `request_causes`: explains the outcome of one request.
- `joins`: pairs up related events, and follows their causes and effects.
- `recordings`: wraps a user's dataframe of calls as a recording.
- `periods`: detects resampled dataframes, whose rows must not be counted as calls.
"""
