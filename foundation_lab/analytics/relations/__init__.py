"""Relations between series and between events.

Start with `correlation`, which compares one pair. `correlation_matrix` compares many: all pairs of
the `compared_series`, or the `stream_pairs`. With the `origins` of failures, these are the
`evidence` of one run, and `ranking` turns the evidence of all seeds into findings. `joins` pairs
related events.
"""
