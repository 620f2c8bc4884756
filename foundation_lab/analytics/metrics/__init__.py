"""The single definition of each stream metric, such as error rate and p99 latency.

Start with `definitions`.

- `table`: lists the metrics, with their units, labels and quantiles.
- `ledger`: stores all the work in a run as arrays.
- `streams`: splits that work by client, queue and protocol.
- `stream_names`: finds the stream that a name refers to.
- `end_to_end`: adds whole journeys to the streams.
- `completions`: measures throughput by completion time, for plots and footers.
- `unfinished`, `backlog`: decide whether work in flight distorts the metrics.
- `significance`: ranks the changes in a metric and tests them for significance.
"""
