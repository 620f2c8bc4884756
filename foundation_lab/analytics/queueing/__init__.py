"""Queueing theory, and the simulation estimates to compare with it.

Start with the models in `closed_form` and `finite_queues`. `sojourn_times` and `steady_state`
analyse observed values.
"""
