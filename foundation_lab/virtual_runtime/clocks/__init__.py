"""The clocks of `time` and `datetime`, and the timers of `signal`, in virtual time.

The clock is in `simulation.asyncio_loop.clocks`. `patched_time` shows it to `virtual_threads`.
"""
