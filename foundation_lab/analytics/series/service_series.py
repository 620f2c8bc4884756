"""The series of services and their resources, which may explain what users experience.

Call duration is of little use here, because it includes the durations of all nested calls. Self
time excludes these. It also excludes the wait for a worker, which the queue length already shows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

import numpy as np
import polars as pl

from foundation_lab.analytics.series.grid import SERVICE, Grid, Measured
from foundation_lab.analytics.utilisation.reading import Usage, release_large_history
from foundation_lab.analytics.utilisation.sources import kinds_with_calls
from foundation_lab.recording.calls.backoffs import backoffs_within
from foundation_lab.recording.calls.roles import call_parts, kinds_with_role
from foundation_lab.recording.calls.table import SCHEMA, calls_without_clients, incoming_among
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED, have_failed
from foundation_lab.recording.sessions.table import timeline_of
from foundation_lab.recording.storage.columnwise import conformed, filtered
from foundation_lab.recording.storage.lookups import columns_at
from foundation_lab.recording.traces.call_table import working_calls
from foundation_lab.recording.traces.failure_origins.failures import (
    fatal_sessions,
    has_failed_sessions,
    with_root_errors,
)
from foundation_lab.recording.traces.self_times import measure_own_times
from foundation_lab.recording.traces.trees import NO_ROW, find_parents, rows_of
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, are_messages_a_means, work_of
from foundation_lab.telemetry.events import backend, custom_service, event_loop, rate_limiter
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.telemetry.resource_facts import CUSTOM_SERVICE, HOLDING
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.events import Events

OWN_TIME: Final = "own time"
LOAD: Final = "load"
ERRORS: Final = "errors"
OWN_ERRORS: Final = "own errors"
REFUSALS: Final = "refusals"
TIMEOUTS: Final = "timeouts"
UTILISATION: Final = "utilisation"
QUEUE: Final = "queue"
LOSSES: Final = "losses"
"""The measures of a service."""

_ROUNDING: Final = 1e-8
"""The seconds below which an own time is only the rounding error of a difference of times."""

_START: Final = pl.coalesce("start", "time")
"""A call counts in the window in which it started, as the work of a stream does."""

CallFilter: TypeAlias = "Callable[[pl.DataFrame], Numbers]"
"""Returns which of some calls belong to a stream, given their `sequence` and starting `time`."""

PER_CALL: Final = frozenset({OWN_TIME, ERRORS, OWN_ERRORS, REFUSALS, TIMEOUTS})
"""The measures of how calls fared, which depend on whose calls they are. Any load is shared."""

_OF_CALLS: Final = ("sequence", "service", "start", "is_ok", "is_excused")


class Services(NamedTuple):
    """The series of the busiest services and resources, and the number of the others.

    `by_stream` has the `PER_CALL` series of some streams' own calls.
    """

    series: list[Measured]
    left_out: int
    by_stream: Mapping[str, list[Measured]] = {}


class _Resources(NamedTuple):
    """All that is needed of the history of resources, which is too large to keep beside the calls.

    Attributes:
        series: The series of the busiest resources.
        left_out: The names of the others.
        services: The services that have a resource.
        holds: The `event` and `length` of the finished holds, except those of custom services.
        job_waits: The same for the waits at custom services.
    """

    series: list[Measured]
    left_out: list[str]
    services: set[str]
    holds: tuple[Numbers, Numbers]
    job_waits: tuple[Numbers, Numbers]


def series_of_services(
    recording: Events, grid: Grid, most: int, streams: Mapping[str, CallFilter] = {}
) -> Services:
    """Return the series of at `most` so many services, those of one subject together."""
    if recording.facts.files:
        return _of_traces(recording, grid, most, streams)
    resources = _read_resources(recording, grid, most)
    release_large_history(recording)
    calls = _simulated_calls(recording, resources).with_columns(time=_START)
    names = _busiest_first(calls["service"])
    of_calls = _of_simulated_calls(calls, resources.services, grid, names[:most])
    # A resource also knows the requests that never ended, so its load replaces that of the calls.
    found = {(one.subject, one.measure): one for one in (*of_calls, *resources.series)}
    series = sorted(found.values(), key=lambda one: one.subject)
    left_out = {*names[most:], *resources.left_out}
    by_stream = {
        name: _per_call(
            _of_simulated_calls(
                filtered(calls, is_own(calls)), resources.services, grid, names[:most]
            )
        )
        for name, is_own in streams.items()
    }
    return Services([*series, *_of_network(recording, grid)], len(left_out), by_stream)


def _per_call(series: Iterator[Measured]) -> list[Measured]:
    return [one for one in series if one.measure in PER_CALL]


def _of_network(recording: Events, grid: Grid) -> Iterator[Measured]:
    """Yield the series of the messages of agents, if they serve sessions and are no streams."""
    work = {work.kind.name: work for work in work_of(recording)}
    if AGENT_MESSAGES.name not in work or not are_messages_a_means(work):
        return
    messages, name = work[AGENT_MESSAGES.name].ended, AGENT_MESSAGES.plural
    sent = messages["start"].to_numpy()
    handled = messages.select(time=_START, own_time="duration", is_ok=~HAS_FAILED)
    is_lost = (messages["outcome"] == "error").cast(pl.Float64).to_numpy()
    yield _own_time(name, handled, handled, grid)
    yield Measured(name, LOSSES, SERVICE, SHARE, *grid.means(sent, is_lost))


def _read_resources(recording: Events, grid: Grid, most: int) -> _Resources:
    usage = Usage.of(recording)
    resources, spans, _ = usage.history
    busiest = np.argsort(-np.bincount(spans.resource, minlength=len(resources)), kind="stable")
    is_of_job = usage.history.having(CUSTOM_SERVICE)[spans.resource]
    is_hold = (spans.phase == HOLDING) & np.isfinite(spans.length) & ~is_of_job
    is_job_wait = is_of_job & (spans.phase < HOLDING)
    return _Resources(
        list(_of_resources(usage, grid, np.sort(busiest[:most]))) if resources else [],
        [resources[number].name for number in busiest[most:]],
        {resource.service for resource in resources},
        (spans.event[is_hold], spans.length[is_hold]),
        (spans.event[is_job_wait], spans.length[is_job_wait]),
    )


def _of_resources(usage: Usage, grid: Grid, chosen: Numbers) -> Iterator[Measured]:
    figures = usage.in_windows_by_role(grid.edges, chosen)
    requests, utilisation, queue = (
        figures[name].reshape(-1, len(grid)) for name in ("requests", "utilisation", "mean_queue")
    )
    of_calls = kinds_with_calls("server", "consumer")
    for number, resource in enumerate(usage.history.resources[place] for place in chosen):
        name, counts = resource.name, np.nan_to_num(requests[number])
        if resource.kind in of_calls and resource.is_complete:
            yield Measured(name, LOAD, SERVICE, PER_SECOND, counts / np.diff(grid.edges), counts)
        has_limit = np.isfinite(utilisation[number]).any()
        if has_limit:
            yield Measured(name, UTILISATION, SERVICE, SHARE, utilisation[number], counts)
        if has_limit or (queue[number] > 0).any():
            yield Measured(name, QUEUE, SERVICE, NUMBER, queue[number].round(9), counts)


def _simulated_calls(recording: Events, resources: _Resources) -> pl.DataFrame:
    """Return the calls of services, with their own time and how they ended."""
    calls = calls_without_clients(recording)
    parents = find_parents(calls)
    waits = _waits_for_slots(recording, calls, resources)
    own_times = _own_times(recording, calls, parents) - waits
    is_unanswered = pl.col("outcome").is_in(["rejected", "timeout"])
    is_lost = (pl.col("kind") == backend.TRANSITS.name) & (pl.col("outcome") == "timeout")
    rows = _with_outcomes(calls, parents).with_columns(
        pl.col("is_excused") | _failed_by_agents(recording, calls) | _passed_on(recording, calls)
    )
    rows = rows.select(
        *_OF_CALLS,
        "time",
        own_time=own_times.clip(lower_bound=0),
        works=pl.col("kind").is_in(kinds_with_role(recording, "server", "consumer", "task")),
        is_transit=pl.col("kind") == backend.TRANSITS.name,
        is_refusal=is_unanswered & ~is_lost & _never_started(recording),
        is_lost=is_lost,
    )
    if rate_limiter.Denied.event_name not in recording.counts:
        return rows
    denials = recording.frame(rate_limiter.Denied).select(
        "sequence",
        "time",
        service=pl.col("service_id").cast(rows["service"].dtype),
        works=False,
        is_refusal=True,
    )
    return pl.concat([rows, denials], how="diagonal")


def _own_times(recording: Events, calls: pl.DataFrame, parents: Numbers) -> pl.Series:
    """Return the time in which each call waited neither for another call nor in a backoff."""
    backoffs = backoffs_within(recording, calls)
    if backoffs.is_empty():
        return measure_own_times(calls, parents)
    times = pl.concat(rows["start", "time", "duration"] for rows in (calls, backoffs))
    callers = rows_of(backoffs["parent"].to_numpy(), calls["sequence"].to_numpy())
    return measure_own_times(times, np.append(parents, callers)).head(len(calls))


def _failed_by_agents(recording: Events, calls: pl.DataFrame) -> pl.Expr:
    """Return whether a call failed because a session of agents did, at the same instant."""
    if not has_failed_sessions(recording):
        return pl.lit(value=False)
    failed = calls.filter(pl.col("outcome") != "ok")
    failed = filtered(failed, np.isin(failed["time"], timeline_of(recording)["time"]))
    if failed.is_empty():
        return pl.lit(value=False)
    sessions = fatal_sessions(recording, _as_full_calls(recording, failed))
    return pl.col("sequence").is_in(sessions["parent"].implode())


def _as_full_calls(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return compact calls with their real correlation ids, in the schema of `Recording.calls`."""
    ids = columns_at(recording, calls["sequence"], ["correlation_id"])
    return conformed(calls.drop("correlation_id").join(ids, "sequence"), SCHEMA)


