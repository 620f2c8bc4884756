"""The cache in a scenario file."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from foundation_lab import services as classes
from foundation_lab.scenario.sections.services.service import ServiceSection


class CacheSpec(ServiceSection, of=classes.Cache):
    """A read-through cache with a TTL, LRU eviction and request coalescing."""

    def call_method(self, service: Any) -> Callable[..., Any]:
        """Return a function that calls the cache, with the empty key if a request has none."""
        # The checks of a scenario warn of missing keys, and they know that `keys: null` is meant.
        cache: classes.Cache = service
        return partial(cache.call, key="")
