"""Seeds for the random generators that a user's model draws from."""

# ruff: noqa: NPY002, TID251  (models use the global generator of numpy)
from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import numpy as np

from foundation_lab.simulation.streams import Streams, replaced, stream_seed

_LEGACY_SEEDS: Final = 2**32
"""The number of seeds that `numpy.random.seed` accepts."""


@contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed `random` and `numpy.random` in the block; afterwards they continue as before.

    Generators that are created in the block without a seed, as by ``numpy.random.default_rng()``
    or ``random.Random()``, depend on the seed, too. A seed that the model gives has precedence.
    """
    streams, outer = Streams(seed), np.random.get_state()
    np.random.seed(stream_seed(seed, "model.numpy") % _LEGACY_SEEDS)
    try:
        with streams.for_model(), replaced(np.random.bit_generator, "randbits", streams.entropy):
            yield
    finally:
        np.random.set_state(outer)
