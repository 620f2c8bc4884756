"""Presents the results of an experiment as tables, plots and an interactive view.

Start with `verdicts`, which decides whether a setting is better or worse than the baseline.

- `objectives`: the settings × objectives table, which `analytics.objectives` displays.
- `conclusion`: the summary at the top of the view.
- `skipped_work`: finds background jobs that a setting no longer sends.
- `tables`: formatted tables for terminals and notebooks.
- `chart_selection`: chooses between curves (`plot`) and a forest plot (`forest`).
- `page`: builds the view.
- `grid`, `sliders`: add sliders to the view when the settings form a grid.
- `time_series`: draws the charts that the sliders control.
"""
