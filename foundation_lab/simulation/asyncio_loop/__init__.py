"""The asyncio event loop in virtual time: clocks, handles, tasks, executors and network.

Start with `loop`; unmodified code gets its subclass in `standalone`. Connections stay in memory
(`network`), or use real sockets (`poller`).
"""
