"""The result of `lab.fault_sweep` with `schedules`."""

from __future__ import annotations

import math
from dataclasses import KW_ONLY, dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.documents.blocks import KeyFigure, Listing, Paragraph, Section
from foundation_lab.documents.card import Card
from foundation_lab.documents.frames import with_units
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.fault_sweep.findings import Lead, WithFindings, row_of
from foundation_lab.experiments.fault_sweep.wording import PARTIAL
from foundation_lab.experiments.harness.context import marked_if_partial, named
from foundation_lab.prose import Note, code, sentence
from foundation_lab.recording.manifest.schema import without_preamble
from foundation_lab.units.formatting import count_text, duration_text, first_few
from foundation_lab.units.values import COUNT, SECONDS, TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block, Context
    from foundation_lab.experiments.fault_sweep.regression import GateCall
    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.fault_sweep.schedules.coverage import Coverage
    from foundation_lab.experiments.fault_sweep.schedules.hits import Hit
    from foundation_lab.experiments.fault_sweep.schedules.search import ScheduleSearch
    from foundation_lab.faults import Fault
    from foundation_lab.recording.recording import Recording

_SCHEMA: Final = {
    "rule": pl.String,
    **dict.fromkeys(("seed", "faults"), pl.Int64),
    "broken_at": pl.Float64,
    **dict.fromkeys(("schedules", "single_faults"), pl.Int64),
    "minimal": pl.Boolean,
    **dict.fromkeys(("defect", "test"), pl.String),
}

_NEEDED: Final = "Faults that break the rule"
_SHRUNK: Final = "a random schedule that breaks a rule is shrunk to the faults that it needs"


@dataclass(frozen=True)
class BrokenRule:
    """The shrunk `hit` of a rule with a `name`, which so many `schedules` and `singles` broke."""

    name: str
    hit: Hit
    schedules: int
    singles: int
    test: str


@dataclass(frozen=True, repr=False, eq=False)
class FaultSchedules(WithFindings):
    """The result of `lab.fault_sweep` with `schedules`.

    It is truthy if every single fault and every schedule ran, some fault struck something, and
    every rule is known to have held.

    Attributes:
        name: The name of the model.
        runs: The number of runs, including those for shrinking.
        interrupted: Whether Ctrl-C ended the search.
    """

    name: str
    _rows: Sequence[BrokenRule]
    _models: Models
    _call: GateCall
    _: KW_ONLY
    runs: int
    interrupted: bool
    _coverage: Coverage
    _context: Context
    _cautions: Sequence[str]
    _without_jumps: str | None

    @property
    def schedules(self) -> int:
        """The number of random schedules that were run and judged."""
        return self._coverage.schedules

    @property
    def single_faults(self) -> int:
        """The number of single faults that were judged, as the rows of a plain fault sweep."""
        return self._coverage.singles

    @property
    def longest_fault(self) -> float:
        """The duration of the longest fault that was tried, in seconds."""
        return self._coverage.longest

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row per broken rule: invariants and exceptions first, then by number of faults.

        - `rule`: the name of an invariant, an exception with its line, or a limit.
        - `seed`, `faults`: the seed of the shrunk run, and the length of its `schedule`.
        - `broken_at`: when that run breaks the rule, in seconds, if that is known.
        - `schedules`, `single_faults`: how many of each broke the rule.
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
                row.singles,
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
        return not (self._rows or self.interrupted) and self._coverage.is_sufficient

    @cached_property
    def _card(self) -> Card:
        frame = self.frame
        columns = [
            Column("rule", frame["rule"], TEXT),
            Column("seed", frame["seed"].cast(pl.String), TEXT),
            Column("faults", frame["faults"], COUNT),
            Column("broken_at", frame["broken_at"], SECONDS, "broken at"),
            Column("schedules", frame["schedules"], COUNT),
            Column("single_faults", frame["single_faults"], COUNT, "single faults"),
            *(Column(key, frame[key], TEXT, is_displayed=False) for key in ("defect", "test")),
        ]
        return Card(
            sentence(self._headline()),
            Table(columns, name="fault schedules", title="Broken rules"),
            [_SHRUNK, self._on_longest] if self._rows else [],
            self._cautions,
            findings=list(self._findings()),
            context=self._context,
            figures=list(self._figures()),
        )

    def _figures(self) -> Iterator[KeyFigure]:
        if not self._rows:
            for noun, tried in ("schedules", self.schedules), ("single faults", self.single_faults):
                yield KeyFigure(f"{noun} that break a rule", "0", f"of {tried:,} tried")
            return
        first = self._rows[0]
        noun, count, tried = "schedules", first.schedules, self.schedules
        if first.singles:
            noun, count, tried = "single faults", first.singles, self.single_faults
        label = f"{noun} that break {code(first.name)}"
        yield KeyFigure(label, f"{count:,}", f"of {tried:,} tried", "bad")
        bound = "" if first.hit.is_minimal else "at most "
        seed = f"with seed {first.hit.probe.seed}"
        yield KeyFigure("faults needed", f"{bound}{len(self.schedule(0)):,}", seed)
        if math.isfinite(first.hit.time):
            yield KeyFigure("broken at", duration_text(first.hit.time), seed)
        if self._rows[1:]:
            yield KeyFigure("rules broken", f"{len(self._rows):,}")

    def _headline(self) -> str:
        coverage = self._coverage
        tried = _out_of(coverage.schedules, coverage.planned_schedules, "schedule")
        if coverage.planned_singles:
            tried += f" and {_out_of(coverage.singles, coverage.planned_singles, 'single fault')}"
        prefix = f"{PARTIAL}: " if self.interrupted else ""
        if coverage.struck_nothing:
            return f"nothing was tested: no fault struck anything in {tried}"
        if coverage.undecided and not self._rows:
            rule, runs = coverage.undecided[0].rule, count_text(len(coverage.undecided), "run")
            return f"{prefix}{code(rule)} is undecided in {runs} ({tried} tried)"
        if not self._rows:
            return f"{prefix}no rule was broken in {tried}"
        first, faults = self._rows[0], len(self.schedule(0))
        if not faults:
            cause = f"{code(first.name)} is broken without any fault"
        else:
            bound = "" if first.hit.is_minimal or faults == 1 else "at most "
            verb = "breaks" if faults == 1 else "break"
            cause = f"{bound}{count_text(faults, 'fault')} {verb} {code(first.name)}"
        if self._is_permanent(first):
            cause += f", which has not recovered by {duration_text(self._call.timing.doubled)}"
        return f"{prefix}{cause} (seed {first.hit.probe.seed}; {tried} tried)"

    def _is_permanent(self, row: BrokenRule) -> bool:
        return isinstance(row.hit.rule, Limit) and row.hit.probe.is_doubled

    def _findings(self) -> Iterator[str]:
        if self._rows:
            text = self._rows[0].hit.text
            reason = without_preamble(text)
            yield text if reason == text else f"in that run, {reason}"
        elif self:
            yield self._on_longest
            yield "longer faults, other moments or other seeds may still break a rule"

    @property
    def _on_longest(self) -> str:
        if not self.longest_fault:
            return ""
        return f"the longest fault that was tried lasted {duration_text(self.longest_fault)}"

    @property
    def _lead(self) -> Lead | None:
        if not self._rows:
            return None
        hit = self._rows[0].hit
        return Lead("explain" if hit.text else "impact", hit.probe, hit.digest, hit.raises)

    def _further_sections(self) -> list[Block]:
        if self._without_jumps is None:
            return []
        reason = (
            f"the search made each {code('NodeClock')} jump; to leave the clocks alone, run this"
        )
        return [Section("Clock jumps", [Paragraph([reason]), Listing(self._without_jumps)])]

    @property
    def _title(self) -> str:
        return named(self.name, "fault schedules")

    def _chart(self, row: int = 0) -> Chart:
        """Return the faults of a row over time, in a lane for each target."""
        from foundation_lab.experiments.fault_sweep.plot import timeline  # noqa: PLC0415  (slow)

        if not self._rows:
            chart = timeline(_NEEDED, [], self._call.timing, self.headline)
            return marked_if_partial(chart, is_interrupted=self.interrupted)
        found = row_of(self._rows, row)
        finding = f"{code(found.name)} breaks with seed {found.hit.probe.seed}"
        if math.isfinite(found.hit.time):
            finding += f" at {duration_text(found.hit.time)}"
        title = _NEEDED if found.hit.is_minimal else "Faults before the rule broke"
        chart = timeline(title, self.schedule(row), self._call.timing, finding, found.hit.time)
        if not found.hit.is_minimal:
            chart = replace(chart, notes=("some of these faults may not be needed", *chart.notes))
        return marked_if_partial(chart, is_interrupted=self.interrupted)


