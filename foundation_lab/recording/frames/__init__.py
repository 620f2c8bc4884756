"""Converts `dataframes` between pandas and polars, and times to `dates` and other `time_units`."""
