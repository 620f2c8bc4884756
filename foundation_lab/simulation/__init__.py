"""The simulation engine: virtual time, processes, resources, slots, timers and random streams.

Users hold a `Simulation` (`engine`). It adds telemetry, a recording, components and coroutines to
an `Environment` (`environment`); start with these two. `kernel` has the event queue, the run loop
and the processes, and `queues` the resources and slots for which processes wait.

`asyncio_loop` runs coroutines on the same clock; `coroutines` connects it to the simulation, and
`patching` lets `time` and `datetime` show that clock.
`disturbances` is the interface to a search for bugs. `simpy_models` records plain SimPy models.
`completion` runs a simulation to its end, and `ending` then looks for defects of the model.

Public names are listed in `__init__.pyi` and loaded on first use, so that importing one module of
the engine does not load the others.
"""

from foundation_lab._interface.lazy_names import lazy_names

__getattr__, __dir__, __all__ = lazy_names(__name__, __file__)
