"""The plotly back end: a chart as a figure that users can edit.

Start with `figure`. `writing` translates a chart into plotly's format. `reading` translates back,
so that the picture of an edited figure shows the edits.
"""
