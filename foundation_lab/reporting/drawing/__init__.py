"""A chart as typed data, and the canvas that builds it.

Start with `chart` and `marks`, then read `canvas`. Two back ends draw a chart: `reporting.plotly`
with plotly, and `reporting.svg` as SVG.
`scales` and `layout` give the positions for all SVG, also that of views and comparisons.
"""
