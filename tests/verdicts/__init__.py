"""Random systems test the verdicts.

`systems` draws a system from a number, with `teams` of agents and planted `defects`. The `oracle`
reads from the raw events what happened. `judging` and `comparing` give a `case` to each entry
point, and hold its verdicts against the oracle. Start with `test_random_systems`.
"""
