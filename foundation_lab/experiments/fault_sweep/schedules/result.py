"""The result of `lab.fault_sweep` with `schedules`."""

from __future__ import annotations

import math
from dataclasses import KW_ONLY, dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.judging.limits import Limit
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.frames import with_units
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.display import figure_of, marked_if_partial, named
from foundation_lab.experiments.fault_sweep.result import row_of, with_test
from foundation_lab.experiments.fault_sweep.wording import PARTIAL
from foundation_lab.prose import Note, code, sentence
from foundation_lab.units.formatting import count_text, duration_text, first_few
from foundation_lab.units.values import COUNT, SECONDS, TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block, Context
    from foundation_lab.experiments.fault_sweep.regression import GateCall
    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.fault_sweep.schedules.search import Hit, ScheduleSearch
    from foundation_lab.faults import Fault
    from foundation_lab.recording.recording import Recording

_SCHEMA: Final = {
    "rule": pl.String,
    **dict.fromkeys(("seed", "faults"), pl.Int64),
    "broken_at": pl.Float64,
    "schedules": pl.Int64,
    "minimal": pl.Boolean,
    **dict.fromkeys(("defect", "test"), pl.String),
}

_NO_PROOF: Final = "other schedules or seeds may still break a rule"
_SHRUNK: Final = "a random schedule that breaks a rule is shrunk to the faults that it needs"


@dataclass(frozen=True)
class Row:
    """The shrunk `hit` of a rule with a `name`, which so many `schedules` broke."""

    name: str
    hit: Hit
    schedules: int
    test: str


