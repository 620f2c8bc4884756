"""A track is a row of an overview. This module reads those of streams from a run's events."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.overview.kinds import STREAM
from foundation_lab.analytics.overview.limits import Limits, TrackLimit
from foundation_lab.analytics.series.grid import Grid
from foundation_lab.charts.drawing.marks import PointRequest
from foundation_lab.charts.request_ids import requests_of, timings_with_ids
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.texts.redaction import shown_error, shown_errors
from foundation_lab.stream_metrics.items import ROUNDING, State

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit.source import Source
    from foundation_lab.analytics.toolkit.subjects import Label, Subject
    from foundation_lab.recording.in_code import Code
    from foundation_lab.recording.work.kinds import Work
    from foundation_lab.stream_metrics.items import Items

_AFTER_THE_RUN: Final = {
    State.STUCK: "stuck",
    State.LATE_FAILED: "failed after the run",
    State.OVERDUE: "possibly stuck",
}

_START: Final = pl.col("time") - pl.col("duration").fill_null(0)

_PLACE: Final = "__place"
"""A column with the position of each row's stream among the subjects."""


class ErrorGroup(NamedTuple):
    """The work that failed with one error, and the times of the first and the last failure."""

    error: str
    total: int
    first: float
    last: float


class Details(NamedTuple):
    """What only a stream has.

    Attributes:
        failures: Its failures by error.
        peak: The most work in flight, and when it was first reached; ``None`` without durations.
        slowest: The slowest success, by the number of its window.
        label: What its durations are.
    """

    failures: Sequence[ErrorGroup]
    peak: tuple[int, float] | None
    slowest: Mapping[int, PointRequest]
    label: Label


class Track(NamedTuple):
    """One stream or component in one run or setting.

    Attributes:
        kind: One of the `KINDS`.
        name: Its name.
        totals: Its metrics over the whole period.
        windows: Its metrics in each window.
        limits: Its objectives.
        details: What else is known of a stream.
        unfinished: The number of each window's items that have no known outcome.
        inapplicable: The totals that mean nothing for its kind, such as the level of a backend.
    """

    kind: str
    name: str
    totals: Mapping[str, Any]
    windows: Mapping[str, Sequence[float]]
    limits: Sequence[TrackLimit] = ()
    details: Details | None = None
    unfinished: Sequence[int] = ()
    inapplicable: Collection[str] = ()

    @property
    def label(self) -> Label:
        """The label of a stream."""
        assert self.details is not None  # noqa: S101  (for the type checker)
        return self.details.label


def stream_tracks(
    source: Source, edges: Numbers, limits: Limits, run: Code | None
) -> Iterator[Track]:
    """Yield each stream of `lab.percentiles`, still without the metrics that `measure` gives.

    Without the code for the `run`, as of a dataframe, a window offers only its slowest id.
    """
    failures: dict[int, list[ErrorGroup]] = defaultdict(list)
    slowest: dict[int, dict[int, PointRequest]] = defaultdict(dict)
    for rows in _finished_rows(source.subjects):
        for place, *figures in _errors(rows, source).iter_rows():
            failures[place].append(ErrorGroup(*figures))
        for place, window, request in _slowest(rows, edges, run):
            slowest[place][window] = request

    for place, subject in enumerate(source.subjects):
        work, in_flight, peak = subject.all_work, np.full(len(edges) - 1, np.nan), None
        has_durations = not len(work) or not np.isnan(work.duration).all()
        if has_durations and not work.lacks_earlier:
            # Work from before the period may still be in flight.
            parts = [work, *filter(None, [work.earlier])]
            in_flight = np.sum([_mean_in_flight(part, edges) for part in parts], axis=0)
            peak = _peak(parts, source.scope.period)
        own = [*_after_the_run(subject), *failures[place]]
        details = Details(own, peak, slowest[place], subject.label)
        windows = {"in_flight": in_flight.tolist()}
        yield Track(STREAM, subject.label.name, {}, windows, limits.of_stream(subject), details)


def _mean_in_flight(work: Items, edges: Numbers) -> Numbers:
    ends = np.minimum(work.end, edges[-1])
    with np.errstate(divide="ignore", invalid="ignore"):  # data with one timestamp has no length
        return Grid(edges, edges[1] - edges[0]).under_way(np.minimum(work.start, ends), ends)[0]


