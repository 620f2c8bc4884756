"""Real threads that a coroutine starts, and that the virtual clock therefore waits for.

Start with `real_threads`. `thread_waits` reports their waits to it, and `deadlock_advice` names the
threads that it does not know.
"""
