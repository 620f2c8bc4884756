"""Correlations between series.

Start with `correlation`, which compares one pair. `correlation_matrix` compares many, with the
search of `analytics.analyses.correlations`.
"""
