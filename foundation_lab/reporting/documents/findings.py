"""Decides which findings belong in the body of a report, and which in its appendix.

The fault table, `lab.anomalies` and `lab.trends` all detect the same outage, but each measures its
own interval: 100 % errors from 120 s to 162 s may also be 94 % from 120 s to 165 s. So an incident
is stated by the first of them that has it. The appendix has the tables of all analyses.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.analytics.analyses import api
from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.documents.card import Card
from foundation_lab.documents.layout import TextTable
from foundation_lab.experiments.anomalies import anomalies
from foundation_lab.recording.failures.cautions import cautions_on_failures
from foundation_lab.reporting.documents.patterns import patterns
from foundation_lab.reporting.findings.opening import reasons
from foundation_lab.reporting.findings.requests import rise
from foundation_lab.reporting.findings.wording import LISTED
from foundation_lab.units.values import MISSING

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.wording import Answer, Line

_ON_THE_METHOD: Final = {"Sources", "Reach", "Basis"}
"""The headings of those reasons that describe the method, and not what was found."""

_OVER_TIME: Final = {"Anomalies": anomalies, "Trend": api.trends}
"""The analyses that detect incidents. Anomalies come first, because their intervals are exact."""

_MAJORITY: Final = 0.5
"""Above this fraction, something holds most of the time."""

_RESTATED: Final = "The largest change is reported above. This analysis measures its own intervals."


class Findings(NamedTuple):
    """The sentences and analysis results in one part of a report, each with its heading."""

    lines: list[Line]
    cards: list[tuple[str, Card]]


class Incident(NamedTuple):
    """An interval that the report has stated, for one stream or for all (``None``)."""

    start: float
    end: float
    stream: str | None = None


def above_overview(answer: Answer, evidence: Evidence) -> Answer:
    """Return the answer without the table of streams, which the overview below it has."""
    if evidence.faults.findings or not answer.card.table.rows:
        return answer
    of_table = evidence.analysis(api.percentiles)._card.without_advice().footer
    footer = [clause for clause in answer.card.footer if clause not in of_table]
    return answer._replace(card=replace(answer.card, table=TextTable(), footer=footer))


def findings_of(evidence: Evidence, summary: Summary, opening: Card) -> tuple[Findings, Findings]:
    """Return the findings that add to the `opening`, and those for the appendix."""
    lines, minor_lines = _lines(evidence, summary)
    on_failures = Card("", cautions=cautions_on_failures(evidence.recording))  # shown at the top
    cards = {
        heading: card.without_advice()
        .without_cautions_of(opening)
        .without_cautions_of(on_failures.without_advice())
        for heading, card in patterns(evidence)
    }
    notable, restated = _changes_over_time(evidence, cards, opening)
    if "Correlations" in cards and _explains(cards["Correlations"], lines):
        notable["Correlations"] = _in_brief(cards["Correlations"])
    cards |= {heading: replace(cards[heading], headline=_RESTATED) for heading in restated}
    return Findings(lines, list(notable.items())), Findings(minor_lines, list(cards.items()))


def is_restated(row: Mapping[str, Any], incidents: Sequence[Incident]) -> bool:
    """Return whether a row of `lab.anomalies` or `lab.trends` describes one of the incidents."""
    start, end = row["start"], row["end"]
    # A slow leak overlaps every outage in its run, so overlap alone settles only passing changes.
    is_passing = row.get("shape") not in {"gradual", "step"}
    for incident in incidents:
        overlap = min(end, incident.end) - max(start, incident.start)
        if overlap >= _MAJORITY * (end - start):
            return True
        if overlap > 0 and is_passing and incident.stream in {None, row.get("stream")}:
            return True
    return False


def _lines(evidence: Evidence, summary: Summary) -> tuple[list[Line], list[Line]]:
    main: list[Line] = []
    minor: list[Line] = []
    for heading, text in reasons(evidence, summary):
        if heading in _ON_THE_METHOD:
            minor.append(("Basis", text))
        elif heading == "Bottleneck" and _has_headroom(summary):
            minor.append(("Queueing", text))
        elif heading == "Slowest request" and not summary.run.is_imported:  # a random draw
            minor.append((heading, text))
        else:
            main.append((heading, text))
    return main, minor


def _has_headroom(summary: Summary) -> bool:
    """Return whether the bottleneck is mostly idle, and neither dominates latency nor loses work.

    Utilisation alone would not do: a resource that bursts overwhelm is idle between them.
    """
    found = summary.bottleneck
    usage = next((each for each in summary.usage if each.resource == found.resource), None)
    if usage is None or usage.utilisation is None or found.share is None:
        return False
    # No capacity would prevent the rejections during an outage.
    was_down = any(each.down_seconds for each in summary.services if each.name == found.resource)
    loses_work = (usage.rejected or usage.withdrawn) and not was_down
    return max(usage.utilisation, found.share) < _MAJORITY and not loses_work


def _changes_over_time(
    evidence: Evidence, cards: Mapping[str, Card], opening: Card
) -> tuple[dict[str, Card], list[str]]:
    """Return the changes that the opening lacks, and the analyses whose headline repeats one."""
    notable, restated, incidents = {}, [], _incidents_in_opening(evidence)
    for heading in filter(cards.__contains__, _OVER_TIME):
        card, frame = cards[heading], evidence.analysis(_OVER_TIME[heading]).frame
        found = {
            place: row
            for place, row in enumerate(frame.iter_rows(named=True))
            if row["outcome"] == Outcome.FOUND and None not in (row["start"], row["end"])
            if not _is_slight(row)
        }
        has_headline = card.headline in (opening.headline, *opening.findings)
        new = []
        for place, row in found.items():
            if not (is_restated(row, incidents) or _is_stated_rise(row, evidence)):
                new.append(place)
            if row.get("shape") != "gradual":
                incidents.append(Incident(row["start"], row["end"], row.get("stream")))
        if 0 in found and 0 not in new and not has_headline:
            restated.append(heading)
        # The headline describes the first row. Further incidents are shown as rows.
        rows = [row for place, row in enumerate(card.table.rows) if place and place in new]
        table = replace(card.table.layout(), rows=rows[:LISTED])
        footer = [f"the {LISTED} largest are listed"] if rows[LISTED:] else []
        if 0 in new and not has_headline:
            notable[heading] = replace(card, table=table, footer=footer)
        elif rows:
            notable[heading] = Card("Other changes:", table, footer)
    return notable, restated


def _is_slight(row: Mapping[str, Any]) -> bool:
    """Return whether a change is significant, but within what comparisons tolerate."""
    before, after = row["baseline"], row["value"]
    return None not in (before, after) and abs(after - before) < TOLERANCE * abs(before)


def _incidents_in_opening(evidence: Evidence) -> list[Incident]:
    if evidence.is_searched:
        return [Incident(start, end) for start, end in evidence.unusual_spans]
    return [
        Incident(row.start, row.end, row.group and row.stream)
        for row in evidence.faults.rows
        if row.is_harmed
    ]


def _is_stated_rise(row: Mapping[str, Any], evidence: Evidence) -> bool:
    """Return whether a row is the steady rise in latency that an import's opening reports."""
    is_rise = row.get("shape") == "gradual" and row["metric"] != "error_rate" and row["slope"] > 0
    return is_rise and evidence.is_searched and bool(rise(evidence))


def _explains(correlations: Card, lines: Sequence[Line]) -> bool:
    """Return whether there is a correlation, other than the error sources that `lines` list."""
    table = correlations.table.layout()
    first = dict(zip(table.headings, table.rows[0], strict=True)) if table.rows else {}
    counts_failures = first.get("failures", MISSING) not in {MISSING, ""}
    lists_failures = any(heading.startswith(("Errors", "Failed ")) for heading, _ in lines)
    return first.get("outcome") == Outcome.FOUND and not (counts_failures and lists_failures)


def _in_brief(card: Card) -> Card:
    return replace(card, table=TextTable(), footer=())
