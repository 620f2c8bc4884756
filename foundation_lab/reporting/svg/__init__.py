"""The SVG back end: a chart drawn without plotly and without a browser.

Start with `frame`, which draws the content of a panel at any size. `page` arranges the panels as
one picture, for exported notebooks and the documentation. `inline` arranges the same panels in
HTML, with zoom and tooltips, for the report.
"""
