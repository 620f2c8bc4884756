"""Converts the `sections` of a report to blocks. Start with `reading`.

- `objects`: the blocks for a result, a dataframe or a figure.
- `pandas_tables`: which rows, columns and labels of a pandas table are shown.
- `plotly_figures`: who draws a plotly figure, and which ones a report cannot show.
"""
