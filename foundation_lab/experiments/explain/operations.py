"""The operations of a `testing.History` that cannot be ordered: as data, in words, and drawn.

All of it comes from the recorded events of the violation, so it needs no rerun.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.charts.shapes.intervals import Interval, Look, intervals
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.explain.history import SENT
from foundation_lab.prose import code
from foundation_lab.recording.replay import records
from foundation_lab.recording.texts.possible_results import MOST_NAMED, possible_text
from foundation_lab.telemetry.events.history import Invoked, Returned, Violated
from foundation_lab.units.formatting import count_text, printable
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from foundation_lab.analytics.waterfalls.fault_rows import Strike
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.explain.problem import Problem
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.record import Record

_COLUMNS: Final[dict[str, Any]] = {
    "client": pl.String,
    "key": pl.String,
    "operation": pl.String,
    "argument": pl.String,
    "result": pl.String,
    "outcome": pl.String,
    "start": pl.Float64,
    "end": pl.Float64,
    "possible": pl.List(pl.String),
}


class OperationRow(NamedTuple):
    """A row of `Explanation.operations`, and the sequence numbers of its events."""

    client: str
    key: str
    operation: str
    argument: str | None
    result: str | None = None
    outcome: str = "unknown"
    start: float = 0
    end: float | None = None
    possible: list[str] | None = None
    invoked: int = 0
    returned: int = 0

    @classmethod
    def of(cls, record: Record, shown: Callable[[str], str] = str) -> OperationRow:
        """Return what one event says about an operation, with its values as they are `shown`."""
        key, argument, result = (
            text and shown(text) for text in map(record.get, ("key", "argument", "result"))
        )
        outcome = record.get("outcome") or "unknown"
        return cls(record["client"], key or "", record["operation"], argument, result, outcome)

    def call(self, *, with_key: bool = False) -> str:
        """Return words such as ``put(1)`` or ``get``, or else ``put(a, 1)`` or ``get(a)``."""
        arguments = ", ".join(filter(None, [self.key * with_key, self.argument]))
        return f"{self.operation}({arguments})" if arguments else self.operation

    def words(self, *, with_key: bool = False) -> str:
        """Return its call and what came of it, such as ``get → 1``."""
        call = self.call(with_key=with_key)
        if self.result is not None:
            return f"{call} → {self.result}"
        return call + {"failed": ", failed", "unknown": ", outcome unknown"}.get(self.outcome, "")


class Conflict(NamedTuple):
    """Some `operations` on one key in the order of their starts, and the impossible one.

    `earlier` counts the operations on that key which began before all of them.
    """

    operations: Sequence[OperationRow]
    culprit: OperationRow
    earlier: int

    @property
    def notes(self) -> list[str]:
        """What is left out, which may have led to the possible results, as a counter's total."""
        if not self.earlier:
            return []
        return [f"not shown: {count_text(self.earlier, 'earlier operation')} on this key"]

    @property
    def title(self) -> str:
        """The heading of its chart and its table."""
        return f"Operations on “{self.culprit.key}” that cannot be ordered"

    def statement(self, labels: Mapping[str, str], *, is_plain: bool = False) -> str:
        """Return what a client saw, and what it could have seen. Plain text quotes the key."""
        culprit = self.culprit
        client = code(labels.get(culprit.client, culprit.client))
        call = f"{code(culprit.call())} on" if culprit.argument else f"{culprit.operation} of"
        key = f"“{code(culprit.key)}”" if is_plain else code(culprit.key)
        seen = f"{client}'s {call} {key} returned {code(culprit.result)}"
        return f"{seen}, but {possible_text(culprit.possible or (), code)}"

    def table(self, labels: Mapping[str, str]) -> Table:
        """Return the operations for the formats that have no charts."""
        rows = self.operations
        columns = {
            "client": [labels.get(each.client, each.client) for each in rows],
            "from (s)": [f"{each.start:,.3f}" for each in rows],
            "to (s)": ["" if each.end is None else f"{each.end:,.3f}" for each in rows],
            "operation": [each.words() + " (impossible)" * (each is self.culprit) for each in rows],
        }
        return Table(
            [Column(*each, TEXT) for each in columns.items()], title=self.title, notes=self.notes
        )

    def chart(self, faults: Iterable[Strike], labels: Mapping[str, str]) -> Chart:
        """Return the operations as intervals, below those of the `faults` that they overlap."""
        first = min(each.start for each in self.operations)
        last = max(each.end or each.start for each in self.operations)
        spans = [
            Interval("faults", each.label(labels), Look.FAULT, (each.start, -1), (each.end, -2))
            for each in faults
            if each.start <= last and each.end >= first
        ]
        for each in self.operations:
            look, text = Look(each.outcome), each.words()
            end = (math.inf if each.end is None else each.end, each.returned)
            if each is self.culprit:
                look, text = Look.IMPOSSIBLE, f"× {text}"
            elif look is Look.UNKNOWN:  # it may take effect even after its client gave up
                end = (math.inf, 0)
            client = labels.get(each.client, each.client)
            spans.append(Interval(client, text, look, (each.start, each.invoked), end))
        return intervals(self.title, spans, self.notes)


