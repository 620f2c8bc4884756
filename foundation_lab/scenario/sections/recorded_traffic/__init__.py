"""Workloads of kind ``replay``, which send the requests from a recording through a scenario.

Start with `section`.
"""
