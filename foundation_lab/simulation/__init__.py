"""The discrete-event simulation engine: processes, resources and random streams.

Start with `engine` and `environment`. Users work with a `Simulation`, which extends `Environment`
with telemetry, a recording, components and coroutines.

- `kernel`: the event queue, the run loop, processes and timers; `lowlevel` is its interface.
- `resources`: the resources and slots that processes wait for.
- `calls`: how a service calls the function that it was given.
- `randomness`: the seeded random streams.
- `coroutines`: runs asyncio code on the simulation's clock, with the loop of `virtual_runtime`.
- `simpy_recording`: records plain SimPy models.
- `parallel_runs`: keeps runs in different threads apart.
- `disturbances`: the hooks that the race search uses.
- `run_to_end`: runs a simulation to its end.
- `checks`: looks for mistakes in the model, during and after the run.
- `drain`: continues it to see how its open work ends; `open_work` and `active_requests` find that.

Public names are listed in `__init__.pyi` and loaded on first use, so importing one module of the
engine does not import the others.
"""

from foundation_lab._interface.lazy_names import lazy_names

__getattr__, __dir__, __all__ = lazy_names(__name__, __file__)
