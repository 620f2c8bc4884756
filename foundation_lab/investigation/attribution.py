"""Which service explains why the calls of one period are worse than those of another.

Each service gets a cost for its time, its errors and the shape of its traces, on the scale of the
logarithm of a duration. Only the part of a difference beyond two standard errors counts. A service
then passes its cost on to a service that it calls, if that one can explain it. A service with a
queue passes it on to what raised its `load`.
"""

from __future__ import annotations

import math
from collections import defaultdict
from statistics import median
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.stats.autocorrelation import QUEUEING, rank_autocorrelation
from foundation_lab.investigation.load import IS_DURING, NOTICEABLE, VisitLoad
from foundation_lab.investigation.period import FAILURE
from foundation_lab.investigation.result import NO_SLOWER_ON_AVERAGE
from foundation_lab.investigation.shapes import shape_changes
from foundation_lab.investigation.traces import IS_ENTRY, IS_WAIT
from foundation_lab.investigation.z_scores import (
    STANDARD_ERRORS,
    certain_increase,
    least_score,
    score_of_means,
    score_of_shares,
)
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.agents import MODEL
from foundation_lab.recording.traces.call_table import IS_SPAN
from foundation_lab.units.formatting import duration_text, share_text

if TYPE_CHECKING:
    from collections.abc import Mapping

FEWEST_REQUESTS: Final = 3
"""The number of requests that must reach a service in each period for it to be judged."""

_LEAST_COST: Final = math.log(1.15)
"""A service that adds less than 15 % is no suspect; healthy systems drift by as much."""

_LEAD: Final = 2
"""By which factor the cost of a service must exceed that of the next to be the clear cause."""

_NEGLIGIBLE: Final = 0.01
"""The share of a request's duration below which times are regarded as equal."""

_FAR_MORE: Final = 2
"""By which factor a caller's added time must exceed that of its callee to need signs of a queue."""

_NEARLY_ALL: Final = 0.8
"""The share of the added transit time that must precede the server's span for an accept queue."""

_MINOR_REASON: Final = 0.1
"""A second reason with less than this share of the first one's cost would only distract from it."""

_SEVERAL_CALLS: Final = 1.5
"""More calls per request round to two, and their total time must not read as that of one call."""

_TIMES: Final = ("self_time", "backlog", "checkout", "outbound", "closing")
_WAITS: Final = ("transit", "backlog", "checkout")


class Ranking(NamedTuple):
    """`Investigation.services` as the calls of a period show them, with further columns.

    - `cost`: the cost of a service, and of the callers that it explains
    - `ambiguous`: the part of `cost` that can have other causes, such as a change of shape
    - `is_certain`: whether the times or errors behind it are beyond chance among so many services
    - `has_queue`: whether the service, or one that it slowed, shows a queue
    - `is_worse_itself`: whether its own times or errors are beyond chance without any queue
    """

    services: pl.DataFrame

    @property
    def service(self) -> str | None:
        """The service with the highest cost, if any has one."""
        return self.services["service"][0] if self.services["cost"].sum() else None

    @property
    def is_large(self) -> bool:
        """Whether the cost of `service` is more than healthy systems have."""
        return bool((self.services["cost"] > _LEAST_COST).any())

    @property
    def is_certain(self) -> bool:
        """Whether the times or errors of `service` are beyond chance."""
        return bool(self.services["is_certain"].head(1).any())

    @property
    def is_clear(self) -> bool:
        """Whether one service stands out without evidence that can have other causes."""
        first, second, *_ = *self.services["cost"], 0.0, 0.0
        measured = first - self.services["ambiguous"].head(1).sum()
        return bool(measured > max(_LEAD * second, _LEAST_COST)) and self.is_certain