def _passed_on(recording: Events, calls: pl.DataFrame) -> pl.Expr:
    """Return whether a call failed because of another service, as a job of a main loop may."""
    if custom_service.Finished.event_name not in recording.counts:
        return pl.lit(value=False)
    failed = calls.filter(pl.col("outcome") != "ok", kind=custom_service.CALLS.name)
    if failed.is_empty():
        return pl.lit(value=False)
    traced = with_root_errors(recording, _as_full_calls(recording, failed))
    foreign = traced.filter(pl.col("root_service").ne_missing(pl.col("service")))
    return pl.col("sequence").is_in(foreign["sequence"].implode())


def _never_started(recording: Events) -> pl.Expr:
    """Return whether a service answered a call without passing it on, other than from a cache."""
    sequences = [
        recording.frame(StoredName(name), ["sequence"])["sequence"]
        for name, part in call_parts(recording).items()
        if part.place == "whole" and part.kind.role != "server" and not part.passes_on
    ]
    return pl.col("sequence").is_in(pl.concat([pl.Series(dtype=pl.Int64), *sequences]).implode())


def _of_simulated_calls(
    rows: pl.DataFrame, with_queues: set[str], grid: Grid, names: Sequence[str]
) -> Iterator[Measured]:
    for name, own in _by_service(rows, names).items():
        working, passing = filtered(own, own["works"]), filtered(own, ~own["works"])
        is_delayed = passing["own_time"] > _ROUNDING
        if len(working):
            spans = filtered(own, own["works"] | own["is_transit"])
            yield from _of_server(name, working, spans, grid)
        elif name not in with_queues and 2 * is_delayed.sum() > is_delayed.count():
            # It delays most of its calls, as a network does. Other wrappers have own time only
            # while they wait for a call that is not recorded, such as one that never ended.
            yield _own_time(name, passing, passing, grid)
        # A gate has no rows for the calls that pass at once, so a share is not known.
        for measure, column in ((REFUSALS, "is_refusal"), (TIMEOUTS, "is_lost")):
            if len(times := passing["time"].filter(passing[column])):
                yield Measured(name, measure, SERVICE, PER_SECOND, *grid.rates(times.to_numpy()))


