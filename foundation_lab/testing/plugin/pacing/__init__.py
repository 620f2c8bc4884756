"""The real time of a search: its budget, its progress, and Ctrl-C.

Start with `budget`, which gives the tests their turns. Each turn runs at a `pace`, which ends runs
and shows the `progress`. `workers` has what pytest-xdist needs in addition.
"""
