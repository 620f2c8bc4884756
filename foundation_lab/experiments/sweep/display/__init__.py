"""Presents the results of an experiment as tables, plots and an interactive view.

Start with `verdicts`, which decides whether a setting is better or worse than the baseline.

- `changes`, `stored_streams`: hand the runs, or their stored totals, to `analytics.comparisons`.
- `objectives`: the settings × objectives table, which `analytics.objectives` displays.
- `conclusion`, `key_figures`: the verdict, and the best and worst setting.
- `skipped_work`: finds background jobs that a setting no longer sends.
- `tables`: the settings side by side, all estimates and all runs.
- `chart_selection`: chooses between curves (`plot`) and a forest plot (`forest`).
- `view`: puts these in order, for a notebook, a terminal, a view and a report.
- `grid`, `sliders`: add sliders to the view when the settings form a grid.
- `time_series`: draws each setting's requests over time.
"""