def _waits_for_slots(recording: Events, calls: pl.DataFrame, resources: _Resources) -> pl.Series:
    """Return for each call the time in which it waited for its slot; 0 if it needed none."""
    sequences, durations = calls["sequence"].to_numpy(), calls["duration"].to_numpy()
    releases, holds = resources.holds
    rows = rows_of(releases, sequences)
    rows, holds = rows[rows != NO_ROW], holds[rows != NO_ROW]
    waits = np.zeros(len(calls))
    waits[rows] = durations[rows] - holds
    # A request to an event loop holds a thread several times, and states the sum of its waits.
    served = recording.frame(event_loop.Served, ["sequence", "lag"])
    waits[rows_of(served["sequence"].to_numpy(), sequences)] = served["lag"].to_numpy()
    # The wait of a job has the last event of its caller, which then causes the end of the call.
    causes, job_waits = resources.job_waits
    if len(causes):
        ends = recording.frame(custom_service.Finished, ["sequence", "cause"]).join(
            pl.DataFrame({"cause": causes, "wait": job_waits}), "cause"
        )
        rows = rows_of(ends["sequence"].to_numpy(), sequences)
        np.add.at(waits, rows[rows != NO_ROW], ends["wait"].to_numpy()[rows != NO_ROW])
    return pl.Series(waits, nan_to_null=True)


