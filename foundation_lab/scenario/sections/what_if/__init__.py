"""The ``what_if`` section, which expresses common questions about a system as single settings.

Start with `section`, which defines the keys. `changes` expands them into faults and services, and
`recorded_calls` edits the recorded requests of a learned model.
"""
