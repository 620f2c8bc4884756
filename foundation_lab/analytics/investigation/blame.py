"""Which service explains why the calls of one period are worse than those of another.

Each service gets a cost for its time, its errors and the shape of its traces, on the scale of the
logarithm of a duration. Only the part of a difference beyond two standard errors counts. A service
then passes its cost on to a service that it calls, if that one can explain it. A service with a
queue passes it on to what raised its `load`.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from statistics import median
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.investigation.chance import (
    STANDARD_ERRORS,
    least_score,
    score_of_means,
    score_of_shares,
)
from foundation_lab.analytics.investigation.load import NOTICEABLE, Load
from foundation_lab.analytics.investigation.period import FAILURE
from foundation_lab.analytics.investigation.result import NO_SLOWER_ON_AVERAGE, SERVICES
from foundation_lab.analytics.investigation.shapes import (
    certain_increase,
    list_steps,
    shape_changes,
)
from foundation_lab.analytics.investigation.traces import IS_WAIT, annotate_calls
from foundation_lab.analytics.wording import duration_text, share_text
from foundation_lab.recording.traces.agents import MODEL
from foundation_lab.recording.traces.placed import IS_SPAN, place_frame

FEWEST_REQUESTS: Final = 3
"""The number of requests that must reach a service in each period for it to be judged."""

_NEGLIGIBLE: Final = 0.01
"""The share of a request's duration below which times are regarded as equal."""

_FAR_MORE: Final = 2
"""By which factor a caller's added time must exceed that of its callee to need signs of a queue."""

_QUEUED: Final = 0.5
"""The correlation of successive times from which they are taken for waits in one queue."""

_NEARLY_ALL: Final = 0.8
"""The share of the added transit time that must precede the server's span for an accept queue."""

_MINOR_REASON: Final = 0.1
"""A second reason with less than this share of the first one's cost would only distract from it."""

_IS_DURING: Final = pl.col("is_during")
_TIMES: Final = ("self_time", "backlog", "checkout", "outbound", "closing")
_JUDGEMENT: Final = {"cost": float, "ambiguous": float, "is_certain": bool, "has_queue": bool}


def service_blame(calls: pl.DataFrame, during: pl.Expr, before: pl.Expr) -> pl.DataFrame:
    """Return `Investigation.services` for two parts of the calls.

    Args:
        calls: `Recording.calls`.
        during: Which calls belong to the period to explain.
        before: Which calls it is compared with.
    """
    rows = annotate_calls(place_frame(calls))
    sides = (
        pl.col("row").is_in(calls.select(each.arg_true()).to_series().implode())
        for each in (during, before)
    )
    return rank_services(rows, list_steps(rows).with_columns(row="visit"), *sides).select(*SERVICES)


