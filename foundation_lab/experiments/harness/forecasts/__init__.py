"""Forecasts from learned models, and how far they can be trusted.

Start with `ranges`, which repeats each run with faster and with slower work.

- `basis`: the observed load and the caveats behind a learned model.
- `reliability`: uses the basis to report the busiest resource, collapses and caveats of a setting.
- `validation`, `plot`: compare a forecast with what actually happened.
"""
