"""A run as a set of named series, such as "latency of orders" and "queue of db".

Start with `table`, which has `time_series`. `of_work`, `of_services` and `of_frames` compute
the series, on the windows of a `grid`.
"""