def rank_services(
    calls: pl.DataFrame, steps: pl.DataFrame, during: pl.Expr, before: pl.Expr
) -> pl.DataFrame:
    """Return `Investigation.services` with the `cost` of each, and its `ambiguous` part.

    `is_certain` says whether the times or errors behind a cost are beyond chance, given the number
    of services. `has_queue` says whether the service, or one that it slowed, shows a queue.
    `is_worse_itself` says whether its own times or errors are beyond chance without any queue.

    Args:
        calls: The result of `annotate_calls`.
        steps: The result of `list_steps`.
        during: Which calls belong to the period to explain.
        before: Which calls it is compared with.
    """
    calls = calls.filter(during | before).with_columns(is_during=during)
    own_time = (pl.col("self_time") - pl.col("backlog")).mean()
    table = _sides(calls, ["service"], own_time, pl.mean("failed").alias("errors"))
    figures = _figures(calls)
    suspects = defaultdict(_Suspect, {row["service"]: _suspect(row) for row in figures.to_dicts()})
    inner = find_inner_services(calls)
    costs: dict[str, float] = defaultdict(float, dict.fromkeys(table["service"], 0.0))
    certain, queued = set(), set()
    load = Load(calls, inner)
    origins = {service: _origin(service, suspects, inner) for service in suspects}
    behind = {
        origin: _follow_queues(origin, suspects, inner, load) for origin in {*origins.values()}
    }
    for service, first in origins.items():
        suspect, (origin, _) = suspects[service], behind[first]
        costs[origin] += suspect.cost
        if suspect.cost and suspect.score > least_score(len(figures)):
            certain.add(origin)
        if suspect.slower and suspect.has_queue and origin == first:
            queued.add(origin)
    explained = {origin: reason for origin, reason in sorted(behind.values()) if reason}
    for origin, reason in explained.items():
        suspects[origin].reasons = [(costs[origin], reason)]
    for cache, factor, reason in load.find_lost_hits():
        costs[cache] += math.log(factor)
        if cache not in explained:
            suspects[cache].reasons.append((math.log(factor), reason))
    ambiguous = defaultdict(float, {name: each.unanswered for name, each in suspects.items()})
    # The pauses between the attempts of a retry are self time of the client, but not its fault.
    clients = set(calls.filter(kind="client")["service"].unique())
    for client in clients.intersection(calls.filter(kind="retry")["caller"].unique()):
        ambiguous[client] = suspects[client].cost
    for service, cost, reason in shape_changes(steps, during, before, inner):
        costs[service] += cost
        ambiguous[service] += cost
        suspects[service].reasons.append((cost, reason))
    worse = [name for name, each in suspects.items() if each.is_worse(len(figures))]
    total = math.fsum(costs.values()) or 1.0
    found = pl.DataFrame(
        [
            (name, suspects[name].reason, cost, ambiguous[name], name in certain, name in queued)
            for name, cost in costs.items()
        ],
        schema={"service": str, "reason": str, **_JUDGEMENT},
        orient="row",
    )
    return (
        found.join(table, on="service", how="left")
        .join(
            figures.select(
                "service", time_per_request_before="self_time_before", time_per_request="self_time"
            ),
            on="service",
            how="left",
        )
        .with_columns(blame=pl.col("cost") / total)
        .select(*SERVICES, *_JUDGEMENT, is_worse_itself=pl.col("service").is_in(worse))
        .sort("blame", "self_time", "service", descending=[True, True, False], nulls_last=True)
    )


@dataclass(slots=True)
class _Suspect:
    """How a service changed.

    Attributes:
        cost: The cost of its time and errors.
        score: How far its time or its errors are beyond chance; see `chance`.
        slower: The logarithm of the factor by which its time grew.
        failing: The cost of its errors.
        unanswered: The part of `cost` for calls that reached no service.
        added: The seconds that it added to each request that reached it.
        added_closing: The part of `added` after its last call, which is not a wait for a worker.
        added_checkout: The part of `added` in which it waited for its pool of connections.
        added_waiting: That part, and those in transit and in a backlog of messages.
        added_work: The part of `added` that is known to be work of its own.
        has_queue: Whether successive requests were slowed alike, as in a queue.
        usual: The usual duration of its calls, with the calls that they make.
        busy: The mean number of calls in it during the period.
        works: Whether its self time can be work; that of a pool or a bulkhead is only waiting.
        reasons: Each change in words, with its cost.
    """

    cost: float = 0.0
    score: float = 0.0
    slower: float = 0.0
    failing: float = 0.0
    unanswered: float = 0.0
    added: float = 0.0
    added_closing: float = 0.0
    added_checkout: float = 0.0
    added_waiting: float = 0.0
    added_work: float = 0.0
    has_queue: bool = False
    usual: float = 0.0
    busy: float = 0.0
    works: bool = True
    reasons: list[tuple[float, str]] = field(default_factory=list)

    @property
    def reason(self) -> str | None:
        """The one or two main changes in words."""
        main = sorted(self.reasons, reverse=True)[:2]
        texts = [text for cost, text in main if cost > _MINOR_REASON * main[0][0]]
        return ", and ".join(texts) or None

    def is_worse(self, services: int) -> bool:
        """Return whether it changed beyond chance, other than by waits."""
        waits = self.has_queue or self.added_waiting > max(self.added / 2, 0)
        return self.score > least_score(services) and not waits

    def explains(self, caller: _Suspect) -> bool:
        """Return whether this service can be the reason why one that calls it is worse.

        Errors cause retries and open breakers. Slow calls cause a queue in the caller, but only if
        they hold its workers noticeably longer, and at least one of them most of the time. A caller
        that added far more time than its callee must also show that it has such a queue. A pool
        was filled by whichever of the two added more to the time for which a connection is held.
        """
        if self.slower and caller.added_checkout > caller.added / 2 > 0 and not self.failing:
            return self.added > caller.added - caller.added_checkout
        least = math.log1p(NOTICEABLE)
        if self.slower + self.failing <= least:
            return False
        if self.failing > least or not caller.works:
            return True
        is_waiting = caller.has_queue and caller.added_closing < self.added
        if caller.added > _FAR_MORE * self.added and not (is_waiting or caller.failing):
            return False
        is_occupied = self.busy > 1 / 2 or self.added > caller.added
        return is_occupied and self.added > NOTICEABLE * caller.usual


