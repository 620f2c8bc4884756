"""Real sockets, pipes and child processes in a simulation.

Start with `poller`, which decides how long the clock waits for them. `peers` finds out who is at
the other end, and `system` connects them to an event loop.
"""
