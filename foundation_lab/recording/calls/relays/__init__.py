"""Services that pass on a result which they did not produce, also from one request to another.

`traces.failures` uses these to find the origin of a failure.

- `wrappers`: which failed calls only passed on an error.
- `cache_loads`: which call loaded the value that other calls of a cache received.
- `handovers`: failures that a cache, a custom service or a session got from another process.
"""
