"""What all experiments share: models, and the means to run them again.

Start with `single_run`, which makes one run and returns its `analytics.run_metrics`.

- `models`: scenarios and model functions behind one interface.
- `settings`, `arguments`: the parameters of a run, and how they are shown without secrets.
- `executors`: runs in this process, in workers, or on the user's executor.
- `run_cache`: finished runs, and whether they are still valid.
- `unasked_runs`: decides whether a model function may run on or run again without being asked.
- `warm_up`: makes the figures of a run count from a time on.
- `chance`: tells a model with a fixed seed from one without randomness.
- `shrinking`: reduces a list of faults to those that a violation needs.
- `forecasts`: adds ranges and caveats for models learned from traces.
- `context`, `cells`, `bounds`, `failures`: the parts that every experiment's result shows.
"""
