"""Finds the faults that a run's warm-up period keeps out of its metrics."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.faults.names import name_faults
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.manifest.schema import Caution
from foundation_lab.telemetry.events import fault
from foundation_lab.units.formatting import number_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.recording import Recording

_REMNANT: Final = 0.1
"""A fault is still hidden if it outlasts the warm-up by less than this share of its duration."""


def on_hidden_faults(run: Recording, verdicts: Sequence[Verdict]) -> Iterator[Caution]:
    """Yield one caution on the faults that are over by the end of the warm-up, if there are any."""
    warm_up = run.facts.warm_up
    if not warm_up or fault.Injected.event_name not in run.counts:
        return
    # An objective with a time window of its own ignores the warm-up.
    windows = [
        (each.start or 0, math.inf if each.until is None else each.until)
        for each in verdicts
        if (each.start, each.until) != (None, None)
    ]
    # One call with both `inject=` and `warm_up=` asks how the system does after the fault.
    on_purpose = changes.plans if (changes := run.facts._fault_changes) else ()
    is_measured: dict[tuple[str, str, str], bool] = {}
    spans = fault_spans(run).select("plan", "kind", "service", "start", "end", "open")
    for plan, kind, service, start, end, is_open in spans.rows():
        is_seen = is_open or end - warm_up >= _REMNANT * (end - start)
        is_seen |= plan in on_purpose
        is_seen |= any(start < until and since <= end for since, until in windows)
        # One measured occurrence of a recurring fault is enough.
        is_measured[plan, kind, service] = is_seen or is_measured.get((plan, kind, service), False)
    if hidden := [(kind, service) for (_, kind, service), seen in is_measured.items() if not seen]:
        yield Caution(
            "hidden_fault",
            f"The metrics leave out the {name_faults(hidden)} during the warm-up "
            f"(the first {number_text(warm_up)} s)",
            "shorten the warm-up, or inject the fault later.",
        )
