"""`lab.overview`, which shows every stream and resource in a fixed layout.

It tests and reruns nothing, and its sentences only count. Start with `api`.

- `observing`: examines each run, and joins those of a setting.
- `kinds`: the columns and the panels of each kind of row.
- `tracks`: the streams of one run, and `components` its other rows, many of which are `levels`.
  `limits` adds its objectives, and `faults` its faults.
- `pooling`: pools the seeds, and adds the metrics of the streams.
- `facts`: the peaks and the counts, which `wording` makes a verdict and `figures` the key figures.
- `card`: joins these with the cautions, the method and the first of the `tables`.
- `chart`: the rows of panels.
- `result`: the object that users get.
"""
