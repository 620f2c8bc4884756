"""The SVG back end, which renders a chart without plotly or a browser.

Start with `frame`, which draws the contents of a panel at any size, for pictures and pages alike.

- `coordinates`, `legend`, `colour_scale`: where marks lie, and what their colours mean.
- `page`: arranges panels in a single image, for exported notebooks and the documentation.
- `elements`: basic shapes, colours and text escaping.
"""
