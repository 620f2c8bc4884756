"""The machinery that lets `CustomService` and `Service` turn a user's class into a service.

Start with `open_calls`, which applies crashes and faults to in-flight calls. `methods` routes calls
to the user's methods through it, and `jobs` passes calls to a main loop. `job_log` records how long
jobs wait and how busy the `workers` are, and `own_events` detects when that cannot be known.
These last two inspect the `stacks` of waiting processes.
"""
