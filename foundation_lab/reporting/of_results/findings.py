"""The finding that a plot has as its title, in the words of the analysis."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.runs import RUN, AcrossSeeds
from foundation_lab.reporting.drawing.texts import as_title

if TYPE_CHECKING:
    from foundation_lab.analytics.display import About
    from foundation_lab.reporting.drawing.chart import Chart

_FINDING_IN_NOTES: Final = {"anomalies", "change_points"}
"""The analyses whose first note is their finding, if they have no lead."""


def with_finding(chart: Chart, about: About) -> Chart:
    """Return a chart with the main finding of its result, unless it states one already.

    Each of several runs has a finding of its own, so none of them is the title.
    """
    is_of_one_run = RUN not in about.groups and not isinstance(about, AcrossSeeds)
    if chart.finding or chart.title != about.title or not chart.marks or not is_of_one_run:
        return chart
    finding = _finding(about)
    notes = tuple(note for note in chart.notes if note != finding)
    return replace(chart, finding=as_title(finding), notes=notes)


def _finding(about: About) -> str:
    if about.outcome is Outcome.UNDECIDED:  # the lead would state an effect that is not proven
        doubts = (caution for caution in about.cautions if caution.startswith("undecided"))
        return next(doubts, "").partition(";")[0]
    if about.analysis == "resource_usage":
        return next((note.partition(";")[0] for note in about.notes if "bottleneck" in note), "")
    has_finding_in_notes = about.analysis in _FINDING_IN_NOTES and about.outcome is not None
    return next(iter(about.lead or (about.notes if has_finding_in_notes else ())), "")
