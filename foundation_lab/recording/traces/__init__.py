"""Interprets the spans in a recording.

Start with `call_table`, which builds the one dataframe of calls that the analyses and `learn` read.
It uses:

- `services`: assigns each span to a service.
- `span_order`, `skew`: correct for truncated timestamps and clock skew.
- `missing_spans`: finds a new parent for spans whose parent was lost.
- `self_times`: computes the self time of each call.
- `trees`: vectorised tree traversal for all of these.

The other modules are:

- `requests`: the requests that services served, for `foundation_lab.learning` and replays.
- `spans`: identifies the spans that are requests.
- `routes`: strips ids from operation names.
- `attributes`: exposes routes and attributes as columns.
- `messaging`: reads the messaging attributes of a span.
- `balancers`: lists the replicas behind each load balancer.
- `failure_origins`: finds the call in which a failure began.
"""
