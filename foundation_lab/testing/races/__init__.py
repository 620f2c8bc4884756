"""Searches for race conditions by rerunning a test with disturbances that can occur in production.

Start with `search`.

- `run`: one disturbed run.
- `guidance`: chooses the next run.
- `failures`: tells failures apart, so that the search can shrink and group them.
- `controls`: control runs, which separate real races from assumptions in the test.
- `failure_trace`: describes a failure.
- `item_search`, `pytest_rounds`, `pacing`, `summary`: run the search for ``pytest --lab-search``.

Disturbances are defined in `loops` for event loops, in `threads` and `tracing` for threads, and in
`orders` for simulated processes. The network supplies its own; see
`foundation_lab.simulation.disturbances`.
"""
