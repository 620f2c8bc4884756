"""Renders a result as a headline, a table and a footer, for a terminal, a notebook or a report.

Start with `card`. `values` formats numbers by their unit, `prose` has the conventions for names and
advice in sentences, `table` lays out the cells, and `markup` has the HTML fragments.
`cells` formats a whole dataframe, and `titled_tables` several tables with their notes.
"""
