"""The summary of ``--lab-search``: how far the search went, and which tests it could not cover."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final, NamedTuple

from foundation_lab.units.formatting import count_text

PROPERTY: Final = "lab_search"
"""The prefix of the properties of a report, which reach the summary also from workers of xdist."""

MOST_NAMED: Final = 10
"""Number of tests whose problem is shown without ``-v``."""

MOST_LISTED: Final = 40
"""Number of tests whose runs are shown without ``-v``: about one screen."""


class SearchVerdict(NamedTuple):
    """The result of the search of one test.

    Attributes:
        runs: The number of disturbed runs.
        findings: The number of different failures, without those that are only a warning.
        is_exhausted: Whether all combinations of disturbances were tried.
        problem: Why the test was not searched, or not conclusively.
        is_cut: Whether the budget or an interrupt has ended the search.
        warning: The command that repeats a finding that is only a warning.
        may_be_used_up: Whether earlier tests may have hidden its races at first use.
    """

    runs: int = 0
    findings: int = 0
    is_exhausted: bool = False
    problem: str = ""
    is_cut: bool = False
    warning: str = ""
    may_be_used_up: bool = False

    def properties(self) -> list[tuple[str, object]]:
        """Return the verdict as properties of a report."""
        return [(f"{PROPERTY}_{name}", value) for name, value in self._asdict().items()]


def summary_lines(reports: Iterable[Any], *, names_all: bool, has_budget: bool) -> Iterator[str]:
    """Yield the summary of the searched tests among some reports, if there are any."""
    verdicts = {}
    for report in reports:
        properties = dict(getattr(report, "user_properties", ()))
        if f"{PROPERTY}_runs" in properties:
            values = (properties[f"{PROPERTY}_{name}"] for name in SearchVerdict._fields)
            verdicts[report.nodeid] = SearchVerdict(*values)
    if not verdicts:
        return
    verdicts = dict(sorted(verdicts.items()))
    searched = {test: verdict for test, verdict in verdicts.items() if verdict.runs}
    yield _totals(list(searched.values()))
    most = None if names_all else MOST_NAMED
    if has_budget or any(verdict.is_cut for verdict in verdicts.values()):
        lines = [_runs_of(test, verdict) for test, verdict in searched.items()]
        yield from _first(lines, None if names_all else MOST_LISTED)
    idle = sum(not (one.runs or one.problem or one.is_cut) for one in verdicts.values())
    if idle:
        yield (
            f"{count_text(idle, 'test')} with nothing to disturb: no concurrent threads, "
            "time limit, short timer or connection"
        )
    late = [test for test, one in verdicts.items() if one.is_cut and not (one.runs or one.problem)]
    if late:
        yield f"{count_text(len(late), 'test')} passed, but no time was left for a disturbed run:"
        yield from _first([f"  {test}" for test in late], most)
    yield from _gaps(verdicts, most)
    for verdict in verdicts.values():
        if verdict.warning:
            yield f"warning: fails only on a slow machine: {verdict.warning}"


def _gaps(verdicts: dict[str, SearchVerdict], most: int | None) -> Iterator[str]:
    used = [test for test, verdict in verdicts.items() if verdict.may_be_used_up]
    if used:
        yield (
            f"{count_text(len(used), 'test')} not fully searched for races at first use, because "
            "earlier tests may already have filled their caches and singletons; run the search on "
            "each test separately:"
        )
        yield from _first([f"  {test}" for test in used], most)
    problems = [(test, one.problem) for test, one in verdicts.items() if one.problem]
    yield from _first([f"not fully searched: {test}: {why}" for test, why in problems], most)


def _totals(searched: list[SearchVerdict]) -> str:
    runs = sum(verdict.runs for verdict in searched)
    failed = sum(bool(verdict.findings) for verdict in searched)
    warned = sum(bool(verdict.warning) for verdict in searched)
    exhausted = sum(verdict.is_exhausted for verdict in searched)
    return (
        f"{count_text(len(searched), 'test')} searched in {count_text(runs, 'run')}: "
        f"{failed} with a failure"
        + (f", {warned} with a warning" if warned else "")
        + (f", {exhausted} searched exhaustively" if exhausted else "")
    )


def _runs_of(test: str, verdict: SearchVerdict) -> str:
    ending = " (a failure)" if verdict.findings else " (complete)" if verdict.is_exhausted else ""
    return f"{count_text(verdict.runs, 'run'):>13}  {test}{ending}"


def _first(lines: list[str], most: int | None) -> Iterator[str]:
    yield from lines[:most]
    if most is not None and len(lines) > most:
        yield f"... and {len(lines) - most} more; use -v to show all"
