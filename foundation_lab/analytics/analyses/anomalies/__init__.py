"""`lab.anomalies`, which finds the intervals in which a metric departed from its baseline.

Start with `analysis`.

- `findings`: defines an anomaly.
- `stream_anomalies`, `series_anomalies`: search one stream or one series in a single run.
- `outliers`, `novelty`: find the values at which a series does something new.
- `unusual_periods`, `gaps`: find periods of high latency or error rate, and of no arrivals.
- `silences`: decides which of a log's gaps its usual traffic cannot explain.
- `tails`: detects anomalies that affect only tail latency.
- `backlogs`, `load_peaks`: recognise chance backlogs, and latency that follows a load peak.
- `near_misses`: finds cyclic and slow-draining overloads, which one run leaves undecided.
- `replicates`: combines the seeds of a sweep, or judges one run by other seeds.
- `rotation`: the randomisation test across seeds.
- `profiles`: the per-run summary that `replicates` works on.
- `coincidences`: finds the anomalies that occur at the same time in most seeds.
- `wording`: the headline, footer and caveats.
"""
