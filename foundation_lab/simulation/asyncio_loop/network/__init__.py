"""TCP connections in memory, with latency, bandwidth and partitions in virtual time.

Start with `memory`, the one network of a simulation. A connection has a `transport` at each end and
a `pipe` for each direction. `names` gives hosts their addresses, `fault_check` refuses faults that
cannot apply, and `disturbed` offers faults to a search. `relay` lets a real socket reach a `server`
in memory.
"""
