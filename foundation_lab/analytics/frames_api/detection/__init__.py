"""Detection of anomalies, change points and trends.

The modules `anomalies`, `change_points` and `trends` select the streams or series to search and
describe the findings. Most of the algorithms are in `analytics.analyses` and `analytics.stats`.
Start with `anomalies`.
"""
