"""Virtual threads, implemented as greenlets that run one at a time as simulation processes.

Start with `patching`, then read `scheduler` and `body`.

- `locks`, `system_waits`, `event_loops`: move blocking waits into virtual time.
- `parked`, `paused_loops`, `leftovers`: the threads that remain at the end of a block.
- `freezing`, `held_locks`: stop a thread without unwinding it, and release its locks.
- `reachability`: finds the objects that only frozen threads keep alive.
- `preexisting_locks`: handles locks that were created before virtual time began.
- `simple_queue`: handles the C implementation of `queue.SimpleQueue`.
- `signal_masks`: keeps the signals that one thread blocks from affecting the others.
"""