def rank_services(
    calls: pl.DataFrame, steps: pl.DataFrame, during: pl.Expr, before: pl.Expr, clients: set[str]
) -> Ranking:
    """Return the services, the most probable cause first.

    Args:
        calls: The result of `annotate_calls`.
        steps: The result of `list_steps`.
        during: Which calls belong to the period to explain.
        before: Which calls it is compared with.
        clients: These get no blame; if one of them has the highest cost, no cause is certain.
    """
    calls = calls.filter(during | before).with_columns(is_during=during)
    own_time = (pl.col("self_time") - pl.col("backlog")).mean()
    table = _sides(calls, ["service"], own_time, pl.mean("failed").alias("errors"))
    figures = _figures(calls)
    suspects = {row["service"]: _Suspect(row, len(figures)) for row in figures.to_dicts()}
    reasons = defaultdict(list, {name: each.reasons for name, each in suspects.items()})
    ambiguous = defaultdict(float, {name: each.unanswered for name, each in suspects.items()})
    costs: dict[str, float] = defaultdict(float, dict.fromkeys(table["service"], 0.0))
    certain, queued = set(), set()
    inner = find_inner_services(calls)
    load = VisitLoad(calls, inner)
    origins = {service: _origin(service, suspects, inner) for service in suspects}
    behind = {
        origin: _follow_queues(origin, suspects, inner, load) for origin in {*origins.values()}
    }
    for service, first in origins.items():
        suspect, (origin, _) = suspects[service], behind[first]
        costs[origin] += suspect.cost
        if suspect.cost and suspect.is_certain:
            certain.add(origin)
        if suspect.slower and suspect.has_queue and origin == first:
            queued.add(origin)
    explained = {origin: reason for origin, reason in sorted(behind.values()) if reason}
    reasons.update({origin: [(costs[origin], reason)] for origin, reason in explained.items()})
    for cache, factor, reason in load.find_lost_hits():
        costs[cache] += math.log(factor)
        if cache not in explained:
            reasons[cache].append((math.log(factor), reason))
    for service, cost, reason in shape_changes(steps, during, before, inner):
        costs[service] += cost
        ambiguous[service] += cost
        reasons[service].append((cost, reason))
    if max(costs, key=costs.__getitem__, default=None) in clients:
        certain.clear()
    for client in clients & costs.keys():
        costs[client], reasons[client] = 0.0, []

    worse = {name for name, each in suspects.items() if each.is_certain and not each.only_waited}
    flags = {"is_certain": certain, "has_queue": queued, "is_worse_itself": worse}
    rows = [(name, _join(reasons[name]), cost, ambiguous[name]) for name, cost in costs.items()]
    schema = {"service": str, "reason": str, "cost": float, "ambiguous": float}
    per_request = figures.select(
        "service", time_per_request_before="self_time_before", time_per_request="self_time"
    )
    return Ranking(
        pl.DataFrame(rows, schema, orient="row")
        .with_columns(pl.col("service").is_in(names).alias(flag) for flag, names in flags.items())
        .join(table, on="service", how="left")
        .join(per_request, on="service", how="left")
        .with_columns(blame=pl.col("cost") / (math.fsum(costs.values()) or 1.0))
        .sort("blame", "self_time", "service", descending=[True, True, False], nulls_last=True)
    )


