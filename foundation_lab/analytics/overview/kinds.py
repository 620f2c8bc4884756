"""What an overview shows of each kind of track: the columns of its table, and its panels."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.measures.metrics import COLUMNS, METRICS
from foundation_lab.units.values import COUNT, NUMBER, PER_SECOND, SECONDS, SHARE, TIME

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

STREAM: Final = "stream"
REPLICA_SET: Final = "replica_set"
RESOURCE: Final = "resource"
CACHE: Final = "cache"
BREAKER: Final = "breaker"
BALANCER: Final = "balancer"
RATE_LIMITER: Final = "rate_limiter"


class Plot(NamedTuple):
    """A panel. Its axis reaches at least `floor`, which keeps an idle row flat.

    Attributes:
        lines: The name of each line, by its metric. All but the first are dotted.
    """

    title: str
    unit: str
    lines: Mapping[str, str]
    floor: float = 0


class Kind(NamedTuple):
    """A kind of track.

    Attributes:
        title: That of its table.
        columns: The heading and the unit of each total.
        plots: Its row of panels.
        levels: The columns that show the range of a `Level`.
        notes: Clauses below its table.
    """

    title: str
    columns: Mapping[str, tuple[str, str]]
    plots: Sequence[Plot]
    levels: Sequence[str] = ()
    notes: Sequence[str] = ()


def _plot(title: str, unit: str, metric: str, floor: float = 0) -> Plot:
    return Plot(title, unit, {metric: title}, floor)


_CAPACITY: Final = _plot("capacity", NUMBER, "mean_capacity", floor=1)

KINDS: Final = {
    STREAM: Kind(
        "Streams",
        {
            "count": ("count", COUNT),
            **{
                name: (METRICS[name].label, METRICS[name].unit)
                for name in ("failed", "in_flight", *COLUMNS)
            },
        },
        [
            _plot("load", PER_SECOND, "arrivals"),
            _plot("error rate", SHARE, "error_rate", floor=0.02),
            Plot("p99 and p50", SECONDS, {"p99": "p99", "p50": "p50"}),
            _plot("mean in flight", NUMBER, "in_flight", floor=1),
        ],
    ),
    REPLICA_SET: Kind(
        "Replica sets",
        {
            "ready": ("ready replicas", NUMBER),
            "desired": ("desired replicas", NUMBER),
            "capacity": ("capacity", NUMBER),
        },
        [
            Plot(
                "ready and desired", NUMBER, {"mean_ready": "ready", "mean_desired": "desired"}, 1
            ),
            _CAPACITY,
        ],
        levels=["ready", "desired", "capacity"],
        notes=["capacity is the sum over the replicas"],
    ),
    RESOURCE: Kind(
        "Resources",
        {
            "utilisation": ("utilisation", SHARE),
            "mean_wait": ("mean wait", SECONDS),
            "mean_queue": ("mean queue", NUMBER),
            "mean_level": ("mean level", NUMBER),
            "mean_item_wait": ("time in store", SECONDS),
            "capacity": ("capacity", NUMBER),
            "requests": ("requests", COUNT),
            "withdrawn": ("left the queue", COUNT),
            "preempted": ("preempted", COUNT),
            "rejected": ("rejected", COUNT),
        },
        [
            _plot("utilisation", SHARE, "utilisation", floor=1),
            _plot("mean wait", SECONDS, "mean_wait"),
            _plot("mean queue", NUMBER, "mean_queue", floor=1),
            _CAPACITY,
        ],
        levels=["capacity"],
        notes=[
            "requests include retries and redeliveries",
            "waits exclude requests that were never served",
        ],
    ),
    CACHE: Kind(
        "Caches",
        {
            "hit_ratio": ("hit ratio", SHARE),
            "min_hit_ratio": ("lowest in a window", SHARE),
            "hits": ("hits", COUNT),
            "lookups": ("lookups", COUNT),
        },
        [_plot("hit ratio", SHARE, "hit_ratio", floor=1), _plot("lookups", PER_SECOND, "lookups")],
    ),
    BREAKER: Kind(
        "Circuit breakers",
        {
            "time_open": ("time open", SECONDS),
            "times_open": ("times open", COUNT),
            "rejected": ("rejected", COUNT),
            "open_periods": ("open", TIME),
        },
        [
            Plot("open and half-open", SHARE, {"open": "open", "half_open": "half-open"}, 1),
            _plot("rejected", PER_SECOND, "rejected"),
        ],
    ),
    BALANCER: Kind(
        "Load balancers",
        {"ejected": ("ejected hosts", NUMBER)},
        [_plot("ejected hosts", NUMBER, "mean_ejected", floor=1)],
        levels=["ejected"],
    ),
    RATE_LIMITER: Kind(
        "Client rate limiters",
        {"rate_limit": ("rate limit", PER_SECOND)},
        [_plot("rate limit", PER_SECOND, "mean_rate_limit")],
        levels=["rate_limit"],
        notes=["there is no limit until a call is throttled"],
    ),
}
"""The kinds, in the order in which they are shown."""


def noun_of(kind: str) -> str:
    """Return a kind in words."""
    return kind.replace("_", " ")
