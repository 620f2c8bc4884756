"""The summary of a run: requests, objectives, incidents and per-service metrics.

Start with `summary`.

- `requests`: the metrics for any kind of work.
- `services`: one summary class per kind of service.
- `indicators`: finds and measures what an objective names.
- `judge`: decides whether a metric meets a limit.
- `slos`: verdicts, and the error budget that each fault used.
- `fault_names`: names a fault wherever it is shown.
- `tables`: the tables of a run, as dataframes and for display.
"""
