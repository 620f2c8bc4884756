"""Utilisation, queues and waits of the resources of a recorded SimPy model."""

from __future__ import annotations

import math
from collections.abc import Sequence
from numbers import Real
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.arguments import require_columns
from foundation_lab.analytics.display import About, described
from foundation_lab.analytics.frames import as_polars
from foundation_lab.analytics.wording import count_text
from foundation_lab.recording.dataframes import in_seconds
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from collections.abc import Callable

EVENT: Final = "foundation.simpy.resource"

_COLUMNS: Final = (
    "time", "resource", "change", "action", "request", "duration", "level", "waiting", "capacity",
)  # fmt: skip


def resource_usage(recording: Any, *, start: float | None = None, end: float | None = None) -> Any:
    """Return utilisation, queue length and waits of each resource, store and container.

    All times are in the model's own unit. Levels and queues are averages over time, from the
    creation of a resource on. Counts, waits and holds are those of the requests made in the period.
    Waits are those of granted requests, so they flatter a resource with many `still_waiting`.

    Args:
        recording: A recording of `lab.record` or of a script; or its frame ``simpy.resource``, of
            polars or pandas.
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

        Figures are null if the model hid the changes that they rest on, as by replacing a queue
        during the run; the `notes` of the recording's facts give the reason.

    Raises:
        ValueError: The period is empty, a frame lacks a column, or the events are a part of a run.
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
    changes, back = _changes(recording)
    if not has_first_states(changes):
        raise ValueError(
            "the events lack the creation of a resource, as those of a part of a run do; give the "
            "whole recording, and choose the period with start and end"
        )
    first, last = _period(recording, changes, start, end)
    rows = _steps(changes, first, last)
    change, action, lasts = pl.col("change"), pl.col("action"), pl.col("lasts")

    def mean(value: pl.Expr) -> pl.Expr:
        return ((value * lasts).sum() / lasts.sum()).fill_nan(None)

    def having(*names: str) -> pl.Expr:
        return change.is_in(names) & pl.col("is_counted") & (action != "put")

    kind = action.filter(change == "created").first()
    slots = pl.max_horizontal("capacity", "level")
    wait = pl.col("duration").filter(having("granted"))
    granted_puts = (change == "granted") & pl.col("is_counted") & (action == "put")
    usage = rows.group_by("resource", maintain_order=True).agg(
        kind=kind,
        capacity=pl.col("capacity").last(),
        requests=having("requested").sum().cast(pl.Int64),
        utilisation=pl.when(kind == "resource").then(mean(pl.col("level")) / mean(slots)),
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
        withdrawn=(having("withdrawn").sum() - having("returned").sum()).cast(pl.Int64),
        preempted=having("preempted").sum().cast(pl.Int64),
        still_waiting=pl.col("waiting").last(),
    )
    usage = _without_lost(usage.with_columns(pl.col("utilisation").fill_nan(None)), changes)
    return described(back(usage), _about(usage, first, last))


def _about(usage: pl.DataFrame, first: float, last: float) -> About:
    rows = f"{count_text(len(usage), 'resource')} from time {first:,g} to {last:,g}"
    note = "times are in the model's own unit"
    if usage.is_empty():
        rows, note = "", "there are no resources of a SimPy model; lab.record records them"
    return About("resource_usage", "Utilisation, queues and waits", rows, notes=(note,))


def has_first_states(changes: pl.DataFrame) -> bool:
    """Return whether the changes include the creation of each of their resources."""
    return (changes["change"] == "created").sum() >= changes["resource"].n_unique()


def _without_lost(usage: pl.DataFrame, changes: pl.DataFrame) -> pl.DataFrame:
    """Return the figures with null in place of those whose changes were missed."""
    lost = changes.filter(change="lost")
    for what, figures in (
        ("level", pl.col("mean_level")),
        ("all", pl.exclude("resource", "kind", "capacity")),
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


def _steps(changes: pl.DataFrame, start: float, end: float) -> pl.DataFrame:
    """Return the changes up to `end`, with two further columns.

    `lasts` is the time within the period until the next change of the resource. `is_counted` says
    whether the request was made in the period.
    """
    time, change, request = pl.col("time"), pl.col("change"), pl.col("request")
    since_creation = pl.when(change == "created").then(time - pl.col("duration")).otherwise(time)
    within = time.clip(start, end)
    # Requests are numbered in order of time, which spares a subtraction and its rounding error.
    first_request = request.filter((change == "requested") & (time >= start)).min()
    return (
        changes.with_columns(time=since_creation)
        .filter(time <= end)
        .with_columns(
            lasts=(within.shift(-1).fill_null(end) - within).over("resource"),
            is_counted=(request >= first_request).fill_null(value=False),
        )
    )


def _changes(source: Any) -> tuple[pl.DataFrame, Callable[[pl.DataFrame], Any]]:
    if isinstance(source, Recording):
        source = source.frame(EVENT, _COLUMNS)
    elif isinstance(source, Sequence) and source and isinstance(source[0], Recording):
        raise TypeError("these are the recordings of all environments; give one, such as runs[0]")
    frame, back = as_polars(source)
    require_columns(frame, "recording", _COLUMNS)
    texts = pl.col("resource", "change", "action").cast(pl.String)
    lengths = [in_seconds(each) for each in frame if each.dtype == pl.Duration]
    return frame.with_columns(lengths).select(_COLUMNS).with_columns(texts), back
