"""What changed between two sets of requests, and for whom.

Start with `comparison`. `populations` brings the requests into one form, and `cells` sums them.
`search` looks for slices with the test in `significance`, and `result` puts them into words. Two
simulations are compared by `of_runs`; `stream_table` has their figures, `statements` words them,
and `settings` names what was changed between them.
"""
