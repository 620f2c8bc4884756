"""The legs of a request or a journey: its calls, deliveries, messages and waits."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Hashable, Sequence

WAITING: Final = "waiting"
IN_FLIGHT: Final = "in flight"
"""The states of legs that have no outcome."""

_NO_FAILURES: Final = frozenset({"ok", WAITING, IN_FLIGHT})

REQUEST: Final = "request"

NOT_RECORDED: Final = "own time may be waiting or working, since spans do not record which"


class Leg(NamedTuple):
    """A call, a delivery, a message or a wait.

    Attributes:
        key: What other legs have as their `parent`; ``None`` if it has no children.
        parent: The key of the leg that started it. It may be unknown.
        name: The service, client, queue or protocol; of a wait, what it was for.
        start: When it started.
        end: When it ended; infinite if the run ended first.
        state: Its outcome, `WAITING` or `IN_FLIGHT`.
        error: Why it failed.
        detail: Its operation, or what kind of delay it is.
        role: A wrapper only passes work on. An exchange is the time for which its parent awaited
            a message, since sending one takes none.
        is_idle: Whether its own time, outside its children, is waiting and not working.
        doubt: A clause on why its own time may be either.
        attempt: Its number among the attempts of a retry or a hedge.
        sender: The agent that sent it, if it is a message.
        is_timed: Whether its duration is known. If not, it starts when it ends.
    """

    key: Hashable
    parent: Hashable
    name: str
    start: float
    end: float
    state: str
    error: str | None = None
    detail: str = ""
    role: Literal["call", "wrapper", "session", "message", "exchange"] = "call"
    is_idle: bool = False
    doubt: str = ""
    attempt: int | None = None
    sender: str = ""
    is_timed: bool = True

    @property
    def has_failed(self) -> bool:
        """Whether it has an outcome other than ``ok``."""
        return self.state not in _NO_FAILURES


class LegTree(NamedTuple):
    """A request or a journey.

    Attributes:
        whole: Its name, outcome and period.
        legs: Its parts.
        id: What ``request=`` takes to draw it.
        noun: What kind of work began it.
        is_journey: Whether it includes the legs that outlast `whole`.
        cause: The error that led to its failure, and the service where that arose, if known.
    """

    whole: Leg
    legs: Sequence[Leg]
    id: str | None = None
    noun: str = REQUEST
    is_journey: bool = True
    cause: tuple[str | None, str | None] = (None, None)


def leg_of(key: Hashable, parent: Hashable, name: str, work: dict[str, Any], **more: Any) -> Leg:
    """Return a row with the columns of `Recording.work`. It has no outcome if it is unfinished."""
    if (operation := work.get("operation")) and operation != name:
        more.setdefault("detail", operation)
    if work["outcome"] is None:
        return Leg(key, parent, name, work["start"], math.inf, IN_FLIGHT, **more)
    ending = work["time"], work["outcome"], work.get("error")
    return Leg(key, parent, name, work["start"], *ending, **more)


def wait_for(stage: str, parent: Hashable, start: float, end: float, detail: str = "") -> Leg:
    """Return a wait for a slot or a worker, or with a `detail` a delay, such as a backoff."""
    return Leg(None, parent, stage, start, end, WAITING, detail=detail, is_idle=True)
