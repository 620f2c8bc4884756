"""The series that may explain what users see: those of services and of their resources.

The duration of a call is of little use here, because it repeats the durations of all calls within
it. A service's own time leaves these out, and also the wait for a worker, which its queue shows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.named_series.grid import (
    NUMBER,
    PER_SECOND,
    SECONDS,
    SERVICE,
    SHARE,
    Grid,
    Measured,
)
from foundation_lab.analytics.usage.reading import Usage
from foundation_lab.recording.call_roles import has_role
from foundation_lab.recording.calls import incoming_among
from foundation_lab.recording.traces.placed import working_calls
from foundation_lab.recording.traces.times import measure_own_times
from foundation_lab.recording.traces.trees import NO_ROW, find_parents
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, SESSIONS, work_of
from foundation_lab.telemetry.events import backend, event_loop
from foundation_lab.telemetry.resource_facts import HOLDING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.floats import Numbers
    from foundation_lab.analytics.usage.history import History
    from foundation_lab.recording.recording import Recording

OWN_TIME: Final = "own time"
LOAD: Final = "load"
ERRORS: Final = "errors"
OWN_ERRORS: Final = "own errors"
REFUSALS: Final = "refusals"
UTILISATION: Final = "utilisation"
QUEUE: Final = "queue"
LOSSES: Final = "losses"
"""The measures of a service."""

_ONE_REQUEST_FOR_EACH_CALL: Final = frozenset({"backend", "server", "consumers"})
"""The kinds of resource whose requests are the calls of their service."""

_ROUNDING: Final = 1e-8
"""The seconds below which an own time is only the rounding error of a difference of times."""


def series_of_services(recording: Recording, grid: Grid) -> list[Measured]:
    """Return the series of all services and resources, those of one subject together."""
    if recording.facts.files:
        return list(_of_traces(recording, grid))
    usage = Usage.of(recording)
    history = usage.history
    of_resources = {one[:2]: one for one in _of_resources(usage, grid)}
    of_calls = {one[:2]: one for one in _of_simulated_calls(recording, history, grid)}
    # A resource also knows the requests that never ended, so its load replaces that of the calls.
    series = sorted((of_calls | of_resources).values(), key=lambda one: one.subject)
    return [*series, *_of_network(recording, grid)]


def _of_network(recording: Recording, grid: Grid) -> Iterator[Measured]:
    """Yield the series of the messages of agents, if they serve sessions and are no streams."""
    work = {work.kind.name: work for work in work_of(recording)}
    if not {SESSIONS.name, AGENT_MESSAGES.name} <= work.keys():
        return
    messages, name = work[AGENT_MESSAGES.name].ended, AGENT_MESSAGES.plural
    sent, handled = messages["start"].to_numpy(), messages.filter(outcome="ok")
    is_lost = (messages["outcome"] == "error").cast(pl.Float64).to_numpy()
    yield _own_time(name, handled, handled.with_columns(own_time="duration"), grid)
    yield Measured(name, LOSSES, SERVICE, SHARE, *grid.means(sent, is_lost))


def _of_resources(usage: Usage, grid: Grid) -> Iterator[Measured]:
    history = usage.history
    if not history.resources:
        return
    figures = usage.in_windows_by_role(grid.edges, np.arange(len(history.resources)))
    requests, utilisation, queue = (
        figures[name].reshape(-1, len(grid)) for name in ("requests", "utilisation", "mean_queue")
    )
    for number, resource in enumerate(history.resources):
        name, counts = resource.name, np.nan_to_num(requests[number])
        if resource.kind in _ONE_REQUEST_FOR_EACH_CALL and resource.is_complete:
            yield Measured(name, LOAD, SERVICE, PER_SECOND, counts / np.diff(grid.edges), counts)
        has_limit = np.isfinite(utilisation[number]).any()
        if has_limit:
            yield Measured(name, UTILISATION, SERVICE, SHARE, utilisation[number], counts)
        if has_limit or (queue[number] > 0).any():
            yield Measured(name, QUEUE, SERVICE, NUMBER, queue[number].round(9), counts)


def _of_simulated_calls(recording: Recording, history: History, grid: Grid) -> Iterator[Measured]:
    calls = recording.calls
    if calls.is_empty():
        return
    parents = find_parents(calls)
    own_times = measure_own_times(calls, parents) - _waits_for_slots(recording, history)
    works = pl.any_horizontal(has_role(role, recording) for role in ("server", "consumer", "task"))
    rows = calls.select(
        "service",
        "start",
        "time",
        "outcome",
        own_time=own_times.clip(lower_bound=0),
        works=works,
        is_transit=pl.col("kind") == backend.TRANSITS.name,
        is_client=has_role("client", recording),
        is_innermost=~_have_children(parents),
        has_failed_child=_have_failed_children(calls, parents),
    ).filter(~pl.col("is_client"))
    with_queues = {resource.service for resource in history.resources}
    for (name,), own in rows.drop_nulls("service").group_by("service", maintain_order=True):
        working, passing = own.filter("works"), own.filter(~pl.col("works"))
        if len(working):
            spans = own.filter(pl.col("works") | pl.col("is_transit"))
            yield from _of_server(name, working, spans, grid)
        elif name not in with_queues and 2 * (passing["own_time"] > _ROUNDING).sum() > len(passing):
            # It delays most of its calls, as a network does. The rare own time of other wrappers
            # is the backoff of a retry within them.
            yield _own_time(name, passing, passing, grid)
        refused = passing.filter("is_innermost", pl.col("outcome").is_in(["rejected", "timeout"]))
        if len(refused):
            # A gate has no rows for the calls that pass at once, so a share is not known.
            rates = grid.rates(refused["time"].to_numpy())
            yield Measured(name, REFUSALS, SERVICE, PER_SECOND, *rates)


def _have_children(parents: Numbers, calls: int | None = None) -> pl.Series:
    return pl.Series(np.bincount(parents[parents != NO_ROW], minlength=calls or len(parents)) > 0)


def _have_failed_children(calls: pl.DataFrame, parents: Numbers) -> pl.Series:
    return _have_children(parents[calls["outcome"].ne_missing("ok").to_numpy()], len(calls))


def _waits_for_slots(recording: Recording, history: History) -> pl.Series:
    """Return for each call the time in which it waited for its slot; 0 if it needed none."""
    spans = history.spans
    is_hold = (spans.phase == HOLDING) & np.isfinite(spans.length)
    holds = pl.DataFrame({"sequence": spans.event[is_hold], "hold": spans.length[is_hold]})
    holds = holds.cast({"sequence": pl.Int64}).unique("sequence", keep="first")
    # A request to an event loop holds a thread several times, and states the sum of its waits.
    lags = recording.frame(event_loop.Served, ["sequence", "lag"])
    rows = recording.calls.select("sequence", "duration")
    for known in (holds, lags):
        rows = rows.join(known, on="sequence", how="left", maintain_order="left")
    return rows.select(pl.coalesce("lag", pl.col("duration") - pl.col("hold"), 0)).to_series()


def _of_traces(recording: Recording, grid: Grid) -> Iterator[Measured]:
    """Yield the series of traced services. No span shows a wait for a worker, so it is own time."""
    if not recording.calls["parent"].count():
        return  # in a log, the only calls are the requests
    calls = working_calls(recording)
    calls = calls.with_columns(has_failed_child=_have_failed_children(calls, find_parents(calls)))
    calls = calls.drop_nulls("service")
    received = incoming_among(calls).partition_by("service", as_dict=True)
    for (name,), spans in calls.sort("service").group_by("service", maintain_order=True):
        yield from _of_server(name, received[name,], spans, grid)


def _of_server(
    name: str, received: pl.DataFrame, spans: pl.DataFrame, grid: Grid
) -> Iterator[Measured]:
    """Yield the series of a service, from the calls that it received and from all its spans."""
    ends, has_failed = received["time"].to_numpy(), received["outcome"].ne_missing("ok").to_numpy()
    is_passed_on = has_failed & received["has_failed_child"].to_numpy()
    yield _own_time(name, received, spans, grid)
    yield Measured(name, ERRORS, SERVICE, SHARE, *grid.means(ends, has_failed))
    if is_passed_on.any():
        own_errors = grid.means(ends, has_failed & ~is_passed_on)
        yield Measured(name, OWN_ERRORS, SERVICE, SHARE, *own_errors)
    yield Measured(name, LOAD, SERVICE, PER_SECOND, *grid.rates(received["start"].to_numpy()))


def _own_time(name: str, received: pl.DataFrame, spans: pl.DataFrame, grid: Grid) -> Measured:
    """Return the own time for each successful call; one that fails at once would look fast."""
    counts = grid.sums(received.filter(outcome="ok")["time"].to_numpy())
    spans = spans.filter(outcome="ok").drop_nulls("own_time")
    totals = grid.sums(spans["time"].to_numpy(), spans["own_time"].to_numpy())
    means = totals / np.where(counts, counts, np.nan)
    return Measured(name, OWN_TIME, SERVICE, SECONDS, means.round(9), counts)
