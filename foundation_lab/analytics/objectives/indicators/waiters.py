"""Decides whether the waits at a resource describe enough of its requests to meet a limit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

NOT_GRANTED: Final = "too few requests were granted"

LEAST_GRANTED: Final = 0.5
"""The granted share below which waits and queues meet no limit: they describe a minority."""

_FEW: Final = 10
"""Fewer requests without a grant than this are normal: the last arrivals, or idle workers."""


class WaitFigures(NamedTuple):
    """The figures of those that wait at a resource.

    Attributes:
        total: The figure that counts them.
        share: The figure with the share of them that was served.
        biased: The figures that improve if they give up or are never served.
        words: A sentence's words for them, and for being served.
    """

    total: str
    share: str
    biased: tuple[str, ...]
    words: tuple[str, str]


REQUESTS: Final = WaitFigures(
    "requests",
    "granted_share",
    ("mean_wait", "p95_wait", "max_wait", "mean_queue", "max_queue"),
    ("requests for", "granted"),
)
ITEMS: Final = WaitFigures(
    "items", "taken_share", ("mean_item_wait", "p95_item_wait"), ("items in", "taken")
)


def too_few_granted(metric: str, figures: Mapping[str, Any]) -> bool:
    """Return whether a metric is a wait or a queue at a resource that granted too few requests."""
    resource, _, figure = metric.rpartition(".")
    return any(
        figure in waiters.biased and granted_share(resource, waiters, [figures]) < LEAST_GRANTED
        for waiters in (REQUESTS, ITEMS)
    )


def granted_share(resource: str, waiters: WaitFigures, runs: Sequence[Mapping[str, Any]]) -> float:
    """Return the granted share of some runs together; 1 if few requests of a run had no grant."""
    total, served, *_ = waiters
    pairs = [(run.get(f"{resource}.{total}"), run.get(f"{resource}.{served}")) for run in runs]
    known = [(count, share) for count, share in pairs if count and share is not None]
    requests = sum(count for count, _ in known)
    others = sum(round(count * (1 - share), 6) for count, share in known)
    return 1 - others / requests if known and others >= _FEW * len(known) else 1.0
