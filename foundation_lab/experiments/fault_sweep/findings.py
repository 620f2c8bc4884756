"""What the results of both kinds of fault sweep offer for their first finding: code to paste."""

from __future__ import annotations

from functools import partial
from operator import index
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from foundation_lab.documents import text
from foundation_lab.documents.blocks import Listing, Paragraph, Section
from foundation_lab.documents.result import Result
from foundation_lab.experiments.harness.context import figure_of
from foundation_lab.recording.in_code import code_for_rerun
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.documents.blocks import Block
    from foundation_lab.experiments.fault_sweep.regression import GateCall
    from foundation_lab.experiments.fault_sweep.search import Probe
    from foundation_lab.recording.recording import Recording

_T = TypeVar("_T")


class Lead(NamedTuple):
    """The run of the first row, and the function of `lab` that shows why it broke.

    Attributes:
        analysis: The name of that function.
        probe: The run.
        digest: Its digest, if that is known.
        raises: Whether it ends with an exception.
    """

    analysis: str
    probe: Probe
    digest: str | None
    raises: bool


class WithFindings(Result):
    """A result whose rows are runs, each with a column `test`.

    A notebook gets one line that names the run by its digest, because the result may have any
    variable, or none. A report and printed text, as in the log of a failed test, outlive the
    process, and get a whole program.
    """

    if TYPE_CHECKING:
        name: str
        _call: GateCall

        @property
        def _lead(self) -> Lead | None:
            """The first row, if an analysis can add to it."""

        def recording(self, row: int) -> Recording:
            """Return the run of a row."""

    def __str__(self) -> str:
        return text.for_stdout(text.render(self._as_section()))

    def _further_sections(self) -> list[Block]:
        return []

    def _blocks(self) -> Sequence[Block]:
        lead = self._lead
        if lead is None or lead.digest is None:
            return self._as_section()
        run = code_for_rerun(lead.digest, partial(self.recording, 0))
        return self._with_code(f"{run.imports}lab.{lead.analysis}({run.expression})")

    def _as_section(self) -> Sequence[Block]:
        if (lead := self._lead) is None:
            return self._with_code(None)
        return self._with_code(self._call.analysing(lead.analysis, lead.probe, raises=lead.raises))

    def _report(self) -> Sequence[Section]:
        return [Section("", self._as_section(), anchor="answer")]

    def _with_code(self, analysis: str | None) -> list[Block]:
        blocks = self._card.blocks(figure_of(self._chart, self.name))
        if analysis is not None:
            blocks.append(Section("See why", [Listing(analysis)]))
        if tests := self.frame["test"].drop_nulls().to_list():
            test: list[Block] = [Paragraph(["this test repeats the first row"]), Listing(tests[0])]
            blocks.append(Section("Regression test", test))
        return blocks + self._further_sections()


def row_of(rows: Sequence[_T], row: int) -> _T:
    """Return what stands behind a row of a frame."""
    if not -len(rows) <= index(row) < len(rows):
        raise IndexError(
            f"row={row} is out of range. The frame has {count_text(len(rows), 'row')}."
        )
    return rows[row]
