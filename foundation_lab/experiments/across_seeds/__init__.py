"""The analyses of `foundation_lab.analytics` for the results of a sweep.

One run describes one seed. Here the run is the unit: each is repeated with its events, reduced to a
few figures where it ran, and these figures get the intervals of `recording.aggregates.intervals`.

Start reading at `dispatch`, then `repeats` and `trends`. `work` divides a run into its streams,
`courses` gives the lines and bands of the plots, and `answers` the tables and their captions.
"""
