"""The `lab` analyses. Each is one module, or a folder if it has a search and its own wording.

An analysis has two steps: ``examine`` reduces one run or dataframe to a small summary, and
``conclude`` combines the summaries into a result. `analytics.toolkit` does everything else. Start
with `histogram`, which is the shortest.

- `percentiles`, `histogram`, `trends`, `correlations`, `anomalies`, `breakdown`: the analyses.
- `api`: the public functions of the first five, which share their arguments.
- `referrals`: checks that another analysis agrees before a result points to it.
"""
