"""Measures the metrics that objectives and limits name: the service-level indicators (SLIs)."""
