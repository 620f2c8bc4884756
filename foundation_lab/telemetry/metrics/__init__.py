"""Metrics, which are declared once, collected live or from a recording, and read by alert rules.

Start with `metric`. `defaults` defines the metrics that need no declaration.
"""

from foundation_lab.telemetry.metrics.defaults import default_metrics
from foundation_lab.telemetry.metrics.metric import Counter, Gauge, Histogram, Metric, Summary
from foundation_lab.telemetry.metrics.series import Series, SeriesSource

__all__ = [
    "Counter",
    "Gauge",
    "Histogram",
    "Metric",
    "Series",
    "SeriesSource",
    "Summary",
    "default_metrics",
]

__dir__ = __all__.copy  # completion offers only these
