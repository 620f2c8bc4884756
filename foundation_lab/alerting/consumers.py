"""The note for rules that may count the batches of consumers as requests.

An import gives the name ``request.finished`` to every outermost span. A backtest evaluates rules
on all of these events, as Prometheus would, and adds a note if some of them belong to consumers.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from foundation_lab.alerting.on_events.observation import hearing
from foundation_lab.alerting.on_series.rules import AlertRule, alert_rules, series_rules
from foundation_lab.telemetry.events.request import Finished
from foundation_lab.telemetry.metrics.defaults import base_name
from foundation_lab.telemetry.promql.expression import as_expression, walk
from foundation_lab.telemetry.promql.selector import Selector

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def note_on_consumers(recording: Events, rules: Sequence[Any]) -> tuple[str, ...]:
    """Return the note, if rules read the requests of traces that also have consumers."""
    if not recording.facts.files or not _read_requests(rules):
        return ()
    from foundation_lab.recording.calls.table import work_on_messages  # noqa: PLC0415  (polars)

    is_work = work_on_messages(recording)
    if is_work is None:
        return ()
    clients = recording.lazy_table(Finished).filter(is_work).select("client").unique().collect()
    names = ", ".join(map(repr, clients["client"].sort()))
    note = (
        f"request.finished includes the work of consumers ({names}), so a rule counts it as "
        "requests unless it selects or groups by client"
    )
    return (note,)


def _read_requests(rules: Sequence[Any]) -> bool:
    """Return whether any rule reads the event that ends a request, or one of its metrics."""
    on_events = [rule for rule in alert_rules(rules) if not isinstance(rule, AlertRule)]
    if any(hearing(rule)(Finished.event_name) for rule in on_events):
        return True
    prefix = f"{base_name(Finished.event_name)}_"
    return any(
        isinstance(part, Selector) and part.name.startswith(prefix)
        for group in series_rules(rules)
        for rule in group.rules
        for part in walk(as_expression(rule.expr))
    )
