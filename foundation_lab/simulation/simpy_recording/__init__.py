"""Records SimPy models that were not written for this package.

The model keeps its own environment and no extra events are scheduled, so recording does not change
its behaviour. Start with `block`, which detects new resources and processes.

- `run`: the recording of one environment, built on `simulation.resources.watching`.
- `stores`: tracks items through stores.
- `assigned_items`: tracks the lists that a model assigns to ``store.items``.
- `races`: notes when a timer wins a race.
- `model_bus`: records the events and spans that a plain SimPy model emits itself.
- `tentative`: records a model function from the moment that it creates a plain environment.
- `script`: runs a model that is a Python script.
"""
