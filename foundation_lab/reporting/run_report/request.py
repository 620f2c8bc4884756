"""What the sections of a report are made from."""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from enum import Flag, auto
from functools import cached_property
from typing import TYPE_CHECKING

from foundation_lab.analytics.overview.runs import Purpose
from foundation_lab.analytics.verdicts.run_verdicts import VerdictTable, verdict_table
from foundation_lab.output.pages import OF_MARKDOWN, ending_of
from foundation_lab.reporting.findings.opening import answer, reasons

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from foundation_lab.analytics.overview.result import Overview
    from foundation_lab.documents.blocks import Section
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.wording import Answer, Line


class Medium(Flag):
    """Where a report is read. A PDF is a printed page."""

    PAGE = auto()
    MARKDOWN = auto()
    WORKBOOK = auto()
    CELL = auto()
    TERMINAL = auto()

    FILES = PAGE | MARKDOWN | WORKBOOK
    SCREENS = CELL | TERMINAL
    ALL = FILES | SCREENS

    @classmethod
    def of_file(cls, path: Path) -> Medium:
        """Return the medium that a file's extension selects."""
        extension = ending_of(path)
        if extension == ".xlsx":
            return cls.WORKBOOK
        return cls.MARKDOWN if extension in OF_MARKDOWN else cls.PAGE


@dataclass(frozen=True)
class ReportRequest:
    """A run, and the options of its report; see `write_report` for these."""

    evidence: Evidence
    medium: Medium
    _: KW_ONLY
    own_sections: Sequence[Section] = ()
    has_appendix: bool = True
    command: str | None = None

    @property
    def run(self) -> Recording:
        """The recording."""
        return self.evidence.recording

    @property
    def overview(self) -> Overview | None:
        """The result of `lab.overview`, unless the run has no work."""
        return self.evidence.overview

    @property
    def has_timeline(self) -> bool:
        """Whether the run has work, and is small enough for the chart of its overview."""
        return self.overview is not None and self.evidence.purpose is not Purpose.SUMMARY

    @cached_property
    def answer(self) -> Answer:
        """What happened, apart from the objectives."""
        return answer(self.evidence)

    @cached_property
    def verdicts(self) -> VerdictTable | None:
        """The verdicts on the objectives, if the run has any."""
        return verdict_table(self.run, self.evidence.faults.splits)

    @cached_property
    def reasons(self) -> list[Line]:
        """The findings that support the opening."""
        return reasons(self.evidence)
