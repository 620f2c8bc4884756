"""The one definition of each stream metric, such as error rate and p99 latency.

Every input becomes a `Study`, and `measure` evaluates the table `METRICS` on it. Start with
`metrics`, which has the definitions.

- `items`: the table of work, with each item's start, duration and state.
- `study`: the streams of some runs, with their settings and seeds.
- `periods`: which work belongs to a period.
- `tally`: the counts and latencies that the metrics are computed from.
- `durations`: sets of latencies, exact or sketched, and their percentiles.
- `backlog`: how much unfinished work is more than usual.
- `measure`: pools the tallies of a study, and evaluates the metrics and their bounds.
- `open_figures`: the figures of which only the bounds are known.

This package knows nothing of recordings; `analytics.streams` turns those into tables of work.
"""
