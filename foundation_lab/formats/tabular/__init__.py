"""Calls in tables, which every log and load test becomes first.

Start with `call_tables`. It chooses the `columns`, by the `dialects` of known tools where one fits.
`row_outcomes` judges each row by its status and its `flags`. `span_tables` reads the attributes
and links of spans.
"""
