"""`lab.fault_sweep(schedules=...)`, which looks for one or more faults that break a rule.

Start with `search`.

- `menu`: the kinds of fault that a model can take, and where.
- `habits`: draws the faults of one run.
- `attempt`: makes one run on a worker, and returns only what it broke.
- `hits`, `coverage`: what the search has found, and what it has tried.
- `result`: the result, with its sentences and its chart.
"""
