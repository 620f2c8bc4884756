"""Copies the arguments of a model, even those whose usual copy would have another type.

Copying and pickling call ``__new__`` without arguments. For ``scipy.stats.Normal(mu=20)``, that
returns a ``StandardNormal``, which ignores the copied parameters.
"""

from __future__ import annotations

from contextlib import suppress
from copy import deepcopy
from typing import Any, Final, TypeVar
from weakref import WeakSet

import numpy as np

_T = TypeVar("_T")

_CHANGING: Final[WeakSet[type]] = WeakSet()
"""The classes that a copy has lost. Arguments are copied before they are sent to a worker."""


def copied(arguments: _T) -> _T:
    """Return a copy if that is possible: as in a worker, a run must not change later values."""
    # SciPy's distributions refer to NumPy's global generator. A copy of it would not be seeded.
    generator = vars(np.random.mtrand).get("_rand")  # noqa: TID251  (nothing is drawn)
    memo: dict[int, Any] = {id(generator): generator}
    with suppress(TypeError):
        copy = deepcopy(arguments, memo)
        originals = memo.get(id(memo), ())  # `deepcopy` keeps them alive here
        changed = [each for each in originals if type(memo[id(each)]) is not type(each)]
        if not (kept := [each for each in changed if _is_plain_object(each)]):
            return copy
        _CHANGING.update(map(type, kept))
        return deepcopy(arguments, {id(each): each for each in (generator, *kept)})
    return arguments


def reduced_as_it_is(value: object) -> tuple[Any, ...] | None:
    """Return how to pickle an object without its class's help, if that would change its type."""
    if type(value) not in _CHANGING:
        return None
    return object.__new__, (type(value),), object.__getstate__(value)


def _is_plain_object(value: object) -> bool:
    """Return false for subclasses of containers, whose copies keep their content."""
    with suppress(TypeError):
        return object.__new__(type(value)) is not None
    return False
