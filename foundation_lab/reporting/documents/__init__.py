"""The parts of a report that do not come from a recording's summary.

- `sections`: converts the user's text, tables and figures to HTML.
- `foreign_html`: sanitises HTML from other libraries.
- `patterns`: the findings of the four `lab` analyses.
- `findings`: decides which findings go in the body, and which in the appendix.
- `labels`: the titles and column headings of tables on a page.
- `result_sheets`: sweeps, gates and searches as sheets of a workbook.
- `error_budget`: the sheet on error budgets.
- `comparison`: the page for `analytics.what_changed`.
- `cards`: the report on a single analysis result.
"""
