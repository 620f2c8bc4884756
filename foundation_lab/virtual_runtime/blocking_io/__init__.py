"""Blocking I/O that blocks only the calling virtual thread.

Start with `sockets`.

- `connections`: connects blocking code to the in-memory network.
- `memory_sockets`, `endpoints`: move TCP sockets onto that network and carry their data.
- `lookups`: resolves host names.
- `epoll`: waits on many files at a time.
- `sqlite`: waits for database locks.
"""
