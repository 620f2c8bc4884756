"""Describes a violation for `Facts.defects`, which reports show and users share.

A failing test prints its events in full. Here they are shortened, and their secrets are removed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.harness.arguments import noted, secrets_in
from foundation_lab.simulation.checks.end_of_run import Breach
from foundation_lab.telemetry.event import NAMESPACE
from foundation_lab.units.formatting import first_few, printable

if TYPE_CHECKING:
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.monitoring.machines import Verdict

_MOST_FIELDS: Final = 8


def breach_of(violated: Verdict, time: float | None) -> Breach:
    """Return the rule, the reason and the events of a violation."""
    events, why, rule = violated.counterexample, violated.why, violated.name
    for name, value in (field for event in events for field in event.fields.items()):
        if secrets_in(name, value):  # the reason may quote it
            why = why.replace(repr(value), noted(name, value))
    if not events:
        return Breach(f"The rule '{rule}' was violated: {why}", rule, time)
    return Breach(
        f"The rule '{rule}' was violated at t={events[-1].time:g} s: {why}",
        rule,
        time,
        tuple(event.sequence for event in events),
        printable(", then ".join(map(_described, events))),
    )


def _described(event: Record) -> str:
    """Show values like a model's arguments. Long texts are left out: a cut could hide a secret."""
    fields = [f"{name}={noted(name, value)}" for name, value in event.fields.items()]
    name = event.name.removeprefix(f"{NAMESPACE}.")
    return f"{name}({first_few(fields, _MOST_FIELDS)}) at t={event.time:g} s"
