"""`lab.anomalies`, which can let other seeds judge the anomalies of a run.

Start with `api`. `other_seeds` makes the runs, and the search is in `analytics.analyses.anomalies`.
"""
