"""The documents that `lab.report` writes. Start with `run_page` for runs, or else `subjects`.

- `run_page`, `run_workbook`, `run_markdown`: the report on a run, built from `run_parts`.
- `patterns`: the findings of the four `lab` analyses.
- `findings`: decides which findings go in the body, and which in the appendix.
- `labels`: the titles and column headings of tables on a page.
- `subjects`: the report on anything else, with `comparison` and `several_runs`.
- `overviews`, `deferred_overview`: the overview with which a report opens.
- `cards`: adapts the card of a result to a document.
- `result_sheets`, `units`: results as the sheets of a workbook, with their units.
- `sections`: converts the user's text, tables and figures to each format.
- `pandas_tables`: which rows, columns and labels of a pandas table are shown.
- `author_markdown`, `foreign_html`, `plotly_figures`: make these safe to embed.
"""
