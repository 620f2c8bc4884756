"""What the spans of a recording mean.

Start with `placed`, the one frame of calls that analyses and `learn` read. It names `services` and
corrects `ticks` of clocks; `skew` moves a request to one clock. All walk `trees` in columns.

`requests` has the requests that services have served, as `foundation_lab.learning` and replays need
them. It finds them among the `spans`, then corrects `clock_offsets` and fills in `missing_spans`.
`routes` has the rules that remove ids from operations, and `attributes` makes columns of both.
"""
