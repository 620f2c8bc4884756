"""Telemetry from running servers, over their HTTP APIs.

Start with `importing`, which fetches a `period` from `prometheus` or `jaeger`. `connection` sends
the requests, and `cache` keeps the answers that no longer change.
"""
