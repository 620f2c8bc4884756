"""The results that `functools.cache` and `lru_cache` hold; Python has no public way to them."""

from __future__ import annotations

import functools
import gc
from typing import Any, Final

CACHED_FUNCTION: Final = type(functools.cache(abs))


def entries_of(function: Any) -> list[tuple[Any, Any]]:
    """Return the key and the result of each call that a cached function holds."""
    held = gc.get_referents(function)
    tables = [each for each in held if type(each) is dict and each is not vars(function)]
    table = tables[-1]  # any before it are results
    if not table or function.cache_parameters()["maxsize"] is None:
        return list(table.items())
    # With a limit, the table holds opaque links. Their keys and results come first in `held`.
    link = type(next(iter(table.values())))
    in_turn = [each for each in held if each is not link and each is not CACHED_FUNCTION]
    del in_turn[2 * len(table) :]
    return list(zip(in_turn[::2], in_turn[1::2], strict=True))
