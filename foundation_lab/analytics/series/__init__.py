"""Analyses of values over time: windows, trends, anomalies and change points.

Start with `windows`, which makes a series of events. `change_points` uses `segmentation` and
`change_significance`, and `trend` uses `slopes`; `anomaly_scores` and `baselines` extend
`anomalies`.
"""
