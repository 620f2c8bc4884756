"""The streams of a recording, as the tables of work that `foundation_lab.stream_metrics` evaluates.

Start with `streams`.

- `ledger`: builds the table of each kind of work.
- `streams`: splits that work by client, queue and protocol.
- `account`, `latency`: the figures of a stream, as summaries and sweeps store them.
- `stream_names`: finds the stream that a name refers to.
- `end_to_end`: adds whole journeys to the streams.
- `unfinished`, `backlog`: decide whether work in flight distorts the metrics.
- `significance`: ranks the changes in a metric and tests them for significance.
- `marking`: decides whether a change is marked.
"""
