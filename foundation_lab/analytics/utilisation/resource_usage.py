"""Utilisation, queues and waits of services and of SimPy's resources."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from numbers import Real
from typing import Any, Final, cast

import numpy as np
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.inputs.arguments import positive_seconds
from foundation_lab.analytics.inputs.calendar_windows import Calendar
from foundation_lab.analytics.inputs.frames import require_recording
from foundation_lab.analytics.inputs.runs import for_each_run
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.analytics.utilisation.bottleneck import Bottleneck
from foundation_lab.analytics.utilisation.history import Array, UsedResource, ratio
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.analytics.utilisation.simpy_resources.resources import (
    COLUMNS,
    by_group,
    has_first_states,
)
from foundation_lab.analytics.utilisation.statistics import (
    COUNTS,
    TIMES,
    Figures,
    figures_of,
)
from foundation_lab.prose import Note, plain
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.frames.dataframes import backdrop_of
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.telemetry.store_facts import POOL
from foundation_lab.units.clock import Moment
from foundation_lab.units.formatting import count_text
from foundation_lab.units.model_time import HOW_TO_DECLARE_A_UNIT

EVENT: Final = "foundation.simpy.resource"
_PRIORITIES: Final = "foundation.simpy.priority"

_GROUPS: Final = ("owner", "priority")

_EACH_ROW: Final = ("resource", "service")
"""What users give as `by`, although each resource has a row anyway."""

_FIGURES: Final = (
    "capacity", "requests", "utilisation", "mean_level", "mean_queue", "max_queue", "mean_wait",
    "p95_wait", "max_wait", "mean_put_wait", "mean_hold", "withdrawn", "preempted", "still_waiting",
    "granted_share", "rejected", "slot_seconds",
)  # fmt: skip

_OF_STORES: Final = (
    "pool_size", "items", "mean_item_wait", "p95_item_wait", "items_left", "taken_share",
)  # fmt: skip
"""The figures that follow `role`."""

_IN_WINDOWS: Final = ("requests", "utilisation", "mean_level", "mean_queue", "mean_wait")

_OF_SERVICES: Final = (
    "resource", "kind", "capacity", "requests", "utilisation", "mean_queue", "max_queue",
    "mean_wait", "p95_wait", "still_waiting",
)  # fmt: skip
"""The columns that a notebook shows for services."""

_OMITS_UNFINISHED: Final = (
    "this recording omits unfinished requests, so queue lengths may be underestimated; "
    "run the model again"
)


@explains_keywords
@opens_paths
def resource_usage(
    recording: Events | Mapping[Any, Events],
    *,
    by: str | Sequence[str] = (),
    start: Moment | None = None,
    end: Moment | None = None,
    window: float | str | timedelta | None = None,
    rate_limiter: bool = False,
) -> pl.DataFrame:
    """Return how busy each resource was, its queue and its waits, and which is the bottleneck.

    The resources are backends, the workers and cores of servers, event loops, pools, bulkheads,
    other limits on concurrency, the consumers of each queue, custom services that pass ``jobs=`` to
    `CustomService.work`, and SimPy's resources, stores and containers. Times are in seconds, or in
    the own unit of a SimPy model.

    Levels and queues are averages over time, from the creation of a resource on. They include
    requests that were abandoned or have not ended. Counts and waits are those of the requests made
    in the period. Waits are those of granted requests, so they flatter a resource with a low
    `granted_share`. A SimPy process that withdraws its request and asks again in the same instant
    continues its wait. For an event loop, an asynchronous server and cores, each step of work is a
    request. On shared cores, the requests beyond the number of cores count as waiting.

    Every SimPy store has the waits of its gets, and the time that its items spent in it. The model
    may declare its `role` before it runs, as in ``beds.role = "pool"``: a ``pool`` if its items are
    borrowed and put back, a ``queue`` if they are jobs for workers, and a ``stock`` if they are
    goods. Only a pool has a utilisation. The bottleneck is unknown if more waits at a store without
    a role than at any other candidate. If one process acquires a slot or an item and another
    releases it, both count as its holders.

    In a `Simulation`, a SimPy resource is found only if an attribute or a function variable of a
    service or workload refers to it when the run starts. Any other makes the bottleneck unknown.
    `lab.record` captures them all, and stores and containers.

    Each queue is charged to the resource that limits it, so the bottleneck's share of the time can
    exceed its share in `lab.breakdown`, which shows where work waits. Replicas are ranked
    individually. In sweeps, `max_queue` and `max_wait` need ``keep="events"``, as can `p95_wait`.

    Args:
        recording: The recording of a run. A dict of runs gives the result of each, with its key in
            a first column `run`.
        by: ``owner``, ``priority`` or both, for a row for each kind of process or for each priority
            with which requests were first made. The utilisations of a resource's rows add up to its
            whole utilisation. Stores and containers have no level by group, and services no rows.
        start: The end of the warm-up; by default the `warm_up` of the recording, if any.
        end: By default the end of the recording.
        window: A duration, to get the metrics over time. There is then a row for each resource
            and window: `time` (its start), `resource`, `kind`, `requests`, `utilisation`,
            `mean_level`, `mean_queue`, the `mean_wait` of the requests granted in it, `role`, and
            the `mean_item_wait` of the items that were taken from a store in it.
        rate_limiter: Whether to add a last row if the bottleneck is a rate limiter, which has no
            capacity or utilisation. Otherwise only the caption names it. Does not apply with `by`
            or `window`.

    Returns:
        A row for each resource in order of creation.

        - `resource`, `kind`: its name and kind. The ``consumers`` of a queue have the queue's name.
          If a name is taken, the kind is appended: ``api.cores``, ``db.pool``.
        - `capacity`: at the end; infinite without a limit
        - `requests`: for a store or container, the gets; so for the waits
        - `utilisation`: the share of the slots' time in use; only resources and pools have it. A
          slot that is still in use after the model lowered the capacity counts as a slot. So do
          those of a service that is down. Consumers that are scaled to zero have no slots, and a
          replica has them only from when it is first ready until its set removes it.
        - `mean_level`: slots in use, items or amount
        - `mean_queue`, `max_queue`: waiting requests, or gets and puts
        - `mean_wait`, `p95_wait`, `max_wait`: with the requests that were granted at once. A
          message waits until its handler starts. Shared cores have only the mean.
        - `mean_put_wait`: the wait for room in a store or container
        - `mean_hold`: from a grant to its release or preemption
        - `withdrawn`, `preempted`: requests, gets or puts that gave up waiting, or lost their slot
        - `still_waiting`: the queue at the end, also with requests from before `start`
        - `granted_share`: the share of the requests that were granted, on which the waits rest.
          For a store or container, it is that of the gets or of the puts, whichever is lower.
        - `rejected`: requests that a service rejected on arrival
        - `slot_seconds`: the capacity summed over time, a measure of cost; null without a limit.
          Slots count while a service is down, but not while a fault removes only some of them.
          Objectives and sweeps also take this and `utilisation` for a whole replica set.
        - `waits_for`: the resource that its holders wait for, if that is why it is full; or
          ``busy agents`` or ``other processes``, which have no rows
        - `is_bottleneck`: whether enlarging it should save the most time. The waits that it causes
          must be at least 5 % of the time that work spends in the system, and its holders must be
          working, not starved or blocked; otherwise no resource is. Null if that is unknown, as
          when the evidence points to two resources, and the caption says why. To enlarge a queue
          means to add processes that take from it.
        - `role`: that which the model has declared for a store
        - `pool_size`: the items of a pool at the end, with those that are borrowed
        - `items`, `items_left`: the items that entered a store, and those still in it at the end
        - `mean_item_wait`, `p95_item_wait`: the time in the store of the items that were taken
        - `taken_share`: the share of the items that were taken, on which these waits rest

        Figures are null if the model hid the changes that they rest on, as by replacing a queue
        during the run; the `notes` of the recording's facts give the reason.

    Raises:
        ValueError: The period is empty, the events are a part of a run, or `by` is unknown.
        TypeError: The argument is not a recording.

    Examples:
        >>> from foundation_lab import Backend, Simulation, analytics, lab
        >>> db = Backend(sim := Simulation(), "db", service_time=2)
        >>> requests = [sim.process(db.request()) for _ in range(3)]
        >>> sim.run(until=10)
        >>> usage = analytics.resource_usage(sim.recording)
        >>> usage.select("resource", "utilisation", "max_queue", "mean_wait").row(0)
        ('db', 0.6, 2, 2.0)

        >>> import simpy
        >>> with lab.record() as runs:
        ...     bed = simpy.Resource(env := simpy.Environment())
        ...     patients = [bed.request() for _ in range(3)]  # the first one never leaves
        ...     env.run(until=10)
        >>> usage = analytics.resource_usage(runs[0])
        >>> usage.select("utilisation", "mean_wait", "still_waiting").row(0)
        (1.0, 0.0, 2)
    """
    if isinstance(recording, Mapping):
        analysis = partial(
            resource_usage, start=start, end=end, window=window, rate_limiter=rate_limiter
        )
        return cast("pl.DataFrame", for_each_run(analysis, recording, by))
    require_recording(recording)
    groups = _groups(by)
    changes = _changes(whole_run(recording), groups)
    if not has_first_states(changes):
        raise ValueError(
            "A resource's creation event is missing, probably because the events cover only part "
            "of a run. Pass the whole recording, and select the period with start= and end=."
        )
    usage = _in_period(recording, start, end)
    about = _about(usage, groups, recording)
    if groups and (window is not None or (changes.is_empty() and usage.history.resources)):
        raise ValueError(
            f"by={by!r} is supported only for SimPy resources, and cannot be combined with "
            "window=. Omit by=."
        )
    if window is not None:
        if has_unknown_unit(recording):
            _require_number("window", window)
        length = positive_seconds("window", window)
        calendar = Calendar.of(recording, length) if start is None else None
        rows = between_edges(usage, usage.edges(length, calendar))
        return described(rows, replace(about, groups=("resource",), main_columns=()))
    rows = _of_groups(usage, changes, groups) if groups else _of_resources(usage)
    if rate_limiter and not groups and usage.limiting_rate:
        rows = pl.concat([rows, _table(*usage.limiting_rate, usage.bottleneck)])
    shown = about.main_columns and (*about.main_columns, *_with_losses(rows))
    lead = tuple(_on_bottleneck(usage))
    return described(rows, replace(about, lead=lead, main_columns=shown))


def existing(usage: Usage) -> Array:
    """Return whether each resource had been created by the end of the period."""
    resources, steps = usage.history.resources, usage.history.steps
    created = steps.time[steps.resource.searchsorted(np.arange(len(resources)))]
    return np.asarray(created <= usage.last)


def between_edges(usage: Usage, edges: Array) -> pl.DataFrame:
    """Return the rows of ``resource_usage(window=...)`` for any windows."""
    resources = usage.history.resources
    figures = usage.in_windows(edges)
    times = pl.Series("time", np.tile(edges[:-1], len(resources)))
    rows = np.arange(len(resources)).repeat(len(edges) - 1)
    columns = [_column(name, figures[name]) for name in _IN_WINDOWS]
    of_items = _roles(resources)[rows], _column("mean_item_wait", figures["mean_item_wait"])
    return pl.DataFrame([times, *_names(resources)[rows], *columns, *of_items])


def _of_resources(usage: Usage) -> pl.DataFrame:
    return _table(usage.history.resources, usage.figures, usage.bottleneck).filter(existing(usage))


def _of_groups(usage: Usage, changes: pl.DataFrame, groups: list[str]) -> pl.DataFrame:
    requests = changes.filter(pl.col("time") <= usage.last, change="requested")
    history, keys = by_group(usage.history, requests.select("request", *groups))
    figures, whole = figures_of(history, usage.first, usage.last), keys["whole"].to_numpy()
    level = np.where(history.having("resource"), figures["mean_level"], np.nan)
    figures |= dict.fromkeys(_OF_STORES, np.full(len(whole), np.nan)) | {
        "capacity": usage.figures["capacity"][whole],
        "pool_size": usage.figures["pool_size"][whole],
        "slot_seconds": usage.figures["slot_seconds"][whole],
        "mean_level": level,
        "utilisation": ratio(level, usage.figures["mean_slots"][whole]),
    }
    if history.in_role(POOL).any():
        figures |= _of_groups_in_pools(usage, requests.select("request", *groups), keys, figures)
    rows = _table(history.resources, figures, usage.bottleneck)
    return rows.hstack(keys.select(groups)).select("resource", *groups, *rows.columns[1:])


def _of_groups_in_pools(
    usage: Usage, requests: pl.DataFrame, keys: pl.DataFrame, figures: Figures
) -> Figures:
    """Return the utilisation and the holds of the groups in `keys`, with those in pools."""
    history, own_keys = by_group(usage.by_role.history, requests)
    of_slots = figures_of(history, usage.first, usage.last)
    places = usage.by_role.places[keys["whole"].to_numpy()]
    rows = keys.with_columns(whole=places).join(
        own_keys.with_row_index(), keys.columns, "left", nulls_equal=True, maintain_order="left"
    )["index"]
    # A group that only fills a pool has no row there.
    is_borrower = usage.by_role.history.in_role(POOL)[places] & rows.is_not_null().to_numpy()
    level, hold = (of_slots[name][rows.fill_null(0)] for name in ("mean_level", "mean_hold"))
    utilisation = ratio(level, usage.figures_by_role["mean_slots"][places])
    return {
        "utilisation": np.where(is_borrower, utilisation, figures["utilisation"]),
        "mean_hold": np.where(is_borrower, hold, figures["mean_hold"]),
    }


def _table(resources: list[UsedResource], figures: Figures, found: Bottleneck) -> pl.DataFrame:
    is_unknown = found.resource is None and bool(found.clauses)
    marks = [None if is_unknown else each.name == found.resource for each in resources]
    return _names(resources).with_columns(
        *(_column(name, figures[name]) for name in _FIGURES),
        pl.Series("waits_for", [found.waits_for.get(each.name) for each in resources], pl.String),
        pl.Series("is_bottleneck", marks, pl.Boolean),
        _roles(resources),
        *(_column(name, figures[name]) for name in _OF_STORES),
    )


def _roles(resources: list[UsedResource]) -> pl.Series:
    return pl.Series("role", [resource.role for resource in resources], pl.String)


def _names(resources: list[UsedResource]) -> pl.DataFrame:
    columns = {
        "resource": [each.name for each in resources],
        "kind": [each.kind for each in resources],
    }
    return pl.DataFrame(columns, dict.fromkeys(columns, pl.String))


def _column(name: str, values: Array) -> pl.Series:
    column = pl.Series(name, values.astype(np.float64), nan_to_null=True)
    return column.cast(pl.Int64) if name in COUNTS else column


def _with_losses(rows: pl.DataFrame) -> list[str]:
    return [name for name in ("withdrawn", "rejected") if rows[name].sum()]


def _groups(by: str | Sequence[str]) -> list[str]:
    given = dict.fromkeys([by] if isinstance(by, str) else by)
    groups = [name for name in given if name not in _EACH_ROW]
    if not set(groups) <= set(_GROUPS):
        raise ValueError(
            f"by={by!r} is invalid. Expected 'owner' (the process type), 'priority', or both."
        )
    return groups


def _about(usage: Usage, groups: list[str], recording: Events) -> About:
    title = "Utilisation, queues and waits" + (f" by {' and '.join(groups)}" if groups else "")
    cautions = tuple(gaps_in(recording.facts).values())
    about = About("resource_usage", title, groups=tuple(groups), cautions=cautions)
    resources = usage.history.resources
    if not resources:
        note = (
            "no capacity-limited services or SimPy resources were recorded; use lab.record to "
            "record a SimPy model"
        )
        if recording.facts.files:
            note = (
                "imported calls contain no capacity or queue data; use lab.learn to estimate them"
            )
        return replace(about, notes=(note,))
    count, notes = count_text(len(resources), "resource"), _on_stores(resources, recording)
    if has_unknown_unit(recording):
        rows = f"{count} from time {usage.first:,g} to {usage.last:,g}"
        return replace(about, rows=rows, in_model_time=True, notes=notes)
    if not all(each.is_complete for each in resources):
        notes += (_OMITS_UNFINISHED,)
    return replace(
        about,
        rows=f"{count}, {recording.clock.period(usage.first, usage.last)}",
        seconds=TIMES,
        backdrop=backdrop_of(recording),
        main_columns=() if recording.facts.time_unit else _OF_SERVICES,
        notes=notes,
    )


def _on_stores(resources: list[UsedResource], recording: Events) -> tuple[str, ...]:
    """Return a note on the figures of stores that are easily misread."""
    if not any(each.kind == "store" and not each.lost for each in resources):
        return ()
    statement = "a store's waiting times refer to its get requests"
    if recording.facts.stores:
        return (f"{statement}, and mean_item_wait is the time that its items spent in it",)
    return (Note(statement, "for the time in store, record the model again"),)


def _on_bottleneck(usage: Usage) -> list[str]:
    found = usage.bottleneck
    if found.resource is not None:
        return [
            f"the bottleneck is {found.resource}",
            *(f"note that {plain(text)}" for text in found.clauses),
        ]
    if found.clauses:
        return [f"the bottleneck is unknown, because {plain(found.clauses[0])}"]
    figures, resources = usage.figures_by_role, usage.by_role.history.resources
    has_limit = np.isfinite(figures["utilisation"])
    if not has_limit.any():
        return []
    queues = np.where(has_limit, figures["mean_queue"], 0)
    longest = f"; the longest queue is at {resources[queues.argmax()].name}" * bool(queues.any())
    return [f"there is no bottleneck{longest}"]


def _require_number(name: str, value: object) -> float:
    if not isinstance(value, Real) or math.isnan(value):
        raise ValueError(
            f"{name}={value!r} is invalid. Expected a number in the model's time unit. To use a "
            f"string such as '5m', {HOW_TO_DECLARE_A_UNIT}."
        )
    return float(value)


def _in_period(recording: Events, start: Moment | None, end: Moment | None) -> Usage:
    """Return the use within a period; that is empty if a warm-up fills the run.

    Raises:
        ValueError: `start` or `end` is not a time, or they leave no time.
    """

    def time_of(name: str, moment: Moment) -> float:
        if has_unknown_unit(recording) or isinstance(moment, Real):
            return _require_number(name, moment)
        return float(recording.clock.seconds(moment, name))

    usage = Usage.of(recording)
    last = usage.last if end is None else min(time_of("end", end), usage.last)
    first = usage.first if start is None else max(time_of("start", start), recording.horizon[0])
    if (start, end) != (None, None) and first >= last:
        raise ValueError(
            f"start={start!r}, end={end!r} selects an empty period ({first:g} to {last:g}). Pass "
            "an interval within the run."
        )
    return replace(usage, first=float(first), last=float(last))


def _changes(run: Events, groups: list[str]) -> pl.DataFrame:
    columns = [name for name in (*COLUMNS, *groups) if name != "priority"]
    texts = pl.col("resource", "change", "action").cast(pl.String)
    changes = run.frame(StoredName(EVENT), columns).with_columns(texts)
    return _with_priorities(changes, run) if "priority" in groups else changes


def _with_priorities(changes: pl.DataFrame, recording: Events) -> pl.DataFrame:
    if _PRIORITIES not in recording.counts and not changes.is_empty():
        raise ValueError(
            "by='priority' requires requests with numeric priorities, but this recording has "
            "none. If it was recorded with an earlier version, run the model again."
        )
    given = recording.frame(StoredName(_PRIORITIES), ["request", "priority"])
    priority = pl.col("request").replace_strict(
        given["request"], given["priority"], default=None, return_dtype=pl.Float64
    )
    return changes.with_columns(priority=priority)
