"""Tells a model that sets its own random seed from one that has no randomness."""

# ruff: noqa: NPY002, TID251  (models use the global generators)
from __future__ import annotations

import random
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final
from zlib import crc32

import numpy as np
from numpy.typing import NDArray

from foundation_lab.simulation.concurrency.turns import replaced
from foundation_lab.simulation.watching.names import is_of_model

_SOURCES: Final[ContextVar[list[int] | None]] = ContextVar("sources_of_chance", default=None)


@contextmanager
def sources_of_chance() -> Iterator[list[int]]:
    """Collect checksums that identify the random numbers of the models that run inside.

    They differ from seed to seed, unless the model sets a seed of its own. A model without
    randomness has none. That tells the two apart, although all runs of either are equal.
    """
    sources: list[int] = []
    token = _SOURCES.set(sources)
    try:
        yield sources
    finally:
        _SOURCES.reset(token)


@contextmanager
def noting_sources() -> Iterator[None]:
    """Note the seeds of the model's own generators, and the final states of the global ones."""
    if (sources := _SOURCES.get()) is None:
        yield
        return
    plain_generator = np.random.default_rng

    def default_rng(seed: Any = None) -> np.random.Generator:
        note_seed(seed)
        return plain_generator(seed)

    before = _global_states()
    with replaced(np.random, "default_rng", default_rng):
        yield
    # A state is compared, because `from random import seed` would escape a replaced function.
    for old, new in zip(before, _global_states(), strict=True):
        if not np.array_equal(old, new) and _has_drawn(new):
            sources.append(crc32(new.tobytes()))


def note_seed(seed: object) -> None:
    """Note the seed of a generator, unless it is one of ours, which may never be used."""
    if (sources := _SOURCES.get()) is None or not isinstance(seed, int | str):
        return
    frame = sys._getframe(2)  # beyond the replaced function
    while frame.f_back and frame.f_globals.get("__name__") == "random":
        frame = frame.f_back
    if is_of_model(frame.f_code):
        sources.append(crc32(repr(seed).encode()))


def _global_states() -> list[NDArray[np.int64]]:
    """Return the words and the position of the Mersenne Twisters of `random` and numpy."""
    of_numpy: Any = np.random.get_state(legacy=False)["state"]
    words = np.append(of_numpy.get("key", [0, 0]), of_numpy.get("pos", 0))
    return [np.array(random.getstate()[1], np.int64), words.astype(np.int64)]


def _has_drawn(state: NDArray[np.int64]) -> bool:
    """Return whether a Mersenne Twister has been used since it was seeded.

    Its first draw scrambles the words, in which both ways of seeding leave a pattern.
    """
    first, second = map(int, state[:2])
    return first != 2**31 and second != (1812433253 * (first ^ first >> 30) + 1) % 2**32
