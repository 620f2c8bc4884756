"""Some requests of a recording, or a period of it, as a recording of their own."""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Final, cast
from weakref import WeakKeyDictionary

import msgspec
import polars as pl

from foundation_lab.recording.manifest.declared_failures import renumbered
from foundation_lab.recording.manifest.schema import SAMPLE, Facts
from foundation_lab.recording.reprs import sample_text
from foundation_lab.recording.sessions.table import starts_of_sessions
from foundation_lab.recording.storage.parts import stamped
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.traces.trees import Numbers

_REPLICA: Final = "foundation.replica.started"
_REQUEST: Final = "foundation.request.finished"
_STATE_OF_BREAKER: Final = "foundation.circuit_breaker.state_change"

LONGEST_TRACE: Final = 300
"""The seconds after a period in which the remaining calls of its requests are looked for."""

_GOLDEN: Final = 0.6180339887498949
"""Its multiples spread evenly, so a sample is in step with no periodic pattern of requests."""

_WHOLE_RUNS: Final[WeakKeyDictionary[Events, Events]] = WeakKeyDictionary()


def excerpt(
    recording: AnyRun, correlation_ids: pl.Series, sequences: pl.Series | None = None
) -> AnyRun:
    """Return the events with these correlation ids, numbered from 0; other causes become null.

    The starts of replicas are kept, too: they say which service a replica belongs to. So
    are the imported events in `sequences`, which may have no id.
    """
    if (rows := recording._in_memory) is not None:
        spine = rows.events_of(correlation_ids, _REPLICA)
    else:
        wanted = pl.col("correlation_id").is_in(correlation_ids.implode())
        if _REPLICA in recording.counts:
            wanted |= pl.col("event") == _REPLICA
        if sequences is not None:
            wanted |= pl.col("sequence").is_in(sequences.implode())
        spine = recording.lazy().filter(wanted).collect(engine="streaming").rechunk()
    return type(recording)([_Excerpt(recording, spine)], _of_a_part(recording.facts, spine))


def of_events(recording: AnyRun, sequences: Numbers) -> AnyRun:
    """Return some events as `excerpt` does, given their numbers in ascending order."""
    if (rows := recording._in_memory) is not None:
        spine = rows.spine(rows=sequences)
    else:
        is_wanted = pl.col("sequence").is_in(pl.Series(sequences).implode())
        spine = recording.lazy().filter(is_wanted).collect(engine="streaming").rechunk()
    return type(recording)([_Excerpt(recording, spine)], _of_a_part(recording.facts, spine))


def sequences_in_whole(part: Events) -> pl.Series:
    """Return the `sequence` that each event of an `excerpt` has in the whole recording."""
    (rows,) = part._parts
    return cast("_Excerpt", rows)._kept


def is_in_sample(number: pl.Expr, share: float) -> pl.Expr:
    """Return whether the row with a number belongs to an evenly spread share of all rows."""
    return number * _GOLDEN % 1 < share


def between(recording: AnyRun, start: float, end: float, share: float = 1) -> AnyRun:
    """Return the events of a period of an import, with a share of its requests."""
    time, trace, event = pl.col("time"), pl.col("correlation_id"), pl.col("event")
    sequence = pl.col("sequence")
    near = recording.lazy().filter(time.is_between(start, end + LONGEST_TRACE))
    begins_inside = (time - pl.col("duration").fill_null(0)).is_between(start, end, closed="left")
    is_chosen = begins_inside & is_in_sample(sequence, share)
    requests = near.filter(event == _REQUEST, trace.is_not_null())
    chosen = requests.filter(is_chosen).select(trace).collect(engine="streaming").to_series()
    wanted = pl.when(trace.is_null()).then(is_chosen).otherwise(trace.is_in(chosen.implode()))
    if share == 1:  # events such as log records may have the id of a trace that is not recorded
        others = requests.filter(~is_chosen).select(trace).collect(engine="streaming").to_series()
        wanted |= begins_inside & ~trace.is_in(others.implode())
        # A session may begin long after its request, as behind a queue. Its own start counts.
        is_of_request = trace.is_in(pl.concat([chosen, others]).implode())
        of_sessions = starts_of_sessions(recording)
        of_own = of_sessions.filter(pl.col("start").is_between(start, end, closed="left"))
        wanted = (
            pl.when(event == _STATE_OF_BREAKER)  # it concerns all calls, whichever caused it
            .then(begins_inside)
            .when(is_of_request & sequence.is_in(of_sessions["sequence"].implode()))
            .then(sequence.is_in(of_own["sequence"].implode()))
            .otherwise(wanted)
        )
    rows = near.filter(wanted | ((event == SAMPLE) & begins_inside))
    spine = rows.collect(engine="streaming").sort("sequence")
    return with_events(recording, spine, start, end, share)