def _sides(rows: pl.DataFrame, keys: list[str], *figures: pl.Expr) -> pl.DataFrame:
    """Return figures by group during the period, and with the suffix `_before` outside it."""
    both = rows.group_by(*keys, "is_during").agg(figures).sort(keys)
    return both.filter(_IS_DURING).join(
        both.filter(~_IS_DURING), on=keys, how="left", suffix="_before", maintain_order="left"
    )


def _figures(calls: pl.DataFrame) -> pl.DataFrame:
    """Return time and errors per request of the services that enough requests reached."""
    own = pl.col("self_time")
    is_usual = ~_IS_DURING & own.is_not_null()
    usual = pl.col("request_duration").filter(is_usual).median().over("service").clip(1e-9)
    least, expected = _NEGLIGIBLE * usual, pl.col("expected")
    rest = (usual - expected).clip(least)
    rows = _by_request(_with_expected(calls)).with_columns(
        factor=((own + least) / (expected + least)).log(),
        impact=((own + rest) / (expected + rest)).log(),
    )
    times = _sides(
        rows,
        ["service"],
        pl.len(),
        pl.mean(*_TIMES, "transit", "factor", "impact", "failed", "unanswered"),
        pl.col("factor", "impact").var().name.suffix("_variance"),
        pl.count("factor").alias("timed"),
        _persistence(),
    ).filter(pl.col("len") >= FEWEST_REQUESTS, pl.col("len_before") >= FEWEST_REQUESTS)
    is_entry = pl.col("row") == pl.col("visit")
    services = calls.group_by("service").agg(
        works=IS_SPAN.any(), usual=pl.col("duration").filter(is_entry, ~_IS_DURING).mean()
    )
    length = calls.filter(_IS_DURING).select(pl.max("time") - pl.min("time")).item() or math.inf
    both = times.join(services, on="service", maintain_order="left")
    both = both.join(_failed_calls(calls), on="service", how="left", maintain_order="left")
    return both.with_columns(busy=pl.col("self_time") * pl.col("len") / length)


def _failed_calls(calls: pl.DataFrame) -> pl.DataFrame:
    """Return the `failed_share` of each service's calls; a request may make many of them.

    Each attempt to call a model counts, as in `model_usage`.
    """
    failed, is_entry = pl.col("failed"), pl.col("row") == pl.col("visit")
    callee = pl.when(failed).then("callee")  # a call that failed on its way to the service
    is_model = (is_entry & (pl.col("kind") == MODEL)).any()
    is_answered = (is_entry & (pl.col("outcome") == "ok")).any()
    visits = calls.group_by(
        "is_during",
        called=pl.coalesce(callee, "service"),
        call=pl.when(callee.is_null()).then("visit").otherwise("row"),
    ).agg(
        failures=pl.when(is_model).then(failed.sum()).otherwise(failed.any().cast(pl.UInt32)),
        attempts=pl.when(is_model).then((failed.sum() + is_answered).clip(1)).otherwise(1),
        is_model=is_model,
    )
    return _sides(
        visits.rename({"called": "service"}),
        ["service"],
        (pl.sum("failures") / pl.sum("attempts")).alias("failed_share"),
        pl.col("is_model").any(),
        pl.len().alias("calls"),
    )


def _persistence() -> pl.Expr:
    """Return the correlation of the times of successive requests, among those that were slowed."""
    factor = pl.col("factor")
    is_slowed = ~pl.col("failed") & (factor > factor.mean() / 2)
    ranks = factor.filter(is_slowed).sort_by(pl.col("start").filter(is_slowed)).rank()
    # For ranks, the mean squared step is twice the variance times one minus the correlation.
    correlation = 1 - (ranks.diff() ** 2).mean() / (2 * ranks.var())
    return correlation.fill_nan(0).fill_null(0).alias("persistence")


