"""Utilisation and queue lengths of limited resources, computed in one place for all tables.

The entry point is `reading`. To understand the calculation, start with `history`, the
representation that services and SimPy models share. Everything is vectorised across resources, so
the cost hardly depends on how many there are.

- `service_slots`, `simpy_resources`: build a history from a recording.
- `custom_services`: the jobs of a user's services, and the services that declare none.
- `prefetching`: counts a message's time in a prefetch buffer as part of its wait.
- `statistics`, `bottleneck`: compute results from a history.
- `totals`: computes the same means from sums, for runs that keep no events.
- `sources`: lists the events that both calculations read.

The bottleneck search also uses:

- `permits`: rate limiters and borrowed amounts, which can be bottlenecks too.
- `surplus`: finds the queues to ignore because no work waits in them.
- `actors`: identifies the request or process that waited.
- `blocking`: measures what the holders of a resource were waiting for.
"""