def _out_of(count: int, planned: int, noun: str) -> str:
    if count < planned:
        return f"{count:,} of {count_text(planned, noun)}"
    return count_text(count, noun)


def rows_of(
    search: ScheduleSearch, call: GateCall, text_of: Callable[[Limit], str]
) -> list[BrokenRule]:
    """Return the rows of a search, given a function that words a limit."""
    rows = []
    for rule, best in search.best.items():
        hit = best.without_later_faults()
        singles = sum(each.is_single for each in search.hits[rule])
        counts = len(search.hits[rule]) - singles, singles
        if isinstance(rule, Limit):
            rows.append(BrokenRule(text_of(rule), hit, *counts, call.on_limit(hit.probe, rule)))
        else:
            rows.append(BrokenRule(rule, hit, *counts, call.on_defect(hit.probe)))
    return sorted(rows, key=lambda row: (not row.hit.text, len(row.hit.probe.faults)))


def cautions_on(
    search: ScheduleSearch, rows: Sequence[BrokenRule], clocks: Collection[str] | None
) -> Iterator[str]:
    """Yield the reasons why a search may have missed something, or a row may mislead.

    The `clocks` are those of the built model, if they were to jump.
    """
    coverage = search.coverage
    if coverage.errors:
        yield f"{count_text(len(coverage.errors), 'run')} failed; the first is {coverage.errors[0]}"
    yield from (each.text for each in coverage.undecided[:1])
    if coverage.struck_nothing:
        yield Note(
            "every run went as it does without faults, as when agents are partitioned but talk "
            "over a `SignalBus`",
            "send their messages over a `Network`, or choose other `faults=` or `targets=`",
        )
    if clocks is not None and (late := sorted(search.clocks.difference(clocks))):
        yield Note(
            f"clocks that are created during the run did not jump: {first_few(map(code, late), 3)}",
            "create each `NodeClock` in the model function",
        )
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
    if coverage.schedules and not (search.tested or search.limits or rows):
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
