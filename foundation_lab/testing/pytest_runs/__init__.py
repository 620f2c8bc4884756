"""How pytest runs a test, once or many times. The plugin and the race search both build on it.

Start with `plan`, which reads the markers and options, and `repetitions`.

- `sweeps`, `determinism`: repeat a test with other seeds, or with the same one.
- `real_time_limit`, `hangs`: end a test that hangs, and say where it waited.
- `tested_code`: tells the user's code from that of tools.
- `internals`, `name_conflicts`: pytest's private names, and a project's names that equal ours.
"""
