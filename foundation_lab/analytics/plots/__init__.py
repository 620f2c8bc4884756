"""The plots of runs and dataframes. Each selects data for one of the shapes in `charts.shapes`.

- `objectives`: the plot of `objective_table`.
- `frames`: chooses the plot of a dataframe among `tables`, `series`, `service_map` and `columns`.
- `streams`, `utilisation`, `windows`: what the plots of a run read from it.
"""
