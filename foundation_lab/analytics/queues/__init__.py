"""Queueing theory, and the estimates from a simulation that are compared with it.

Start with the closed forms in `queueing` and `finite_queues`. `sojourn_times` and `steady_state`
work on observed values, and `resource_usage` on the recording of a run.
"""
