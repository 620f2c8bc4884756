"""Readers for metrics. Every series gets the name and labels that it would have in Prometheus.

Start with `prometheus`.

- `exposition`: reads the Prometheus text formats.
- `otlp_metrics`: reads OpenTelemetry metrics.
- `metric_tables`, `json_tables`: read dashboard exports.
"""
