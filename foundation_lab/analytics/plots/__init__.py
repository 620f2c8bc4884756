"""The plots of results. Each selects data for one of the shapes in `charts.shapes`.

- `analyses`, `analysis_curves`: those of `lab.percentiles` and the other analyses.
- `changes`, `objectives`: those of `lab.compare` and `objective_table`.
- `frames`: chooses the plot of a dataframe among `tables`, `series`, `service_map` and `columns`.
- `streams`, `utilisation`, `windows`: what the plots of a run read from it.
"""
