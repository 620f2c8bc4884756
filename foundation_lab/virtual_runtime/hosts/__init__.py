"""Hosts: named programs that can crash and start again.

Start with `host`. A `program` is one run of a host, up to its crash. `freezing` stops its threads
for good, and `resources` releases what the operating system would take from a dead process.
"""
