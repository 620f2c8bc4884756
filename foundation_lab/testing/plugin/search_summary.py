"""The summary of ``--lab-search``: how far the search went, and which tests it could not cover."""

from __future__ import annotations

from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab._installation import missing

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

PROPERTY: Final = "lab_search"
"""The prefix of the properties of a report, which reach the summary also from workers of xdist."""

MOST_NAMED: Final = 10
"""Number of tests whose problem is shown without ``-v``."""


class Verdict(NamedTuple):
    """The result of the search of one test.

    Attributes:
        runs: The number of disturbed runs.
        findings: The number of different failures.
        is_exhausted: Whether all combinations of disturbances were tried.
        problem: Why the test was not searched, or not conclusively.
    """

    runs: int = 0
    findings: int = 0
    is_exhausted: bool = False
    problem: str = ""

    def properties(self) -> list[tuple[str, object]]:
        """Return the verdict as properties of a report."""
        return [(f"{PROPERTY}_{name}", value) for name, value in self._asdict().items()]


def summary_lines(reports: Iterable[Any], *, names_all: bool) -> Iterator[str]:
    """Yield the summary of the searched tests among some reports, if there are any."""
    verdicts = {}
    for report in reports:
        properties = dict(getattr(report, "user_properties", ()))
        if f"{PROPERTY}_runs" in properties:
            values = (properties[f"{PROPERTY}_{name}"] for name in Verdict._fields)
            verdicts[report.nodeid] = Verdict(*values)
    if not verdicts:
        return
    searched = [verdict for verdict in verdicts.values() if verdict.runs]
    runs = sum(verdict.runs for verdict in searched)
    failed = sum(bool(verdict.findings) for verdict in searched)
    exhausted = sum(verdict.is_exhausted for verdict in searched)
    yield (
        f"{_count(len(searched), 'test')} searched in {_count(runs, 'run')}: "
        f"{failed} with a finding"
        + (f", {exhausted} with no combination of disturbances left" if exhausted else "")
    )
    idle = sum(not (verdict.runs or verdict.problem) for verdict in verdicts.values())
    if idle:
        yield (
            f"{_count(idle, 'test')} with nothing to disturb: no concurrent threads, time limit, "
            "short timer or connection"
        )
    if find_spec("greenlet") is None:
        yield f"threads were not searched: they need {missing('greenlet', 'threads')}"
    problems = sorted((test, one.problem) for test, one in verdicts.items() if one.problem)
    shown = problems if names_all else problems[:MOST_NAMED]
    for test, problem in shown:
        yield f"not fully searched: {test}: {problem}"
    if len(shown) < len(problems):
        yield f"... and {len(problems) - len(shown)} more; -v names all"


def _count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"
