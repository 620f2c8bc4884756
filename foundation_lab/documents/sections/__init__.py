"""Converts the `sections` of a report to blocks. Start with `reading`.

- `author_markdown`: reads an author's text, in which HTML is only text.
- `pandas_tables`: which rows, columns and labels of a pandas table are shown.
- `foreign_html`, `plotly_figures`: make the output of other libraries safe to embed.
"""
