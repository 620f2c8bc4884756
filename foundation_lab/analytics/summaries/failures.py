"""The errors of a recording, grouped by event, emitter and name."""

from __future__ import annotations

import math
from typing import ClassVar

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description, Time
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.counts_over_time import with_service
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.texts.redaction import shown_errors
from foundation_lab.recording.work.kinds import Kind, work_named
from foundation_lab.stream_metrics.items import State
from foundation_lab.stream_metrics.periods import started_in
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text, joined

_MOST_GROUPS = 50

ERROR_FIELDS = ("error", "final_error")
"""The fields of events that contain the name of an error."""


class Failure(msgspec.Struct, frozen=True):
    """The occurrences of one error in one event of one emitter.

    Attributes:
        event: The name of the event.
        service: The emitter: a service, client or agent; ``None`` if the event has none.
        error: The name of the error.
        count: Number of occurrences.
        first: Time of the first occurrence, in virtual seconds.
        last: Time of the last occurrence.
    """

    about: ClassVar = Description(
        "Errors",
        "error, service, event, count, first, last",
        note="An error that passes through several services counts once in each.",
    )

    event: str
    service: str | None
    error: str
    count: int
    first: Time
    last: Time


class Failures(msgspec.Struct, frozen=True):
    """The errors of a recording.

    An error that propagates through several services counts once in each.

    Attributes:
        groups: The most frequent groups, in descending order.
        other_groups: Number of other groups.
        other_count: Number of errors in the other groups.
    """

    groups: tuple[Failure, ...]
    other_groups: int
    other_count: int


@once_per_run
def failures(recording: Events) -> Failures:
    """Return the errors of a recording, grouped by event, emitter and name.

    Errors are events whose text field ``error`` or ``final_error`` is not null. Imported calls
    that count as ``ok``, such as a server's 404, are not errors, although they keep their status.
    """
    parts = [part for name in recording.counts if (part := _errors(recording, name)) is not None]
    if not parts:
        return Failures((), 0, 0)
    grouped = (
        pl.concat(parts)
        .group_by("event", "service", "error")
        .agg(
            count=pl.len(),
            first=pl.col("time").min(),
            last=pl.col("time").max(),
            sequence=pl.col("sequence").min(),
        )
        .sort("count", "sequence", descending=[True, False])
        .drop("sequence")
    )
    rest = grouped.slice(_MOST_GROUPS)
    groups = tuple(Failure(**row) for row in grouped.head(_MOST_GROUPS).iter_rows(named=True))
    return Failures(groups, rest.height, int(rest["count"].sum()))


def on_unfinished_failures(recording: Events, kind: Kind) -> list[str]:
    """Return a clause that leads from the failures that events record to those that results count.

    Work that was in flight at the end is followed, and may then fail or never finish. No event of
    the recording shows that, so a table of events or of finished work has fewer failures.
    """
    work, warm_up = work_named(recording, kind.name), recording.facts.warm_up
    if work.unfinished.is_empty():
        return []
    period = (-math.inf if warm_up is None else warm_up, math.inf)
    items = started_in(items_of(work), recording.horizon, *period)
    late, stuck = (int(items.is_in(state).sum()) for state in (State.LATE_FAILED, State.STUCK))
    if not (late or stuck):
        return []
    fates = [f"{late:,} failed after the run"] * (late > 0) + [f"{stuck:,} never finished"] * (
        stuck > 0
    )
    total = count_text(items.failures + late + stuck, f"failed {kind.noun}")
    return [f"of the {kind.plural} in flight at the end, {joined(fates)}, which makes {total}"]


def _errors(recording: Events, event: str) -> pl.DataFrame | None:
    """Return the errors in the events of one name; ``None`` if there are none."""
    schema = recording.schema(event)
    field = next((name for name in ERROR_FIELDS if schema.get(name) == pl.String), None)
    if field is None:
        return None
    if recording.facts.is_of_application and {"span_id", "kind"} <= schema.keys():
        field = "kind"  # the type of a span's exception; its message may hold anything
    columns = ["sequence", "time", field]
    if recording.facts.files and "outcome" in schema:
        errors = _failed_calls(recording, event, field).select("service", *columns)
    elif "service" in schema:  # events without a class name their emitter only here
        errors = recording.frame(StoredName(event), ["service", *columns])
    else:
        errors = with_service(recording, event, columns)
    errors = errors.drop_nulls(field).rename({field: "error"})
    return errors.with_columns(shown_errors(errors["error"], recording.facts), event=pl.lit(event))


def _failed_calls(recording: Events, event: str, field: str) -> pl.DataFrame:
    """Return the imported calls that failed; the others may not fit into the memory."""
    has_failed = HAS_FAILED & pl.col(field).is_not_null()
    rows = recording.lazy_table(event).filter(has_failed).select("sequence", "service", field)
    failed = rows.collect(engine="streaming")
    is_wanted = pl.col("sequence").is_in(failed["sequence"].implode())
    times = recording.lazy().filter(is_wanted).select("sequence", "time")
    return failed.join(times.collect(engine="streaming"), on="sequence", maintain_order="left")
