"""Charts and views in a page. `graphic.graphic_of` is the only way from a chart to HTML.

- `layout`: the rows of panels, with their axes and legend.
- `tooltips`, `rulers`: what the tooltips say, and how values and times are written.
- ``assets``: ``view.js`` and ``view.css`` serve all graphics; each other pair serves one kind.
"""
