"""Charts of a recording over time. `reporting.charts` turns each into a plotly figure.

- `requests`: latency and throughput, also of several runs.
- `agents`: the sessions and messages of agents.
- `components`: pools, replicas, queues, caches, breakers, faults and alerts.
- `metrics`: event rates, and declared and imported metrics.
- `budgets`: error budgets.
- `in_report`: which of them a report shows.
"""
