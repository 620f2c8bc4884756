"""Statistics of samples: percentiles, their intervals, and differences between two samples.

Start with `percentiles`. `comparisons` makes one table of the tests in `differences`, which use
`pairs` for a run and its replay.
"""
