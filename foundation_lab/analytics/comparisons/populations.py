"""The two sets of requests as one frame, and the columns by which it can be sliced."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.calls.recordings import calls_in_seconds
from foundation_lab.analytics.inputs.arguments import group_columns
from foundation_lab.analytics.inputs.rows import (
    in_model_time,
    lack_of_calls,
    messages_instead,
    received_by_services,
    refuse_several,
    rows_of,
)
from foundation_lab.analytics.objectives.judge import NOTABLE_SHARE
from foundation_lab.recording.calls.table import ROOT_COLUMNS, has_calls
from foundation_lab.recording.event_causes.request_attributes import is_described
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.missing_data.unknown_outcomes import (
    are_unsure,
    have_failed,
    without_old_mark,
)
from foundation_lab.recording.sessions.table import are_sessions
from foundation_lab.recording.texts.field_names import is_private
from foundation_lab.recording.texts.redaction import is_shown
from foundation_lab.recording.traces import routes
from foundation_lab.recording.traces.attribute_names import copies_in
from foundation_lab.recording.traces.attributes import with_attribute_columns, with_attributes_only
from foundation_lab.recording.work.attributes import PREFIX, attribute_names
from foundation_lab.recording.work.kinds import (
    OBSERVED,
    PROCESSES,
    REQUESTS,
    Kind,
    Work,
    has_entities,
    kind_of_rows,
    obstacle_to_derived_work,
    without_outcomes,
)
from foundation_lab.recording.work.rows import TIME_UNIT
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.stream_metrics.periods import Period
from foundation_lab.units.values import Bounds

BEFORE, AFTER = 0, 1
NAMES: Final = ("before", "after")

_OF_CALLS: Final = {"start", "outcome", "operation", "correlation_id", "parent", "sequence"}

_OF_OTHER_WORK: Final = ("session_id", "message_id", "span_id", "parent_span_id", "work", TIME_UNIT)
"""Columns that are no labels: two runs have the same ids, and all rows have the same kind."""

_RESULT: Final = re.compile(
    r"(?i)status|error|exception|fail|success|result|reason|flags|level|severity|message|msg"
    r"|response_?code|bytes|size|length|duration|latency|elapsed|time(stamp)?$"
)
"""Columns that describe the answer. As slices they would only repeat the change."""

_LABEL: Final = re.compile(
    r"(?i)cache|(version|build|release|revision|shard|partition|replica|worker|instance|pod|node"
    r"|zone|customer|tenant|user|account|[._]id)$"
)
"""Columns that label a request, even if they hold numbers or have a word of `_RESULT`."""

_SEARCHED: Final = 2_000
"""The number of values, evenly spread, that show whether a column holds numbers or unique ids."""


@dataclass(frozen=True)
class Populations:
    """The requests of both sides; those of `BEFORE` come first, and each side is in order of time.

    Attributes:
        side: `BEFORE` or `AFTER` for each request.
        duration: Seconds; NaN if the request failed or has no duration.
        failed: Whether each request failed; ``None`` unless both sides have outcomes.
        labels: The columns by which the requests are sliced, as text.
        private: Those of them whose values pages do not show.
        strata: `service` and `route`, as far as both sides share their values.
        times: The times of each side in seconds; ``None`` if rates cannot be compared.
        shared_times: The times of each side if they overlap, as those of a run and its replay do.
        sample_rates: The share of all requests that each side has.
        noun: What a row is: a request, or other work such as a message or a vote.
        in_model_time: Whether the times are those of a SimPy model, and not seconds.
        is_shared: Whether both sides have the stream of each request, or ``None`` if they share
            all. The other requests count only as traffic.
        are_named: Whether the user named the `labels`.
        error_rates: The bounds of those of the sides as they were given, or ``None`` for a side
            without any known outcome.
        is_rated: Whether each request counts towards the error rate; ``None`` if `failed` is.
    """

    side: np.ndarray
    duration: np.ndarray
    failed: np.ndarray | None
    labels: pl.DataFrame
    private: tuple[str, ...]
    strata: pl.DataFrame
    times: tuple[np.ndarray, np.ndarray] | None
    shared_times: tuple[np.ndarray, np.ndarray] | None
    sample_rates: tuple[float, float]
    noun: str = "request"
    in_model_time: bool = False
    is_shared: np.ndarray | None = None
    are_named: bool = False
    error_rates: tuple[Bounds | None, Bounds | None] = (None, None)
    is_rated: np.ndarray | None = None

    @property
    def calmer(self) -> int:
        """The side with the lower share of failures, or else with the shorter durations."""

        def trouble(side: int) -> tuple[float, float, int]:
            is_own = self.side == side
            failures = 0.0 if self.failed is None else self.failed[is_own].mean()
            return failures, np.nan_to_num(self.duration[is_own]).mean(), is_own.sum()

        return min((BEFORE, AFTER), key=trouble)

    def swapped(self) -> Populations:
        """Return the same requests with the later side first."""
        order, count = np.argsort(-self.side, kind="stable"), np.count_nonzero(self.side == BEFORE)
        labels, strata = (
            rows[count:].vstack(rows[:count]).rechunk() for rows in (self.labels, self.strata)
        )
        return replace(
            self,
            side=AFTER - self.side[order],
            duration=self.duration[order],
            failed=None if self.failed is None else self.failed[order],
            labels=labels,
            strata=strata,
            times=self.times and self.times[::-1],
            shared_times=self.shared_times and self.shared_times[::-1],
            sample_rates=self.sample_rates[::-1],
            is_shared=None if self.is_shared is None else self.is_shared[order],
            is_rated=None if self.is_rated is None else self.is_rated[order],
        )


def populations_of(
    before: Any,
    after: Any,
    by: str | Sequence[str] | None,
    *,
    period: Period | None = None,
    kind: Kind | None = None,
) -> Populations:
    """Return the requests of two recordings or frames, or another `kind` of work in two runs.

    In telemetry, a new service is often an old one renamed, so it borrows its baseline. In two
    runs, whose common `period` is given, it is a different client, queue or protocol, and has none.

    Raises:
        ValueError: A side has no requests, or a column is missing or has unknown values.
    """
    runs = [side for side in (before, after) if isinstance(side, Events) and is_described(side)]
    attributes = {name for run in runs for name in attribute_names(run)}
    labels = [by] if isinstance(by, str) else by or ()
    columns = {name for name in labels if str(name).removeprefix(PREFIX) not in attributes}
    first = _rows(before, "before", columns, period, kind)
    second = _rows(after, "after", columns, period, kind)
    kinds = [kind_of_rows(each) or REQUESTS for each in (first, second)]
    if kinds[BEFORE].name != kinds[AFTER].name:
        one, other = (each.name.replace("sessions", "agent sessions") for each in kinds)
        raise ValueError(
            f"Cannot compare {one} with {other}. Pass the same kind of work for both sides, such "
            f"as recording.work({kinds[BEFORE].name!r})."
        )
    if kinds[BEFORE] in OBSERVED:
        first, second = (
            without_outcomes(each).drop("outcome", strict=False) for each in (first, second)
        )
    side = np.repeat([BEFORE, AFTER], [len(first), len(second)])
    rows = _with_routes(pl.concat([first, second], how="diagonal_relaxed"), side)
    error_rates = _error_rate(first), _error_rate(second)
    is_rated = _rated(first, second, error_rates)
    failed = have_failed(rows).to_numpy() if "outcome" in rows else np.zeros(len(rows), dtype=bool)
    duration = rows["duration"].fill_null(np.nan).to_numpy()
    if by is None:
        names = _usual_labels(rows.drop(_second_names(first, second)))
    else:
        names = group_columns(rows, by)
    strata: list[str] = [name for name in ("service", "route") if name in rows.columns]
    strata += ["protocol"] * are_sessions(rows)
    is_shared = _of_shared_streams(rows, side) if period else None
    kept = np.arange(len(rows)) if is_shared is None else np.flatnonzero(is_shared)
    strata = [name for name in strata if not _is_renamed(rows[name].gather(kept), side[kept])]
    times = None
    if all("time" in each.columns for each in (first, second)):
        times = first["time"].to_numpy(), second["time"].to_numpy()
    is_undated = any(isinstance(each, Events) and not each.facts.start for each in (before, after))
    are_simultaneous = times is not None and not is_undated and _overlap(*times)
    sample_rates = _sample_rate(before), _sample_rate(after)
    is_sampled_alike = sample_rates[BEFORE] == sample_rates[AFTER]
    return Populations(
        side=side,
        duration=np.where(failed, np.nan, duration),
        failed=None if is_rated is None else failed,
        is_rated=is_rated,
        error_rates=error_rates,
        labels=pl.DataFrame([rows[name].cast(pl.String) for name in names]).rechunk(),
        private=_private(names, before, after) if by is None else (),
        strata=rows.select(strata).rechunk(),
        times=times if is_sampled_alike and not are_simultaneous else None,
        shared_times=times if times is not None and _overlap(*times) else None,
        sample_rates=sample_rates,
        noun=(kind_of_rows(rows) or REQUESTS).noun,
        in_model_time=in_model_time(before, first),
        is_shared=is_shared,
        are_named=by is not None,
    )


# -- Private ---------------------------------------------------------------------------------------


def _rows(
    source: Any, name: str, columns: set[str], period: Period | None, kind: Kind | None
) -> pl.DataFrame:
    """Return one side in order of time, with `time` and `duration` in seconds."""
    refuse_several(source)
    if isinstance(source, Events):
        rows = _work_of(source, columns) if kind is None else Work(kind, source).ended
        if kind_of_rows(rows) and is_described(source):
            rows = with_attributes_only(source, rows)
        rows = _within(rows, source, period)
        if source.clock.start is not None:  # each recording counts its seconds from 0
            rows = rows.with_columns(pl.col("time") + source.clock.start.timestamp())
    else:
        rows = without_old_mark(source, calls_in_seconds(source))
        if "operation" not in columns:  # a service's own queries are no requests to it
            rows = received_by_services(rows, ["service", *columns])
        rows = pl.DataFrame([each for each in rows.iter_columns() if not each.dtype.is_nested()])
    if rows.is_empty():
        raise ValueError(
            ": ".join(filter(None, [f"The {name!r} side has no requests", lack_of_calls(source)]))
        )
    duration = pl.col("duration").cast(pl.Float64)
    rows = rows.with_columns(
        pl.col(pl.Categorical, pl.Enum, pl.Boolean).cast(pl.String),
        duration=pl.when(duration >= 0).then(duration),  # proxies log -1 if there was no answer
    )
    if "time" not in rows.columns or rows["time"].is_sorted():
        return rows
    return rows.sort("time", maintain_order=True)


def _within(rows: pl.DataFrame, run: Events, period: Period | None) -> pl.DataFrame:
    if period is None or (period[0] <= run.horizon[0] and math.isinf(period[1])):
        return rows
    start = pl.col("time") - pl.col("duration").fill_null(0)
    return rows.filter(start >= period[0] - ROUNDING, pl.col("time") < period[1] - ROUNDING)


def _work_of(run: Events, columns: set[str]) -> pl.DataFrame:
    """Return the main work, unless only the requests have the columns to slice by."""
    if isinstance(messages := messages_instead(run, columns - {"service"}), pl.DataFrame):
        return messages
    if run.facts.files and "service" in columns and has_calls(run):  # as for a frame of its calls
        return with_attribute_columns(run, received_by_services(run, "service"))
    rows = _main_rows(run)
    return rows if kind_of_rows(rows) else with_attribute_columns(run, run._requests)


def _main_rows(run: Events) -> pl.DataFrame:
    """Return the requests, or else the main work, or else the processes of a SimPy model."""
    rows = rows_of(run) if run._requests.is_empty() else run._requests
    if rows.is_empty() and has_entities(run) and not obstacle_to_derived_work(run, PROCESSES):
        return Work(PROCESSES, run).ended
    return rows


def _with_routes(rows: pl.DataFrame, side: np.ndarray) -> pl.DataFrame:
    """Add routes from both sides together, so that a rare operation has one route on both."""
    if "service" in rows.columns and rows["service"].n_unique() == len(NAMES):
        earlier = int(np.searchsorted(side, AFTER))
        if rows["service"][:earlier].n_unique() == rows["service"][earlier:].n_unique() == 1:
            rows = rows.with_columns(service=pl.lit(""))  # each is named after its file
    source = _source_of_routes(rows)
    if source is None or ("route" in rows.columns and not rows["route"].has_nulls()):
        return rows
    named = rows if "service" in rows.columns else rows.with_columns(service=pl.lit(""))
    found = routes.routes_of(named.with_columns(operation=pl.col(source).cast(pl.String)))
    return rows.with_columns(rows["route"].fill_null(found) if "route" in rows.columns else found)


def _source_of_routes(rows: pl.DataFrame) -> str | None:
    return next((name for name in routes.OPERATIONS if name in rows.columns), None)


def _is_renamed(column: pl.Series, side: np.ndarray) -> bool:
    """Return whether most later requests have new values, as services named after files do."""
    earlier = int(np.searchsorted(side, AFTER))
    is_known = column[earlier:].is_in(column[:earlier].unique().implode(), nulls_equal=True)
    return bool(is_known.sum() < len(is_known) / 2)


def _of_shared_streams(rows: pl.DataFrame, side: np.ndarray) -> np.ndarray | None:
    """Return whether each row's stream is on both sides, or ``None`` if all or none are."""
    column = (kind_of_rows(rows) or REQUESTS).group
    stream = rows[column if column in rows.columns else "service"].cast(pl.String)
    sides = pl.DataFrame({"stream": stream, "side": side})
    is_shared = sides.select(pl.col("side").n_unique().over("stream") > 1).to_series().to_numpy()
    return is_shared if is_shared.any() and not is_shared.all() else None