def _suspect(row: dict[str, Any]) -> _Suspect:
    """Return the changes of a service, given its row of `_figures`."""
    count, before = row["len"], row["len_before"]
    errors, errors_before = row["failed"], row["failed_before"]
    counts = errors * count, count, errors_before * before, before
    failing = FAILURE * certain_increase(*counts)
    is_timed = min(row["timed"], row["timed_before"]) >= FEWEST_REQUESTS
    timed = _by_time(row) if is_timed else _Suspect()
    cost = timed.cost + failing
    return replace(
        timed,
        cost=cost,
        score=max(timed.score, score_of_shares(*counts)),
        failing=FAILURE * (errors - errors_before) if failing else 0.0,
        unanswered=cost * row["unanswered"] / errors if failing else 0.0,
        works=row["works"],
        reasons=[*timed.reasons, (failing, _failure_text(row))],
    )


def _failure_text(row: dict[str, Any]) -> str:
    """Return in words how often a service failed."""
    now, usual = row["failed_share"] or 0.0, row["failed_share_before"] or 0.0
    whole = "its calls" if row["is_model"] else "its requests"
    if now <= usual:  # it is called more often
        now, usual, whole = row["failed"], row["failed_before"], "the requests that reached it"
    return f"it failed in {share_text(now)} of {whole} instead of {share_text(usual)}"


def _by_time(row: dict[str, Any]) -> _Suspect:
    """Return the changes of the time of a service, without those of its errors.

    The cost of time is the geometric mean of two logarithms: the factor by which the service slowed
    the requests that reached it, and the factor by which its own time grew. The first alone would
    blame the largest service for any drift, the second a service too fast to matter.
    """
    count, before = row["timed"], row["timed_before"]

    def error(name: str) -> float:
        pooled = count * row[f"{name}_variance"] + before * row[f"{name}_variance_before"]
        return math.sqrt(pooled / (count * before))

    factor, impact = (
        max(_added(row, name) - STANDARD_ERRORS * error(name), 0) for name in ("factor", "impact")
    )
    cost = math.sqrt(factor * impact)
    waiting = sum(_added(row, name) for name in ("transit", "backlog", "checkout"))
    working = _added(row, "self_time") - waiting
    return _Suspect(
        cost=cost,
        score=score_of_means(_added(row, "factor"), error("factor"), count + before),
        slower=_added(row, "factor") if cost else 0.0,
        added=_added(row, "self_time"),
        added_closing=_added(row, "closing"),
        added_checkout=_added(row, "checkout"),
        added_waiting=waiting,
        added_work=working if waiting > working else _added(row, "closing"),
        has_queue=row["persistence"] > _QUEUED,
        usual=row["usual"] or 0.0,
        busy=row["busy"],
        reasons=[(cost, _time_text(row))],
    )


def _added(row: dict[str, Any], name: str) -> float:
    """Return by how much a figure grew."""
    return float(row[name] - row[f"{name}_before"])


def _time_text(row: dict[str, Any]) -> str:
    """Return in words where most of the added time of a service was spent."""

    def figures(name: str, unit: str = "per request ") -> str:
        now, usual = (duration_text(row[each]) for each in (name, f"{name}_before"))
        return f"{now} {unit}instead of {usual}"

    half = _added(row, "self_time") / 2
    if _added(row, "backlog") > max(half, 0):
        return f"it fell behind, so its messages waited {figures('backlog', unit='')}"
    if _added(row, "checkout") > max(half, 0):
        return f"a request waited {figures('checkout', 'for a pooled connection ')}"
    if _added(row, "transit") <= max(half, 0):
        is_sum = row["is_model"] and row["calls"] > row["len"]
        subject = "its calls together" if is_sum else "it"
        return f"{subject} took {figures('self_time')}" if half > 0 else NO_SLOWER_ON_AVERAGE
    is_outbound = _added(row, "outbound") > _NEARLY_ALL * _added(row, "transit")
    if is_outbound and row["persistence"] > _QUEUED:
        wait = duration_text(_added(row, "outbound"))
        return f"requests waited {wait} longer before it began them, as in a full accept queue"
    return f"a request spent {figures('transit', unit='')} in transit between it and its callers"


def _with_expected(calls: pl.DataFrame) -> pl.DataFrame:
    """Add the usual self time of such a call, so that a new mix of operations is not a slowdown."""
    usual = pl.when(~_IS_DURING).then("self_time")
    keys = ["service", "callee", "operation"]
    is_known = usual.count().over(keys) >= FEWEST_REQUESTS
    similar = pl.when(is_known).then(usual.median().over(keys))
    expected = pl.coalesce(similar, usual.median().over(keys[:2]), "self_time")
    return calls.with_columns(expected=pl.when(IS_WAIT).then(0.0).otherwise(expected))


