"""Limited resources and their queues.

Start with `slots`, which services use to limit concurrency.

- `disciplines`, `fair`, `shedding`: decide the order in which queued requests are served or shed.
- `resources`: SimPy's resource classes.
- `fifo_waits`: computes FIFO waiting times without running the engine.
"""
