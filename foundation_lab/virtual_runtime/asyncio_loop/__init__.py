"""An asyncio event loop in virtual time.

Start with `loop`. Unmodified code runs on the subclass in `standalone`, which `loop_factory` gives
to test runners. `executor` runs the functions that coroutines pass to threads.
"""
