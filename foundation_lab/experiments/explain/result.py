"""The `Explanation` class, which `lab.explain` returns."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.waterfalls.fault_rows import Strike
from foundation_lab.charts.drawing.canvas import empty_chart, stacked
from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.documents.blocks import Figure, KeyFigure, Listing
from foundation_lab.documents.card import Card
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.explain.diagram import diagram_of
from foundation_lab.experiments.explain.operations import frame_of
from foundation_lab.experiments.fault_sweep.script import Script
from foundation_lab.experiments.harness.context import named
from foundation_lab.faults.injection import groups_of
from foundation_lab.prose import code, plain, sentence
from foundation_lab.recording.faults.names import noun_of_fault
from foundation_lab.recording.manifest.schema import UNDECIDED
from foundation_lab.units.formatting import (
    count_text,
    duration_text,
    joined,
    natural_order,
)
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.shapes.sequence import Sequence as Diagram
    from foundation_lab.documents.blocks import Block, Context
    from foundation_lab.experiments.explain.operations import Conflict
    from foundation_lab.experiments.explain.problem import Problem
    from foundation_lab.experiments.explain.wording import StoryLine
    from foundation_lab.experiments.harness.shrinking import Shrunk
    from foundation_lab.faults import Fault
    from foundation_lab.recording.manifest.schema import Facts

_COLUMNS: Final = {
    "time": pl.Float64,
    "agent": pl.String,
    "event": pl.String,
    "detail": pl.String,
    "sender": pl.String,
    "sent": pl.Float64,
}

_MOST_NAMED: Final = 3
"""The faults that a headline names. More are counted."""

_SCOPE: Final = (
    "monitors give their verdicts at the end of `lab.run`",
    "for slow or failed work, use `lab.impact`",
)


@dataclass(frozen=True, eq=False, repr=False)
class Explanation(Result):
    """The result of `lab.explain`: the faults that a violation needs, and the steps that led to it.

    It displays the rows of `frame` as a sequence diagram, which `plot` returns, and as a table.
    For a `testing.History`, the `operations` that cannot be ordered come first.
    """

    _facts: Facts
    _context: Context
    _problem: Problem | None = None
    _others: Sequence[str] = ()
    _lines: Sequence[StoryLine] = ()
    _all_lines: Callable[[], Sequence[StoryLine]] = tuple
    _needed: Shrunk | None = None
    _fault_count: int = 0
    _doubts: Sequence[str] = ()
    _conflict: Conflict | None = None

    @property
    def rule(self) -> str | None:
        """The name of the violated rule or the type of the exception; ``None`` if there is none."""
        return None if self._problem is None else self._problem.rule

    @property
    def faults(self) -> list[Fault] | None:
        """The faults that the violation needs, as `inject=` takes them.

        The rule breaks with these alone, and holds if any one of them is left out as well. The list
        is empty if the rule breaks without faults, and ``None`` if the model could not be rerun or
        the rule is undecided.
        """
        return None if self._needed is None else list(self._needed.faults)

    @property
    def frame(self) -> pl.DataFrame:
        """The steps that led to the violation, in order, with times in seconds.

        - `time`, `agent`: when and where. In a model without agents, `agent` is a process.
        - `event`: ``receives`` or ``misses`` for a message, ``changes`` for `ram` and `disk`,
          ``fault``, ``crashes``, ``stops``, ``restarts``, or the name of an event of the model. An
          operation of a history ``begins``, and ``ends`` or ``returns`` a result, which may be
          ``impossible``. The last row is the ``violation`` or ``exception``. A message is received
          when its handling begins. If it was overtaken, a fault came between, or it is still on its
          way, it has a row ``sends``.
        - `detail`: the message, the new values, what a crash lost, or the event's fields.
        - `sender`, `sent`: who sent a message, and when.
        """
        return _frame_of(self._lines)

    @property
    def operations(self) -> pl.DataFrame:
        """The operations of a `testing.History` that cannot be ordered; none for any other rule.

        - `client`, `key`, `operation`, `argument`, `result`: as recorded, so values are text.
        - `outcome`: ``ok``, ``failed`` or ``unknown``, which includes one that is still open.
        - `start`, `end`: in seconds. An open operation has no end.
        - `possible`: only for the impossible operation, the results that it could have had.
        """
        return frame_of(self._conflict.operations if self._conflict else ())

    @cached_property
    def history(self) -> pl.DataFrame:
        """Every step up to the violation, also those that did not lead to it, as in `frame`."""
        return _frame_of(self._all_lines())

    @property
    def _title(self) -> str:
        return named(self._context.subject, self._topic.lower())

    @property
    def _topic(self) -> str:
        is_violation = self._problem is None or self._problem.kind == "violation"
        return f"How the {'rule was violated' if is_violation else 'model failed'}"

    @cached_property
    def _card(self) -> Card:
        if self._problem is None:
            return Card(f"{self._what_happened}.", findings=_SCOPE, context=self._context)
        others = joined([*map(code, self._others)]) if self._others else ""
        headline, cause = self._verdict(self._problem), ""
        if self._conflict is not None:
            headline = f"{self._what_happened}: {self._conflict.statement(self._labels)}."
            cause = self._cause
        return Card(
            headline,
            self._steps(),
            footer=["the steps show the values' origins and the nearest causes"],
            cautions=self._doubts,
            details=[cause, others and f"the run also broke {others}"],
            context=self._context,
            figures=list(self._figures(self._problem)),
        )

    @cached_property
    def _labels(self) -> dict[str, str]:
        """A short label for each long name."""
        clients = [each.client for each in self._conflict.operations] if self._conflict else []
        return short_labels([*clients, *(name for line in self._lines for name in line.names)])

    def _steps(self) -> Table:
        """Return `frame` with short names, and a note with the full ones."""
        times = [line.time for line in self._lines]
        shown = [line.labelled(self._labels) for line in self._lines]
        columns = [
            Column("time", times, "s", is_displayed=False),
            Column("at", [f"{time:,.3f}" for time in times], TEXT, label="time (s)"),
            *(
                Column(name, [getattr(line, name) for line in shown], TEXT)
                for name in ("agent", "event", "detail")
            ),
        ]
        names = sorted(self._labels, key=natural_order)
        full = ", ".join(f"{code(self._labels[name])} is {code(name)}" for name in names)
        return Table(columns, title="Steps", notes=[full] if full else [])

    @cached_property
    def _culprits(self) -> str:
        """The names of a few faults, if reruns have shown that each of them is needed."""
        names = _names_of(self.faults or [], self._labels)
        is_known = self._needed is not None and self._needed.is_minimal
        return joined(names) if is_known and not names[_MOST_NAMED:] else ""

    @property
    def _cause(self) -> str:
        """A clause on the faults that the violation needs, if that is known."""
        count, total = len(self.faults or ()), self._fault_count
        if not self._culprits:
            return self._blame and f"it {self._blame}"
        if count < total:  # without the others, it may happen at another time
            return f"of {total:,} faults, {self._culprits} suffice{'s' * (count == 1)}"
        return f"it takes {self._culprits}"

    def _verdict(self, problem: Problem) -> str:
        """Name the faults as the cause if reruns have shown that each of them is needed."""
        faults, names = self.faults or [], self._culprits
        if not names:
            return f"{self._what_happened}{self._blame and f', and it {self._blame}'}."
        is_named = problem.kind == "exception" or self._has_moment(problem)
        if len(faults) < self._fault_count or not is_named:
            return f"{self._what_happened}. {sentence(self._cause)}"
        ending = "" if faults[1:] else "s"
        which = "any one of them" if faults[1:] else f"the {noun_of_fault(faults[0].kind)}"
        rule, time = code(problem.rule), _moment(problem.time)
        if problem.kind == "exception":
            effect = f"make{ending} the model raise {rule} at {time}"
            return f"{names} {effect}. Without {which}, it does not."
        return f"{names} break{ending} {rule} at {time}. Without {which}, it holds."

    def _figures(self, problem: Problem) -> Iterator[KeyFigure]:
        if problem.has_steps:
            label = f"time of the {problem.kind}"
            yield KeyFigure(label, _moment(problem.time), code(problem.rule), "bad")
        if self._needed is not None and self._fault_count:
            bound = "" if self._needed.is_minimal else "at most "
            count = f"{bound}{len(self._needed.faults):,}"
            yield KeyFigure("faults needed", count, f"of {self._fault_count:,} injected")

    @property
    def _what_happened(self) -> str:
        problem = self._problem
        undecided = [each.text for each in self._facts.defects if each.kind == UNDECIDED]
        if problem is None and undecided:
            return f"There is no violation to explain. {undecided[0].removesuffix('.')}"
        if problem is None and not self._facts._rules:
            return "There is nothing to explain: the recording has no result of a monitor"
        if problem is None:
            return "There is nothing to explain: no monitor reported a violation"
        if problem.kind == "exception":
            return f"The model raised {code(problem.rule)} at {_moment(problem.time)}"
        if self._has_moment(problem):
            return f"{code(problem.rule)} is violated at {_moment(problem.time)}"
        return problem.text.removesuffix(".")

    def _has_moment(self, problem: Problem) -> bool:
        """Return whether a rule broke at a known time. Other problems have only their own text."""
        times = (each.time for each in self._facts.defects if each.rule == problem.rule)
        is_timed = bool(problem.events) or next(times, None) is not None
        return problem.kind == "violation" and is_timed

    @property
    def _blame(self) -> str:
        if self._needed is None or not self._fault_count:
            return ""
        count, total = len(self._needed.faults), self._fault_count
        if not count:
            return "also happens without any fault"
        if count == total and self._needed.is_minimal:
            words = {1: "its one fault", 2: "both faults"}
            return f"needs {words.get(total, f'all {total:,} faults')}"
        bound = "" if self._needed.is_minimal else "at most "
        return f"needs {bound}{count:,} of {count_text(total, 'fault')}"

    def _diagram(self) -> Diagram:
        return diagram_of(self._lines, self._labels, self._heading, self._blame)

    @property
    def _heading(self) -> str:
        """The title of a picture, where only quotation marks can set a rule's name apart."""
        problem = self._problem
        if problem is None or not self._has_moment(problem):
            return plain(self._what_happened)
        return f"Violation of “{shortened(problem.rule)}” at {_moment(problem.time)}"

    def _chart(self) -> Chart:
        if not self._lines:
            return empty_chart(self._topic, self.headline)
        chart = self._diagram().chart()
        if self._conflict is None:
            return chart
        both = stacked(self._intervals(self._conflict), chart, gap=60)
        notes = [self._conflict.statement(self._labels, is_plain=True), *both.notes, *chart.notes]
        return replace(both, title=chart.title, notes=notes, width=chart.width, bars="overlay")

    def _intervals(self, conflict: Conflict) -> Chart:
        return conflict.chart([line.fault for line in self._lines if line.fault], self._labels)

    def _blocks(self) -> Sequence[Block]:
        faults = Listing(Script().listing(self.faults) if self.faults else "")
        if (conflict := self._conflict) is None:
            diagram = Figure(lambda: self._diagram().untitled_chart() if self._lines else None)
            return self._card.blocks(diagram, faults)
        operations = Figure(lambda: self._intervals(conflict), [conflict.table(self._labels)])
        steps = Figure(lambda: replace(self._diagram().untitled_chart(), title="What led to it"))
        return self._card.blocks(operations, steps, faults)


def _names_of(faults: Sequence[Fault], labels: Mapping[str, str]) -> list[str]:
    """Return words such as "`db` pause at 2.2 s". Several partitions are only counted."""
    splits = [fault for fault in faults if groups_of(fault)]
    names = []
    for fault in faults:
        if not splits[1:] or fault not in splits:
            noun = "crashing" if fault.kind == "crash" else noun_of_fault(fault.kind)
            strike = Strike(fault.kind, fault.service, fault.parameters, fault.start, 0)
            target = strike.place(labels)
            names.append(
                f"{code(target) if target else 'the'} {noun} at {duration_text(fault.start)}"
            )
        elif fault is splits[0]:
            names.append(
                f"{len(splits)} partitions from {duration_text(min(e.start for e in splits))} on"
            )
    return names


def _frame_of(lines: Sequence[StoryLine]) -> pl.DataFrame:
    rows = [[getattr(line, name) for name in _COLUMNS] for line in lines]
    return pl.DataFrame(rows, _COLUMNS, orient="row")


def _moment(seconds: float) -> str:
    """Return a time to the millisecond, since the steps of a protocol are that close together."""
    return f"{seconds:,.3f} s"
