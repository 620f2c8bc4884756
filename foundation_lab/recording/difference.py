"""Comparison of two recordings."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec
import polars as pl

from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.masking import shown_value
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_DROPPED: Final = "mabeam.coordination.message_dropped"
_IS_UNREAD: Final = pl.col("reason") == "session_over"
"""The first release did not report the messages that were unread at the end of a session."""

_OF_MESSAGES: Final = "foundation.mabeam.coordination.message_"
_SESSIONS_OF_MESSAGES_SINCE: Final = 4
"""Before this revision, the messages of an auction or an election had no `session_id`."""

_FULL_PAUSES_SINCE: Final = 5
_STATE_CHANGE: Final = "foundation.mabeam.agent.state_change"

EARLIER_PAUSES: Final = (
    "an earlier version made this recording, in which a paused agent could keep running"
)

_MOST_COUNTS: Final = 5
"""The number of events whose changed counts a note lists."""

_LINKS: Final = ("cause", "began")
"""Columns with sequence numbers, which added events shift; some causes were changed, too."""

_ROUNDING: Final = 1e-9
"""By how much rounding may change a number in a run; time is exact to the nanosecond."""

_LAST_BITS: Final = 1e-14
"""The same for large numbers, as a share. Systems differ by 1e-16 in ``log``; sums add that up."""

_PLACE: Final = "#place"
_SPINE: Final = ("event", "time", "node", "process", "correlation_id", "cause")


class Difference(msgspec.Struct, frozen=True):
    """The first event in which two recordings differ.

    Attributes:
        sequence: The sequence number of the event; that in the first recording, if it has it.
        left: All fields of the event in the first recording; ``None`` if it has fewer events.
        right: All fields of the event in the second recording; ``None`` if it has fewer events.
        fields: The names of the fields that differ.
    """

    sequence: int
    left: dict[str, Any] | None
    right: dict[str, Any] | None
    fields: tuple[str, ...]

    def __str__(self) -> str:
        if self.left is None or self.right is None:
            longer = "second" if self.left is None else "first"
            event = self.right if self.left is None else self.left
            name = event["event"] if event else "?"
            return f"event {self.sequence} ({name}) exists in the {longer} recording only"
        lines = [
            f"event {self.sequence} ({self.left['event']}) at t={self.left['time']:g} differs:"
        ]
        left, right = shown_value(None, self.left), shown_value(None, self.right)
        lines += [f"  {name}: {left.get(name)!r} != {right.get(name)!r}" for name in self.fields]
        return "\n".join(lines)


def first_difference(left: Events, right: Events) -> Difference | None:
    """Return the first event that differs between two recordings, or ``None``.

    The own fields of events with wall-clock data are not compared. If an earlier version made one
    of the recordings, neither are causes, nor the events and fields that were added since.

    Examples:
        >>> from foundation_lab import lab
        >>> one, other = (lab.run("first_run", until=1, seed=seed) for seed in (1, 2))
        >>> first_difference(one, one) is None, "time" in first_difference(one, other).fields
        (True, True)
    """
    return _first_difference(left, right, tolerance=0)


def _first_difference(left: Events, right: Events, tolerance: float) -> Difference | None:
    if left.digest == right.digest:
        return None
    one, two = _Compared(left, right), _Compared(right, left)
    shared = [name for name in left.counts if name in right.counts]
    candidates = [_first(one.spine, two.spine, tolerance)] + [
        _first(one.table(name), two.table(name), tolerance)
        for name in shared
        if left.tables[name].deterministic
    ]
    place = min((each for each in candidates if each is not None), default=None)
    if place is None:
        return None
    first, second = one.event(place), two.event(place)
    a, b = first or {}, second or {}
    ignored = {"sequence", *one.ignored(a.get("event")), *two.ignored(b.get("event"))}
    differing = [name for name in sorted({*a, *b} - ignored) if a.get(name) != b.get(name)]
    return Difference((a or b)["sequence"], first, second, tuple(differing))


def is_repeat(recorded: Events, fresh: Events) -> bool:
    """Return whether a new run has all events of a recorded one, apart from rounding."""
    if recorded.digest == fresh.digest:
        return True
    difference = _first_difference(recorded, fresh, _ROUNDING)
    return difference is None or (difference.left is None and recorded.facts.status != "complete")


def note_on(recorded: Events, fresh: Events, difference: Difference | None) -> str | None:
    """Return what rounding and versions mean for the comparison of a run with its repetition."""
    of_versions = version_note(recorded, fresh, difference)
    larger = None if difference is None else _first_difference(recorded, fresh, _ROUNDING)
    if difference is None or (larger is not None and larger.sequence == difference.sequence):
        return of_versions
    cause = "as happens when a recording was made on another operating system or processor"
    if larger is None or (larger.left is None and recorded.facts.status != "complete"):
        return f"the runs have the same events, and their numbers differ only by rounding, {cause}"
    note = (
        f"this is only rounding, {cause}; the first larger difference is in event {larger.sequence}"
    )
    return note if of_versions is None else f"{note}; {of_versions}"


def has_earlier_pauses(recording: Events) -> bool:
    """Return whether a run paused an agent as versions up to 0.11.0 did, which no rerun repeats."""
    if recording.facts.events_revision >= _FULL_PAUSES_SINCE:
        return False
    if _STATE_CHANGE not in recording.counts:
        return False
    return recording.frame(StoredName(_STATE_CHANGE))["to"].is_in(["paused", "suspended"]).any()


def version_note(recorded: Events, fresh: Events, difference: Difference | None) -> str | None:
    """Return what a change of version means for the comparison of a run with its repetition."""
    if _is_earlier(recorded, fresh) and recorded.digest != fresh.digest:
        if difference is not None:
            reason = "an earlier version made this recording"
            if has_earlier_pauses(recorded):
                reason = EARLIER_PAUSES
            counts = _changed_counts(recorded, fresh)
            return f"{reason}{counts}; CHANGELOG.md lists the changed results"
        left_out = _left_out(recorded, fresh)
        return f"an earlier version made this recording, so the digests differ; {left_out}"
    old, new = recorded.versions, fresh.versions
    changes = [
        f"{name} {old[name]} to {new[name]}"
        for name in new
        if old.get(name, new[name]) != new[name]
    ]
    return (
        f"versions changed since the run: {', '.join(changes)}" if difference and changes else None
    )


def _is_earlier(recording: Events, than: Events) -> bool:
    """Return whether a run was recorded by a version that emitted fewer events than another's."""
    facts = recording.facts
    return facts.events_revision < than.facts.events_revision and not facts.files


