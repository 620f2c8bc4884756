"""Utilisation, queues and waits of the resources of a recorded SimPy model."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from numbers import Real
from typing import Any, Final

import polars as pl

from foundation_lab._guesses import explains_keywords
from foundation_lab.analytics.arguments import require_columns
from foundation_lab.analytics.display import About, described
from foundation_lab.analytics.frames import as_polars
from foundation_lab.formatting import count_text
from foundation_lab.recording.dataframes import in_seconds
from foundation_lab.recording.recording import Recording

EVENT: Final = "foundation.simpy.resource"
_PRIORITIES: Final = "foundation.simpy.priority"

_COLUMNS: Final = (
    "time", "resource", "change", "action", "request", "duration", "level", "waiting", "capacity",
)  # fmt: skip

_GROUPS: Final = ("owner", "priority")

_UNDO_A_GRANT: Final = ("declined", "merged")

_TO_THE_QUEUE: Final = {"requested": 1, "returned": 1, "granted": -1, "withdrawn": -1}
_TO_THE_SLOTS: Final = {"granted": 1, "released": -1, "preempted": -1, "declined": -1}
"""What each change adds to the waiting requests and to the slots in use."""


@explains_keywords
def resource_usage(
    recording: Any,
    *,
    by: str | Sequence[str] = (),
    start: float | None = None,
    end: float | None = None,
) -> Any:
    """Return utilisation, queue length and waits of each resource, store and container.

    All times are in the model's own unit. Levels and queues are averages over time, from the
    creation of a resource on. Counts, waits and holds are those of the requests made in the period.
    Waits are those of granted requests, so they flatter a resource with a low `granted_share`. A
    process that withdraws its request and asks again in the same instant continues its wait.

    Args:
        recording: A recording of `lab.record` or of a script; or its frame ``simpy.resource``, of
            polars or pandas.
        by: ``owner``, ``priority`` or both, for a row for each kind of process or for each priority
            with which requests were first made. The utilisations of a resource's rows add up to its
            whole utilisation. Stores and containers have no level by group.
        start: The end of the warm-up; by default the `warm_up` of the recording, if any.
        end: By default the end of the recording, or the last row of a frame.

    Returns:
        A row for each resource in order of creation; for a frame of pandas, as one of pandas.

        - `resource`, `kind`: its name, and ``resource``, ``store`` or ``container``
        - `capacity`: at the end
        - `requests`: for a store or container, the gets; so for the waits and `withdrawn`
        - `utilisation`: the share of the slots' time in use; null for stores and containers. A slot
          that is still in use after the model lowered the capacity counts as a slot.
        - `mean_level`: slots in use, items or amount
        - `mean_queue`, `max_queue`: waiting requests, or gets and puts
        - `mean_wait`, `p95_wait`, `max_wait`: with the requests that were granted at once
        - `mean_put_wait`: the wait for room in a store or container
        - `mean_hold`: from a grant to its release or preemption
        - `withdrawn`, `preempted`: requests that gave up waiting, or lost their slot
        - `still_waiting`: the queue at the end, also with requests from before `start`
        - `granted_share`: the share of the requests that were granted, on which the waits rest

        Figures are null if the model hid the changes that they rest on, as by replacing a queue
        during the run; the `notes` of the recording's facts give the reason.

    Raises:
        ValueError: The period is empty, a frame lacks a column, the events are a part of a run, or
            `by` is unknown.
        TypeError: The argument is neither a recording nor a frame.

    Examples:
        >>> import simpy
        >>> from foundation_lab import analytics, lab
        >>> with lab.record() as runs:
        ...     bed = simpy.Resource(env := simpy.Environment())
        ...     patients = [bed.request() for _ in range(3)]  # the first one never leaves
        ...     env.run(until=10)
        >>> usage = analytics.resource_usage(runs[0])
        >>> usage.select("utilisation", "mean_wait", "still_waiting").row(0)
        (1.0, 0.0, 2)
    """
    groups = _groups(by)
    changes, back = _changes(recording, groups)
    if not has_first_states(changes):
        raise ValueError(
            "the events lack the creation of a resource, as those of a part of a run do; give the "
            "whole recording, and choose the period with start and end"
        )
    first, last = _period(recording, changes, start, end)
    usage = _figures(_steps(changes, first, last, ["resource"]), ["resource"])
    if groups:
        usage = _split(usage, changes, groups, first, last)
    usage = _without_lost(usage.drop("mean_slots"), changes)
    return described(back(usage), _about(usage, groups, first, last))


def _figures(rows: pl.DataFrame, keys: list[str]) -> pl.DataFrame:
    """Return the figures of `resource_usage` from the result of `_steps`, and `mean_slots`."""
    change, action, lasts = pl.col("change"), pl.col("action"), pl.col("lasts")

    def mean(value: pl.Expr) -> pl.Expr:
        return ((value * lasts).sum() / lasts.sum()).fill_nan(None)

    def having(*names: str) -> pl.Expr:
        return change.is_in(names) & pl.col("is_counted") & (action != "put")

    def count(*names: str) -> pl.Expr:
        return having(*names).sum().cast(pl.Int64)

    kind = action.filter(change == "created").first()
    slots = mean(pl.max_horizontal("capacity", "level"))
    requests = count("requested") - count("merged")
    is_granted = having("granted") & ~pl.col("is_undone")
    wait = pl.col("duration").filter(is_granted)
    granted_puts = (change == "granted") & pl.col("is_counted") & (action == "put")
    usage = rows.group_by(keys, maintain_order=True).agg(
        kind=kind,
        capacity=pl.col("capacity").last(),
        requests=requests,
        utilisation=pl.when(kind == "resource").then(mean(pl.col("level")) / slots),
        mean_level=mean(pl.col("level")),
        mean_queue=mean(pl.col("waiting")),
        max_queue=pl.max_horizontal(
            pl.col("waiting").filter(lasts > 0).max(), pl.col("waiting").last()
        ),
        mean_wait=wait.mean(),
        p95_wait=wait.quantile(0.95, "linear"),
        max_wait=wait.max(),
        mean_put_wait=pl.col("duration").filter(granted_puts).mean(),
        mean_hold=pl.col("duration").filter(having("released", "preempted")).mean(),
        withdrawn=count("withdrawn", "declined") - count("returned"),
        preempted=count("preempted"),
        still_waiting=pl.col("waiting").last(),
        granted_share=is_granted.sum() / requests,
        mean_slots=slots,
    )
    return usage.with_columns(pl.col("utilisation", "granted_share").fill_nan(None))


def _split(
    whole: pl.DataFrame, changes: pl.DataFrame, groups: list[str], start: float, end: float
) -> pl.DataFrame:
    """Return the figures of each group of requests, given those of the whole resources.

    Each group is taken as a resource of its own, which is as old as the whole one.
    """
    keys, change = ["resource", *groups], pl.col("change")
    is_merged = pl.col("request").is_in(changes.filter(change="merged")["request"].implode())
    of_requests = changes.filter(pl.col("request") > 0, pl.col("time") <= end, ~is_merged)

    def running_total(steps: dict[str, int]) -> pl.Expr:
        return change.replace_strict(steps, default=0, return_dtype=pl.Int64).cum_sum().over(keys)

    own = of_requests.with_columns(
        waiting=running_total(_TO_THE_QUEUE), level=running_total(_TO_THE_SLOTS).cast(pl.Float64)
    )
    creations = changes.filter(change="created").drop(groups)
    empty = creations.join(own.select(keys).unique(), on="resource").with_columns(
        waiting=pl.lit(0, pl.Int64), level=pl.lit(0.0)
    )
    rows = pl.concat([empty.select(own.columns), own])
    parts = _figures(_steps(rows, start, end, keys), keys).drop("capacity", "mean_slots")
    of_whole = whole.select("resource", "capacity", "mean_slots").with_row_index("place")
    level = pl.when(pl.col("kind") == "resource").then("mean_level")
    return (
        parts.join(of_whole, on="resource")
        .with_columns(mean_level=level, utilisation=(level / pl.col("mean_slots")).fill_nan(None))
        .sort("place", *groups, nulls_last=True)
        .select(*keys, *whole.columns[1:])
    )


def _groups(by: str | Sequence[str]) -> list[str]:
    groups = list(dict.fromkeys([by] if isinstance(by, str) else by))
    if not set(groups) <= set(_GROUPS):
        raise ValueError(f"by={by!r}; give 'owner' for the kind of process, 'priority', or both")
    return groups


def _about(usage: pl.DataFrame, groups: list[str], first: float, last: float) -> About:
    resources = count_text(usage["resource"].n_unique(), "resource")
    rows = f"{resources} from time {first:,g} to {last:,g}"
    note = "times are in the model's own unit"
    if usage.is_empty():
        rows, note = "", "there are no resources of a SimPy model; lab.record records them"
    title = "Utilisation, queues and waits" + (f" by {' and '.join(groups)}" if groups else "")
    return About("resource_usage", title, rows, groups=tuple(groups), notes=(note,))


def has_first_states(changes: pl.DataFrame) -> bool:
    """Return whether the changes include the creation of each of their resources."""
    return (changes["change"] == "created").sum() >= changes["resource"].n_unique()


def _without_lost(usage: pl.DataFrame, changes: pl.DataFrame) -> pl.DataFrame:
    """Return the figures with null in place of those whose changes were missed."""
    lost = changes.filter(change="lost")
    for what, figures in (
        ("level", pl.col("mean_level")),
        ("all", pl.exclude("resource", *_GROUPS, "kind", "capacity")),
    ):
        is_lost = pl.col("resource").is_in(lost.filter(action=what)["resource"].implode())
        usage = usage.with_columns(pl.when(~is_lost).then(figures))
    return usage


def _period(
    source: object, changes: pl.DataFrame, start: float | None = None, end: float | None = None
) -> tuple[float, float]:
    """Return the period over which `resource_usage` counts; empty if a warm-up fills the run.

    Raises:
        ValueError: `start` or `end` is not a number, or they leave no time.
    """
    for name, value in (("start", start), ("end", end)):
        if value is not None and (not isinstance(value, Real) or math.isnan(value)):
            raise ValueError(f"{name}={value!r}; give a number in the model's own unit of time")
    if isinstance(source, Recording):
        begin, last = source.horizon
        warm_up = source.facts.warm_up
        last = min(last, source.facts.until)
    else:
        created = pl.col("time") - pl.col("duration")
        begin, last = (
            changes.select(created.min(), pl.max("time").alias("last")).fill_null(0).row(0)
        )
        warm_up, last = None, last if end is None else end
    last = last if end is None else min(end, last)
    if math.isinf(last):  # the model ran until an infinite timeout ended
        last = changes.select(pl.col("time").filter(pl.col("time").is_finite()).max()).item()
    if start is None:
        first = begin if warm_up is None else min(max(warm_up, begin), last)
    else:
        first = max(start, begin)
    if (start, end) != (None, None) and first >= last:
        raise ValueError(
            f"start={start!r}, end={end!r}: no time is left between {first:g} and {last:g}"
        )
    return float(first), float(last)


def _steps(changes: pl.DataFrame, start: float, end: float, keys: list[str]) -> pl.DataFrame:
    """Return the changes up to `end`, with three further columns.

    `lasts` is the time within the period until the next change with the same keys. `is_counted`
    says whether the request was made in the period, and `is_undone` whether a grant was undone.
    """
    time, change, request = pl.col("time"), pl.col("change"), pl.col("request")
    since_creation = pl.when(change == "created").then(time - pl.col("duration")).otherwise(time)
    within = time.clip(start, end)
    # Requests are numbered in order of time, which spares a subtraction and its rounding error.
    first_request = request.filter((change == "requested") & (time >= start)).min()
    is_undone = pl.lit(value=False)
    if changes["change"].is_in(_UNDO_A_GRANT).any():  # rare, and slow to find for each request
        is_undone = change.shift(-1).over("request").is_in(_UNDO_A_GRANT).fill_null(value=False)
    return (
        changes.with_columns(time=since_creation)
        .filter(time <= end)
        .with_columns(
            lasts=(within.shift(-1).fill_null(end) - within).over(keys),
            is_undone=is_undone,
            is_counted=(request >= first_request).fill_null(value=False),
        )
    )


def _changes(source: Any, groups: list[str]) -> tuple[pl.DataFrame, Callable[[pl.DataFrame], Any]]:
    columns = [*_COLUMNS, *groups]
    if isinstance(source, Recording):
        changes = source.frame(EVENT, [name for name in columns if name != "priority"])
        source = _with_priorities(changes, source) if "priority" in groups else changes
    elif isinstance(source, Sequence) and source and isinstance(source[0], Recording):
        raise TypeError("these are the recordings of all environments; give one, such as runs[0]")
    frame, back = as_polars(source)
    require_columns(frame, "recording", columns)
    texts = pl.col("resource", "change", "action").cast(pl.String)
    lengths = [in_seconds(each) for each in frame if each.dtype == pl.Duration]
    return frame.with_columns(lengths).select(columns).with_columns(texts), back


def _with_priorities(changes: pl.DataFrame, recording: Recording) -> pl.DataFrame:
    if _PRIORITIES not in recording.counts and not changes.is_empty():
        raise ValueError(
            "by='priority': no request of this recording has a number as its priority. If an "
            "earlier version recorded the model, run it again"
        )
    given = recording.frame(_PRIORITIES, ["request", "priority"])
    priority = pl.col("request").replace_strict(
        given["request"], given["priority"], default=None, return_dtype=pl.Float64
    )
    return changes.with_columns(priority=priority)
