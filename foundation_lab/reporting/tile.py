"""A key metric, and the phrases that state its scope. `key_findings.tiles` chooses them."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.formatting import count_text
from foundation_lab.presentation.values import COUNT
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.telemetry.events import fault

if TYPE_CHECKING:
    from foundation_lab.analytics.metrics.totals import Total
    from foundation_lab.recording.recording import Recording


class Tile(NamedTuple):
    """A key metric, with its heading above and a line of detail below.

    `value` is the displayed text. `number` and `unit` are the same measurement for a workbook.
    """

    name: str
    value: str
    detail: str
    is_bad: bool = False
    number: float | None = None
    unit: str = COUNT


def pooling(run: Recording, total: Total) -> str:
    """Return a suffix such as ``(2 clients pooled)``, or nothing for a single stream."""
    # Imported requests are grouped by the service that received them.
    noun = "service" if run.facts.files and total.kind == REQUESTS else total.kind.group_noun
    return f" ({count_text(total.streams, noun)} pooled)" if total.streams > 1 else ""


def latency_scope(run: Recording, total: Total) -> str:
    """Return a suffix that says which streams, period and drained work a latency covers."""
    scope = pooling(run, total)
    if run.facts.warm_up:
        scope += ", after the warm-up"
    elif fault.Injected.event_name in run.counts:  # the fault table covers only fault periods
        scope += ", whole run" if run.facts.whole_run is None else ", whole excerpt"
    if total.drained:
        scope += f"; includes {total.drained:,} that finished after the run"
    return scope