@dataclass(frozen=True, repr=False, eq=False)
class FaultSchedules(Result):
    """The result of `lab.fault_sweep` with `schedules`. It is truthy if all ran and broke nothing.

    Attributes:
        name: The name of the model.
        schedules: The number of schedules that were run and judged.
        runs: The number of runs, including those for shrinking.
        interrupted: Whether Ctrl-C ended the search.
    """

    name: str
    _rows: Sequence[Row]
    _models: Models
    _call: GateCall
    _: KW_ONLY
    schedules: int
    runs: int
    interrupted: bool
    _planned: int
    _context: Context
    _cautions: Sequence[str]

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row per broken rule: invariants and exceptions first, then by number of faults.

        - `rule`: the name of an invariant, an exception with its line, or a limit.
        - `seed`, `faults`: the seed of the shrunk run, and the length of its `schedule`.
        - `broken_at`: when that run breaks the rule, in seconds, if that is known.
        - `schedules`: how many of the random schedules broke the rule.
        - `minimal`: whether shrinking has shown that no single fault can be dropped.
        - `defect`: what went wrong, unless the rule is a limit.
        - `test`: an assertion with `lab.gate`, with its imports, that fails on that run.
        """
        rows = [
            (
                row.name,
                row.hit.probe.seed,
                len(self.schedule(number)),
                row.hit.time if math.isfinite(row.hit.time) else None,
                row.schedules,
                row.hit.is_minimal,
                row.hit.text or None,
                row.test,
            )
            for number, row in enumerate(self._rows)
        ]
        return with_units(pl.DataFrame(rows, _SCHEMA, orient="row"), {"broken_at": SECONDS})

    def schedule(self, row: int) -> list[Fault]:
        """Return the faults of a row for `inject=`, beginning with any that every run had."""
        return [*self._call.inject, *row_of(self._rows, row).hit.probe.faults]

    def recording(self, row: int) -> Recording:
        """Rerun the schedule of a row, and return its recording, which `lab.explain` accepts.

        If the model raises an exception, the recording ends there.

        Raises:
            InvalidRecording: If the rerun differs, so the model depends on more than its seed.
        """
        hit = row_of(self._rows, row).hit
        limits = [hit.rule] if isinstance(hit.rule, Limit) else []
        added = [limit for limit in limits if limit not in self._call.declared]
        return self._models.recording(hit.probe, added, hit.digest, may_raise=not limits)

    def __bool__(self) -> bool:
        return not (self._rows or self.interrupted) and self.schedules == self._planned

    @cached_property
    def _card(self) -> Card:
        frame = self.frame
        columns = [
            Column("rule", frame["rule"], TEXT),
            Column("seed", frame["seed"].cast(pl.String), TEXT),
            Column("faults", frame["faults"], COUNT),
            Column("broken_at", frame["broken_at"], SECONDS, "broken at"),
            Column("schedules", frame["schedules"], COUNT),
            *(Column(key, frame[key], TEXT, is_displayed=False) for key in ("defect", "test")),
        ]
        return Card(
            sentence(self._headline()),
            Table(columns, name="fault schedules", title="Broken rules"),
            [_SHRUNK] if self._rows else [],
            self._cautions,
            findings=list(self._findings()),
            context=self._context,
            figures=list(self._figures()),
        )

    def _figures(self) -> Iterator[KeyFigure]:
        tried = f"of {self.schedules:,} tried"
        if not self._rows:
            yield KeyFigure("schedules that break a rule", "0", tried)
            return
        first = self._rows[0]
        label = f"schedules that break {code(first.name)}"
        yield KeyFigure(label, f"{first.schedules:,}", tried, "bad")
        bound = "" if first.hit.is_minimal else "at most "
        seed = f"with seed {first.hit.probe.seed}"
        yield KeyFigure("faults needed", f"{bound}{len(self.schedule(0)):,}", seed)
        if math.isfinite(first.hit.time):
            yield KeyFigure("broken at", duration_text(first.hit.time), seed)
        if self._rows[1:]:
            yield KeyFigure("rules broken", f"{len(self._rows):,}")

    def _headline(self) -> str:
        tried = count_text(self.schedules, "schedule")
        if self.schedules < self._planned:
            tried = f"{self.schedules:,} of {count_text(self._planned, 'schedule')}"
        prefix = f"{PARTIAL}: " if self.interrupted else ""
        if not self._rows:
            return f"{prefix}no rule was broken in {tried}"
        first, faults = self._rows[0], len(self.schedule(0))
        if not faults:
            cause = f"{code(first.name)} is broken without any fault"
        else:
            verb = "breaks" if faults == 1 else "break"
            cause = f"{count_text(faults, 'fault')} {verb} {code(first.name)}"
        if self._is_permanent(first):
            cause += f", which has not recovered by {duration_text(self._call.timing.doubled)}"
        return f"{prefix}{cause} (seed {first.hit.probe.seed}; {tried} tried)"

    def _is_permanent(self, row: Row) -> bool:
        return isinstance(row.hit.rule, Limit) and row.hit.probe.is_doubled

    def _findings(self) -> Iterator[str]:
        if not self._rows:
            yield _NO_PROOF
            return
        if text := self._rows[0].hit.text:
            yield text
            yield f"to see why, call {code('lab.explain(result.recording(0))')}"
        else:
            yield f"to see why, call {code('lab.impact(result.recording(0))')}"

    @property
    def _title(self) -> str:
        return named(self.name, "fault schedules")

    def _blocks(self) -> Sequence[Block]:
        blocks = self._card.blocks(figure_of(self._chart, self.name))
        return with_test(blocks, [row.test for row in self._rows])

    def _chart(self, row: int = 0) -> Chart:
        """Return the faults of a row over time, in a lane for each target."""
        from foundation_lab.experiments.fault_sweep.plot import timeline  # noqa: PLC0415  (slow)

        if not self._rows:
            return timeline([], self._call.timing, self.headline)
        found = row_of(self._rows, row)
        finding = f"{code(found.name)} breaks with seed {found.hit.probe.seed}"
        if math.isfinite(found.hit.time):
            finding += f" at {duration_text(found.hit.time)}"
        chart = timeline(self.schedule(row), self._call.timing, finding, found.hit.time)
        if not found.hit.is_minimal:
            chart = replace(chart, notes=("some of these faults may not be needed", *chart.notes))
        return marked_if_partial(chart, is_interrupted=self.interrupted)


def rows_of(search: ScheduleSearch, call: GateCall, text_of: Callable[[Limit], str]) -> list[Row]:
    """Return the rows of a search, given a function that words a limit."""
    rows = []
    for rule, hit in search.best.items():
        schedules = len(search.hits[rule])
        if isinstance(rule, Limit):
            rows.append(Row(text_of(rule), hit, schedules, call.on_limit(hit.probe, rule)))
        else:
            rows.append(Row(rule, hit, schedules, call.on_defect(hit.probe)))
    return sorted(rows, key=lambda row: (not row.hit.text, len(row.hit.probe.faults)))


def cautions_on(search: ScheduleSearch, rows: Sequence[Row]) -> Iterator[str]:
    """Yield the reasons why a search may have missed something, or a row may mislead."""
    if search.errors:
        count = count_text(len(search.errors), "schedule")
        yield f"{count} could not be run; the first is {search.errors[0]}"
    yield from search.on_failed_tasks[:1]
    if names := [code(row.name) for row in rows if row.hit.rule in search.unrepeatable]:
        yield Note(
            f"the schedules that broke {first_few(names, 3)} did not do so again",
            "make the model depend only on its seed",
        )
    repeatable = [row for row in rows if row.hit.rule not in search.unrepeatable]
    if names := [code(row.name) for row in repeatable if not row.hit.is_minimal]:
        yield f"shrinking did not finish, so fewer faults may break {first_few(names, 3)}"
    if names := [name for name, events in search.tested.items() if events == 0]:
        yield f"{names[0]} was never tested, because no run had its events"
    if search.tried and not (search.tested or search.limits or rows):
        yield Note(
            "the model has no monitors and no limits, so only exceptions and the invariants of "
            "components count",
            "state what must hold with `testing.monitor` or `at_most=`",
        )
    if search.slow:
        limit, times = search.slow.most_common(1)[0]
        yield (
            f"{count_text(times, 'schedule')} missed the limit on {code(limit.metric)} in the last "
            "quarter of the run, but not in every later quarter of a run of twice the length"
        )
