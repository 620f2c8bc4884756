"""The clocks of `time` and `datetime`, and the timers of `signal`, in virtual time.

The clock itself is in `simulation.clocks`. `patched_time` shows it to `virtual_threads`.
"""
