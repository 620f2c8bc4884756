"""The metrics of a stream, such as its error rate and p99 latency. They are defined only here.

Start with `definitions`. The `ledger` holds all work of a run as arrays, and `streams` divides it
by client, queue and protocol. `significance` ranks and tests the changes of a metric.
"""
