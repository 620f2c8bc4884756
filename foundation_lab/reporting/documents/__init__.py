"""The parts of a report that do not come from a recording's summary.

`sections` turns a user's own text, tables and figures into HTML, with `foreign_html` for what other
libraries wrote. `patterns` has the trend, the correlations and the unusual periods.
`comparison` is the page of `analytics.what_changed`.
"""