def _of_traces(
    recording: Events, grid: Grid, most: int, streams: Mapping[str, CallFilter]
) -> Services:
    """Return the series of traced services. No span sets a wait for a worker apart."""
    if not recording.calls["parent"].count():
        return Services([], 0)  # in a log, the only calls are the requests
    calls = working_calls(recording)
    calls = _with_outcomes(calls, find_parents(calls))
    names = _busiest_first(calls["service"])
    unsure = set(calls["service"].filter(calls["outcome"].is_null()).unique())
    both = [
        rows.select(*_OF_CALLS, "own_time", time=_START) for rows in (calls, incoming_among(calls))
    ]

    def series_of(tables: Sequence[pl.DataFrame]) -> Iterator[Measured]:
        spans, received = (_by_service(rows, names[:most]) for rows in tables)
        for name in sorted(received):
            for one in _of_server(name, received[name], spans[name], grid):
                if name not in unsure or one.measure not in {ERRORS, OWN_ERRORS}:
                    yield one

    by_stream = {
        name: _per_call(series_of([rows.filter(is_own(rows)) for rows in both]))
        for name, is_own in streams.items()
    }
    return Services(list(series_of(both)), len(names[most:]), by_stream)


def _with_outcomes(calls: pl.DataFrame, parents: Numbers) -> pl.DataFrame:
    """Add whether each call `is_ok`, and whether it `is_excused` by its callee or its caller."""
    is_ok = ~have_failed(calls)
    has_failed_child = _have_children(parents[~is_ok.to_numpy()], len(calls))
    is_abandoned = calls["outcome"].eq_missing("cancelled")
    return calls.with_columns(is_ok=is_ok, is_excused=has_failed_child | is_abandoned)


def _have_children(parents: Numbers, calls: int) -> pl.Series:
    return pl.Series(np.bincount(parents[parents != NO_ROW], minlength=calls) > 0)


def _busiest_first(services: pl.Series) -> list[str]:
    counts = services.drop_nulls().alias("service").value_counts().cast({"service": pl.String})
    return counts.sort("count", "service", descending=[True, False])["service"].to_list()


def _by_service(calls: pl.DataFrame, names: Sequence[str]) -> dict[str, pl.DataFrame]:
    parts, chosen = calls.partition_by("service", as_dict=True, include_key=False), set(names)
    return {str(name): rows for (name,), rows in parts.items() if name in chosen}


def _of_server(
    name: str, received: pl.DataFrame, spans: pl.DataFrame, grid: Grid
) -> Iterator[Measured]:
    """Yield the series of a service, from the calls that it received and from all its spans."""
    starts, has_failed = received["time"].to_numpy(), ~received["is_ok"].to_numpy()
    is_excused = has_failed & received["is_excused"].to_numpy()
    yield _own_time(name, received, spans, grid)
    yield Measured(name, ERRORS, SERVICE, SHARE, *grid.means(starts, has_failed))
    if is_excused.any():
        own_errors = grid.means(starts, has_failed & ~is_excused)
        yield Measured(name, OWN_ERRORS, SERVICE, SHARE, *own_errors)
    yield Measured(name, LOAD, SERVICE, PER_SECOND, *grid.rates(starts))


def _own_time(name: str, received: pl.DataFrame, spans: pl.DataFrame, grid: Grid) -> Measured:
    """Return the own time for each successful call; one that fails at once would look fast."""
    counts = grid.sums(received["time"].filter(received["is_ok"]).to_numpy())
    is_timed = pl.Series(~np.isnan(spans["own_time"].to_numpy()))
    spans = filtered(spans["time", "own_time"], spans["is_ok"] & is_timed)
    totals = grid.sums(spans["time"].to_numpy(), spans["own_time"].to_numpy())
    means = totals / np.where(counts, counts, np.nan)
    return Measured(name, OWN_TIME, SERVICE, SECONDS, means.round(9), counts)
