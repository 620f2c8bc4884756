"""The names of faults in a sentence."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.replays.episodes import Occurrence, overlapping
from foundation_lab.formatting import first_few, joined

if TYPE_CHECKING:
    from collections.abc import Sequence

    import polars as pl

    from foundation_lab.clock import Clock

_PHRASES: Final = {
    "latency": "the added latency of",
    "error_rate": "the errors of",
    "slow_down": "the slowdown of",
    "slow_node": "the slow node of",
    "connection_reset": "the connection resets of",
    "lost_request": "the lost requests to",
    "lost_response": "the lost responses of",
    "duplication": "the duplicated messages to",
    "cpu_stress": "the CPU stress on",
    "cache_flush": "the flush of",
    "queue_redrive": "the redrive of",
}
"""How a sentence names a kind of fault, where "the KIND of" is not natural."""

_MOST_TIMED: Final = 2
"""The kinds of fault whose times one sentence has room for. The picture shows all times."""

_MOST_TARGETS: Final = 4
"""The targets that the name of a fault lists. More would bury the sentence on its effect."""


class InjectedFault(NamedTuple):
    """One fault as its author wrote it.

    Attributes:
        plans: Its id on each target.
        kind: The kind of fault.
        targets: The names of the targets.
        spans: The start and the end of each occurrence, in order.
        is_open: Whether it was still on when the run ended.
    """

    plans: tuple[str, ...]
    kind: str
    targets: tuple[str, ...]
    spans: tuple[tuple[float, float], ...]
    is_open: bool

    @classmethod
    def of(cls, occurrences: Sequence[Occurrence]) -> InjectedFault:
        """Return the fault that had these occurrences."""
        return cls(
            plans=tuple(dict.fromkeys(each.plan for each in occurrences)),
            kind=occurrences[0].kind,
            targets=tuple(dict.fromkeys(each.target for each in occurrences)),
            spans=tuple(sorted({(each.start, each.end) for each in occurrences})),
            is_open=any(each.is_open for each in occurrences),
        )

    @property
    def start(self) -> float:
        """When it first began."""
        return self.spans[0][0]

    @property
    def end(self) -> float:
        """When it last ended, or the end of the run."""
        return max(end for _, end in self.spans)

    @property
    def name(self) -> str:
        """Its name in a sentence, such as "the outage of db"."""
        return _name(self.kind, list(self.targets))

    def text(self, clock: Clock) -> str:
        """Return its name with its times."""
        occurrences = [
            Occurrence(self.plans[0], self.kind, self.targets[0], start, end, self.is_open)
            for start, end in self.spans
        ]
        return f"{self.name} {_times(occurrences, clock)}"


def named(faults: Sequence[Occurrence]) -> str:
    """Return words such as "the crash of a and b and the outage of db"."""
    targets: dict[str, list[str]] = {}
    for kind, target in dict.fromkeys((each.kind, each.target) for each in faults):
        targets.setdefault(kind, []).append(target)
    return joined([_name(kind, own) for kind, own in targets.items()])


def named_with_times(faults: Sequence[Occurrence], clock: Clock) -> str:
    """Return the names of some faults, and when they were on."""
    kinds = list(dict.fromkeys(each.kind for each in faults))
    are_simultaneous = len({(each.start, each.end) for each in faults}) == 1
    if len(kinds) == 1 or are_simultaneous:
        return f"{named(faults)} {_times(faults, clock)}"
    if len(kinds) > _MOST_TIMED:
        first, last = clock.text(faults[0].start), clock.text(max(fault.end for fault in faults))
        # Later occurrences of the same faults may form another episode, so the end is needed.
        has_end = first != last and not any(fault.is_open for fault in faults)
        times = f"between {first} and {last}" if has_end else f"the first at {first}"
        return f"{named(faults)} ({times})"
    of_kinds = ([each for each in faults if each.kind == kind] for kind in kinds)
    return joined([named_with_times(each, clock) for each in of_kinds])


def when(times: pl.Series, clock: Clock) -> str:
    """Return the span of some times, as "from 20 s to 30 s" or "at 20 s"."""
    first, last = times.sort()[[0, -1]]
    is_moment = clock.text(first) == clock.text(last)
    return f"at {clock.text(first)}" if is_moment else f"from {clock.period(first, last)}"


def capitalised(text: str) -> str:
    """Return a text with a capital first letter; the names in it stay as they are."""
    begins_with_event_name = re.match(r"[a-z][\w.]*[._]\w+ events?\b", text)
    return f"The {text}" if begins_with_event_name else text[:1].upper() + text[1:]


def _times(faults: Sequence[Occurrence], clock: Clock) -> str:
    start, end = min(each.start for each in faults), max(each.end for each in faults)
    if end == start:
        return f"at {clock.text(start)}"
    if (times := len(overlapping(faults))) > 1:
        return f"({times:,} times from {clock.period(start, end)})"
    is_open = any(each.is_open for each in faults)
    return f"from {clock.text(start)} on" if is_open else f"from {clock.period(start, end)}"


def _name(kind: str, targets: list[str]) -> str:
    are_few = len(targets) <= _MOST_TARGETS
    names = joined(targets) if are_few else first_few(targets, _MOST_TARGETS - 1)
    usual = f"the {kind.replace('_', ' ')} of"
    return f"{_PHRASES.get(kind, usual)} {names}"
