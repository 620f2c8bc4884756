"""The `Explanation` class, which `lab.explain` returns."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.documents.blocks import Figure, Listing, Section
from foundation_lab.documents.card import Card
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.explain.diagram import diagram_of
from foundation_lab.experiments.fault_sweep.script import Script
from foundation_lab.prose import code, plain
from foundation_lab.units.formatting import count_text, joined, printable
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.shapes.sequence import Sequence as Diagram
    from foundation_lab.documents.blocks import Block
    from foundation_lab.experiments.explain.problem import Problem
    from foundation_lab.experiments.explain.wording import Line
    from foundation_lab.experiments.shrinking import Shrunk
    from foundation_lab.faults import Fault
    from foundation_lab.recording.schema import Facts

_COLUMNS: Final = {
    "time": pl.Float64,
    "agent": pl.String,
    "event": pl.String,
    "detail": pl.String,
    "sender": pl.String,
    "sent": pl.Float64,
}

_SCOPE: Final = (
    "monitors give their verdicts at the end of `lab.run`",
    "for slow or failed work, use `lab.impact`",
)


@dataclass(frozen=True, eq=False, repr=False)
class Explanation(Result):
    """The result of `lab.explain`: the faults that a violation needs, and the steps that led to it.

    It displays as a headline and the rows of `frame`, and `plot` draws them as a sequence diagram.
    """

    _facts: Facts
    _problem: Problem | None = None
    _others: Sequence[str] = ()
    _lines: Sequence[Line] = ()
    _all_lines: Callable[[], Sequence[Line]] = tuple
    _needed: Shrunk | None = None
    _fault_count: int = 0
    _doubts: Sequence[str] = ()

    @property
    def rule(self) -> str | None:
        """The name of the violated rule or the type of the exception; ``None`` if there is none."""
        return None if self._problem is None else self._problem.rule

    @property
    def faults(self) -> list[Fault] | None:
        """The faults that the violation needs, as `inject=` takes them.

        The rule breaks with these alone, and holds if any one of them is left out as well. The list
        is empty if the rule breaks without faults, and ``None`` if the model could not be rerun.
        """
        return None if self._needed is None else list(self._needed.faults)

    @property
    def frame(self) -> pl.DataFrame:
        """The steps that led to the violation, in order, with times in seconds.

        - `time`, `agent`: when and where. In a model without agents, `agent` is a process.
        - `event`: ``receives`` or ``misses`` for a message, ``changes`` for `ram` and `disk`,
          ``fault``, ``crashes``, ``stops``, ``restarts``, or the name of an event of the model. The
          last row is the ``violation`` or ``exception``. A message is received when its handling
          begins. If it was overtaken or its sender crashed meanwhile, it also has a row ``sends``.
        - `detail`: the message, the new values, what a crash lost, or the event's fields.
        - `sender`, `sent`: who sent a message, and when.
        """
        return _frame_of(self._lines)

    @cached_property
    def history(self) -> pl.DataFrame:
        """Every step up to the violation, also those that did not lead to it, as in `frame`."""
        return _frame_of(self._all_lines())

    @property
    def _title(self) -> str:
        is_violation = self._problem is None or self._problem.kind == "violation"
        return f"How the {'rule was violated' if is_violation else 'model failed'}"

    @cached_property
    def _card(self) -> Card:
        footer = [f"seed {self._facts.seed}"]
        if self._problem is None:
            return Card(f"{self._what_happened}.", footer=[*footer, *_SCOPE])
        times = [line.time for line in self._lines]
        columns = [
            Column("time", times, "s", is_displayed=False),
            Column("at", [f"{time:,.3f}" for time in times], TEXT, label="time (s)"),
            *(Column(name, self.frame[name], TEXT) for name in ("agent", "event", "detail")),
        ]
        footer.append("only the nearest causes are shown")
        if self._others:
            footer.append(f"the run also broke {joined([*map(code, self._others)])}")
        headline = f"{self._what_happened}{self._blame}."
        return Card(headline, Table(columns), footer=footer, cautions=self._doubts)

    @property
    def _what_happened(self) -> str:
        problem = self._problem
        if problem is None and not self._facts._rules:
            return "There is nothing to explain: the recording has no verdict of a monitor"
        if problem is None:
            return "There is nothing to explain: no monitor reported a violation"
        if problem.kind == "exception":
            return f"The model raised {code(problem.rule)} at {_moment(problem.time)}"
        if problem.text.startswith("The rule '"):
            return f"{code(problem.rule)} is violated at {_moment(problem.time)}"
        return problem.text.removesuffix(".")

    @property
    def _blame(self) -> str:
        if self._needed is None or not self._fault_count:
            return ""
        count, total = len(self._needed.faults), self._fault_count
        if not count:
            return ", and that also happens without any fault"
        if count == total and self._needed.is_minimal:
            words = {1: "its one fault", 2: "both faults"}
            return f", which needs {words.get(total, f'all {total:,} faults')}"
        bound = "" if self._needed.is_minimal else "at most "
        return f", which needs {bound}{count:,} of {count_text(total, 'fault')}"

    def _diagram(self) -> Diagram:
        note = self._blame.removeprefix(", which ").removeprefix(", and ")
        return diagram_of(self._lines, plain(self._what_happened), note)

    def _chart(self) -> Chart:
        if not self._lines:
            return empty_chart(self._title, self.headline)
        return self._diagram().chart()

    def _blocks(self) -> Sequence[Block]:
        headline, *others = self._card.blocks()
        if not self.faults:
            return [headline, *others]
        faults = "\n".join(printable(Script().code(fault)) for fault in self.faults)
        return [headline, Listing(faults), *others]

    def _with_diagram(self) -> list[Block]:
        """Return the blocks for a page, which shows the diagram and folds the table."""
        table = self._card.table
        if not self._lines:
            return list(self._blocks())
        diagram = Figure(lambda: self._diagram().untitled_chart())
        blocks = [diagram if each is table else each for each in self._blocks()]
        return [*blocks, Section("Table", [table], is_folded=True)]

    def _report(self) -> Sequence[Section]:
        return [Section("", self._with_diagram(), anchor="answer")]


def _frame_of(lines: Sequence[Line]) -> pl.DataFrame:
    rows = [[getattr(line, name) for name in _COLUMNS] for line in lines]
    return pl.DataFrame(rows, _COLUMNS, orient="row")


def _moment(seconds: float) -> str:
    """Return a time to the millisecond, since the steps of a protocol are that close together."""
    return f"{seconds:,.3f} s"
