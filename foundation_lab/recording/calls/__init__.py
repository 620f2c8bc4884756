"""The table of calls, with one row for each call of a client or service.

Start with `table`.

- `roles`: which events start and end calls, and what each service does in them.
- `unfinished`: the calls that were in flight at the end.
- `relays`: services that pass on a failure or a result from elsewhere.
- `backoffs`: the pauses between retries, which are not calls.
- `clock_outliers`: imported calls from a host with a wrong clock.
"""
