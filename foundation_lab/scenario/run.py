"""Runs a validated scenario, with its alert rules.

Alerting is slow to load, so functions import it only where they need it.
"""

# ruff: noqa: PLC0415

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from pydantic import ValidationError

from foundation_lab.errors import InvalidRecording, SimulationFailed
from foundation_lab.instants import after
from foundation_lab.scenario.build import build
from foundation_lab.scenario.model import Scenario
from foundation_lab.simulation.completion import complete

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.alerting import Notifier, Watch
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.retention import Keep
    from foundation_lab.recording.schema import Facts
    from foundation_lab.simulation.completion import Live
    from foundation_lab.simulation.engine import Simulation


def simulated(
    scenario: Scenario,
    until: float,
    *,
    keep: Keep = "events",
    row_limit: int | None = None,
    notifiers: Sequence[Notifier] = (),
    progress: bool | Callable[[float], object] | None = False,
    live: Live | None = None,
    notify: bool = False,
) -> Simulation:
    """Run a scenario until a time, seal the simulation and return it."""
    sim = build(scenario, keep=keep, row_limit=row_limit)
    sim.notifiers = tuple(notifier.name for notifier in notifiers)
    if not scenario.alerts:
        complete(sim, until, progress=progress, live=live)
        return sim
    with _watch(sim, scenario, notifiers, notify=notify) as alerts:
        complete(sim, until, progress=progress, live=live, before_seal=alerts.finish)
    return sim


def recorded_scenario(facts: Facts) -> Scenario:
    """Return the scenario that made a recording.

    Raises:
        InvalidRecording: The recording holds no scenario, or one that this version cannot use.
    """
    if facts.files:
        message = (
            f"recording {facts.name!r} was imported from files; there is no model to run, but "
            "lab.learn makes one"
        )
        raise InvalidRecording(message)
    if facts.scenario is None:
        message = (
            f"recording {facts.name!r} holds no scenario to run again: its model was written in "
            f"Python; run that again with the seed {facts.seed}, as in lab.run(simulation, "
            f"until={facts.until:g}), and use first_difference"
        )
        raise InvalidRecording(message)
    try:
        return Scenario.model_validate_json(msgspec.json.encode(facts.scenario))
    except ValidationError as error:
        message = f"recording {facts.name!r} holds a scenario that cannot be used: {error}"
        raise InvalidRecording(message) from error


def repeated(facts: Facts) -> Recording:
    """Run the scenario of a recording again, at least as far; see `lab.reproduce`."""
    from foundation_lab.alerting import InMemoryNotifier

    scenario = recorded_scenario(facts)
    notifiers = [InMemoryNotifier(name) for name in facts.notifiers]
    if facts.status == "complete":
        return simulated(scenario, facts.until, notifiers=notifiers).recording
    try:  # with the events at the last instant
        return simulated(scenario, after(facts.until), notifiers=notifiers).recording
    except SimulationFailed as error:
        failed: Recording = error.recording
        return failed


def _watch(
    sim: Simulation, scenario: Scenario, notifiers: Sequence[Notifier], *, notify: bool
) -> Watch:
    from foundation_lab.alerting import watch
    from foundation_lab.alerting.on_series.rules import alert_rules, series_rules
    from foundation_lab.scenario.alerts.alert_rules import rules_of, sample_interval
    from foundation_lab.scenario.alerts.notifications import recipients

    rules = rules_of(scenario.alerts)
    to = recipients(sim.scenario, alert_rules(rules), notifiers, notify=notify)
    if series_rules(rules):
        sim.observe(every=sample_interval(rules))
    return watch(sim, rules, recipients=to, prometheus=scenario.prometheus)