def _by_request(calls: pl.DataFrame) -> pl.DataFrame:
    """Return for each request and service its `self_time`, with `transit`, and if it `failed`."""
    if not calls["caller"].count():
        return calls.with_columns(transit=0.0)
    pools = calls.filter(IS_WAIT).select(service="caller", owner="service").unique()
    # A checkout that did not wait is not among the calls.
    checkouts = calls.join(pools, on="service", maintain_order="left").with_columns(
        **dict.fromkeys(_TIMES, 0.0), expected=0.0, failed=False, unanswered=False
    )
    owned = calls.join(
        _transit_owners(calls), on=["service", "callee"], how="left", maintain_order="left"
    )
    return (
        pl.concat([owned, checkouts])
        .with_columns(
            service=pl.coalesce(pl.when("failed").then("callee"), "owner", "callee", "service"),
            transit=pl.col("self_time") * pl.col("callee").is_not_null(),
        )
        .group_by("service", "request", "is_during", maintain_order=True)
        .agg(
            pl.sum(*_TIMES, "expected", "transit"),
            pl.max("failed", "unanswered", "request_duration"),
            pl.min("start"),
            timed=pl.count("self_time"),
        )
        .with_columns(pl.when(pl.col("timed") > 0).then("self_time"))
        .drop("timed")
    )


def _transit_owners(calls: pl.DataFrame) -> pl.DataFrame:
    """Return the pairs of `service` and `callee` whose transit time has the caller as `owner`.

    Transit time belongs to the callee, unless the caller's other connections are slower, too, and
    more so than the other connections of the callee.
    """
    pairs = _sides(calls.drop_nulls("callee"), ["service", "callee"], pl.median("self_time"))
    growth = pairs.select("service", "callee", pl.col("self_time") - pl.col("self_time_before"))
    rows = growth.drop_nulls().rows()
    added: dict[str, dict[str, float]] = defaultdict(dict)
    for caller, callee, seconds in rows:
        added[caller][callee] = added[callee][caller] = seconds

    def elsewhere(service: str, but: str) -> float:
        return median([each for other, each in added[service].items() if other != but] or [0.0])

    owners = [
        (caller, callee, caller)
        for caller, callee, seconds in rows
        if elsewhere(caller, callee) > max(elsewhere(callee, caller), NOTICEABLE * seconds)
    ]
    schema = dict.fromkeys(("service", "callee", "owner"), pl.String)
    return pl.DataFrame(owners, schema=schema, orient="row")


def find_inner_services(calls: pl.DataFrame) -> dict[str, set[str]]:
    """Return the services that each one calls, directly or not; for a pool, its callers' ones."""
    pairs = calls.select("caller", "service", IS_WAIT).drop_nulls().unique()
    direct: dict[str, set[str]] = defaultdict(set)
    for caller, service, _ in pairs.iter_rows():
        direct[caller].add(service)
    for caller, pool, _ in pairs.filter(IS_WAIT).iter_rows():
        direct[pool] |= direct[caller] - {caller}
    inner = {}
    for service in direct:
        found: set[str] = set()
        left = [service]
        while left:
            new = direct.get(left.pop(), set()) - found
            found |= new
            left += new
        inner[service] = found - {service}
    return inner


def _origin(service: str, suspects: Mapping[str, _Suspect], inner: Mapping[str, set[str]]) -> str:
    """Return the service that explains why a service is worse: itself, or one that it calls."""
    left = suspects.keys() - {service}
    while True:
        called = sorted(inner.get(service, set()) & left)
        causes = [each for each in called if suspects[each].explains(suspects[service])]
        if not causes:
            return service
        service = max(causes, key=lambda each: suspects[each].cost)
        left.remove(service)


def _follow_queues(
    service: str, suspects: Mapping[str, _Suspect], inner: Mapping[str, set[str]], load: Load
) -> tuple[str, str]:
    """Return the service behind a chain of queues, and in words how it filled the last one."""
    reason, passed = "", {service}
    while (suspect := suspects.get(service)) and suspect.slower and suspect.has_queue:
        cause = load.explain_queue(service, suspect.added_work)
        if cause is None or cause.service in passed:
            break
        is_callee = cause.service in inner.get(service, ()) and cause.service in suspects
        origin = _origin(cause.service, suspects, inner) if is_callee else cause.service
        service, reason = origin, cause.reason if origin == cause.service else ""
        passed |= {cause.service, origin}
        if not is_callee:
            break
    return service, reason
