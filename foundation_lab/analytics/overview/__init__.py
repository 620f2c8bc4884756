"""`lab.overview`, which shows every stream and resource in a fixed layout.

It ranks, tests and reruns nothing, and its sentences only count. Start with `api`.

- `observing`: examines each run, and joins those of a setting.
- `kinds`: the columns and the panels of each kind of row.
- `tracks`: the streams of one run, and `components` its other rows, many of which are `levels`.
  `limits` adds its objectives, and `faults` its faults.
- `pooling`: pools the seeds, and adds the metrics of the streams.
- `wording`: the headline, the cautions and the footer. `tables` has the tables.
- `chart`: the rows of panels.
- `result`: the object that users get.
"""
