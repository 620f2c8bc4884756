"""Random systems test the verdicts.

`systems` draws a system from a number, with `teams` of agents and planted `defects`; so does
`mild_systems`. The `oracle` reads from the raw events what happened. `judging` and `comparing` give
a `case` to each entry point, and hold its verdicts against the oracle. `tables` does the same for
each field of its tables. Start with `test_random_systems`.

These tests use only public names. `tests/reporting/random_systems` has those that need internals.
"""