def _added_events(recorded: Events, fresh: Events) -> dict[str, int]:
    """Return the events of a run that the version of `recorded` did not emit, with revisions."""
    classes = {name: catalogue.get(name) for name in fresh.counts if name not in recorded.counts}
    return {
        name: cls.added_in_revision
        for name, cls in classes.items()
        if cls is not None and cls.added_in_revision > recorded.facts.events_revision
    }


def _without_additions(recorded: Events, fresh: Events) -> pl.DataFrame:
    """Return the `events` of a run without those that the version of `recorded` did not emit."""
    is_added = pl.col("event").is_in(list(_added_events(recorded, fresh)))
    if recorded.facts.events_revision == 0:
        old, new = (
            each.frame(StoredName(_DROPPED)).filter(_IS_UNREAD) for each in (recorded, fresh)
        )
        if old.is_empty():
            is_added |= pl.col("sequence").is_in(new["sequence"].implode())
    return fresh.events.filter(~is_added)


def _left_out(recorded: Events, fresh: Events) -> str:
    """Return in words what is not compared, with the added events by revision."""
    by_revision: dict[int, list[str]] = {}
    for name, revision in _added_events(recorded, fresh).items():
        by_revision.setdefault(revision, []).append(name.removeprefix("foundation."))
    lists = [f" ({', '.join(names)})" for _, names in sorted(by_revision.items())]
    first, *later = lists or [""]
    text = f"causes, and events{first} and fields that were added since, were not compared"
    return text + "".join(f", nor were the events of a later release{each}" for each in later)


