"""The discrete-event simulation engine: virtual time, processes, resources and random streams.

Start with `engine` and `environment`. Users work with a `Simulation`, which extends `Environment`
with telemetry, a recording, components and coroutines.

- `kernel`: the event queue, the run loop, processes and timers.
- `queues`: the resources and slots that processes wait for.
- `asyncio_loop`, `coroutines`: run asyncio code on the simulation's clock.
- `patching`: makes `time` and `datetime` read that clock.
- `concurrency`: keeps runs in different threads apart.
- `disturbances`: the hooks that the race search uses.
- `simpy_models`, `watching`: record plain SimPy models and resources.
- `mistakes`, `overrides`: explain common errors in a model, and warn about ignored overrides.
- `completion`: runs a simulation to its end.
- `ending`: then checks the run for defects in the model.
- `drain`: continues it to see how its open work ends; `open_work` finds that in its processes.

Public names are listed in `__init__.pyi` and loaded on first use, so importing one module of the
engine does not import the others.
"""

from foundation_lab._interface.lazy_names import lazy_names

__getattr__, __dir__, __all__ = lazy_names(__name__, __file__)
