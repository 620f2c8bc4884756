"""`lab.overview`, which shows every stream and resource in a fixed layout.

It ranks, tests and reruns nothing, and its sentences only count. Start with `api`.

- `measuring`: the numbers of one run. `limits` adds its objectives, and `faults` its faults.
- `tables`: the headline and the tables.
- `grid`: the rows of panels. `figure` lays them out for plotly, and `view` for a page.
- `result`: the object that users get.
"""
