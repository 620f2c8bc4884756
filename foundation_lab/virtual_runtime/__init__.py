"""Runs asyncio and threaded code in virtual time, by replacing clocks, loops, threads and sockets.

Start with `virtual_time`, which installs all parts for unmodified code. A simulation with
coroutines uses only the first group.

- `asyncio_loop`, `tasks`: the event loop, and the tasks and callbacks that it runs.
- `clocks`: what `time` and `datetime` show.
- `patching`: the temporary changes to the interpreter that make them show it.
- `network`: TCP connections in memory.
- `real_io`, `real_threads`: real sockets, processes and threads, for which the clock must wait.

The second group is for blocking code:

- `threads`: virtual threads, which wait on the virtual clock.
- `blocking_io`: their sockets and databases.
- `hosts`: programs that can crash and restart.
"""
