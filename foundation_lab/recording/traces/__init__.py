"""The requests that services have served, as `foundation_lab.learning` and replays need them.

Start with `requests`. It corrects `clock_offsets` and fills in `missing_spans`.
`routes` has the rules that remove ids from operations, and `attributes` makes columns of both.
`peers` names the services that have no spans of their own.
"""
