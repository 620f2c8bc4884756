"""The requests that reached a recorded system from outside, with their visits to its services."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
import polars as pl

from foundation_lab.errors import InvalidRecording, UnknownName
from foundation_lab.formats.reading import read
from foundation_lab.output.ownership import MANIFEST
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.traces.requests import NANO, Request, Traces, traces_of
from foundation_lab.scenario.sections.base.coarse_times import spread_of
from foundation_lab.telemetry import events
from foundation_lab.telemetry.pattern import StoredName

_WITH_KEYS: Final = (
    "queue.published", "rate_limiter.denied", "rate_limiter.allowed", "cache.miss", "cache.hit",
)  # fmt: skip
"""The events that show the key of a simulated request; later ones are more reliable."""


class Arrival(msgspec.Struct, gc=False):
    """A request from outside; its retries are visits, not further arrivals.

    Attributes:
        time: Seconds since the start of the recording.
        client: The client that sent it.
        key: Its key.
        target: The first ``service.endpoint`` that it reached, named as in a learned model.
        row: Its position among all requests to the target.
        visits: Each visited service with the service time, if that is known.
    """

    time: float
    client: str | None
    key: str | None
    target: str | None = None
    row: int | None = None
    visits: list[tuple[str, float | None]] = []


class Recorded(NamedTuple):
    """The requests of a recording.

    Attributes:
        recording: The recording.
        arrivals: Its arrivals, in order.
        originals: The recorded names of renamed services.
        remarks: What was changed in the recorded times.
    """

    recording: Recording
    arrivals: list[Arrival]
    originals: dict[str, str]
    remarks: list[str]


def recorded_in(path: Path, key: str | None, *, spread: bool = True) -> Recorded:
    """Return the arrivals in the folder of a recording or in a file of telemetry.

    Raises:
        ValueError: There is no recording with calls, or no field or attribute `key`.
    """
    status = (path / MANIFEST if (path / MANIFEST).exists() else path).stat()
    version = status.st_ino, status.st_mtime_ns, status.st_size
    return _recorded(path.resolve(), key, version, spread=spread)


@lru_cache(maxsize=1)  # a sweep loads the scenario once for each setting
def _recorded(path: Path, key: str | None, _version: object, *, spread: bool) -> Recorded:
    recording = Recording.load(path) if path.is_dir() else read(path)
    if recording.calls.is_empty():
        raise ValueError(
            "The recording contains no requests. Use traces, a request log or a simulation run."
        )
    traces = Traces([], {}, [])
    with suppress(InvalidRecording):  # a log without durations still has arrivals
        traces = traces_of(recording, whole=True)
    is_simulated = (
        not recording.facts.files and events.request.Started.event_name in recording.counts
    )
    arrivals, of_call = (_simulated if is_simulated else _imported)(recording)
    offsets, remarks = _offsets(recording.calls) if spread and recording.facts.files else ({}, [])
    for sequence, offset in offsets.items():
        of_call[sequence].time += offset
    keys = {} if key is None else _keys(recording, key)
    served = dict(recording.frame(events.backend.Served, ["sequence", "service_time"]).iter_rows())
    waited = recording.frame(events.backend.Abandoned).filter(stage="waiting")["sequence"]
    unserved, rows = set(waited), Counter[str]()
    for request in traces.requests:
        rows[request.target] += 1
        if (arrival := of_call.get(request.sequence)) is None:
            continue
        if arrival.target is None and request.is_root:
            arrival.target, arrival.row = request.target, rows[request.target] - 1
        if request.outcome != "rejected" and request.sequence not in unserved:
            arrival.visits.append((request.service, _seconds(request, served)))
    # A call whose parent span is missing, but whose caller was found, is not an arrival.
    arrivals = [each for each in arrivals if is_simulated or each.target or not each.visits]
    for sequence, text in keys.items():  # the outermost call ends last, and decides
        if sequence in of_call:
            of_call[sequence].key = text
    arrivals.sort(key=lambda each: each.time)
    return Recorded(recording, arrivals, traces.originals, remarks)


def _simulated(recording: Recording) -> tuple[list[Arrival], dict[int, Arrival]]:
    """Return the arrivals, and the arrival that each call belongs to."""
    keys: dict[str, str] = {}
    for event in _WITH_KEYS:
        keys |= recording.frame(StoredName(event), ["correlation_id", "key"]).reverse().iter_rows()
    started = recording.frame(events.request.Started, ["correlation_id", "time", "client"])
    begin = recording.horizon[0]
    arrivals = [
        Arrival(time - begin, client, keys.get(name)) for name, time, client in started.iter_rows()
    ]
    named = dict(zip(started["correlation_id"], arrivals, strict=True))
    calls = recording.calls
    # The endpoint of an unfinished request is unknown: only its inner calls have ended.
    ended = calls.join(calls.filter(kind="client"), on="correlation_id", how="semi")
    pairs = ended.select("sequence", "correlation_id").iter_rows()
    return arrivals, {sequence: named[name] for sequence, name in pairs if name in named}


def _imported(recording: Recording) -> tuple[list[Arrival], dict[int, Arrival]]:
    """As `_simulated`; an arrival is a call without a parent."""
    calls = recording.calls
    begin, known = min(recording.horizon[0], *calls["start"].bottom_k(1)), set(calls["sequence"])
    of_call: dict[int, Arrival] = {}
    inside: dict[int, list[int]] = {}
    for call, parent, start, client in calls["sequence", "parent", "start", "client"].iter_rows():
        if parent in known:
            inside.setdefault(parent, []).append(call)
        else:
            of_call[call] = Arrival(start - begin, client, None)
    arrivals, waiting = list(of_call.values()), list(of_call)
    while waiting:
        inner = inside.get(call := waiting.pop(), [])
        of_call |= dict.fromkeys(inner, of_call[call])
        waiting += inner
    return arrivals, of_call


def _offsets(calls: pl.DataFrame) -> tuple[dict[int, float], list[str]]:
    """Return the seconds to add to calls without a parent if a clock is coarse, and remarks."""
    has_parent = pl.col("parent").is_in(calls["sequence"].implode()).fill_null(value=False)
    roots = calls.filter(~has_parent)
    offsets, remarks = _offsets_of_one_clock(roots)
    if not offsets:  # only the logs of some services may be coarse
        for own in roots.partition_by("service"):
            found, more = _offsets_of_one_clock(own)
            offsets |= found
            remarks += [each for each in more if each not in remarks]
    return offsets, remarks


def _offsets_of_one_clock(roots: pl.DataFrame) -> tuple[dict[int, float], list[str]]:
    # A log states either the start or the end. The other one has the digits of the duration.
    spreads = [spread_of(roots[column].to_numpy()) for column in ("start", "time")]
    coarsest = max(filter(None, spreads), key=lambda each: each.tick, default=None)
    if coarsest is None:
        return {}, []
    return dict(zip(roots["sequence"], coarsest.offsets.tolist(), strict=True)), [coarsest.text]


def _seconds(request: Request, served: dict[int, float]) -> float | None:
    if request.outcome not in {"ok", "error", None}:  # a log need not have outcomes
        return None
    # A request that a crash ended in the queue has a service time of 0.
    return served.get(request.sequence, (request.end - request.start) * NANO) or None


def _keys(recording: Recording, key: str) -> dict[int, str]:
    """Return a field or an attribute of the calls that have it."""
    names = (events.request.Finished.event_name, "call.finished")
    frames = [recording.calls, *(recording.frame(n) for n in names if n in recording.counts)]
    found: dict[int, Any] = {}
    known: set[str] = set()
    for frame in frames:
        known.update(frame.columns)
        if key in frame:
            found |= frame.select(pl.col("sequence"), value=frame[key]).drop_nulls().iter_rows()
        elif "attributes" in frame:
            for sequence, text in frame["sequence", "attributes"].drop_nulls().iter_rows():
                known.update(attributes := msgspec.json.decode(text))
                if attributes.get(key) is not None:
                    found[sequence] = attributes[key]
    if not found:
        raise UnknownName.among("field or attribute", key, sorted(known - {key}))
    return {sequence: str(found[sequence]) for sequence in sorted(found)}
