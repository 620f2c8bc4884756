"""The requests that services have served, as `foundation_lab.learning` and replays need them.

Start with `requests`. It finds them among the `spans`, whose `trees` it walks in columns, then
corrects `clock_offsets` and fills in `missing_spans`.
`routes` has the rules that remove ids from operations, and `attributes` makes columns of both.
`peers` names the services that have no spans of their own.
"""
