"""Decides what the analyses over time add to the opening of a report.

The fault table, `lab.anomalies` and `lab.trends` all detect the same outage, but each measures its
own interval: 100 % errors from 120 s to 162 s may also be 94 % from 120 s to 165 s. So an incident
is stated by the first of them that has it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.stats.decision import Conclusion

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.toolkit.result import Analysis
    from foundation_lab.reporting.findings.evidence import Evidence

_MAJORITY: Final = 0.5
"""A change that lies within an incident for this share of its time is that incident."""


class Incident(NamedTuple):
    """An interval that the report has stated, for one stream or for all (``None``)."""

    start: float
    end: float
    stream: str | None = None


class Addition(NamedTuple):
    """The rows of an analysis that are `new` to the report, and those that it has `restated`."""

    result: Analysis
    new: list[int]
    restated: list[int]


def headlines(evidence: Evidence) -> list[str]:
    """Return the headlines on a drift and on a slow period, for an opening without incidents."""
    has_incident = evidence.is_searched and evidence.search.found.start is not None
    if has_incident or any(row.is_harmed for row in evidence.faults.rows):
        return []
    if not evidence.has_streams:
        return []
    anomalies, trends = evidence.anomalies, evidence.trends
    found = [anomalies.headline] if anomalies.outcome == Conclusion.FOUND else []
    if trends.outcome == Conclusion.FOUND:
        largest = trends.frame.row(0, named=True)
        # Both analyses find a step or an incident, which is stated only once.
        if (not found or largest["shape"] == "gradual") and not _is_stated_rise(largest, evidence):
            found.insert(0, trends.headline)
    return found


def additions(evidence: Evidence) -> Iterator[Addition]:
    """Yield what each analysis adds. Anomalies come first, because their intervals are exact."""
    stated = [Incident(start, end) for start, end in evidence.incidents]
    harms = (row for row in evidence.faults.rows if row.is_harmed)
    stated += [Incident(row.start, row.end, row.group and row.stream) for row in harms]
    for result in (evidence.anomalies, evidence.trends):
        addition = Addition(result, [], [])
        for number, row in enumerate(result.frame.iter_rows(named=True)):
            if row["outcome"] != Conclusion.FOUND or None in (row["start"], row["end"]):
                continue
            if _is_slight(row):
                continue
            if is_restated(row, stated) or _is_stated_rise(row, evidence):
                addition.restated.append(number)
            elif number or result.headline not in headlines(evidence):
                addition.new.append(number)
            if row.get("shape") != "gradual":
                stated.append(Incident(row["start"], row["end"], row.get("stream")))
        yield addition


def has_correlation(evidence: Evidence) -> bool:
    """Return whether `lab.correlations` found something."""
    result = evidence.correlations if evidence.has_streams else None
    return result is not None and result.outcome == Conclusion.FOUND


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


def _is_slight(row: Mapping[str, Any]) -> bool:
    """Return whether a change is significant, but within what comparisons tolerate."""
    before, after = row["baseline"], row["value"]
    return None not in (before, after) and abs(after - before) < TOLERANCE * abs(before)


def _is_stated_rise(row: Mapping[str, Any], evidence: Evidence) -> bool:
    """Return whether a row is the steady rise in latency that an import's opening reports."""
    is_rise = row.get("shape") == "gradual" and row["metric"] != "error_rate" and row["slope"] > 0
    return is_rise and evidence.is_searched and bool(evidence.search.rises)
