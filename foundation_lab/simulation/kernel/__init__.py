"""The kernel of the engine: events, the event queue, and the processes that wait for events.

Start with `run_loop`, which pops the next event and resumes the process waiting for it, then read
`events`, `event_queue` and `process`. `holds` stops the code of a paused agent, `standstill` that
of a paused service, and `kill_owned` ends that of a crashed one. Other packages extend the kernel
through `lowlevel`. Functions decorated with `accelerated` also have a C version in
`foundation_lab._core`.
"""