class _Suspect:
    """How a service changed, given its row of `_figures` and the number of all services.

    Attributes:
        cost: The cost of its time and errors.
        is_certain: Whether its time or its errors are beyond chance.
        slower: The logarithm of the factor by which its time grew.
        failing: The cost of its errors.
        unanswered: The part of `cost` for calls that reached no service.
        has_queue: Whether successive requests were slowed alike, as in a queue.
        reasons: Each change in words, with its cost.
    """

    def __init__(self, row: dict[str, Any], services: int) -> None:
        self._row = row
        self._is_timed = min(row["timed"], row["timed_before"]) >= FEWEST_REQUESTS
        of_time, score = self._weigh_time() if self._is_timed else (0.0, 0.0)
        count, before, errors = row["len"], row["len_before"], row["failed"]
        counts = errors * count, count, row["failed_before"] * before, before
        of_errors = FAILURE * certain_increase(*counts)
        self.cost = of_time + of_errors
        self.is_certain = max(score, score_of_shares(*counts)) > least_score(services)
        self.slower = self.added("factor") if of_time else 0.0
        self.failing = FAILURE * (errors - row["failed_before"]) if of_errors else 0.0
        self.unanswered = self.cost * row["unanswered"] / errors if of_errors else 0.0
        self.has_queue = self._is_timed and row["autocorrelation"] > QUEUEING
        self.reasons = [(of_errors, self._describe_errors())]
        if of_time:
            self.reasons.append((of_time, self._describe_time()))

    def added(self, *names: str) -> float:
        """Return by how much some figures of its time grew together; 0 if too few have a time."""
        row = self._row
        return sum(row[each] - row[f"{each}_before"] for each in names) if self._is_timed else 0.0

    @property
    def added_work(self) -> float:
        """The added seconds per request that are known to be work of its own.

        This keeps the blame for a queue with a service that filled it itself, as in two of 47 real
        faults with traces.
        """
        waiting = self.added(*_WAITS)
        working = self.added("self_time") - waiting
        return working if waiting > working else self.added("closing")

    @property
    def only_waited(self) -> bool:
        """Whether most of its added time was spent in a queue or in transit."""
        return self.has_queue or self.added(*_WAITS) > max(self.added("self_time") / 2, 0)

    def explains(self, caller: _Suspect) -> bool:
        """Return whether this service can be the reason why one that calls it is worse.

        Errors cause retries and open breakers. Slow calls cause a queue in the caller, but only if
        they hold its workers noticeably longer, and at least one of them most of the time. A caller
        that added far more time than its callee must also show that it has such a queue. A pool
        was filled by whichever of the two added more to the time for which a connection is held.
        """
        own, of_caller = self.added("self_time"), caller.added("self_time")
        if self.slower and caller.added("checkout") > of_caller / 2 > 0 and not self.failing:
            return own > of_caller - caller.added("checkout")
        least = math.log1p(NOTICEABLE)
        if self.slower + self.failing <= least:
            return False
        if self.failing > least or caller._row["is_gate"]:
            return True
        is_waiting = caller.has_queue and caller.added("closing") < own
        if of_caller > _FAR_MORE * own and not (is_waiting or caller.failing):
            return False
        usual = (caller._row["usual"] or 0.0) if caller._is_timed else 0.0
        is_occupied = self._row["concurrency"] > 1 / 2 or own > of_caller
        return bool(is_occupied and own > NOTICEABLE * usual)

    def _weigh_time(self) -> tuple[float, float]:
        """Return the cost of its time, and how far that is beyond chance.

        The cost is the geometric mean of two logarithms: the factor by which the service slowed the
        requests that reached it, and the factor by which its own time grew. The first alone would
        blame the largest service for any drift, the second a service too fast to matter.
        """
        row, count, before = self._row, self._row["timed"], self._row["timed_before"]
        cost, errors = 1.0, {}
        for name in ("factor", "impact"):
            pooled = count * row[f"{name}_variance"] + before * row[f"{name}_variance_before"]
            errors[name] = math.sqrt(pooled / (count * before))
            cost *= max(self.added(name) - STANDARD_ERRORS * errors[name], 0)
        score = score_of_means(self.added("factor"), errors["factor"], count + before)
        return math.sqrt(cost), score

    def _describe_errors(self) -> str:
        row = self._row
        now, usual = row["failed_share"] or 0.0, row["failed_share_before"] or 0.0
        whole = "its calls" if row["is_model"] else "its requests"
        if now <= usual:  # it is called more often
            now, usual, whole = row["failed"], row["failed_before"], "the requests that reached it"
        return f"it failed in {share_text(now)} of {whole} instead of {share_text(usual)}"

    def _describe_time(self) -> str:
        """Return in words where most of its added time was spent."""
        row = self._row

        def figures(name: str, unit: str = "") -> str:
            now, usual = (duration_text(row[each]) for each in (name, f"{name}_before"))
            return f"{now} {unit}instead of {usual}"

        half = max(self.added("self_time") / 2, 0)
        if self.added("backlog") > half:
            return f"it fell behind, so its messages waited {figures('backlog')}"
        if self.added("checkout") > half:
            return f"a request waited {figures('checkout', 'for a pooled connection ')}"
        if self.added("transit") <= half:
            is_sum = row["calls"] > row["len"] * (1 if row["is_model"] else _SEVERAL_CALLS)
            subject = "its calls together" if is_sum else "it"
            took = figures("self_time", "per request ")
            return f"{subject} took {took}" if half else NO_SLOWER_ON_AVERAGE
        if self.has_queue and self.added("outbound") > _NEARLY_ALL * self.added("transit"):
            wait = duration_text(self.added("outbound"))
            return f"requests waited {wait} longer before it began them, as in a full accept queue"
        return f"a request spent {figures('transit')} in transit between it and its callers"


