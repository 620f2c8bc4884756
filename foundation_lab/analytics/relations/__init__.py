"""Correlations between series, and joins between related events.

Start with `correlation`, which compares one pair of series.

- `correlation_matrix`, `compared_series`: compare all pairs in a set of series.
- `stream_pairs`: correlates each stream's error rate and latency with the other series.
- `inner_spans`: finds the span within an application's span that explains its latency.
- `origins`: counts failures by the service in which they began.
- `evidence`: collects the correlations and failure origins of one run.
- `pooling`, `ranking`: combine the evidence from all seeds and select the findings.
- `joins`: pairs up related events.
"""
