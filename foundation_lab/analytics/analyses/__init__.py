"""The `lab` analyses, each in one folder that holds its search and its wording.

An analysis has two steps: ``examine`` reduces one run or dataframe to a small summary, and
``conclude`` combines the summaries into a result. `analytics.explore` does everything else. Start
with `percentiles`, which is the shortest.

- `percentiles`, `trends`, `correlations`, `anomalies`, `breakdown`: the analyses.
- `api`: the public functions of the first four, which share their arguments.
- `referrals`: checks that another analysis agrees before a result points to it.
"""
