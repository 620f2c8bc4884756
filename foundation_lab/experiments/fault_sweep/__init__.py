"""`lab.fault_sweep`, which tries every fault on every component and finds how long it must last.

Start with `api`, then read `search`.

- `session`: what both kinds of search share, up to the runs without a fault.
- `schedules`: the other kind, which also tries random sequences of faults.
- `cells`: chooses the faults, their targets and their times.
- `criteria`: judges one run by the model's limits and monitors, which gives a `trial`.
- `baseline`: checks the model without faults.
- `search`: bisects the duration of one fault on one target.
- `runner`: makes the runs that the searches ask for, on the workers of a sweep.
- `findings`: the code that the results of both kinds offer.
- `result`, `wording`, `plot`: the result, its sentences and its charts.
- `regression`, `script`: the test that repeats a finding, and other code to paste.
- `hash_seeds`: checks whether that code depends on the order of a set.
- `meter`: the progress.
"""
