"""The section `what_if`: common questions about a system, each as one setting.

Start with `section`, which has the keys. `changes` writes them out as faults and services, and
`recorded_calls` edits the recorded requests of a learned model.
"""
