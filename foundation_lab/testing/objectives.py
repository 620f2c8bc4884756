"""Warns at the end of a test if its simulation did not meet its declared objectives."""

# ruff: noqa: PLC0415  (summaries are slow to load, and the light installation cannot load them)

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.errors import DoubtfulUserWarning, warn_without_failing

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation


def warn_of_objectives(sim: Simulation) -> None:
    """Warn once about the objectives that were missed, or have no reliable verdict."""
    try:
        problems = list(_problems(sim))
    except Exception as error:  # noqa: BLE001  (the test has passed, and did not ask for this)
        problems = [f"they could not be checked: {error}"]
    if problems:
        lines = "".join(f"\n  {problem}" for problem in problems)
        warn_without_failing(
            f"Objectives were not met, or are in doubt, in {sim.name} (seed {sim.seed}):{lines}\n"
            "To check them in the test itself, use `assert lab.gate(sim.recording)`.",
            DoubtfulUserWarning,
        )


def _problems(sim: Simulation) -> Iterator[str]:
    from foundation_lab.analytics.objectives.indicators.doubts import doubt_on
    from foundation_lab.analytics.objectives.indicators.each_value import judged_objectives
    from foundation_lab.analytics.objectives.verdicts import label_of
    from foundation_lab.analytics.verdicts.run_verdicts import on_directions, on_publishers
    from foundation_lab.analytics.verdicts.single_run import verdict_on
    from foundation_lab.prose import plain
    from foundation_lab.recording.objectives.judged import was_judged
    from foundation_lab.testing.vacuity.subject import CheckedRun

    # A fixture may declare objectives for tests that only inspect the model.
    if not (sim.times_advanced or sim.now or CheckedRun(sim).custom_events):
        return
    run = sim.recording
    if was_judged(run):  # the test may well assert that the gate fails
        return
    verdicts, losses = verdict_on(run)
    for objective, verdict in zip(judged_objectives(run), verdicts, strict=False):
        if not verdict.met:
            yield f"{plain(label_of(verdict))}: {verdict.verdict}, {verdict.observed_text}"
        elif doubt := doubt_on(run, objective):
            yield f"{plain(label_of(verdict))}: in doubt, {doubt}"
    yield from map(plain, losses)
    for caution in (*on_directions(verdicts), *on_publishers(run)):
        yield f"in doubt: {plain(caution)}"
