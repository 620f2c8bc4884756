"""Describes a violation for `Facts.defects`, which reports show and users share.

A failing test prints its events in full. Here they are shortened, and their secrets are removed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.arguments import noted, secrets_in
from foundation_lab.recording.schema import COUNTEREXAMPLE
from foundation_lab.recording.texts.field_names import is_private
from foundation_lab.telemetry.event import NAMESPACE
from foundation_lab.telemetry.masking import MASK
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.monitoring.machines import Verdict

_MOST_FIELDS: Final = 8


def sentence_on(violated: Verdict) -> str:
    """Return the rule, the reason and the events of a violation."""
    events, why = violated.counterexample, violated.why
    for name, value in (field for event in events for field in event.fields.items()):
        if is_private(name) or secrets_in(name, value):  # the reason may quote it
            why = why.replace(repr(value), _shown(name, value))
    if not events:
        return f"The rule '{violated.name}' was violated: {why}"
    return (
        f"The rule '{violated.name}' was violated by the event at t={events[-1].time:g} s: {why}."
        f"{COUNTEREXAMPLE}{', then '.join(map(_described, events))}"
    )


def _described(event: Record) -> str:
    fields = [f"{name}={_shown(name, value)}" for name, value in event.fields.items()]
    name = event.name.removeprefix(f"{NAMESPACE}.")
    return f"{name}({first_few(fields, _MOST_FIELDS)}) at t={event.time:g} s"


def _shown(name: str, value: object) -> str:
    """Show a value like a model's argument. Long texts are left out: a cut could hide a secret."""
    return repr(MASK) if is_private(name) else noted(name, value)
