"""Analyses of values over time: windows, trends, and the searches behind `detection`.

Start with `windows`, which makes a series of events. `levels` uses `segmentation` and
`change_significance`, `unusual_periods` uses `excursions`, and `trend` uses `slopes`.
"""