def conflict_of(run: Events, problem: Problem, redacted: Callable[[str], str]) -> Conflict | None:
    """Return the operations behind a problem, if it is the violation of a history."""
    if Violated.event_name not in run.counts or not problem.events:
        return None
    *numbers, end = problem.events
    last = next(records(run, since=end, before=end + 1))
    if not isinstance(last.event, Violated):
        return None

    def shown(text: str) -> str:
        return printable(redacted(text))

    found: dict[str, OperationRow] = {}
    for at in sorted({*numbers, *_of_sources(run, last, numbers)}):
        record = next(records(run, since=at, before=at + 1))
        number, now = record["operation_id"], OperationRow.of(record, shown)
        if isinstance(record.event, Invoked):
            found[number] = now._replace(start=record.time, invoked=record.sequence)
        elif isinstance(record.event, Returned) and number in found:
            ending = found[number]._replace(end=record.time, returned=record.sequence)
            found[number] = ending._replace(result=now.result, outcome=now.outcome)
    number = last["operation_id"]
    if number not in found:  # the recording does not keep the events of operations
        return None
    possible = list(map(shown, last["possible"]))
    found[number] = found[number]._replace(result=shown(last["result"]), possible=possible)
    operations = list(found.values())
    earlier = _on_key(run, Invoked, last).filter(pl.col("sequence") < operations[0].invoked)
    return Conflict(operations, found[number], len(earlier))


def _on_key(run: Events, event: type[Invoked | Returned], violated: Record) -> pl.DataFrame:
    """Return the events before a violation that concern its key."""
    same = {name: violated[name] for name in ("history", "key")}
    return run.frame(event).filter(pl.col("sequence") < violated.sequence, **same)


def _of_sources(run: Events, violated: Record, conflict: Sequence[int]) -> list[int]:
    """Return the events of further operations, which show where the results come from.

    The conflict does not need them, but the reader would wonder. They are the last write of each
    possible result. If there are no messages to follow, they also include the slowest read that
    returned the impossible result during the newest other operation, since it may have cached it.
    """
    invoked, returned = _on_key(run, Invoked, violated), _on_key(run, Returned, violated)
    failed = returned.filter(outcome="failed")
    writes = invoked.filter(pl.col("argument").is_in(list(violated["possible"][:MOST_NAMED])))
    writes = writes.join(failed, on="operation_id", how="anti", maintain_order="left")
    ids = [*writes.unique("argument", keep="last")["operation_id"]]
    is_other = pl.col("operation_id") != violated["operation_id"]
    newest = invoked.filter(is_other, pl.col("sequence").is_in(conflict))["sequence"].max()
    if newest is not None and SENT not in run.counts:
        reads = returned.filter(is_other, pl.col("sequence") > newest, result=violated["result"])
        ids += [*reads.sort("duration", "sequence").tail(1)["operation_id"]]
    is_source = pl.col("operation_id").is_in(ids)
    return [*invoked.filter(is_source)["sequence"], *returned.filter(is_source)["sequence"]]


def frame_of(operations: Iterable[OperationRow]) -> pl.DataFrame:
    """Return `Explanation.operations`."""
    return pl.DataFrame([each[: len(_COLUMNS)] for each in operations], _COLUMNS, orient="row")
