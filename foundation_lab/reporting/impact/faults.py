"""The faults of a run as its author wrote them: with all their targets and occurrences."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.summary.spans import fault_spans

if TYPE_CHECKING:
    from collections.abc import Collection

    from foundation_lab.clock import Clock
    from foundation_lab.recording.recording import Recording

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

_MOST_TARGETS: Final = 4
"""The targets that the name of a fault lists. More would bury the sentence on its effect."""


class InjectedFault(NamedTuple):
    """One fault.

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
        *others, last = self.targets
        if len(self.targets) > _MOST_TARGETS:
            others = others[: _MOST_TARGETS - 1]
            last = f"{len(self.targets) - len(others):,} more"
        targets = f"{', '.join(others)} and {last}" if others else last
        usual = f"the {self.kind.replace('_', ' ')} of"
        return f"{_PHRASES.get(self.kind, usual)} {targets}"

    def text(self, clock: Clock) -> str:
        """Return its name with its times."""
        if self.is_open and len(self.spans) == 1:
            return f"{self.name} from {clock.text(self.start)} on"
        if self.end == self.start:
            return f"{self.name} at {clock.text(self.start)}"
        period = f"from {clock.period(self.start, self.end)}"
        if len(self.spans) > 1:
            return f"{self.name} ({len(self.spans):,} times {period})"
        return f"{self.name} {period}"


def faults_by_time(recording: Recording) -> list[InjectedFault]:
    """Return the faults in order; those of one kind that have the same times count as one."""
    spans = fault_spans(recording)
    plans = spans.group_by("plan", maintain_order=True).agg(pl.first("kind"), "start", "end")
    alike: dict[object, list[str]] = {}
    for plan, kind, starts, ends in plans.iter_rows():
        alike.setdefault((kind, *starts, *ends), []).append(plan)
    return [fault_of(spans, each) for each in alike.values()]


def fault_of(spans: pl.DataFrame, plans: Collection[str]) -> InjectedFault:
    """Return the fault that consists of some plans, given the `fault_spans` of its run."""
    own = spans.filter(pl.col("plan").is_in(list(plans)))
    return InjectedFault(
        plans=tuple(own["plan"].unique(maintain_order=True)),
        kind=own["kind"][0],
        targets=tuple(own["service"].unique(maintain_order=True)),
        spans=tuple(sorted(set(own.select("start", "end").rows()))),
        is_open=own["open"].any(),
    )
