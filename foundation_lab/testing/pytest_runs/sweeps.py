"""Sweeps: a test runs with many seeds up to the first failure, and is reported as one test."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.testing.pytest_runs.repetitions import (
    Round,
    command_of,
    failure_of_teardown,
    log_reports,
    report_of,
    run_round,
)

if TYPE_CHECKING:
    from foundation_lab.testing.pytest_runs.plan import Plan
    from foundation_lab.testing.seeds import SweepVerdicts


def sweep(item: Any, plan: Plan, nextitem: Any) -> None:
    """Run a test in all trials of its plan, and report it."""
    finish(item, swept(item, plan, nextitem), nextitem)


def swept(item: Any, plan: Plan, nextitem: Any) -> Round:
    """Run a test in all trials of its plan, and return the round to report."""
    from foundation_lab.testing.seeds import SweepVerdicts  # noqa: PLC0415  (as the others)

    gathered, reported = SweepVerdicts(item.nodeid), None
    skipped: list[int] = []
    time = 0.0
    for number, trial in enumerate(plan.trials):
        # Only the last round may tear down fixtures that outlive the test.
        after = nextitem if number == len(plan.trials) - 1 else item.parent
        done = run_round(item, trial, plan, after, is_compared=False)
        if done.broken or done.failed_as_expected:
            _add_command(item, plan, done, number - len(skipped))
            return done
        time += sum(report.duration for report in done.reports if report.when == "call")
        if done.skipped:
            skipped.append(trial.seed)
        else:
            reported = done
            gathered.add(trial.seed, done.bench.verdicts)
    if reported is None:
        reported = done
    elif not reported.failed:
        _judge(item, gathered, reported)
    for report in reported.reports:
        if report.when == "call":
            report.duration = time
            report.user_properties.append(("lab_seeds", len(plan.trials)))
            if skipped:
                report.sections.append(("sweep", f"skipped: seeds {', '.join(map(str, skipped))}"))
    return reported


def run_and_keep(item: Any, plan: Plan, nextitem: Any, folder: str) -> None:
    """Run a test once, and save its result for another run of pytest, which has run it too."""
    from foundation_lab.telemetry.muting import withholding_requests  # noqa: PLC0415
    from foundation_lab.testing.pytest_runs.determinism.comparison import outcome  # noqa: PLC0415
    from foundation_lab.testing.pytest_runs.determinism.subprocess_run import keep_round  # noqa: PLC0415

    with withholding_requests():
        done = run_round(item, plan.trials[0], plan, nextitem)
    keep_round(folder, item.nodeid, done, outcome(done))
    log_reports(item, done.reports)


def finish(item: Any, done: Round, nextitem: Any) -> None:
    """Tear down the fixtures that the next test does not need, and report a round."""
    tear_down(item, done, nextitem)
    log_reports(item, done.reports)


def tear_down(item: Any, done: Round, nextitem: Any) -> None:
    """Tear down the fixtures that the next test does not need; their error becomes the round's."""
    if failure := failure_of_teardown(item, nextitem):
        done.reports[-1:] = [failure]


def _judge(item: Any, gathered: SweepVerdicts, done: Round) -> None:
    """Fail a test if its sweep violates a property or never hits one made by `sometimes`."""
    if not gathered.hits():
        return
    report = report_of(item, gathered.check)
    if report.failed:
        report.longrepr = str(report.longrepr.reprcrash.message)  # type: ignore[union-attr]
        done.reports[:] = [report if one.when == "call" else one for one in done.reports]
    else:
        for one in done.reports:
            if one.when == "call":
                one.sections.append(("properties", "\n".join(gathered.lines())))


def _add_command(item: Any, plan: Plan, done: Round, passed: int) -> None:
    """Add to the report the seed that failed and the command to repeat it."""
    trial = done.bench.trial
    before = f"{passed} passed before it" if passed else "none passed before it"
    text = f"seed {trial.seed} failed ({len(plan.trials)} planned, {before})"
    text += f"\nrerun: {command_of(item, trial)}"
    for report in done.reports:
        if report.failed:
            report.sections.append(("sweep", text))
