"""Blocking input and output that blocks only its own virtual thread.

Start with `sockets`. `connections` leads to the network in memory: `memory_sockets` moves TCP
sockets there, `endpoints` carries their data, and `lookups` resolves names. `epoll` waits for many
files, and `sqlite` for the locks of a database.
"""