def _peak(parts: Sequence[Items], period: tuple[float, float]) -> tuple[int, float]:
    """Return the most work in flight, and when. The count rises only when an item starts."""
    first, last = period
    times = np.append(first, parts[0].begun_in(first, last).start)
    later = times + ROUNDING  # an item that ends as another starts does not overlap it
    counts = np.sum(
        [work.start.searchsorted(later) - work.sorted_ends.searchsorted(later) for work in parts], 0
    )
    return int(counts.max()), float(times[counts.argmax()])


def _finished_rows(subjects: Sequence[Subject]) -> Iterator[pl.DataFrame]:
    """Yield the finished work that started in the period, with its errors, ids and `_PLACE`.

    The streams of one kind share a frame, so that one query serves them all.
    """
    periods: dict[Work, list[tuple[int, str, float, float]]] = defaultdict(list)
    for place, subject in enumerate(subjects):
        stream, starts = subject.stream, subject.work.start
        if stream is None or stream.is_pooled:
            rows = subject.load_rows().with_columns(pl.lit(place).alias(_PLACE))
            yield rows if "error" in rows.columns else rows.with_columns(error=None)
        elif len(starts):
            own = place, stream.group, starts[0] - ROUNDING, starts[-1] + ROUNDING
            periods[stream.work].append(own)
    for work, streams in periods.items():
        rows = timings_with_ids(work, "error").with_columns(
            pl.col("group").cast(pl.String), start=_START
        )
        wanted = pl.DataFrame(streams, [_PLACE, "group", "first", "last"], orient="row")
        rows = rows.join(wanted, "group", maintain_order="left")
        yield rows.filter(pl.col("start").is_between("first", "last"))


def _after_the_run(subject: Subject) -> Iterator[ErrorGroup]:
    work = subject.work
    for state, error in _AFTER_THE_RUN.items() if subject.label.has_outcomes else ():
        if len(starts := work.start[work.is_in(state)]):
            yield ErrorGroup(error, len(starts), float(starts[0]), float(starts[-1]))


def _errors(rows: pl.DataFrame, source: Source) -> pl.DataFrame:
    """Return the `_PLACE` of a stream and the fields of `ErrorGroup`, for each of its errors."""
    subjects = {place: source.subjects[place] for place in rows[_PLACE].unique()}
    failing = [at for at, one in subjects.items() if one.label.has_outcomes and one.work.failures]
    if not failing:
        return pl.DataFrame()
    outcome = pl.col("outcome").cast(pl.String)
    failed = rows.filter(outcome.ne_missing("ok"), pl.col(_PLACE).is_in(failing))
    errors = failed["error"].cast(pl.String)
    if isinstance(source.data, Events):  # a message may quote a secret
        errors = shown_errors(errors, source.data.facts)
    else:
        errors = errors.map_elements(shown_error, pl.String)
    name = pl.coalesce(errors, outcome, pl.lit("error")).alias("error")
    return failed.group_by(_PLACE, name).agg(pl.len(), first=pl.min("time"), last=pl.max("time"))


def _slowest(
    rows: pl.DataFrame, edges: Numbers, run: Code | None
) -> Iterator[tuple[int, int, PointRequest]]:
    """Yield the `_PLACE` of a stream and the number of a window, with its slowest success."""
    if "correlation_id" not in rows.columns:
        return
    timed = rows.filter(pl.col("duration").is_not_null(), ~HAS_FAILED)
    windows = (edges[1:-1] - ROUNDING).searchsorted(timed["start"], "right")
    places = timed[_PLACE].to_numpy()
    # The slowest come first, because a page that is short of room offers the first ones.
    order = timed["duration"].to_numpy().argsort(kind="stable")[::-1]
    kept = order[pl.Series((places * len(edges) + windows)[order]).is_first_distinct().to_numpy()]
    found = places[kept].tolist(), windows[kept].tolist(), requests_of(timed[kept], run)
    for place, number, request in zip(*found, strict=False):
        if request is not None:
            yield place, number, request
