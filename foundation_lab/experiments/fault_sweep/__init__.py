"""`lab.fault_sweep`, which tries every fault on every component and finds how long it must last.

Start with `api`, then read `search`.

- `session`: what both kinds of search share, up to the runs without a fault.
- `schedules`: the other kind, which tries random sequences of faults.
- `cells`: chooses the faults, their targets and their times.
- `criteria`: judges one run by the model's limits and monitors, which gives a `trial`.
- `baseline`: checks the model without faults.
- `search`: bisects the duration of one fault on one target.
- `runner`: makes the runs that the searches ask for, on the workers of a sweep.
- `result`, `wording`, `plot`: the result, its sentences and its charts.
- `regression`, `script`: the test that repeats a finding, and its code.
- `meter`: the progress.
"""
