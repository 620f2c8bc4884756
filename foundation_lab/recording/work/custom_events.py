"""Treats the user's custom events as work if they have a duration.

An event counts as work if its `duration` field is numeric and it is not part of a call. The three
events of a span form a single kind of work, named after the span.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.calls.table import IMPORTED
from foundation_lab.recording.manifest.declared_failures import verdicts_on, with_outcomes
from foundation_lab.recording.work import checks
from foundation_lab.recording.work.rows import CORE, TIME_UNIT
from foundation_lab.tables.roles.statuses import (
    describe_endings,
    means_failure,
    of_word,
    suggests_failure,
)
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.telemetry.context import ABANDONED_FOR, OUTCOME_OF_EXCEPTION
from foundation_lab.telemetry.event import NAMESPACE, SUBJECT_FIELDS
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.model_time import SECONDS_IN

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

    from foundation_lab.recording.events import Events

_TAKEN: Final = ("start", "outcome", "error", "work", TIME_UNIT)
"""Fields with these names get the prefix ``event.``, to avoid clashing with the work columns."""


class OwnWork(NamedTuple):
    """The event names for one kind of work. Only spans have `failure` and `start`."""

    end: str
    failure: str | None = None
    start: str | None = None


def is_own(event: str) -> bool:
    """Return whether an event is user-defined: neither built in nor an imported call."""
    return not event.startswith(f"{NAMESPACE}.") and event not in IMPORTED


def own_work_among(
    counts: Mapping[str, int], timed: Collection[str], of_spans: Collection[str] = ()
) -> dict[str, OwnWork]:
    """Return the kinds of work by name, the most frequent first.

    Args:
        counts: The number of all events by name.
        timed: The own events that have a duration.
        of_spans: The own events that have a `span_id`; they show spans of which none has ended.

    Examples:
        >>> counts = {"shop.sold": 9, "shop.pack.start": 3, "shop.pack.stop": 2}
        >>> list(own_work_among(counts, ["shop.pack.stop", "shop.sold"]))
        ['shop.sold', 'shop.pack']
    """
    found = {}
    for event in sorted(timed, key=lambda name: (-counts[name], name)):
        span, _, ending = event.rpartition(".")
        if ending in {"stop", "exception"} and f"{span}.start" in counts:
            found[span] = OwnWork(f"{span}.stop", f"{span}.exception", f"{span}.start")
        else:
            found[event] = OwnWork(event)
    for event in sorted(of_spans):
        span, _, ending = event.rpartition(".")
        has_ends = f"{span}.stop" in counts or f"{span}.exception" in counts
        if ending == "start" and not has_ends:
            found.setdefault(span, OwnWork(f"{span}.stop", f"{span}.exception", event))
    return found


@once_per_recording
def own_work_of(recording: Events) -> dict[str, OwnWork]:
    """Return the kinds of work among the custom events in a recording."""
    schemas = {
        name: recording.schema(name)
        for name, table in recording.tables.items()
        if is_own(name) and table.call_part is None
    }
    timed = [name for name, each in schemas.items() if each.get("duration", pl.Null()).is_numeric()]
    of_spans = [name for name, each in schemas.items() if "span_id" in each]
    found = own_work_among(recording.counts, timed, of_spans)
    if not recording.facts.is_of_application:
        return found
    return dict(sorted(found.items(), key=lambda item: is_nested(recording, item[1])))


@once_per_recording
def outermost_work(recording: Events) -> list[str]:
    """Return the work that a real application's users wait for: everything except nested spans."""
    every = own_work_of(recording) if recording.facts.is_of_application else {}
    return [name for name, work in every.items() if not is_nested(recording, work)]


def is_nested(recording: Events, work: OwnWork) -> bool:
    """Return whether most spans of a name are inside other spans."""
    if work.start is None or "parent_span_id" not in recording.schema(work.start):
        return False
    parents = recording.frame(StoredName(work.start), ["parent_span_id"]).to_series()
    return parents.count() > parents.null_count()


