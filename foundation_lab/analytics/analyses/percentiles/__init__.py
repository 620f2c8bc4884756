"""`lab.percentiles`, which reports each stream's count, error rate, throughput and latency.

Start with `analysis`.

- `distribution`: the values of one row, pooled across seeds.
- `over_time`: a row for each window.
- `overall`: the figures of a whole log.
- `wording`: the headlines and footers.
"""
