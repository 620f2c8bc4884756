"""`lab.percentiles`, `lab.trends`, `lab.correlations` and `lab.anomalies`.

Start with `api`. Each run or dataframe becomes a `source`, which is divided into `subjects`. An
analysis is a module with two functions: ``examine`` reduces one source to a small summary, and
``conclude`` turns the summaries of a `study` into a `result`. A single run is a study with one
replicate, so sweeps need no code of their own.
"""
