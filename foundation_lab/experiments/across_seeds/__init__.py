"""Applies the analyses in `foundation_lab.analytics` to the results of a sweep.

Results hold no events, so a worker reads or reruns each run, and reduces it to a small summary.

- `reruns`: performs those reruns.
- `studies`: passes the summaries to the `lab` analyses.
- `changes`, `time_series`, `warm_up`: `lab.compare` and those two analyses, across seeds.
- `dispatch`: routes each of these three to its module.
- `work`: splits a run into streams.
- `mean_curves`: the mean curves and bands for plots.
- `result_frames`: the columns, captions and caveats that all results share.
"""
