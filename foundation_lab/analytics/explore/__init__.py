"""`lab.percentiles`, `lab.trends`, `lab.correlations` and `lab.anomalies`.

Each analysis is a module with two functions: ``examine`` reduces one run or dataframe to a small
summary, and ``conclude`` combines the summaries into a result. A single run is treated as a study
with one replication, so sweeps need no separate code path. Start with `api`.

- `dispatch`: applies an analysis to a run, a dict of runs, a sweep or a dataframe.
- `query`: the arguments of an analysis, and the scope of its data.
- `source`: wraps one run or dataframe and applies the user's filters.
- `frame_source`: reads a dataframe as requests or as time series.
- `user_call`: writes code for cautions, with the user's own names and library.
- `subjects`: splits a source into the streams, groups or series that get one row each.
- `study`: collects the summaries of all runs.
- `other_seeds`: reruns a model for `lab.anomalies(run, seeds=6)`.
- `referrals`: checks that another analysis agrees before a result points to it.
- `result`: the `Analysis` class.
"""
