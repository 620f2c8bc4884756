"""Charts as data, and the code that draws them. The public functions are in `reporting.charts`.

- `drawing`: the model of a chart, and the canvas that builds it.
- `svg`: draws its marks, and a whole chart as a static picture.
- `page`: lays a chart out for a page, with tooltips and zoom.
- `plotly`: converts a chart to a figure that users can edit.
"""
