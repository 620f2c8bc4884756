"""Sample statistics: percentiles, confidence intervals, and two-sample comparisons.

Start with `percentiles`.

- `differences`: tests the difference between two samples.
- `pairs`: the paired comparison of a run and its replay.
- `comparisons`: collects those tests in one table.
"""
