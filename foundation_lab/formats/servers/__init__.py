"""Telemetry from running servers, over their HTTP APIs.

Start with `importing`, which fetches a `period` from `prometheus` or `jaeger`. `jaeger_apis` has
the forms of Jaeger's searches, `connection` sends the requests, and `cache` keeps the answers that
no longer change.
"""
