"""The vocabulary of objectives, limits and sweeps.

A metric's name is ``WHOSE.KEY``, as in ``web.p99``, ``journeys.web.error_rate`` or
``db.utilisation``. A key on its own describes the main work of the run. A stream may select by
attribute, as in ``jobs{tenant=gold}.p99``; see `parts`.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable
from typing import Final, Literal, NamedTuple, TypeAlias

from foundation_lab.errors import UnknownName, nearest
from foundation_lab.recording.objectives.selections import selected_name, split_selection
from foundation_lab.stream_metrics.metrics import METRICS, QUANTILES
from foundation_lab.units.model_time import TimeUnit, has_unit, to_seconds
from foundation_lab.units.quantities import as_seconds
from foundation_lab.units.values import PER_SECOND, SECONDS, SHARE

Unit: TypeAlias = Literal["share", "time", "rate", "number"]

SUCCESS_WITHIN: Final = "success_within_"
STARTED_WITHIN: Final = "started_within_"
SLOT_SECONDS: Final = "slot_seconds"

_UNITS: Final[dict[str, Unit]] = {SHARE: "share", SECONDS: "time", PER_SECOND: "rate"}

OF_WORK: Final[dict[str, Unit]] = {
    name: _UNITS.get(metric.unit, "number")
    for name, metric in METRICS.items()
    if name not in QUANTILES
}
"""The keys of a stream, apart from percentiles and `SUCCESS_WITHIN`."""

OF_RESOURCES: Final[dict[str, Unit]] = {
    **dict.fromkeys(("utilisation", "granted_share", "taken_share"), "share"),
    **dict.fromkeys(("mean_wait", "p95_wait", "max_wait", "mean_put_wait", "mean_hold"), "time"),
    **dict.fromkeys(("mean_item_wait", "p95_item_wait"), "time"),
    **dict.fromkeys(("capacity", "pool_size", "mean_level", "mean_queue", "max_queue"), "number"),
    **dict.fromkeys(("requests", "withdrawn", "rejected", "preempted", "still_waiting"), "number"),
    **dict.fromkeys(("items", "items_left", SLOT_SECONDS), "number"),
}
"""The keys of a resource, apart from `STARTED_WITHIN`. They are columns of `resource_usage`."""

OF_PROCESSES: Final[dict[str, Unit]] = {"exceptions": "number", "timer_wins": "number"}
"""The keys that only a process function of a SimPy model has."""

REACH: Final = "reach"
REDELIVERED: Final = "redelivered"
TIME_TO_FIRST_LEADER: Final = "time_to_first_leader"
PARTICULAR: Final[dict[str, Unit]] = {
    "messages_per_session": "number",
    REACH: "share",
    TIME_TO_FIRST_LEADER: "time",
    REDELIVERED: "number",
}
"""The keys that only a protocol has, and that of a queue."""

PERCENTILE: Final = "p(?:[0-8]|[0-9]{2}|[0-9]{1,2}[._][0-9]+|99[0-9]+|100)"
"""The pattern of a percentile's key, which is also valid in a JSON Schema.

It excludes ``p9``, a likely typo for p90, p95 or p99 that would make a latency limit pass.
"""

_KEY_WITH_DOT: Final = re.compile(r"(?:(.*)\.)?([^.]*within_\d*\.\d[^.]*|[pP]\(?\d+\.\d[^.]*)")
_MENTION: Final = re.compile(
    r"(?i)(?<![a-z])(?:p|q|pct|percentile)[(_-]?(\d+(?:[._,]\d+)?)|^(\d+)(?:th|%|p)"
)
"""A percentile in another tool's notation, such as ``p(95)``, ``latency_P99`` or ``95th``."""

_TITLES: Final = {
    "success": "success rate",
    "failed": "failures",
    "stuck": "stuck work",
}

_GUESSES: Final = {
    "error_rate": "errors error failure_rate failures error_ratio",
    "success": "availability success_rate uptime ok",
    "p99": "latency duration response_time",
    "p50": "median",
    "mean": "avg average",
    "max_queue": "backlog queue_length depth",
    "mean_wait": "wait waiting_time",
}
"""For some keys, the words that other tools use."""


