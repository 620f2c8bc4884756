"""``--lab-search`` and the replay of a find: many rounds of a test, reported as one test."""

from __future__ import annotations

from contextlib import suppress
from itertools import starmap
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.streams import Streams
from foundation_lab.testing.plugin.repetitions import failure_of, run_round
from foundation_lab.testing.plugin.search_rounds.rounds import (
    MOST_STEPS,
    Rounds,
    StuckInC,
    repeated,
)
from foundation_lab.testing.plugin.search_summary import Verdict
from foundation_lab.testing.plugin.sweeps import finish, sweep
from foundation_lab.testing.searching.guidance import Guidance
from foundation_lab.testing.searching.search import Search, run_in_turns

if TYPE_CHECKING:
    from foundation_lab.testing.plugin.plan import Plan
    from foundation_lab.testing.plugin.repetitions import Round
    from foundation_lab.testing.searching.failures import Failure
    from foundation_lab.testing.searching.search import Finding, Result

NOT_REACHED: Final = (
    "The run has not reached {points}, so it is not the one that failed. Points are named after "
    "source lines: if the code has changed, search again with --lab-search"
)

NOT_REPEATED: Final = "The test failed twice with these disturbances, but not a third time: {}"


def search(item: Any, plan: Plan, nextitem: Any) -> None:
    """Search a test, and report its most serious finding, or else its plain run."""
    first = run_round(item, plan.trials[0], plan, item.parent)
    if first.broken or first.skipped:
        finish(item, first, nextitem)
        return
    with repeated(item, plan, first) as rounds:
        try:
            found, verdict = _searched(rounds, first)
        except StuckInC as stuck:
            problem = f"a run waited in C code, where no other virtual thread can run: {stuck}"
            found, verdict = None, Verdict(problem=problem)
    if found is None and len(plan.trials) > 1:
        sweep(item, plan, nextitem, properties=verdict.properties())
    else:
        finish(item, found or first, nextitem, properties=verdict.properties())


def replay(item: Any, plan: Plan, nextitem: Any) -> None:
    """Run a test with the disturbances of its plan, after the plain runs that a search begins with.

    These fill caches and import modules, so that the same lines run as in the search.
    """
    done = run_round(item, plan.trials[0], plan, item.parent)
    if not (done.broken or done.skipped):
        with repeated(item, plan, done) as rounds:
            with suppress(StuckInC):  # the replay shows it again
                rounds.run_plainly()
            done, story, taken = rounds.tell(plan.points)
        missed = [str(point) for point in plan.points if point not in taken]
        if missed and not done.broken:
            _fail(item, done, NOT_REACHED.format(points=" and ".join(missed)))
        _add_section(done, "what happened", story)
    finish(item, done, nextitem)


def _searched(rounds: Rounds, first: Round) -> tuple[Round | None, Verdict]:
    """Return the round to report if there is a finding, and the line for the summary."""
    item, plan = rounds.item, rounds.plan
    if getattr(getattr(item, "function", None), "is_hypothesis_test", False):
        return None, Verdict(problem="Hypothesis runs other examples each time")
    if first.bench.report_count > len(first.reports):
        return None, Verdict(problem="its subtests would be reported in each run")
    plain = rounds.run_plainly()
    if plain.is_endless:
        return None, Verdict(problem=f"it is too long: more than {MOST_STEPS:,} steps")
    if plain.error is not None:
        return None, Verdict(problem=f"it fails when it is repeated: {plain.outcome().failure}")
    guidance = Guidance(Streams(plan.trials[0].seed).new("search"), plan.without)
    searches = {rounds: Search(rounds.survey, plain.survey(), guidance, plan.search)}
    run_in_turns(searches.values(), keeps_going=item.config.getoption("--lab-keep-going"))
    results = {source: search.result for source, search in searches.items()}
    found = _findings(results)
    verdict = Verdict(
        runs=sum(result.runs for result in results.values()),
        findings=len(found),
        is_exhausted=all(result.is_exhausted for result in results.values()),
        problem="; ".join(filter(None, starmap(_gap, results.items()))),
    )
    return _report(item, found, verdict.runs) if found else None, verdict


def _findings(results: dict[Rounds, Result]) -> list[tuple[Rounds, Finding]]:
    """Return one finding for each failure with its rounds, those without notes first."""
    found = [
        (rounds, one) for rounds, result in results.items() for one in result.findings.values()
    ]
    best: dict[Failure, tuple[Rounds, Finding]] = {}
    for rounds, finding in sorted(found, key=lambda pair: bool(pair[1].notes)):
        best.setdefault(finding.failure, (rounds, finding))
    return list(best.values())


def _report(item: Any, found: list[tuple[Rounds, Finding]], runs: int) -> Round:
    """Return the round of the first finding, with the stories of all."""
    told = [rounds.tell(finding.points) for rounds, finding in found]
    reported = told[0].done
    if not (reported.broken or reported.failed_as_expected):
        _fail(item, reported, NOT_REPEATED.format(found[0][1].failure))
    for number, ((rounds, finding), one) in enumerate(zip(found, told, strict=True), 1):
        title = "what happened" if number == 1 else f"failure {number} of {len(told)}"
        _add_section(reported, title, _description(rounds, finding, one.story, runs))
    return reported


def _gap(rounds: Rounds, result: Result) -> str:
    """Return why a search is not conclusive, if it is not."""
    if result.spoiled_by is not None:
        again = rounds.command(result.spoiled_by)
        return (
            f"after {result.runs} runs it fails without any disturbance, so some state outlives a "
            f"run; create that state in the test or a fixture. The first run that failed: {again}"
        )
    if result.unrepeated:
        failures = ", ".join(map(str, result.unrepeated))
        return f"it depends on more than its seed; these failures did not repeat: {failures}"
    return ""


def _description(rounds: Rounds, finding: Finding, story: list[str], runs: int) -> list[str]:
    count = f"; {finding.runs} of {runs} runs failed in this way" if finding.runs > 1 else ""
    return [
        f"Run {finding.first_run} of the search ended with {finding.failure}{count}.",
        *story,
        *finding.notes,
        f"again: {rounds.command(finding.points)}",
    ]


def _add_section(done: Round, title: str, lines: list[str]) -> None:
    for report in done.reports:
        if report.failed and lines:
            report.sections.append((title, "\n".join(lines)))


def _fail(item: Any, done: Round, message: str) -> None:
    done.replace_call(failure_of(item, AssertionError(message)))
