"""Summaries of events by name and service, and their JSON format.

```
{"format_version": 3, "digest": …, "facts": {…}, "versions": {…}, "events": {
    "foundation.retry.backoff": {"deterministic": true, "units": {"delay": "s", …}, "services": [
        {"service": "db", "count": 3, "first": 0.5, "last": 7.0,
         "measurements": {"delay": {"moments": […], "sketch": [[places, …], [counts, …]]}, …},
         "labels": {"strategy": {"exponential": 3}}}]}},
 "successful": {"web": {"moments": […], "sketch": […]}}, "successful_digest": …,
 "times": {"foundation.request.started": {"web": 4512.5}}, "times_digest": …}
```

`successful` has the durations of successful requests by client. Version 1 lacks it; there, they are
known only for clients whose requests all succeeded. `times` has the sum of the times of the events
that start or end work, by service. Versions 1 and 2 lack it, so the age of open work is guessed.

The moments are count, minimum, maximum, and the exact sums of the values and of their squares as
integers in the units of `Moments`. ``3p1126`` is 3 followed by 1126 binary zeros, that is 3.0.
"""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any, Final

import msgspec
import numpy as np

from foundation_lab.errors import InvalidRecording, too_deep
from foundation_lab.output.reservation import Output
from foundation_lab.recording.aggregates.moments import Moments
from foundation_lab.recording.aggregates.sketch import Sketch
from foundation_lab.recording.aggregates.tally import (
    SUCCESSFUL,
    TIMES,
    BatchTally,
    EventCounts,
    ServiceCounts,
)
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.storage.parquet_folder import require_version
from foundation_lab.telemetry.events.request import Finished

FORMAT_VERSION: Final = 3
"""Incremented when the content of the file changes."""

FOLLOWED_FORMAT: Final = 4
"""The `format_version` of a run with `Facts.followed`, which older versions would ignore."""

_MAX_ZEROS: Final = 5000
"""More trailing binary zeros than any exact sum of squares has."""


class Measured(msgspec.Struct, frozen=True):
    """The values of one measurement."""

    moments: Moments
    sketch: Sketch


class ServiceSummary(msgspec.Struct, frozen=True):
    """The events of one name and service.

    Attributes:
        service: The service; ``None`` for events without one.
        count: The number of events.
        first: The virtual time of the first event.
        last: The virtual time of the last event.
        measurements: The values of each measurement by field name.
        labels: For each label, the number of occurrences by value.
    """

    service: str | None
    count: int
    first: float
    last: float
    measurements: dict[str, Measured]
    labels: dict[str, dict[str, int]]


class EventSummary(msgspec.Struct, frozen=True):
    """The events of one name.

    Attributes:
        deterministic: Whether the digest includes them; wall-clock data are excluded.
        units: The unit of each measurement by field name.
        services: The events by service, those without one first.
    """

    deterministic: bool
    units: dict[str, str]
    services: list[ServiceSummary]

    @property
    def count(self) -> int:
        """The number of events."""
        return sum(each.count for each in self.services)


class Summaries(msgspec.Struct, frozen=True):
    """The content of a file with aggregates."""

    format_version: int
    digest: str
    facts: Facts
    versions: dict[str, str]
    events: dict[str, EventSummary]
    successful: dict[str, Measured] = {}
    successful_digest: str = ""
    times: dict[str, dict[str, float]] = {}
    times_digest: str = ""


def summarise(tally: BatchTally) -> dict[str, EventSummary]:
    """Return a copy of a tally's current content, sorted by event name."""
    return {
        name: EventSummary(
            kind.deterministic,
            dict(sorted(kind.units.items())),
            [_service(tally, kind, kind.groups[service]) for service in _sorted(kind.groups)],
        )
        for name, kind in sorted(tally.kinds.items())
    }


def successful_of(tally: BatchTally) -> dict[str, Measured]:
    """Return a copy of the durations of a tally's successful requests, by client."""
    kind = tally.kinds.get(Finished.event_name)
    if kind is None:
        return {}
    return {
        str(client): Measured(*tally.measured(kind, kind.groups[client], SUCCESSFUL))
        for client in _sorted(kind.groups)
    }


def times_of(tally: BatchTally) -> dict[str, dict[str, float]]:
    """Return the sum of the times of the events that start or end work, by name and service."""
    return {
        name: {
            service or "": tally.measured(kind, kind.groups[service], TIMES)[0].sum
            for service in _sorted(kind.groups)
        }
        for name, kind in sorted(tally.kinds.items())
        if TIMES in kind.fields
    }


