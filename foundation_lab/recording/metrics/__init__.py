"""Samples declared metrics, either during a simulation or from a recording.

Start with `sampling`, the computation that `live` and `recorded` share. `imported` exposes metrics
from other tools, and `prometheus_names` converts their names as Prometheus would. `named_labels`
finds the labels that a query relies on. `service` is what `Simulation.observe` returns.
"""
