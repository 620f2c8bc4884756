"""In-memory TCP connections with latency, bandwidth and partitions in virtual time.

Start with `memory`, which defines the single network of a simulation.

- `transport`, `pipe`: one end, and one direction, of a connection.
- `server`: an in-memory server. `relay` lets a real socket reach it.
- `names`: assigns addresses to hosts.
- `fault_check`: rejects faults that cannot take effect.
- `disturbed`: offers network faults to the race search.
"""
