"""Follows the application under test, on whichever clock it runs.

`run_until` runs the watched simulation, and `application` decides whether a check must also wait on
another clock. It asks `real_threads` what each real thread does. `crashes` collects the exceptions
of background work.
"""