def _join(reasons: list[tuple[float, str]]) -> str | None:
    """Return the one or two reasons with the highest costs."""
    main = sorted(reasons, reverse=True)[:2]
    return ", and ".join(text for cost, text in main if cost > _MINOR_REASON * main[0][0]) or None


def _sides(rows: pl.DataFrame, keys: list[str], *figures: pl.Expr) -> pl.DataFrame:
    """Return figures by group during the period, and with the suffix `_before` outside it."""
    both = rows.group_by(*keys, "is_during").agg(figures).sort(keys)
    return both.filter(IS_DURING).join(
        both.filter(~IS_DURING), on=keys, how="left", suffix="_before", maintain_order="left"
    )


def _figures(calls: pl.DataFrame) -> pl.DataFrame:
    """Return time and errors per request of the services that enough requests reached.

    `usual` is the usual duration of a service's calls, with the calls that they make, and
    `concurrency` their mean number in it. `is_gate` says that it only makes calls wait, as a pool.
    """
    own = pl.col("self_time")
    is_usual = ~IS_DURING & own.is_not_null()
    usual = pl.col("request_duration").filter(is_usual).median().over("service").clip(1e-9)
    least, expected = _NEGLIGIBLE * usual, pl.col("expected")
    rest = (usual - expected).clip(least)
    rows = _by_request(_with_expected(calls)).with_columns(
        factor=((own + least) / (expected + least)).log(),
        impact=((own + rest) / (expected + rest)).log(),
    )
    is_slowed = ~pl.col("failed") & (pl.col("factor") > pl.mean("factor") / 2)
    times = _sides(
        rows,
        ["service"],
        pl.len(),
        pl.mean(*_TIMES, "transit", "factor", "impact", "failed", "unanswered"),
        pl.col("factor", "impact").var().name.suffix("_variance"),
        pl.count("factor").alias("timed"),
        rank_autocorrelation(pl.col("factor").filter(is_slowed), pl.col("start").filter(is_slowed)),
    ).filter(pl.col("len") >= FEWEST_REQUESTS, pl.col("len_before") >= FEWEST_REQUESTS)
    services = calls.group_by("service").agg(
        is_gate=~IS_SPAN.any(), usual=pl.col("duration").filter(IS_ENTRY, ~IS_DURING).mean()
    )
    length = calls.filter(IS_DURING).select(pl.max("time") - pl.min("time")).item() or math.inf
    both = times.join(services, on="service", maintain_order="left")
    both = both.join(_failed_calls(calls), on="service", how="left", maintain_order="left")
    return both.with_columns(concurrency=pl.col("self_time") * pl.col("len") / length)


def _failed_calls(calls: pl.DataFrame) -> pl.DataFrame:
    """Return the `failed_share` of each service's calls; a request may make many of them.

    Each attempt to call a model counts, as in `model_usage`.
    """
    failed = pl.col("failed")
    callee = pl.when(failed).then("callee")  # a call that failed on its way to the service
    is_model = (IS_ENTRY & (pl.col("kind") == MODEL)).any()
    is_answered = (IS_ENTRY & ~HAS_FAILED).any()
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


def _with_expected(calls: pl.DataFrame) -> pl.DataFrame:
    """Add the usual self time of such a call, so that a new mix of operations is not a slowdown."""
    usual = pl.when(~IS_DURING).then("self_time")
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
    more so than the other connections of the callee. Without this rule, two of 47 real faults with
    traces were not named first.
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
    service: str, suspects: Mapping[str, _Suspect], inner: Mapping[str, set[str]], load: VisitLoad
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
