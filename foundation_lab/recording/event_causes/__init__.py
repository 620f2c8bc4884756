"""Follows the causes of events.

Start with `parents`, which finds the call in which each call was made. `origins` finds the first
event of a journey, and `request_attributes` the attributes of the request behind it.
"""
