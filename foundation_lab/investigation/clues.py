"""Clues, and the ranking of services by the clues of all sources.

The strength of a clue is comparable between sources: 1 is the edge of the usual, and each unit
above it is about a doubling of the distance from the usual.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final, Literal, NamedTuple

import polars as pl

Source = Literal["traces", "logs", "metrics"]

CLUES: Final = {"service": str, "source": str, "strength": pl.Float64, "text": str}
"""The columns of `Investigation.clues`."""

USUAL: Final = 1.0
"""The strength of a value at the edge of its usual range."""

NOTABLE: Final = 2.0
"""The strength from which a clue of logs or metrics is listed and makes its service a candidate."""

HINT: Final = 3.0
"""The limit of the strength of a change that need not be harmful."""

STRONG: Final = 4.0
"""The strength from which a clue of logs or metrics can be strong evidence."""

_LEAD: Final = 1.5
"""By which factor the score of a service must exceed that of the next for strong evidence.
Without a lead, 8 more of 73 real faults were named rightly with strong evidence, and 10 wrongly."""

_POD: Final = re.compile(r"(?<=.)-(?=[a-z]*\d)[a-z0-9]{6,10}-[a-z0-9]{5}$")
"""The suffix that a deployment of Kubernetes gives to the names of its pods."""


class Clue(NamedTuple):
    """A row of `Investigation.clues`, and whether such a change `propagates` to callers."""

    service: str | None
    source: Source
    strength: float
    text: str
    propagates: bool = False


def without_pod(name: str) -> str:
    """Return the name of a service, given that of one of its pods.

    >>> without_pod("cart-579f59597d-wc2lz"), without_pod("shop-orders-cache")
    ('cart', 'shop-orders-cache')
    """
    return _POD.sub("", name)


def below(limit: float, strength: float) -> float:
    """Return a strength that stays under a limit; unlike a cap, this keeps the order of clues.

    >>> below(3, 1.5), below(3, 3), below(3, 11)
    (1.5, 2.5, 2.9)
    """
    excess = strength - (limit - 1)
    return strength if excess <= 0 else limit - 1 / (1 + excess)


def strongest_first(clues: Iterable[Clue]) -> list[Clue]:
    """Return clues in an order that does not depend on the given one."""
    return sorted(clues, key=lambda clue: (-clue.strength, clue.text))


def frame_of(clues: Iterable[Clue]) -> pl.DataFrame:
    """Return `Investigation.clues`."""
    rows = [
        (each.service, each.source, each.strength, each.text) for each in strongest_first(clues)
    ]
    return pl.DataFrame(rows, CLUES, orient="row")


def scores(clues: Iterable[Clue], callees: Mapping[str, set[str]]) -> dict[str, float]:
    """Return the score of each service, the highest first.

    Only the best clue of each source counts, since the clues of one source repeat each other.
    Errors and latency count half if a callee has such a clue of at least half the strength.

    Args:
        clues: The clues of a period.
        callees: The services that each one calls, directly or not.
    """
    known = [each for each in clues if each.service is not None and each.strength > USUAL]
    propagating: dict[tuple[str | None, Source], float] = defaultdict(float)
    for each in known:
        if each.propagates:
            key = each.service, each.source
            propagating[key] = max(propagating[key], each.strength)
    best: dict[str, dict[Source, float]] = defaultdict(lambda: defaultdict(float))
    for service, source, strength, _, propagates in strongest_first(known):
        own = best[str(service)]
        behind = [propagating[callee, source] for callee in callees.get(str(service), ())]
        is_passed_on = propagates and max(behind, default=0) >= strength / 2
        own[source] = max(own[source], (strength - USUAL) / (2 if is_passed_on else 1))
    totals = {service: USUAL + sum(own.values()) for service, own in best.items()}
    # Of equal scores, `orders-db` comes before `orders`: it is probably the one that is called.
    return dict(sorted(totals.items(), key=lambda item: item[::-1], reverse=True))


def is_conclusive(service: str, clues: list[Clue], callees: Mapping[str, set[str]]) -> bool:
    """Return whether a service has a strong clue and a clear lead among these clues."""
    others = scores(clues, callees)
    own = others.pop(service, USUAL)
    has_strong = any(each.service == service and each.strength >= STRONG for each in clues)
    return has_strong and own >= max(STRONG, _LEAD * max(others.values(), default=USUAL))
