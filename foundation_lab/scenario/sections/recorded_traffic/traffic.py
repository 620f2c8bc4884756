"""Recorded requests as a part of a scenario."""

from __future__ import annotations

from collections import Counter
from functools import lru_cache
from typing import Annotated

import msgspec

Length = Annotated[float, msgspec.Meta(ge=0)]
Position = Annotated[int, msgspec.Meta(ge=0)]


class Replayed(msgspec.Struct, array_like=True, gc=False):
    """A recorded request.

    Attributes:
        time: Its arrival in seconds.
        route: The position of its call in `Traffic.routes`.
        key: Its key.
        row: Its position among the recorded requests of its endpoint, for learned models.
        service_times: The seconds of its visits by backend; ``None`` for one that was cut short.
    """

    time: Length
    route: Position
    key: str | None
    row: Position | None
    service_times: dict[str, list[Length | None]]


class Traffic(msgspec.Struct):
    """Recorded requests, their calls, and the length of the recorded period in seconds."""

    length: Annotated[float, msgspec.Meta(gt=0)]
    routes: list[Annotated[list[str], msgspec.Meta(min_length=1)]]
    requests: Annotated[list[Replayed], msgspec.Meta(min_length=1)]

    def __post_init__(self) -> None:
        latest = max(each.time for each in self.requests)
        if max(each.route for each in self.requests) >= len(self.routes) or latest > self.length:
            raise ValueError("a request has no route or is outside the replay period")

    def counts(self) -> list[float]:
        """Return the number of requests on each route."""
        counts = Counter(each.route for each in self.requests)
        return [counts[route] for route in range(len(self.routes))]


@lru_cache(maxsize=4)  # a scenario is validated, estimated and built from the same text
def traffic_in(text: str) -> Traffic:
    """Return the traffic in JSON text; raise `ValueError` for any other text."""
    try:
        return msgspec.json.decode(text, type=Traffic)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(
            f"The stored requests are corrupt ({error}). Set 'recording' instead of 'requests'."
        ) from None
