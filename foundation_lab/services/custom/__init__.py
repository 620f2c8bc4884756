"""The parts from which `CustomService` and `Service` make a service of a user's class.

Start with `open_calls`, where crashes and faults act. `methods` sends the calls of the user's
methods through it, and `jobs` hands calls to a main loop.
"""
