"""What an overview shows of each kind of track: the columns of its table, and its charts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.stream_metrics.metrics import COLUMNS, METRICS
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
    """A metric over time: a chart of the streams, or a strip of a component.

    Attributes:
        title: The heading of a chart, or the short word beside a strip.
        floor: The axis reaches at least this value, which keeps an idle row flat.
        height: In pixels.
        is_waiting: Whether it is hatched.
        is_harm: Whether it is red.
    """

    title: str
    unit: str
    metric: str
    floor: float = 0
    height: int = 18
    is_waiting: bool = False
    is_harm: bool = False


class TrackKind(NamedTuple):
    """A kind of track.

    Attributes:
        title: That of its table.
        columns: The heading and the unit of each total.
        plots: Its metrics over time.
        summary: The words around each total that stands beside its first strip.
        levels: The columns that show the range of a `Level`.
        notes: Clauses below its table.
    """

    title: str
    columns: Mapping[str, tuple[str, str]]
    plots: Sequence[Plot]
    summary: Mapping[str, str]
    levels: Sequence[str] = ()
    notes: Sequence[str] = ()


_CAPACITY: Final = Plot("capacity", NUMBER, "mean_capacity", floor=1)

KINDS: Final = {
    STREAM: TrackKind(
        "Streams",
        {
            "count": ("count", COUNT),
            **{
                name: (METRICS[name].label, METRICS[name].unit)
                for name in ("failed", "in_flight", *COLUMNS)
            },
        },
        [
            Plot("error rate", SHARE, "error_rate", floor=0.02, height=88),
            Plot("p99", SECONDS, "p99", height=200),
            Plot("p50", SECONDS, "p50", height=112),
            Plot("load", PER_SECOND, "arrivals", height=72),
            Plot("mean in flight", NUMBER, "in_flight", floor=1, height=72),
        ],
        {},
    ),
    REPLICA_SET: TrackKind(
        "Replica sets",
        {
            "ready": ("ready replicas", NUMBER),
            "desired": ("desired replicas", NUMBER),
            "capacity": ("capacity", NUMBER),
        },
        [
            Plot("ready", NUMBER, "mean_ready", floor=1),
            Plot("desired", NUMBER, "mean_desired", floor=1),
            _CAPACITY,
        ],
        {"ready": "{} ready", "desired": "{} desired", "capacity": "capacity {}"},
        levels=["ready", "desired", "capacity"],
        notes=["capacity is the sum over the replicas"],
    ),
    RESOURCE: TrackKind(
        "Resources",
        {
            "utilisation": ("utilisation", SHARE),
            "mean_wait": ("mean wait", SECONDS),
            "mean_queue": ("mean queue", NUMBER),
            "mean_level": ("mean level", NUMBER),
            "mean_item_wait": ("time in store", SECONDS),
            "capacity": ("capacity", NUMBER),
            "requests": ("requests", COUNT),
            "withdrawn": ("gave up waiting", COUNT),
            "preempted": ("preempted", COUNT),
            "rejected": ("rejected", COUNT),
        },
        [
            Plot("busy", SHARE, "utilisation", floor=1),
            Plot("level", NUMBER, "mean_level", floor=1),
            Plot("queue", NUMBER, "mean_queue", floor=1, is_waiting=True),
            Plot("wait", SECONDS, "mean_wait", is_waiting=True),
            Plot("in store", SECONDS, "mean_item_wait", is_waiting=True),
            _CAPACITY,
        ],
        {
            "utilisation": "{} busy",
            "rejected": "{} rejected",
            "withdrawn": "{} gave up waiting",
            "preempted": "{} preempted",
        },
        levels=["capacity"],
        notes=[
            "requests include retries and redeliveries",
            "waits exclude requests that were never served",
        ],
    ),
    CACHE: TrackKind(
        "Caches",
        {
            "hit_ratio": ("hit ratio", SHARE),
            "min_hit_ratio": ("lowest in a window", SHARE),
            "hits": ("hits", COUNT),
            "lookups": ("lookups", COUNT),
        },
        [Plot("hits", SHARE, "hit_ratio", floor=1), Plot("lookups", PER_SECOND, "lookups")],
        {"hit_ratio": "hit ratio {}"},
    ),
    BREAKER: TrackKind(
        "Circuit breakers",
        {
            "time_open": ("time open", SECONDS),
            "times_open": ("times open", COUNT),
            "rejected": ("rejected", COUNT),
            "open_periods": ("open", TIME),
        },
        [
            Plot("open", SHARE, "open", floor=1, is_harm=True),
            Plot("half-open", SHARE, "half_open", floor=1),
            Plot("rejected", PER_SECOND, "rejected", is_harm=True),
        ],
        {"time_open": "open {}", "times_open": "opened {}×", "rejected": "{} rejected"},
    ),
    BALANCER: TrackKind(
        "Load balancers",
        {"ejected": ("ejected hosts", NUMBER)},
        [Plot("ejected", NUMBER, "mean_ejected", floor=1, is_harm=True)],
        {"ejected": "{} hosts ejected"},
        levels=["ejected"],
    ),
    RATE_LIMITER: TrackKind(
        "Client rate limiters",
        {"rate_limit": ("rate limit", PER_SECOND)},
        [Plot("limit", PER_SECOND, "mean_rate_limit")],
        {"rate_limit": "limit {}"},
        levels=["rate_limit"],
        notes=["there is no limit until a call is throttled"],
    ),
}
"""The kinds, in the order in which they are shown."""


def noun_of(kind: str) -> str:
    """Return a kind in words."""
    return kind.replace("_", " ")
