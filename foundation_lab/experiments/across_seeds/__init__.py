"""Applies the analyses in `foundation_lab.analytics` to the results of a sweep.

Results hold no events, so a worker reads or reruns each run, and reduces it to a small summary.

- `reruns`: performs those reruns.
- `warm_up`: finds where a sweep's warm-up ends.
- `studies`: passes the summaries to the `lab` analyses.

The remaining modules mostly serve `analytics.frames_api`, and are supported, not extended.

- `dispatch`: routes each older analysis to the module that builds its dataframe.
- `work`: splits a run into streams.
- `mean_curves`: the mean curves and bands for plots.
- `result_frames`: the columns, captions and caveats that all results share.
"""
