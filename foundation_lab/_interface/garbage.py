"""Makes garbage collection less frequent during imports, runs and reports."""

from __future__ import annotations

import gc
from typing import Final

GC_THRESHOLD: Final = 100_000
"""Allocations between garbage collections. With Python's default, they take a fifth of a run."""


class RareCollections:
    """A block in which garbage is collected less often; afterwards the settings are as before.

    It leaves a higher threshold alone, and one that the program sets within the block.
    """

    def __enter__(self) -> None:
        self._before = gc.get_threshold()[0]
        self._is_raised = 0 < self._before < GC_THRESHOLD  # 0 turns the collector off
        if self._is_raised:
            gc.set_threshold(GC_THRESHOLD)

    def __exit__(self, *_: object) -> None:
        if self._is_raised and gc.get_threshold()[0] == GC_THRESHOLD:
            gc.set_threshold(self._before)
