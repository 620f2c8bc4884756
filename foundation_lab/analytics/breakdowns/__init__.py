"""`lab.breakdown`: where the time of a stream's journeys goes, by stage.

Start with `api`. `stages` averages the critical paths of typical and of slow journeys. For
services, `steps` follows each path through a `tree` of calls, sessions and `waits`. For SimPy
models, `recording.entities.steps` does.
"""
