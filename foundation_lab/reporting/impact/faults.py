"""A fault as its author wrote it, and phrases for times."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.replays.episodes import Occurrence, overlapping
from foundation_lab.summary.fault_names import fault_labels

if TYPE_CHECKING:
    from collections.abc import Sequence

    import polars as pl

    from foundation_lab.clock import Clock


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
        (label,) = fault_labels((self.kind, target) for target in self.targets)
        return f"the {label}"

    def text(self, clock: Clock) -> str:
        """Return its name with its times."""
        occurrences = [
            Occurrence(self.plans[0], self.kind, self.targets[0], start, end, self.is_open)
            for start, end in self.spans
        ]
        return f"{self.name} {_times(occurrences, clock)}"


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
