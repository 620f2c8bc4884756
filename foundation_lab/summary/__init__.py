"""The summary of a run: requests, objectives, incidents, and the figures of each service.

Start with `summary`. `services` has one class for each kind of service. `requests` has the figures
of any kind of work, and `judge` decides whether a figure meets a limit.
"""
