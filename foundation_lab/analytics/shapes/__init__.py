"""The shape of a metric over time: flat, gradual, a step or temporary.

Start with `findings`. A `history` has the window metrics of one stream in one run. `fitting`
compares those of one or more seeds with the `templates` of each shape.
"""
