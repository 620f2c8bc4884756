"""The kinds of service that have a table, by its name, in the order of a report."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.summaries.services import hosts, limits, wrappers

if TYPE_CHECKING:
    from foundation_lab.analytics.summaries.fields import ServiceSummary

SERVICE_KINDS: Final[dict[str, type[ServiceSummary]]] = {
    "breakers": wrappers.Breaker,
    "pools": limits.Pool,
    "backends": hosts.Backend,
    "event_loops": hosts.EventLoop,
    "balancers": hosts.Balancer,
    "shedders": limits.Shedder,
    "adaptive_limits": limits.AdaptiveLimit,
    "queues": limits.Queue,
    "autoscalers": hosts.Autoscaler,
    "supervisors": hosts.Supervisor,
    "retries": wrappers.Retry,
    "hedges": wrappers.Hedge,
    "timeouts": wrappers.Timeout,
    "fallbacks": wrappers.Fallback,
    "bulkheads": limits.Bulkhead,
    "caches": wrappers.Cache,
    "limiters": limits.Limiter,
    "resources": limits.Resource,
    "servers": hosts.Server,
}
