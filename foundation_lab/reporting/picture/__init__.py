"""A plotly figure as SVG, drawn without a browser: for exported notebooks and the documentation.

It covers what the charts of this package use: lines, markers, bars and heat maps on linear,
logarithmic, date and category axes, with shapes and annotations.
"""
