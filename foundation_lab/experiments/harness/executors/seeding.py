"""Seeds for the random generators that a user's model draws from."""

# ruff: noqa: NPY002, TID251  (models use the global generator of numpy)
from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Final

import numpy as np

from foundation_lab.errors import warn_without_failing
from foundation_lab.experiments.harness.chance import note_seeding, noting_sources
from foundation_lab.simulation.parallel_runs.turns import private, replaced
from foundation_lab.simulation.randomness.streams import Streams, stream_seed

_LEGACY_SEEDS: Final = 2**32
"""The number of seeds that `numpy.random.seed` accepts."""


_LONGEST_DRAW: Final = 10.0
"""Seconds in which numpy fills an array of several gigabytes."""


@contextmanager
def seeded(seed: int, function: object = None) -> Iterator[None]:
    """Seed `random` and `numpy.random` in the block; afterwards they continue as before.

    Generators that are created in the block without a seed, as by ``numpy.random.default_rng()``
    or ``random.Random()``, depend on the seed, too. A seed that the model gives has precedence.
    `function` is the model, whose global variables may hold further generators.
    """
    streams = Streams(seed)
    with private(_state_of_numpy, np.random.set_state):
        np.random.seed(stream_seed(seed, "model.numpy") % _LEGACY_SEEDS)
        with streams.for_model(note_seeding), _entropy_of_numpy(streams), noting_sources(function):
            yield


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
