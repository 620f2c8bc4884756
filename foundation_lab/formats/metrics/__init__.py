"""Readers of metrics. All series get the names and labels that Prometheus would give them.

Start with `prometheus`; `exposition` reads its text formats, and `metric_tables` and `json_tables`
the exports of dashboards. `time_columns` finds the times in a table.
"""
