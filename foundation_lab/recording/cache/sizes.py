"""Estimates the memory that a computed value holds."""

from __future__ import annotations

import gc
import sys
from itertools import repeat
from types import ModuleType
from typing import Final

import numpy as np
import polars as pl

_SAMPLE: Final = 64
"""Of a larger collection, about so many items are measured, and they stand for the others."""

_TEXT_VIEW_BYTES: Final = 16
"""What polars needs for each text in addition to its characters, and leaves out of its estimate."""


def bytes_of(value: object) -> int:
    """Return the approximate bytes of a value and all that it refers to, except for code.

    Examples:
        >>> bytes_of({"times": np.zeros(125_000)}) // 10_000
        100
    """
    total, seen = 0.0, set()
    waiting = [(value, 1.0)]
    while waiting:
        part, weight = waiting.pop()
        if id(part) in seen:
            continue
        seen.add(id(part))
        if isinstance(part, np.ndarray):
            total += weight * part.nbytes
        elif isinstance(part, pl.DataFrame):
            total += weight * _bytes_of_columns(part, part.dtypes)
        elif isinstance(part, pl.Series):
            total += weight * _bytes_of_columns(part, [part.dtype])
        # Classes, functions and weak references are all callable.
        elif not (callable(part) or isinstance(part, ModuleType)):
            total += weight * sys.getsizeof(part)
            if inner := gc.get_referents(part):
                step = len(inner) // _SAMPLE | 1  # odd: a dict may list values and keys in turn
                waiting += zip(inner[::step], repeat(weight * step))
    return int(total)


def _bytes_of_columns(rows: pl.DataFrame | pl.Series, types: list[pl.DataType]) -> float:
    texts = sum(type(each) is pl.String for each in types)
    return rows.estimated_size() + _TEXT_VIEW_BYTES * texts * len(rows)