class Deadline(NamedTuple):
    """The time in a key such as ``success_within_200ms``, and whether it has a unit."""

    time: float
    has_unit: bool

    def in_seconds(self, unit: TimeUnit | None) -> float:
        """Return the time on the scale of the frames of a model with this unit."""
        return self.time if self.has_unit else to_seconds(self.time, unit)


def split(name: str) -> tuple[str, str]:
    """Return whose metric a name is, and its key.

    >>> split("journeys.web.p99"), split("p99"), split("db.started_within_0.5s")
    (('journeys.web', 'p99'), ('', 'p99'), ('db', 'started_within_0.5s'))
    """
    rest, where = split_selection(name) if name.endswith("}") else (name, ())
    if match := _KEY_WITH_DOT.fullmatch(rest):
        whose, key = match[1] or "", match[2]
    else:
        whose, _, key = rest.rpartition(".")
    return (selected_name(whose, where) if where else whose), key


def canonical(name: str) -> str:
    """Return a name as outputs write it, if it selects by attribute in another tool's notation.

    >>> canonical("jobs.p99{tenant:gold}"), canonical('{tenant="gold"}.p99')
    ('jobs{tenant=gold}.p99', '{tenant=gold}.p99')
    """
    if "{" not in name:
        return name
    whose, key = split(name)
    whole, where = split_selection(whose)
    return join(selected_name(whole, where), key) if where and unit_of(key) else name


def join(*parts: str) -> str:
    """Return the name that has these parts, of which any may be empty."""
    return ".".join(filter(None, parts))


def percentile_of(key: str) -> float | None:
    """Return the quantile that a key names, or ``None`` if it is not a percentile.

    >>> [percentile_of(key) for key in ("p5", "p97_5", "p99.9", "p999", "p100", "mean")]
    [0.05, 0.975, 0.999, 0.999, 1.0, None]
    """
    if not re.fullmatch(PERCENTILE, key):
        return None
    percent = re.sub(r"^99(?=\d)", "99.", key[1:].replace("_", "."))
    return float(f"{percent}e-2")  # 99.9 / 100 is not 0.999


def is_same_key(first: str, second: str) -> bool:
    """Return whether two keys are one metric, as ``p999`` and ``p99_9`` are."""
    quantile = percentile_of(first)
    return first == second if quantile is None else quantile == percentile_of(second)


def quantile_of(key: str) -> float | None:
    """Return the quantile of a latency: 0 for the mean, 1 for the maximum, 0.999 for ``p999``."""
    return {"mean": 0, "max": 1}.get(key, percentile_of(key))


def deadline_of(key: str) -> Deadline | None:
    """Return the time within which work must succeed or start, if the key has a valid one."""
    if not key.startswith((SUCCESS_WITHIN, STARTED_WITHIN)):
        return None
    text = key.partition("_within_")[2]
    time = as_seconds(text)
    return Deadline(time, has_unit(text)) if time is not None and 0 <= time < math.inf else None


def unit_of(key: str) -> Unit | None:
    """Return what a key measures, or ``None`` if it is not in the vocabulary."""
    if deadline_of(key):
        return "share"
    if quantile_of(key) is not None:
        return "time"
    return (OF_WORK | OF_RESOURCES | OF_PROCESSES | PARTICULAR).get(key)


def is_share(key: str) -> bool:
    """Return whether the values of a key are fractions from 0 to 1."""
    return unit_of(key) == "share"


def is_of_resources(key: str) -> bool:
    """Return whether a key describes the slots of a resource, rather than a stream."""
    return key in OF_RESOURCES or key.startswith(STARTED_WITHIN)


def is_of_work(key: str) -> bool:
    """Return whether every stream has this key."""
    is_deadline_of_work = key.startswith(SUCCESS_WITHIN) and deadline_of(key) is not None
    return key in OF_WORK or quantile_of(key) is not None or is_deadline_of_work


def is_of_outcomes(key: str) -> bool:
    """Return whether a key counts successes or failures."""
    return key in {"success", "error_rate", "failed", "goodput"} or key.startswith(SUCCESS_WITHIN)


