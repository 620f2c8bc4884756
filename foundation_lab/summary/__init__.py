"""The summary of a run: requests, objectives, incidents, and the figures of each service.

Start with `summary`. `services` has one class for each kind of service.
"""
