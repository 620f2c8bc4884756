"""Services that users write.

Start with `custom_service`, their base class. `methods` finds the methods that take calls, and
sends them through `open_calls`, where crashes and faults act. `jobs` hands calls to a main loop.
"""
