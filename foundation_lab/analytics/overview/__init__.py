"""`lab.overview`, which shows every stream and resource in a fixed layout.

It ranks, tests and reruns nothing, and its sentences only count. Start with `api`.

- `observing`: examines each run, and joins those of a setting.
- `tracks`: the resources and the details of one run. `limits` adds its objectives, and `faults` its
  faults.
- `pooling`: pools the seeds, and adds the metrics of the streams.
- `wording`: the headline, the cautions and the footer. `tables` has the tables.
- `grid`: the rows of panels. `figure` lays them out for plotly, and `view` for a page.
- `result`: the object that users get.
"""
