"""Splits a run or a dataframe into subjects: the streams, groups or series that get a row each."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.frames.dataframes import has_followed_work
from foundation_lab.recording.missing_data.unknown_outcomes import are_unsure, lacks_outcomes
from foundation_lab.recording.work import checks
from foundation_lab.recording.work.kinds import (
    JOURNEYS,
    LATENCY,
    LEADERLESS,
    MESSAGES,
    OBSERVED,
    work_named,
)
from foundation_lab.recording.work.leaderless import is_long
from foundation_lab.stream_metrics.items import DECIMALS, ROUNDING, Items, State
from foundation_lab.stream_metrics.periods import started_in
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.formatting import first_few
from foundation_lab.units.values import SECONDS

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.streams.streams import Stream


class Label(NamedTuple):
    """Identifies a subject. A subject has the same label in every run of a model.

    Attributes:
        key: The values of the result's key columns, such as ``("web",)``.
        noun: The word for one work item, such as ``request``. Empty for a series.
        quantity: What the values measure: one of the `DURATIONS`, or another column. Empty if the
            subject's name already describes it.
        unit: The unit of the values.
        has_outcomes: Whether failures are recorded, so that an error rate can be computed.
        title: Its name, if the values of its key are attributes, as in ``jobs{tenant=gold}``.
    """

    key: tuple[Any, ...]
    noun: str = ""
    quantity: str = LATENCY
    unit: str = SECONDS
    has_outcomes: bool = False
    title: str = ""

    @property
    def name(self) -> str:
        """The key as one string."""
        return self.title or " ".join(map(key_text, self.key))

    @property
    def is_untimed(self) -> bool:
        """Whether its work has outcomes but never a latency, like a WebSocket or a k6 check."""
        return self.quantity == LATENCY and self.noun in checks.NOUNS.values()


def key_text(value: object) -> str:
    """Format a group key. Whole numbers are often stored as floats, to allow missing values.

    >>> key_text(502.0), key_text(0.5), key_text("1.0")
    ('502', '0.5', '1.0')
    """
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)


@dataclass(frozen=True)
class Subject:
    """A stream, a group within a stream, or a series.

    Attributes:
        label: Identifies the subject.
        work: Its selected work. Each sample of a series is stored as a successful work item,
            with its timestamp as the start and its value as the latency.
        load_rows: Returns the rows of finished work, with the columns `start`, `time`, `duration`,
            `outcome` and others such as `operation`. This is slow for a large recording.
        whole: `all_work`, if it differs from `work`.
        stream: The stream of a recording, unless the subject was built from rows.
    """

    label: Label
    work: Items = field(repr=False)
    load_rows: Callable[[], pl.DataFrame] = field(repr=False)
    whole: Items | None = field(default=None, repr=False)
    stream: Stream | None = field(default=None, repr=False)

    @property
    def all_work(self) -> Items:
        """The work of the whole run with its true ends, as `measure` takes it."""
        return self.work if self.whole is None else self.whole

    @property
    def whole_name(self) -> Any:
        """The first value of its key, or the name of the stream that it is a part of."""
        return self.stream.whole_name if self.stream else self.label.key[0]

    @property
    def times(self) -> Numbers:
        """The start time of each success, or the time of each sample, in ascending order."""
        return np.asarray(self.work.start[self.work.has_latency])

    @property
    def values(self) -> Numbers:
        """The latency of each success, or the value of each sample."""
        return self.work.latencies

    def between(self, horizon: tuple[float, float], start: float, end: float) -> Subject:
        """Return the part that started in an interval."""
        work = started_in(self.work, horizon, start, end)
        if len(work) == len(self.work):
            return self
        first, last = work.start.min(initial=np.inf), work.start.max(initial=-np.inf)
        is_inside = pl.col("start").is_between(first - ROUNDING, last + ROUNDING)
        return replace(
            self,
            work=work,
            load_rows=lambda: self.load_rows().filter(is_inside),
            whole=self.all_work,
        )


def of_stream(stream: Stream) -> Subject:
    """Return a whole stream of a recording, including its unfinished work."""
    has_outcomes = work_named(stream.recording, stream.kind.name).has_outcomes
    label = Label((stream.name,), stream.noun, stream.kind.quantity, has_outcomes=has_outcomes)
    work = stream.items
    if stream.kind in OBSERVED:  # nothing fails there, so stuck work is merely in flight
        work = work.with_state(work.is_lost, State.IN_FLIGHT)
    if stream.kind == LEADERLESS:
        is_overdue = work.is_in(State.IN_FLIGHT) & is_long(work.elapsed, work.latencies)
        work = work.with_state(is_overdue, State.OVERDUE)
    return Subject(label, work, lambda: stream.ended, stream=stream)


def of_parts(stream: Stream, by: Sequence[str]) -> list[Subject]:
    """Return the parts of a stream, with the values of some attributes appended to its key."""
    found = []
    for part in stream.split_by(by):
        subject, values = of_stream(part), dict(part.where)
        key = stream.name, *(values[name] for name in by)
        found.append(replace(subject, label=subject.label._replace(key=key, title=part.name)))
    return found


def copies_among(found: Sequence[Subject]) -> frozenset[Label]:
    """Return the queues whose messages are exactly the journeys of one client."""
    journeys: dict[tuple[Any, ...], list[Items]] = {}  # there may be a thousand tenants
    for one in found:
        if one.label.noun == JOURNEYS.noun and one.stream:
            journeys.setdefault((len(one.work), *one.label.key[1:]), []).append(one.work)
    copies = {
        one.label
        for one in found
        if one.label.noun == MESSAGES.noun
        for other in journeys.get((len(one.work), *one.label.key[1:]), ())
        if np.array_equal(one.work.is_failed, other.is_failed)
        if np.allclose(one.work.duration, other.duration, rtol=0, atol=1e-6, equal_nan=True)
    }
    # A queue that is shown for some tenants must be shown for all.
    shown = {one.label.key[0] for one in found if one.label not in copies}
    return frozenset(label for label in copies if label.key[0] not in shown)


def of_rows(
    rows: pl.DataFrame,
    column: str,
    by: Sequence[str],
    label: Label,
    *,
    may_lack_outcomes: bool = False,
) -> list[Subject]:
    """Return a subject for each group of `rows`, appending the group's key to `label.key`.

    `rows` must have `start` and `time` columns in seconds. With `may_lack_outcomes`, rows that
    `are_unsure` give bounds, and a group that `lacks_outcomes` has no error rate.

    Raises:
        ValueError: The `outcome` column contains unknown values but no ``ok``.
    """
    if label.has_outcomes:
        _require_known_outcomes(rows["outcome"].cast(pl.String))
    groups = rows.partition_by(by, as_dict=True, maintain_order=True) if by else {(): rows}
    may_be_unsure = may_lack_outcomes and label.has_outcomes
    if may_be_unsure and lacks_outcomes(rows):
        label, may_be_unsure = label._replace(has_outcomes=False), False
    found = []
    for key, group in groups.items():
        own = label._replace(key=(*label.key, *key))
        subject = _of_group(group, column, own, may_be_unsure=may_be_unsure)
        if may_be_unsure and lacks_outcomes(group):  # it still gives a total its bounds
            subject = replace(subject, label=own._replace(has_outcomes=False))
        found.append(subject)
    return found


def _of_group(rows: pl.DataFrame, column: str, label: Label, *, may_be_unsure: bool) -> Subject:
    # Even if the error rate is unknown, latency excludes the failures that are known.
    outcome = pl.col("outcome").cast(pl.String) if "outcome" in rows.columns else pl.lit("ok")
    if not label.has_outcomes:
        outcome = outcome.fill_null("ok")
    is_unsure = None
    if may_be_unsure and (unsure := are_unsure(rows)).any():
        outcome = pl.when(unsure).then(pl.lit("ok")).otherwise(outcome)
        starts = rows["start"].fill_null(rows["time"]).cast(pl.Float64).to_numpy()
        is_unsure = unsure.to_numpy()[starts.argsort(kind="stable")]
    rows = rows.with_columns(
        pl.col("start").fill_null(pl.col("time")).cast(pl.Float64),
        duration=pl.col(column).cast(pl.Float64),
        outcome=outcome,
    )
    timings = rows.select("start", "time", "duration", "outcome").sort("start", maintain_order=True)
    values, outcomes = timings["duration"].to_numpy(), timings["outcome"]
    is_failed = (outcomes != "ok").fill_null(value=False).to_numpy()
    work = Items.finished(timings["start"].to_numpy(), values, is_failed)
    # `Recording.work` lists an item without an outcome only if that outcome is unknown.
    unknown = State.DRAINING if has_followed_work(rows) else State.IN_FLIGHT
    work = work.with_state(outcomes.is_null().to_numpy(), unknown)
    work = replace(work, has_outcomes=label.has_outcomes, shows_unfinished=outcomes.has_nulls())
    work = replace(work, is_unsure=is_unsure)
    # A value such as `wait` or `bytes` does not say when its work ended, which throughput needs.
    elapsed = (timings["time"] - timings["start"]).fill_null(0).to_numpy()
    elapsed = np.where(work.is_open, work.elapsed, elapsed)
    is_kept = np.isfinite(values) | is_failed | label.has_outcomes
    whole = None
    if label.noun and not np.allclose(elapsed, work.elapsed, rtol=0, atol=ROUNDING):
        whole = replace(work, elapsed=elapsed.round(DECIMALS), final=work.duration)[is_kept]
    return Subject(label, work if label.has_outcomes else work[is_kept], lambda: rows, whole)


def _require_known_outcomes(outcomes: pl.Series) -> None:
    found = set(outcomes.drop_nulls().unique())
    if "ok" not in found and (unknown := sorted(found - set(OUTCOMES))):
        raise ValueError(
            f"Column 'outcome' contains {first_few(map(repr, unknown), 3)}, but no 'ok'. Mark "
            "successes with 'ok', or drop the column."
        )
