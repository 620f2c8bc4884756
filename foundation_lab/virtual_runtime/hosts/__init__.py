"""Hosts, which are named programs that can crash and restart.

Start with `host`.

- `program`: one run of a host, from its start to its crash.
- `resources`: releases what the operating system would reclaim from a dead process.
"""