def digest_of(events: dict[str, EventSummary]) -> str:
    """Return the SHA-256 digest of summaries in hex, without wall-clock data."""
    return checksum({name: event for name, event in events.items() if event.deterministic})


def checksum(content: object) -> str:
    """Return the SHA-256 of a part of the file in hex."""
    text = msgspec.json.encode(content, enc_hook=_plain, order="sorted")
    return hashlib.sha256(text).hexdigest()


def write(summaries: Summaries, output: Output) -> Path:
    """Write summaries to a file reserved for them; see `Aggregates.save`."""
    with output.written() as file:
        file.write_bytes(msgspec.json.encode(summaries, enc_hook=_plain) + b"\n")
    return output.path


def read(source: Path) -> Summaries:
    """Return the content of a file; see `Aggregates.load`."""
    try:
        text = source.read_bytes()
    except OSError as error:
        message = (
            f"Cannot read aggregates from {source} ({error}). Pass a file written by "
            "Aggregates.save()."
        )
        raise InvalidRecording(message) from error
    try:
        require_version(source, text, FOLLOWED_FORMAT)
        summaries = msgspec.json.decode(text, type=Summaries, dec_hook=_from_plain)
    except InvalidRecording:
        raise
    except RecursionError:
        raise InvalidRecording(f"{source} is not a valid aggregates file: {too_deep()}") from None
    except (ValueError, OverflowError) as error:  # includes msgspec's errors
        raise InvalidRecording(
            f"{source} is not a valid aggregates file ({error}). Check that it was written by "
            "Aggregates.save() and is not truncated."
        ) from error
    _require_digest(source, digest_of(summaries.events), summaries.digest)
    if summaries.format_version == 1:
        return _from_version_1(summaries)
    _require_digest(source, checksum(summaries.successful), summaries.successful_digest)
    if summaries.times or summaries.times_digest:
        _require_digest(source, checksum(summaries.times), summaries.times_digest)
    return summaries


def _require_digest(source: Path, found: str, stated: str) -> None:
    if found != stated:
        raise InvalidRecording(
            f"{source} was modified after it was saved (expected digest {stated}, got {found}). "
            "Save it again from the original run."
        )


def _from_version_1(summaries: Summaries) -> Summaries:
    finished = summaries.events.get(Finished.event_name)
    successful = {
        str(client.service): client.measurements["duration"]
        for client in (finished.services if finished else ())
        if client.labels["outcome"].keys() == {"ok"}
    }
    return msgspec.structs.replace(summaries, successful=successful)


def _service(tally: BatchTally, kind: EventCounts, group: ServiceCounts) -> ServiceSummary:
    labels: dict[str, dict[str, int]] = {}
    for field, value, count in tally.labels(kind, group):
        labels.setdefault(field, {})[value] = count
    return ServiceSummary(
        group.service,
        group.count,
        group.first,
        group.last,
        {field: Measured(*tally.measured(kind, group, field)) for field in sorted(kind.units)},
        labels,
    )


def _sorted(services: dict[str | None, Any]) -> list[str | None]:
    return sorted(services, key=lambda service: (service is not None, service or ""))


def _plain(value: Any) -> Any:
    """Return moments or a sketch as JSON-compatible data."""
    if isinstance(value, Moments):
        ends = [each if abs(each) < float("inf") else str(each) for each in (value.low, value.high)]
        return [value.count, *ends, _text(value.total), _text(value.squares)]
    return [value.places.tolist(), value.counts.tolist()]


def _from_plain(kind: type, plain: Any) -> Any:
    """Return the moments or sketch that `_plain` converted; other data raise a `ValueError`."""
    if kind is Moments:
        count, low, high, total, squares = msgspec.convert(plain, _PlainMoments)
        return Moments(count, float(low), float(high), _integer(total), _integer(squares))
    places, counts = msgspec.convert(plain, tuple[list[int], list[int]])
    if len(places) != len(counts):
        raise ValueError(f"the sketch has {len(places)} buckets but {len(counts)} counts")
    return Sketch(np.array(places, dtype=np.int64), np.array(counts, dtype=np.int64))


_PlainMoments = tuple[int, float | str, float | str, str, str]


def _text(integer: int) -> str:
    """Return an integer as hexadecimal digits and the number of binary zeros after them."""
    zeros = max(0, (integer & -integer).bit_length() - 1)
    return f"{integer >> zeros:x}p{zeros}"


def _integer(text: str) -> int:
    digits, _, zeros = text.partition("p")
    if int(zeros) > _MAX_ZEROS:
        raise ValueError(f"the exponent in {text} is too large")
    return int(digits, 16) << int(zeros)