def states_outcomes(recording: Events, work: OwnWork) -> bool:
    """Return whether the events distinguish successes from failures."""
    if work.failure is not None:
        return True
    events = recording.frame(StoredName(work.end))
    is_declared = verdicts_on(recording.facts.failures, events["sequence"]).count() > 0
    is_stated = bool(outcomes_by_word(words_in(events, "outcome")))
    return is_declared or is_stated or events.schema.get("error") == pl.String


def are_outcomes(values: Collection[str]) -> bool:
    """Return whether an `outcome` field has any standard value, which identifies its successes.

    >>> are_outcomes({"ok", "sold out"}), are_outcomes({"timeout"}), are_outcomes({"won", "lost"})
    (True, True, False)
    """
    return not set(values).isdisjoint(OUTCOMES)


def outcomes_by_word(words: Collection[str]) -> dict[str, str]:
    """Return the outcome for each value of an `outcome` field that has a meaning.

    >>> outcomes_by_word(["ok", "Success", "sold out"])
    {'ok': 'ok', 'Success': 'ok', 'sold out': 'error'}
    >>> outcomes_by_word(["done", "failed"]), outcomes_by_word(["completed", "skipped"])
    ({'failed': 'error'}, {})
    """
    known = words if are_outcomes(words) else list(filter(of_word, words))
    # Successes beside unknown words alone would claim an error rate of 0.
    if len(known) < len(words) and not (describe_endings(words) and any(map(means_failure, words))):
        return {}
    return {
        word: word if word in OUTCOMES else "ok" if of_word(word) == "ok" else "error"
        for word in known
    }


def successes_among_errors(errors: Iterable[str]) -> list[str]:
    """Return the errors of spans that are in fact successes.

    A span records any nonstandard outcome, such as ``success``, as an error of that name.
    """
    return [error for error in errors if of_word(error) == "ok"]


def own_ends(recording: Events, work: OwnWork) -> pl.DataFrame:
    """Return a row with an `outcome` for every event that ends the work, timed or not."""
    counts, is_span = recording.counts, work.start is not None
    frames = [_ended(recording, work.end, is_span=is_span)] if work.end in counts else []
    if work.failure is not None and work.failure in counts:
        frames.append(_failed_spans(recording, work.failure))
    if not frames:
        return pl.DataFrame(schema={"span_id": pl.String})
    return with_outcomes(pl.concat(frames, how="diagonal_relaxed"), recording.facts.failures)


def meaning_of(word: str, others: Collection[str]) -> str:
    """Return the outcome that a span's word stands for, given the words of the other spans."""
    words = {*others, word}
    meanings = outcomes_by_word(words)
    has_meaning = word in OUTCOMES or are_outcomes(words) or of_word(word)
    return meanings.get(word, "ok") if has_meaning else "ok"


def own_rows(recording: Events, work: OwnWork) -> pl.DataFrame:
    """Return the finished work with the fields of its events, and the spans still in flight."""
    rows = _without_untimed(recording, work, own_ends(recording, work))
    if work.start is None or "span_id" not in rows.columns:
        return rows
    rows = rows.drop(ABANDONED_FOR, strict=False)
    started = _renamed(recording.frame(StoredName(work.start))).drop(
        "sequence", "duration", strict=False
    )
    if "span_id" not in started.columns:
        return rows
    still_open = started.join(rows, on="span_id", how="anti", maintain_order="left")
    return pl.concat([rows, still_open.rename({"time": "start"})], how="diagonal_relaxed")


# -- Private ---------------------------------------------------------------------------------------


