"""Records the events of a real application, for `lab.record`.

Start with `run`, which joins a `bus`, a `recorder` and the `sampling` of metrics. `runs` is what
the user's block receives.
"""
