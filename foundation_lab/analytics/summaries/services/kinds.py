"""The kinds of service that have a table, by its name, in the order of a report."""

from __future__ import annotations

from typing import Final

from foundation_lab.analytics.summaries.fields import ServiceSummary
from foundation_lab.analytics.summaries.services import hosts, limits, wrappers

_FIRST: Final = (
    *("breakers", "pools", "backends", "event_loops", "balancers", "shedders", "adaptive_limits"),
    *("queues", "autoscalers", "supervisors", "retries", "hedges", "timeouts", "fallbacks"),
    *("bulkheads", "caches", "limiters", "resources", "servers"),
)
"""The tables that come first. Any others follow in alphabetical order."""

_FOUND: Final = {
    each.table: each
    for module in (hosts, limits, wrappers)
    for each in vars(module).values()
    if isinstance(each, type) and issubclass(each, ServiceSummary) and each is not ServiceSummary
}

SERVICE_KINDS: Final[dict[str, type[ServiceSummary]]] = {
    name: _FOUND[name] for name in (*_FIRST, *sorted(_FOUND))
}
