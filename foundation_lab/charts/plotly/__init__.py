"""The plotly back end, which renders a chart as a figure that users can edit.

Start with `figure`; `writing` converts a chart to plotly's format. Nothing converts it back, so
only plotly draws a figure that was edited.
"""
