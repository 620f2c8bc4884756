"""Faults as rows of a sequence diagram: whom each struck, for how long, and in which words."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.shapes.sequence import DiagramRow
from foundation_lab.recording.faults.names import sides_text
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.replay import records
from foundation_lab.telemetry.events import fault
from foundation_lab.units.formatting import duration_text, number_text

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.record import Record

_LINK: Final = " -> "
"""What stands between the sender and the receiver in the name of a link."""


class Strike(NamedTuple):
    """One occurrence of a fault. Its `length` in seconds is infinite if it never ended."""

    kind: str
    target: str
    parameters: Mapping[str, Any]
    start: float
    length: float

    @classmethod
    def of(cls, injected: Record, lengths: Mapping[str, float]) -> Strike:
        """Return the fault of an event, given the length of each fault that ended, by its id."""
        length = lengths.get(injected["fault_id"], math.inf)
        parameters = injected["parameters"] or {}
        return cls(injected["kind"], injected["service"], parameters, injected.time, length)

    @property
    def end(self) -> float:
        """When it ended."""
        return self.start + self.length

    @property
    def sides(self) -> list[list[str]]:
        """The groups into which it split a network, if it did."""
        groups = self.parameters.get("groups") if self.kind == "partition" else None
        return list(map(list, groups or ()))

    @property
    def groups(self) -> list[list[str]]:
        """Whom it struck: each side, the smallest first, or its target, or both ends of a link.

        A fault of the whole network strikes nobody in particular.
        """
        if self.sides:
            return sorted(self.sides, key=len)
        if self.kind == "message_loss":
            return []
        return [self.target.split(_LINK)]

    @property
    def text(self) -> str:
        """What happened, such as ``pause for 2 s``."""
        words = self.kind.replace("_", " ") + self._size
        if 0 < self.length < math.inf:
            words += f" for {duration_text(self.length)}"
        return words

    def place(self, labels: Mapping[str, str]) -> str:
        """Return its target in a few words, with the `labels` of long names."""
        groups = [[labels.get(name, name) for name in group] for group in self.sides or self.groups]
        if self.sides:
            return sides_text(groups)
        return _LINK.join(groups[0]) if groups else self.target

    def label(self, labels: Mapping[str, str]) -> str:
        """Return its target and what happened."""
        return f"{self.place(labels)}: {self.text}"

    def row(self, labels: Mapping[str, str]) -> DiagramRow:
        """Return its row of a diagram."""
        data = {"fault": self.kind, "groups": self.groups, "end": self.end}
        return DiagramRow("fault", self.start, self.label(labels), data)

    @property
    def _size(self) -> str:
        match self.kind, self.parameters:
            case "latency", {"delay": int() | float() as delay}:
                return f" +{duration_text(delay)}"
            case "message_loss", {"rate": rate}:
                return f" of {number_text(100 * rate)} %"
            case "clock_skew", {"offset": offset, "drift": drift}:
                jump = f" {'+' if offset > 0 else '-'}{duration_text(abs(offset))}"
                return jump * bool(offset) + f" {100 * drift:+.3g} %" * bool(drift)
        return ""


def fault_rows(
    run: Events, agents: Collection[str], start: float, end: float
) -> Iterator[DiagramRow]:
    """Yield the faults that concerned some agents in a period, except for their crashes."""
    if fault.Injected.event_name not in run.counts:
        return
    lengths = dict(fault_spans(run).filter(open=False).select("fault_id", "duration").iter_rows())
    labels = short_labels(agents)
    for injected in records(run, [fault.Injected.event_name]):
        strike = Strike.of(injected, lengths)
        if strike.kind == "crash" or strike.start > end or strike.end <= start:
            continue
        present = [[name for name in group if name in agents] for group in strike.groups]
        if strike.sides:
            present = list(filter(None, present))
        if present[1:] or present == strike.groups:
            row = strike.row(labels)
            row.data.update(groups=present, sequence=injected.sequence)
            yield row