def is_in_totals(key: str) -> bool:
    """Return whether a client's metric is known in a run that keeps only aggregates."""
    return key in METRICS


def higher_is_better(key: str) -> bool | None:
    """Return in which direction a metric improves, or ``None`` if that depends on the user."""
    is_gain = key in {"success", "throughput", "goodput", "granted_share", "taken_share", REACH}
    if is_gain or deadline_of(key):
        return True
    costs = {"error_rate", "failed", "stuck", "rejected", SLOT_SECONDS, *PARTICULAR}
    is_cost = key in costs or key.endswith("_wait")
    return False if is_cost or quantile_of(key) is not None else None


def title(key: str, quantity: str = "latency") -> str:
    """Return a key as it reads in a sentence. `quantity` is the word for the duration.

    >>> title("p99"), title("error_rate"), title("success_within_2s")
    ('p99 latency', 'error rate', 'success within 2 s')
    """
    if quantile_of(key) is not None:
        return f"{key.replace('_', '.')} {quantity}"
    if deadline_of(key):
        key = re.sub(r"(?<=\d)(?=[a-z]+$)", " ", key)
    return _TITLES.get(key, key.replace("_", " "))


def suggestion_for(name: str) -> str | None:
    """Return a hint for a name whose key is another tool's word for one of our metrics."""
    whose, key = split(name)
    if unit_of(key):
        return None
    if re.search("within|under|below|service_level", key):
        time = match[0] if (match := re.search(r"\d[\d.]*(ms|s|m|h)?", key)) else "200ms"
        return (
            f"Use {join(whose, SUCCESS_WITHIN + time)!r} for work that succeeded in time, or "
            f"'RESOURCE.{STARTED_WITHIN}{time}' for requests that began service in time."
        )
    if mention := _MENTION.search(key):
        return _hint_on_percentile(whose, key, mention[1] or mention[2])
    meant = [known for known, guesses in _GUESSES.items() if key in guesses.split()]
    return f"Did you mean {join(whose, meant[0])!r}?" if meant else None


def with_same_percentile(name: str, known: Iterable[str]) -> list[str]:
    """Return the names that may be suggested for a name, which must keep its percentile.

    >>> with_same_percentile("wbe.p90", ["web.p50", "web.p99", "web.mean", "db.p95_wait"])
    ['web.p90', 'web.mean']
    """
    key = split(name)[1]
    if percentile_of(key) is None:
        return list(known)
    found = []
    for whose, other in map(split, known):
        if percentile_of(other) is not None:
            found.append(join(whose, key))
        elif not _MENTION.search(other) or other.startswith(f"{key}_"):
            found.append(join(whose, other))
    return list(dict.fromkeys(found))


def require_known(name: str) -> None:
    """Raise `UnknownName` unless a name ends in a key of the vocabulary."""
    whose, key = split(name)
    if unit_of(key):
        return
    hint = "Use a name such as 'web.error_rate', 'web.p99' or 'db.utilisation'."
    if similar := nearest(key, [*OF_WORK, *QUANTILES, *OF_RESOURCES, *OF_PROCESSES, *PARTICULAR]):
        hint = f"Did you mean {join(whose, similar[0])!r}?"
    raise UnknownName(f"Unknown metric {name!r}. {suggestion_for(name) or hint}")


def _hint_on_percentile(whose: str, key: str, percent: str) -> str:
    """Return how to write a percentile. The most similar name would often be a different one."""
    if "wait" in key:
        if (meant := f"p{percent}_{'item_' * ('item' in key)}wait") in OF_RESOURCES:
            return f"Did you mean {join(whose, meant)!r}?"
        share = join(whose, f"{STARTED_WITHIN}200ms")
        return f"Waits do not have this percentile. Use a share such as {share!r}."
    if percent == "9":
        return f"The 9th percentile is written 'p09'; did you mean {join(whose, 'p99')!r}?"
    for meant in (f"p{percent.replace(',', '_')}", f"p{percent[:2]}_{percent[2:]}"):
        if percentile_of(meant) is not None:
            return f"Did you mean {join(whose, meant)!r}?"
    return "A percentile must be between 0 and 100."
