"""The stored result of following unfinished work beyond the end of its run."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Literal, NamedTuple, TypeAlias

import msgspec

if TYPE_CHECKING:
    from collections.abc import Iterable

StateName: TypeAlias = Literal[
    "LATE_OK", "LATE_FAILED", "STUCK", "OVERDUE", "DRAINING", "IN_FLIGHT"
]
"""The stored name of a `stream_metrics.items.State` of unfinished work."""


class ItemFailure(NamedTuple):
    """The `outcome` and `error` of an item that failed. The error may be empty."""

    outcome: str
    error: str


class FollowedWork(msgspec.Struct, frozen=True, omit_defaults=True):
    """What became of the work that one stream left unfinished.

    Items are identified by their start times, because aggregates keep no ids. The drain phase only
    learns the starts of those that end, so all others share one state, `rest`.

    Attributes:
        kind: The kind of work, as `Recording.work` takes it.
        group: The client or the queue; empty if this is all work of its kind.
        items: By state, the start and the final duration of each item, as `packed` pairs.
        buckets: Replaces `items` in aggregates, which must stay small: pairs of a number of items
            and their mean duration.
        journeys: Version 0.11.0 stored this instead of `sequels`: like `items`, for those that went
            on to publish messages, including these.
        rest: The state of the items that are not listed.
        seconds: How long after the run those were still unfinished.
        standstill: The time from which none of this work ended any more, if it had stalled.
        failures: The outcome, error and number of each run of equal failures among the `items`.
        sequels: For the kind ``journeys``, the state and the end time of the parts that each gained
            after the run, by its correlation id.
        waits_for: What the oldest stuck item waits for, if that is known.
        is_advancing: If there is work of unknown outcome, whether it was still advancing.
        is_ordinary: Whether none of it was unusually old, in a backlog, stuck or unknown.
        ids: If requests have attributes, the message id or else the correlation id of each of the
            `items`, in their order. It tells apart the work of tenants that started together.
    """

    kind: str
    group: str
    items: dict[StateName, bytes] = {}
    buckets: dict[StateName, bytes] = {}
    journeys: dict[StateName, bytes] = {}
    rest: StateName = "IN_FLIGHT"
    seconds: float = 0.0
    standstill: float | None = None
    failures: tuple[tuple[str, str, int], ...] = ()
    sequels: dict[str, tuple[StateName, float]] = {}
    waits_for: str = ""
    is_advancing: bool | None = None
    is_ordinary: bool = False
    ids: tuple[str, ...] = ()


class Estimate(msgspec.Struct, frozen=True):
    """A stream whose unfinished work should have been followed, but could not be.

    Attributes:
        kind, group: As in `FollowedWork`.
        in_flight: The number of requests, messages or sessions that had not ended.
        overdue: How many of them have an unknown outcome, and so give its figures bounds. Up to
            version 0.11.0, only those that looked stuck or formed a backlog did.
        reason: Why the run could not be drained. ``None`` if no attempt was made.
    """

    kind: str
    group: str
    in_flight: int
    overdue: int
    reason: str | None = None

    def is_about(self, kind: str, group: str) -> bool:
        """Return whether the work of a client, queue or protocol is part of this stream."""
        return self.kind == kind and self.group in {"", group}


class LaterWork(msgspec.Struct, frozen=True):
    """What versions up to 0.10.0 stored instead of `FollowedWork`.

    Attributes:
        kind, group, standstill: As in `FollowedWork`.
        overdue: The number of items that counted as failed, which are those not listed.
        late: The start and the duration of each item that was unusually old, and succeeded.
        too_long: The starts of those that needed more than the length of the run to succeed.
        cut_off: The starts of the others; optional if none is overdue.
    """

    kind: str
    group: str
    overdue: int = 0
    standstill: float | None = None
    late: tuple[tuple[float, float], ...] = ()
    too_long: tuple[float, ...] = ()
    cut_off: tuple[float, ...] = ()

    def converted(self, since: float, until: float, estimates: Iterable[Estimate]) -> FollowedWork:
        """Return the same in today's form, given the `Facts` of its run."""
        items: dict[StateName, bytes] = {
            "LATE_OK": packed(self.late),
            "DRAINING": packed((start, 2 * until - since - start) for start in self.too_long),
            "IN_FLIGHT": packed((start, until - start) for start in self.cut_off),
        }
        rest: StateName = "STUCK"
        if not self.overdue:
            rest = "IN_FLIGHT"
        elif any(each.is_about(self.kind, self.group) for each in estimates):
            rest = "OVERDUE"  # some of it succeeded in the drain phase, but it does not say which
        return FollowedWork(self.kind, self.group, items, rest=rest, standstill=self.standstill)


def packed(pairs: Iterable[Iterable[float]]) -> bytes:
    """Return pairs of numbers as little-endian floats, in 16 bytes each."""
    return b"".join(struct.pack("<2d", *pair) for pair in pairs)
