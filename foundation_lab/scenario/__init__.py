"""Scenarios, which describe a simulation in a YAML file.

Start with `model`, which defines the top-level keys, and `build`, which turns them into a
simulation.

- `load`: reads a file, dict or text (`yaml`), validates it, and runs the `checks`.
- `sections`: the keys of each section, and what they build.
- `override_values`: turns every form of `overrides` into texts.
- `inline`: tells a scenario's content from its file name.
- `run`: runs a validated scenario.
"""
