"""The section that tells how a run came to violate a rule, or to raise an exception."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.documents.blocks import Section
from foundation_lab.experiments.explain.problem import problem_named
from foundation_lab.reporting.findings.faults import spare_reruns
from foundation_lab.reporting.run_report.request import Medium

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.reporting.run_report.request import Request


def story(request: Request) -> Iterator[Section]:
    """Yield `lab.explain` for the first problem, with the reruns that `lab.impact` has left."""
    run, faults = request.run, request.evidence.faults
    problem = problem_named(run.facts, None)
    if problem is None or not run.facts.is_simulated or not problem.has_steps:
        return
    from foundation_lab.experiments.explain.api import explanation_of  # noqa: PLC0415  (rarely needed)

    reruns = spare_reruns(run, faults)
    essential = {
        fault.plan
        for violation in faults.violations
        if violation.needed and violation.rule == f"the rule '{problem.rule}'"
        for fault in violation.faults
    }
    result = explanation_of(run, reruns=reruns, essential=essential)
    blocks = result._with_diagram() if request.medium is Medium.PAGE else result._blocks()
    yield Section(result._title, blocks, anchor="explanation")
