"""Time and units: how users write a quantity, and how results show one.

- `quantities`: parses durations and rates, and validates arguments.
- `clock`: parses and formats points in time, such as ``12:05`` or ``now-1h``.
- `instants`: compares times despite rounding.
- `model_time`: the unit of a SimPy model's clock.
- `formatting`: turns a single number into text.
- `values`: the units of results, and the `Formatter` that applies them to a run's values.
"""
