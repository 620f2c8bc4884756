"""Checks that what the clients of a shared object observe is linearizable.

Start with `history`, which records the operations and reports the verdict. The other modules know
nothing of simulations:

- `specifications`: the built-in objects, as plain functions.
- `checker`: keeps one valid order of a key's operations, and `search` repairs it.
- `models`: what the search knows about each kind of object.
- `conflicts`: selects the few operations that cannot be ordered, and `wording` describes them.
- `operations`, `values`: the operations, and the copies and texts of their values.
"""

from foundation_lab.testing.histories import specifications

__all__ = ["specifications"]
