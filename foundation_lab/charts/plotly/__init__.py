"""The plotly back end, which renders a chart as a figure that users can edit.

Start with `figure`. `writing` converts a chart to plotly's format, and `reading` converts it back
so that the static image of an edited figure reflects the edits.
"""