def _changed_counts(recorded: Events, fresh: Events) -> str:
    """Return in words which compared events a complete run emits more or less often today."""
    if recorded.facts.status != "complete":
        return ""
    then = recorded.counts
    now = dict(_without_additions(recorded, fresh)["event"].value_counts().iter_rows())
    changes = [
        f"{now.get(name, 0):,} {name.removeprefix('foundation.')} instead of {then.get(name, 0):,}"
        for name in sorted({*then, *now})
        if now.get(name, 0) != then.get(name, 0)
    ]
    if len(changes) > _MOST_COUNTS:
        changes[_MOST_COUNTS:] = [f"and {len(changes) - _MOST_COUNTS} other changed counts"]
    return f", and the run now has {', '.join(changes)}" if changes else ""


class _Compared:
    """What is compared of a recording; the column `_PLACE` numbers these events from 0."""

    def __init__(self, recording: Events, other: Events) -> None:
        self._recording, self._other = recording, other
        self._is_later = _is_earlier(other, recording)
        self._of_two_versions = self._is_later or _is_earlier(recording, other)
        events = _without_additions(other, recording) if self._is_later else recording.events
        self._events = events.with_row_index(_PLACE)
        self.spine = self._events.select(_PLACE, *_SPINE).drop(self.ignored(None), strict=False)

    def ignored(self, event: str | None) -> list[str]:
        """Return the columns of an event that are not compared."""
        if not self._of_two_versions:
            return []
        if event is None or event not in self._other.counts or catalogue.get(event) is None:
            return ["cause"]
        own, older = self._recording.schema(event), self._other.schema(event)
        added = [name for name in own if self._is_later and name not in older]
        revision = min(each.facts.events_revision for each in (self._recording, self._other))
        if event.startswith(_OF_MESSAGES) and revision < _SESSIONS_OF_MESSAGES_SINCE:
            added.append("session_id")
        return [*_LINKS, *added]

    def table(self, event: str) -> pl.DataFrame:
        fields = self._recording.lazy_table(event).collect()
        places = self._events.filter(event=event).select("sequence", _PLACE)
        compared = fields.join(places, on="sequence", maintain_order="left")
        return compared.drop("sequence", *self.ignored(event), strict=False)

    def event(self, place: int) -> dict[str, Any] | None:
        if place >= len(self._events):
            return None
        stamp = self._events.drop(_PLACE).row(place, named=True)
        fields = self._recording.frame(StoredName(stamp["event"])).filter(
            sequence=stamp["sequence"]
        )
        return {**stamp, **fields.row(0, named=True)}


def _first(one: pl.DataFrame, two: pl.DataFrame, tolerance: float) -> int | None:
    """Return the first place at which two frames differ; a missing column counts as nulls."""
    rows = min(one.height, two.height)
    found = [frame[_PLACE][rows] for frame in (one, two) if frame.height > rows]
    for name in {*one.columns, *two.columns}:
        a, b = (
            frame[name] if name in frame else pl.Series([None] * rows)
            for frame in (one.head(rows), two.head(rows))
        )
        unequal = a.ne_missing(b) if a.dtype == b.dtype else a.is_not_null() | b.is_not_null()
        if tolerance and a.dtype == b.dtype and a.dtype.is_float():
            is_close = (a - b).abs() - a.abs() * _LAST_BITS <= tolerance
            unequal &= ~is_close.fill_null(value=False)
        for row in unequal.arg_true().head(1):
            found += [one[_PLACE][row], two[_PLACE][row]]
    return min(found, default=None)
