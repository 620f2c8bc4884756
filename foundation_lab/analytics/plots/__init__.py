"""The plots of analysis results. Each selects data for one of the shapes in `charts.shapes`."""