def with_events(
    recording: AnyRun, spine: pl.DataFrame, start: float, end: float, share: float = 1
) -> AnyRun:
    """Return some rows of `Recording.events` as the recording of a period."""
    if _REPLICA in recording.counts:
        earlier = recording.lazy().filter(pl.col("time") < start, event=_REPLICA)
        spine = pl.concat([earlier.collect(engine="streaming"), spine])
        spine = spine.unique("sequence").sort("sequence")
    rate = (recording.facts.sample_rate or 1) * share
    only = f"only {recording.clock.period(start, end, date=True)}"
    facts = msgspec.structs.replace(
        _of_a_part(recording.facts, spine),
        since=start,
        until=end,
        scenario=None,  # it would not give these events again
        sample_rate=rate if rate < 1 else None,
    )
    sample = f"; counts and rates are those of {sample_text(facts)}" if rate < 1 else ""
    facts = msgspec.structs.replace(
        facts, notes=(*facts.doubts, only + sample, *facts.unknown_outcomes)
    )
    part = type(recording)([_Excerpt(recording, spine)] if len(spine) else [], facts)
    if not recording.facts.files or _STATE_OF_BREAKER in recording.counts:
        _WHOLE_RUNS[part] = whole_run(recording)
    return part


def whole_run(recording: Events) -> Events:
    """Return the simulated run of which a recording is a period; otherwise the recording."""
    return _WHOLE_RUNS.get(recording, recording)


def copy_of(recording: AnyRun) -> AnyRun:
    """Return a shallow copy, which is a period of the same run if the original is one."""
    duplicate = copy(recording)
    if recording in _WHOLE_RUNS:
        _WHOLE_RUNS[duplicate] = _WHOLE_RUNS[recording]
    return duplicate


def _of_a_part(facts: Facts, spine: pl.DataFrame) -> Facts:
    resources = tuple(each.without_spans() for each in facts.resources)
    failures = renumbered(facts.failures, spine["sequence"])
    if (own := facts.own_failures) and own.decided:
        facts = msgspec.structs.replace(facts, own_failures=renumbered(own, spine["sequence"]))
    return msgspec.structs.replace(
        facts, resources=resources, open_calls=None, objectives=(), failures=failures
    )


class _Excerpt:
    """A `Part` with some rows of a recording; each table is read on its first use."""

    def __init__(self, whole: Events, spine: pl.DataFrame) -> None:
        self._whole = whole
        self._kept = spine["sequence"]
        self._spine = spine.with_columns(self._new(spine["cause"]), sequence=pl.int_range(pl.len()))
        self._read: dict[str, pl.DataFrame] = {}
        tables = whole.tables
        self.tables = {
            name: msgspec.structs.replace(tables[name], rows=rows)
            for name, rows in spine["event"].value_counts().iter_rows()
        }

    def spine(self) -> pl.LazyFrame:
        return self._spine.lazy()

    def schema(self, name: str) -> pl.Schema:
        return self._whole._as_stored(name).schema(name)

    def table(self, name: str) -> pl.LazyFrame:
        if name not in self._read:
            is_own = self._spine["event"] == name
            old, new = self._kept.filter(is_own), self._spine["sequence"].filter(is_own)
            rows = self._rows(name, old).with_columns(new)
            if self._whole.facts.files and "parent" in rows:
                rows = rows.with_columns(self._new(rows["parent"]))
            self._read[name] = rows
        return self._read[name].lazy()

    def _rows(self, name: str, sequences: pl.Series) -> pl.DataFrame:
        whole = self._whole._as_stored(name)
        if whole._in_memory is not None:  # the recorder's columns are converted in batches
            batches = whole.batches(StoredName(name), self.schema(name).names())
            return pl.concat(_rows_of(batch, sequences) for batch in batches)
        sequence = pl.col("sequence")
        near = whole.lazy_table(name).filter(sequence.is_between(sequences[0], sequences[-1]))
        return near.filter(sequence.is_in(sequences.implode())).collect(engine="streaming")

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        return stamped(self.table(name), self.spine().filter(event=name), columns)

    def _new(self, old: pl.Series) -> pl.Series:
        """Return the new numbers of events; null for those that were left out."""
        kept, wanted = self._kept.to_numpy(), old.fill_null(-1).to_numpy()
        places = kept[:-1].searchsorted(wanted)
        return pl.Series(old.name, places).set(pl.Series(kept[places] != wanted), None)


def _rows_of(batch: pl.DataFrame, sequences: pl.Series) -> pl.DataFrame:
    """Return the rows of a table's batch that are among these events of the table."""
    own = batch["sequence"].to_numpy()
    inside = sequences.filter(sequences.is_between(own[0], own[-1]))
    return batch[own.searchsorted(inside.to_numpy())]
