"""A typed, renderer-independent model of a chart, and the canvas that builds it.

Start with `chart` and `marks`, then read `canvas`. Charts are rendered by `charts.plotly` or
`charts.svg`. `scales` and `layout` compute the positions for all SVG output, including views and
comparisons. `timeline` and `incidents` decide the unit, range and fault bands of a time axis.
"""