def _second_names(first: pl.DataFrame, second: pl.DataFrame) -> set[str]:
    """Return one name of each attribute that has two; a heading stays if both sides have it."""
    with_role = {*_OF_CALLS, *routes.ATTRIBUTES, *routes.OPERATIONS, "service", "route", "node"}
    return {
        key if heading in first and heading in second and key not in with_role else heading
        for heading, key in (copies_in(first) | copies_in(second)).items()
    }


def _usual_labels(rows: pl.DataFrame) -> list[str]:
    """Return the columns that say where a request went or came from; service and route first."""
    if kind_of_rows(rows):
        rows = rows.drop(_OF_OTHER_WORK, strict=False)
    excluded = {*_OF_CALLS, *ROOT_COLUMNS, *routes.ATTRIBUTES, _source_of_routes(rows)}
    names = [name for name in rows.columns if name not in excluded and _is_label(rows[name])]
    return sorted(names, key=lambda name: (name != "service", name != "route"))


def _private(names: list[str], *sides: object) -> tuple[str, ...]:
    facts = [each.facts if isinstance(each, Events) else None for each in sides]
    return tuple(name for name in names if not all(is_shown(name, each) for each in facts))


def _is_label(column: pl.Series) -> bool:
    if is_private(column.name) or (column.dtype != pl.String and not column.dtype.is_numeric()):
        return False
    is_named_label = bool(_LABEL.search(column.name))
    if not column.count() or (_RESULT.search(column.name) and not is_named_label):
        return False
    values = column.drop_nulls()
    searched = values.gather_every(len(values) // _SEARCHED + 1)
    if searched.is_unique().all():
        return False
    return is_named_label or searched.cast(pl.Float64, strict=False).count() < len(searched) / 2


def _overlap(first: np.ndarray, second: np.ndarray) -> bool:
    """Return whether two series of times share more than half of the shorter one's period."""
    shared = min(first[-1], second[-1]) - max(first[0], second[0])
    return bool(shared > min(np.ptp(first), np.ptp(second)) / 2)


def _error_rate(rows: pl.DataFrame) -> Bounds | None:
    if "outcome" not in rows or not rows["outcome"].count():
        return None
    failed, unsure = int(have_failed(rows).sum()), int(are_unsure(rows).sum())
    count = rows["outcome"].count() + unsure
    return Bounds(failed / count, (failed + unsure) / count)


def _rated(
    first: pl.DataFrame, second: pl.DataFrame, rates: tuple[Bounds | None, Bounds | None]
) -> np.ndarray | None:
    """Return which requests count towards the error rates, or ``None`` if those cannot be compared.

    A few unknown outcomes are left out. With many, the bounds must be apart, and the worse side
    has its lower bound: 30 failures, 10 successes and 60 unknown outcomes count as 30 %, not 75 %.
    """
    before, after = rates
    if before is None or after is None:
        return None
    is_worse = before.low > after.high, after.low > before.high
    most_unsure = max(before.high - before.low, after.high - after.low)
    if most_unsure > NOTABLE_SHARE and not any(is_worse):
        return None
    sides = zip((first, second), is_worse, strict=True)
    return np.concatenate([~are_unsure(rows).to_numpy() | counts_all for rows, counts_all in sides])


def _sample_rate(side: object) -> float:
    return dataframes.sample_rate_of(side) or 1.0