def _ended(recording: Events, event: str, *, is_span: bool = False) -> pl.DataFrame:
    events = recording.frame(StoredName(event))
    unit = recording.tables[event].units.get("duration", "s")
    duration = pl.col("duration").cast(pl.Float64) * SECONDS_IN.get(unit, 1.0)
    has_errors = events.schema.get("error") == pl.String
    error = pl.col("event.error").replace("", None) if has_errors else pl.lit(None, pl.String)
    outcome = pl.when(error.is_null()).then(pl.lit("ok")).otherwise(pl.lit("error"))
    used = ["event.error"] if has_errors else []
    if meanings := outcomes_by_word(words_in(events, "outcome")):
        # A timeout without a duration does not show that ``hit`` and ``miss`` are errors.
        is_conventional = are_outcomes(words_in(events.drop_nulls("duration"), "outcome"))
        meanings = {
            word: each for word, each in meanings.items() if is_conventional or of_word(word)
        }
        stated = pl.col("event.outcome")
        is_standard = stated.is_in(OUTCOMES)
        others = [word for word in meanings if meanings[word] != "ok" and word not in OUTCOMES]
        # Without a duration, a word such as ``started`` reports progress.
        has_ended = duration.is_not_null() | stated.is_in(list(filter(suggests_failure, others)))
        is_other = stated.is_in(others) & has_ended
        outcome = (
            pl.when(is_standard)
            .then(stated)
            .when(is_other)
            .then(pl.lit("error"))
            .otherwise(outcome)
        )
        error = pl.coalesce(error, pl.when(is_other).then(stated))
        used += ["event.outcome"] if is_conventional else []
    if is_span and (successes := successes_among_errors(words_in(events, "error"))):
        is_success = error.is_in(successes) & (outcome == "error")
        outcome = pl.when(is_success).then(pl.lit("ok")).otherwise(outcome)
        error = pl.when(is_success).then(None).otherwise(error)
    start = pl.col("time") - duration.fill_null(0)
    rows = _renamed(events).with_columns(
        duration=duration, start=start, outcome=outcome, error=error
    )
    return rows.drop(used)


def _without_untimed(recording: Events, work: OwnWork, ends: pl.DataFrame) -> pl.DataFrame:
    """Drop the events without a duration, unless the error rate needs them.

    Work that timed out often has no duration. If any such event is a failure, those that are
    explicit successes count as well.
    """
    if ends.is_empty() or not ends["duration"].has_nulls() or work.end in checks.NOUNS:
        return ends
    is_timed, has_failed = ends["duration"].is_not_null(), ends["outcome"] != "ok"
    if not (has_failed & ~is_timed).any():
        return ends.filter(is_timed)
    is_explicit = verdicts_on(recording.facts.failures, ends["sequence"]).is_not_null()
    events = recording.frame(StoredName(work.end))
    if words := list(filter(of_word, outcomes_by_word(words_in(events, "outcome")))):
        stated = events.filter(pl.col("outcome").is_in(words))["sequence"]
        is_explicit |= ends["sequence"].is_in(stated.implode())
    return ends.filter(is_timed | has_failed | is_explicit)


def _failed_spans(recording: Events, event: str) -> pl.DataFrame:
    """Return the spans that ended with an exception, whose type is in the `kind` field."""
    rows = _ended(recording, event)
    if rows.schema.get("kind") != pl.String:
        return rows.with_columns(outcome=pl.lit("error"))
    outcome = pl.col("kind").replace_strict(OUTCOME_OF_EXCEPTION, default="error")
    return rows.with_columns(outcome=outcome, error="kind").drop("kind")


def _renamed(events: pl.DataFrame) -> pl.DataFrame:
    """Rename the fields of events so that they do not clash with the `CORE` columns."""
    subject = next((name for name in SUBJECT_FIELDS if name in events.columns), None)
    service = pl.lit(None) if subject is None else pl.col(subject)
    return (
        events.rename({name: f"event.{name}" for name in _TAKEN if name in events.columns})
        .with_columns(service=service.cast(CORE["service"]))
        .drop("node", "process", "cause")
    )


def words_in(events: pl.DataFrame, field: str) -> list[str]:
    """Return the distinct values of a field, if it is text."""
    is_text = events.schema.get(field) == pl.String
    return events[field].drop_nulls().unique().to_list() if is_text else []
