"""The options that check whether a test depends on more than its seed."""

from __future__ import annotations

from contextlib import nullcontext
from typing import TYPE_CHECKING, Any

from foundation_lab.testing.pytest_runs.determinism.comparison import (
    OTHER_HASHES,
    outcome,
    recordings,
    suspicion,
    what_differs,
)
from foundation_lab.testing.pytest_runs.determinism.subprocess_run import subprocess_run_of
from foundation_lab.testing.pytest_runs.plan import runs_unchanged
from foundation_lab.testing.pytest_runs.repetitions import (
    Round,
    command_of,
    failure_of,
    log_reports,
    run_round,
)

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.testing.pytest_runs.plan import Plan
    from foundation_lab.testing.trials.trial import Trial


UNSEEN = (
    "sets of objects, whose iteration order depends on memory addresses",
    "state shared between runs, such as a global variable, a cache or a mutable default",
)
"""Possible causes if no call of a `WATCHED` function was found."""


class NotDeterministic(AssertionError):
    """Two runs of a test with the same seed differ."""


def check(item: Any, plan: Plan, nextitem: Any) -> None:
    """Run a test twice with one seed and once with other hashes, and report any difference."""
    trial, *_ = plan.trials
    first = run_round(item, trial, plan, item.parent)
    one = outcome(first), recordings(first)
    suspects: dict[str, None] = {}
    # The patches of an unchanged test outlive its round, so no others may enclose them.
    with nullcontext() if runs_unchanged(item) else suspicion(suspects):
        second = run_round(item, trial, plan, nextitem)
    other = outcome(second), recordings(second)
    if one[0] != "skipped" and (complaint := compared(item, one, other, suspects)) is not None:
        second.reports[:] = [r for r in second.reports if r.when != "call"]
        second.reports.insert(1, failure_of(item, NotDeterministic(complaint)))
    log_reports(item, second.reports)


def compared(item: Any, one: Any, other: Any, suspects: dict[str, None]) -> str | None:
    """Return a message on the differences between runs, or ``None``."""
    difference = what_differs(one, other)
    if difference is not None:
        lines = list(suspects) or list(UNSEEN)
        return _message("two runs with the same seed differ", difference, lines)
    subprocess_run = subprocess_run_of(item.session, item.nodeid)
    there = subprocess_run.result(item.nodeid)
    if there is None:
        return f"the run with a different hash seed produced no result\n{subprocess_run.complaint}"
    difference = what_differs(one, there)
    if difference is None:
        return None
    hashes = [line for line in suspects if line.startswith("hashes")]
    others = [line for line in suspects if line.startswith(("the wall", "randomness", "addresses"))]
    return _message(
        "two runs with the same seed differ when the hash seed changes",
        difference,
        [*hashes, OTHER_HASHES, *others],
    )


def _message(headline: str, difference: str, suspects: list[str]) -> str:
    indented = [f"  {line}" for line in suspects]
    return "\n".join([headline, difference, "suspects:", *indented])


# -- Flaky tests -----------------------------------------------------------------------------------


FAILING = frozenset({"nondeterministic", "hash-dependent", "schedule-dependent"})
"""The verdicts that fail a test."""

VERDICT, WHY = "lab_flaky", "lab_flaky_why"
"""Properties of a test's reports: its verdict and, at teardown only, the reason."""


def verdicts(reports: Iterable[Any]) -> list[tuple[str, str, str]]:
    """Return test, verdict and reason from reports, in the order of the tests.

    The reports may come from other processes, such as those of pytest-xdist.
    """
    results = [(dict(getattr(report, "user_properties", ())), report) for report in reports]
    found = [(properties, report) for properties, report in results if WHY in properties]
    found.sort(key=lambda each: each[1].start)
    return [(report.nodeid, properties[VERDICT], properties[WHY]) for properties, report in found]


class Flaky(AssertionError):
    """The outcome of a test depends on more than its seed."""


def examine(item: Any, plan: Plan, nextitem: Any) -> None:
    """Repeat a test, also in other orders, and report what its outcome depends on."""
    plain = plan.trials[0]
    first, second = (run_round(item, plain, plan, item.parent) for _ in range(2))
    orders = item.config.getoption("--lab-flaky")
    schedule = plain.schedule if plain.schedule != "fifo" else "shuffle"
    trials = [plain._replace(schedule=schedule, variant=number) for number in range(1, orders + 1)]
    explored = [run_round(item, trial, plan, item.parent) for trial in trials]
    last = run_round(item, plain, plan, nextitem)
    verdict, why = judged(item, [first, second, last], explored)
    if verdict in FAILING and not last.failed:
        report = failure_of(item, Flaky(f"{verdict}: {why}"))
        last.reports[:] = [report if one.when == "call" else one for one in last.reports]
    for report in last.reports:
        report.user_properties.append((VERDICT, verdict))
        if report.when == "teardown":
            report.user_properties.append((WHY, why))
    log_reports(item, last.reports)


def judged(item: Any, same: list[Round], explored: list[Round]) -> tuple[str, str]:
    """Return verdict and reason, from rounds of the `same` trial and with `explored` schedules."""
    first, *others = ((outcome(done), recordings(done)) for done in same)
    if first[0] == "skipped":
        return "skipped", "there is no outcome to compare"
    for other in others:
        difference = what_differs(first, other)
        if difference is not None:
            return "nondeterministic", f"two runs with the same seed differ: {difference}"
    there = subprocess_run_of(item.session, item.nodeid).result(item.nodeid)
    if there is not None and (difference := what_differs(first, there)):
        return "hash-dependent", f"with a different hash seed, {difference}"
    different = [done for done in explored if outcome(done) != first[0]]
    if different:
        trial: Trial = different[0].bench.trial
        return "schedule-dependent", (
            f"{len(different)} of {len(explored)} orderings changed the outcome: "
            f"{outcome(different[0])}\nrerun: {command_of(item, trial)}"
        )
    return _how_stable(item, same, explored, has_other_hash=there is not None)


def _how_stable(
    item: Any, same: list[Round], explored: list[Round], *, has_other_hash: bool
) -> tuple[str, str]:
    """Return verdict and reason for a test whose runs all agree."""
    if runs_unchanged(item) and not all(done.bench.has_own_clock for done in explored):
        return "orders not varied", "it shares an event loop or threads with other tests"
    if not has_other_hash:
        return "hash not varied", "the run with a different hash seed produced no result"
    tried = f"{len(same)} runs, {len(explored)} orderings and a different hash seed"
    return "stable", f"{tried}: {outcome(same[0])}"
