"""Conversion of a run to named time series, such as "latency of orders" and "queue of db".

Start with `table`, which defines `time_series`.

- `stream_series`, `service_series`: compute the series of streams and of services.
- `frame_series`: extracts the series from a dataframe.
- `event_series`: reads an event field that the user names.
- `seed_means`: combines the series of a sweep's seeds.
- `grid`: the time windows that all series share.
- `windows`: divides the rows of any dataframe into tumbling windows.
- `heat_map`: counts the values of a column by window and bin.
- `counters`: converts imported counters and histograms to rates and means.
"""
