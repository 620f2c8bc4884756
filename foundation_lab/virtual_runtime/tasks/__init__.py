"""The tasks and callbacks that a virtual event loop runs.

Start with `tasks`.

- `handles`: callbacks in the simulation's event queue.
- `blocking`: calls that block the loop.
- `locations`: says where a task waits.
"""
