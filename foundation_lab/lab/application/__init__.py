"""Records the events of a real application for `lab.record`.

Start with `run`, which wires the other modules together.

- `bus`: selects the application's events and timestamps them.
- `recorder`: stores them without failing or stalling the application.
- `sampling`: samples the application's metrics.
- `runs`: the object that the user's ``with`` block receives.
- `autosave`: keeps the `out` folder up to date, with `model_snapshots` and `termination`.
"""
