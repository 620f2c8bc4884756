"""The SVG back end, which renders a chart without plotly or a browser.

Start with `frame`, which draws the contents of a panel at any size.

- `page`: arranges panels in a single image, for exported notebooks and the documentation.
- `elements`: basic shapes, colours and text escaping.
- `panels`, `time_axis`: the HTML axes, bands and legends of views and of a report's charts,
  which `views.inline` assembles.
"""
