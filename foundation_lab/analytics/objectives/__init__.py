"""Which settings meet which objectives, for runs, sweeps, gates and comparisons.

Start with `table`, which combines the verdicts of runs. `display` lays it out, and `frame` gives
its numbers. Nothing is judged here: `analytics.objectives.slos.checks` supplies the verdicts.
"""
