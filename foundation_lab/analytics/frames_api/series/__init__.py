"""Histograms, moving averages, baselines and anomaly scores.

Start with `moving_averages`. `levels` and `piecewise_trends` find the changes that
`analytics.change_points` reports.
"""
