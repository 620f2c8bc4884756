"""Journeys: each request together with the work that it caused.

Start with `rows`, which assembles a journey from its `parts`. `origins` says which journey an event
belongs to, `background` finds the calls that outlive their callers, and `verdicts` passes the
look-ahead's verdicts from parts to journeys. For SimPy models, see `recording.entities`.
"""
