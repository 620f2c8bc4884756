"""Tracks the parts that the journeys of a run gain after its end.

An order waits in a backlog when the run ends at 60 s. At 70 s it succeeds, and publishes a job that
is done at 75 s. The request has then ended at 70 s, but its journey only at 75 s.

The rules are those of `journeys.rows`: a message that fails also fails its journey, while a session
or a message to an agent does so only if nothing else in the journey ends after it.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable

    from foundation_lab.recording.manifest.followed_work import StateName


@dataclass
class _Sequel:
    open: int = 0
    last_end: float = -math.inf
    has_failed: bool = False
    has_unhandled_failure: bool = False
    in_doubt_since: float | None = None


class Sequels:
    """The later parts of journeys, by correlation id.

    Attributes:
        ends: How many of those parts have ended.
    """

    def __init__(self) -> None:
        self.ends = 0
        self._by_id: dict[str, _Sequel] = {}
        self._by_part: dict[Hashable, _Sequel] = {}

    @property
    def are_pending(self) -> bool:
        """Whether the outcome of a journey still depends on one of them."""
        return any(not sequel.has_failed for sequel in self._by_part.values())

    def note_start(self, journey: str, part: Hashable) -> None:
        """Record the start of a message or a session."""
        if part not in self._by_part:
            sequel = self._by_part[part] = self._by_id.setdefault(journey, _Sequel())
            sequel.open += 1

    def note_end(
        self,
        journey: str,
        part: Hashable,
        time: float,
        has_failed: bool,  # noqa: FBT001  (one call for each event)
        is_message: bool,  # noqa: FBT001
    ) -> None:
        """Record the end of a request, message or session, even one that began during the run."""
        is_later = self._by_part.pop(part, None) is not None
        if (sequel := self._by_id.get(journey)) is None:
            return
        # The failure of an earlier part is in the `FollowedWork` of its own kind.
        sequel.last_end, sequel.has_unhandled_failure = time, has_failed and is_later
        if is_later:
            sequel.open -= 1
            sequel.has_failed |= has_failed and is_message
            self.ends += 1

    def note_call(self, journey: str, time: float) -> None:
        """Record the end of a call, which may run in the background."""
        self._by_id.setdefault(journey, _Sequel()).last_end = time

    def doubt(self, journey: str, since: float | None) -> None:
        """Note that a part may owe its end to the load having stopped at a time, if any."""
        if since is not None and (sequel := self._by_id.get(journey)):
            sequel.in_doubt_since = since

    def results(
        self, busy: Collection[str], rest: StateName, now: float, *, may_doubt: bool
    ) -> dict[str, tuple[StateName, float]]:
        """Return `FollowedWork.sequels`. Those with open parts or `busy` processes get `rest`."""
        found: dict[str, tuple[StateName, float]] = dict.fromkeys(sorted(busy), (rest, now))
        for journey, sequel in self._by_id.items():
            if sequel.has_failed:
                found[journey] = "LATE_FAILED", sequel.last_end
            elif sequel.open:
                found[journey] = rest, now
            elif may_doubt and sequel.in_doubt_since is not None:
                found[journey] = "DRAINING", sequel.in_doubt_since
            elif journey not in busy:
                state: StateName = "LATE_FAILED" if sequel.has_unhandled_failure else "LATE_OK"
                found[journey] = state, sequel.last_end
        return {journey: each for journey, each in found.items() if each[0] != "IN_FLIGHT"}
