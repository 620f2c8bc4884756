"""Follows the application under test, on whichever clock it runs.

`run_until` runs the watched simulation, and `application` decides whether a check must also wait on
another clock. `real_work` lists the real threads, tasks and processes, and `real_time` gives their
events real times. `crashes` collects the exceptions of background work.
"""
