"""Seeds for the random generators that a user's model draws from."""

# ruff: noqa: NPY002, TID251  (models use the global generator of numpy)
from __future__ import annotations

import random
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar
from typing import Any, Final
from zlib import crc32

import numpy as np
from numpy.typing import NDArray

from foundation_lab.errors import warn_without_failing
from foundation_lab.simulation.concurrency.turns import private, replaced
from foundation_lab.simulation.streams import Streams, stream_seed
from foundation_lab.simulation.watching.names import is_of_model

_LEGACY_SEEDS: Final = 2**32
"""The number of seeds that `numpy.random.seed` accepts."""

_SOURCES: Final[ContextVar[list[int] | None]] = ContextVar("sources_of_chance", default=None)

_LONGEST_DRAW: Final = 10.0
"""Seconds in which numpy fills an array of several gigabytes."""


@contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed `random` and `numpy.random` in the block; afterwards they continue as before.

    Generators that are created in the block without a seed, as by ``numpy.random.default_rng()``
    or ``random.Random()``, depend on the seed, too. A seed that the model gives has precedence.
    """
    streams = Streams(seed)
    with private(_state_of_numpy, np.random.set_state):
        np.random.seed(stream_seed(seed, "model.numpy") % _LEGACY_SEEDS)
        with streams.for_model(_note_seed), _entropy_of_numpy(streams), _noting_sources():
            yield


@contextmanager
def sources_of_chance() -> Iterator[list[int]]:
    """Collect checksums that identify the random numbers of the models that are `seeded` inside.

    They differ from seed to seed, unless the model sets a seed of its own. A model without
    randomness has none. That tells the two apart, although all runs of either are equal.
    """
    token = _SOURCES.set(sources := [])
    try:
        yield sources
    finally:
        _SOURCES.reset(token)


@contextmanager
def _noting_sources() -> Iterator[None]:
    """Note the seeds of the model's own generators, and the final states of the global ones."""
    if (sources := _SOURCES.get()) is None:
        yield
        return
    plain_generator = np.random.default_rng

    def default_rng(seed: Any = None) -> np.random.Generator:
        _note_seed(seed)
        return plain_generator(seed)

    before = _global_states()
    with replaced(np.random, "default_rng", default_rng):
        yield
    # A state is compared, because `from random import seed` would escape a replaced function.
    for old, new in zip(before, _global_states(), strict=True):
        if not np.array_equal(old, new) and _has_drawn(new):
            sources.append(crc32(new.tobytes()))


def _note_seed(seed: object) -> None:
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
    first, second = state[:2].tolist()
    return first != 2**31 and second != (1812433253 * (first ^ first >> 30) + 1) % 2**32


def _state_of_numpy() -> object:
    # A thread that is filling a large array cannot be paused, but it holds this lock until done.
    lock = np.random.get_bit_generator().lock  # type: ignore[attr-defined]  # not in its stubs
    if lock.acquire(timeout=_LONGEST_DRAW):
        lock.release()
    return np.random.get_state()


def _entropy_of_numpy(streams: Streams) -> AbstractContextManager[None]:
    """Return a block in which numpy seeds its new generators from the streams, if it allows it."""
    if hasattr(np.random.bit_generator, "randbits"):  # not a public name
        return replaced(np.random.bit_generator, "randbits", streams.entropy)
    warn_without_failing(
        f"With numpy {np.__version__}, unseeded generators are not reproducible. If the model "
        "creates one, pass it the seed: numpy.random.default_rng(seed)",
        RuntimeWarning,
    )
    return nullcontext()
