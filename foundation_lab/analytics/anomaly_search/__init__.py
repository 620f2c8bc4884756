"""The array-based anomaly detection behind `lab.anomalies` and `analytics.anomalies`.

Start with `findings`, which defines an anomaly.

- `stream_anomalies`, `series_anomalies`: search one stream or one series in a single run.
- `tails`: detects anomalies that affect only tail latency.
- `backlogs`, `load_peaks`: recognise chance backlogs, and latency that follows a load peak.
- `near_misses`: finds cyclic and slow-draining overloads, which one run leaves undecided.
- `replicates`: combines the seeds of a sweep, or judges one run by other seeds.
- `rotation`: the randomisation test across seeds.
- `profiles`: the per-run summary that `replicates` works on.
- `coincidences`: finds the anomalies that occur at the same time in most seeds.
"""
