"""A period of a server as a recording; the kind of the server is found by asking it."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import msgspec

from foundation_lab.errors import InvalidFile, TooLarge, UnknownName
from foundation_lab.formats.assembly.description import LISTED, totals
from foundation_lab.formats.assembly.samples import recording_of_samples
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.samples.parts import UNNAMED, Pairs, SampleSource, pairs_of
from foundation_lab.formats.servers.connection import (
    Denied,
    Refused,
    RequestFailed,
    ServerApi,
    address_of,
)
from foundation_lab.formats.servers.jaeger import Jaeger
from foundation_lab.formats.servers.period import QueryPeriod
from foundation_lab.formats.servers.prometheus import Prometheus
from foundation_lab.output.memory import free_bytes
from foundation_lab.output.progress import Progress
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.units.clock import iso, nanoseconds

_PER_SAMPLE: Final = 250
"""The bytes of memory for a sample until it is saved."""

_SHARE: Final = 0.5
"""Of the free memory or disk, the most that an import uses."""

_OF_FILES: Final = ("a default limit of Jaeger's search", "only the traces that began")
"""Notes of the readers of files that do not apply to a server."""


def name_of_server(url: object) -> str:
    """Return the name of a server's recordings, which is also that of a folder.

    >>> name_of_server("http://jaeger.example:16686/ui")
    'jaeger-example-16686'
    """
    return "-".join(re.findall(r"\w+", address_of(url).netloc.decode()))


def read_server(
    url: object,
    period: QueryPeriod,
    *,
    metrics: Sequence[str],
    services: Sequence[str],
    contents: Contents,
    read_file: Callable[[Path], Recording],
    scratch: Path | None,
) -> Recording:
    """Return a period of Jaeger's services or of Prometheus' metrics as a recording.

    Samples are added to the empty `contents`. Traces are written to a file in `scratch`, which
    `read_file` reads.

    Raises:
        RequestFailed: The server is neither of these, or a request failed.
        InvalidFile: There are no data, or `metrics` or `services` do not suit the server.
        UnknownName: Jaeger does not know one of the services.
        TooLarge: The memory or the disk would not suffice.
    """
    name = name_of_server(url)
    with (
        ServerApi(url) as connection,
        TemporaryDirectory(prefix="foundation-lab-", dir=scratch) as folder,
    ):
        server, file = _server_at(connection, services), Path(folder, name)
        if isinstance(server, Prometheus):
            if services:
                raise InvalidFile(
                    f"{connection.url} is a metrics server, so service does not apply. Select "
                    "services by label in metric instead."
                )
            _add_samples(server, period, metrics, SampleSource(file, "answer"), contents)
            recording, notes, problems = recording_of_samples([file], contents), [], []
        elif metrics:
            raise InvalidFile(
                f"{connection.url} is Jaeger, which has no metrics. Remove the metric option."
            )
        else:
            _write_traces(server, connection.url, period, file)
            recording, notes, problems = read_file(file), server.notes, server.problems
    _describe(recording, period, file, connection, notes=notes, problems=problems)
    return recording


def _server_at(connection: ServerApi, services: Sequence[str]) -> Prometheus | Jaeger:
    try:
        return Prometheus(connection)
    except (Refused, Denied) as first:
        try:
            return Jaeger(connection, services)
        except Refused as second:
            if isinstance(first, Denied):
                raise first from None
            raise RequestFailed(
                f"{connection.url} serves neither the Prometheus API nor the Jaeger API "
                f"({second.reason}). Pass the part of the URL before /api, or save a response and "
                "import the file."
            ) from None


def _add_samples(
    server: Prometheus,
    period: QueryPeriod,
    metrics: Sequence[str],
    source: SampleSource,
    contents: Contents,
) -> None:
    """Add the samples of selectors; a series that several of them match is added once."""
    url, path = server.connection.url, source.path
    if not metrics:
        names = server.names(period)
        listed = ", ".join(names[:LISTED]) + (", ..." if len(names) > LISTED else "")
        raise InvalidFile(
            f"{url} has {len(names):,} metrics in this period. Select some with --metric, such as "
            f"--metric \"up{{job='shop'}}\". Available metrics: {listed or 'none'}"
        )
    contents.note(path, f"samples from {server.name}")
    room = int(_SHARE * free_bytes() / _PER_SAMPLE)
    selectors: dict[Pairs, str] = {}
    with Progress(url, "%") as progress:
        for number, selector in enumerate(dict.fromkeys(metrics)):
            is_found = False
            for chunk in server.samples(selector, period):
                for labels, times, values in chunk.series:
                    is_found |= bool(len(times))
                    if selectors.setdefault(pairs_of(labels), selector) == selector:
                        own = {name: text for name, text in labels.items() if name != "__name__"}
                        metric = labels.get("__name__", UNNAMED)
                        contents.add_series(metric, own, times * 10**6, values, source=source)
                        room -= len(times)
                if room < 0:
                    raise TooLarge(
                        f"{url}: the samples of {selector} would not fit in memory. Use a shorter "
                        "period or a narrower selector."
                    )
                share = (chunk.last - period.start) / (period.end - period.start)
                progress.update(100 * (number + share) / len(metrics), 100)
            if not is_found:
                contents.skip(path, selector, _why_empty(server, selector, period), is_record=False)
    for problem, selector in server.problems.items():
        contents.skip(path, selector, f"the server's response may be incomplete: {problem}")
    contents.note(path, *(f"the server notes: {each}" for each in server.remarks))
    if not contents.has_samples:
        raise InvalidFile(*(each.replace(str(path), url) for each in contents.skipped))


def _why_empty(server: Prometheus, selector: str, period: QueryPeriod) -> str:
    name, names = selector.partition("{")[0].strip(), server.names(period)
    if name and names and name not in names:
        return str(UnknownName.among("metric", name, names))
    return f"no samples {_text(period)}"


def _write_traces(server: Jaeger, url: str, period: QueryPeriod, file: Path) -> None:
    """Write one trace in each line, since they may be more than the memory holds."""
    room = _SHARE * shutil.disk_usage(file.parent).free
    with Progress(url, "%") as progress, file.open("wb") as lines:
        for trace in server.traces(period, lambda share: progress.update(100 * share, 100)):
            lines.write(trace + b"\n")
            if lines.tell() > room:
                raise TooLarge(
                    f"{url}: the traces need more than {room:,.0f} bytes, half of the free space "
                    f"in {file.parent.parent}. Use a shorter period."
                )
        if not lines.tell():
            nothing = f"{url}: Jaeger has no traces {_text(period)}"
            raise InvalidFile("; ".join((nothing, *server.notes)), *server.problems)


def _describe(
    recording: Recording,
    period: QueryPeriod,
    file: Path,
    server: ServerApi,
    *,
    notes: list[str],
    problems: list[str],
) -> None:
    """Let a recording last until the period ends, and name the server in place of the file.

    It begins with its first trace or sample. A server gives the same empty answer for a time
    without traffic and for one that it no longer stores, so counting that time would dilute rates.
    """
    url, old_totals = without_secrets(server.url), set(totals(recording))
    facts = recording.facts
    first = nanoseconds(facts.start or iso(period.start * 10**6))
    length = (period.end * 10**6 - first) / 1e9
    recording.facts = msgspec.structs.replace(facts, until=max(facts.until, length))
    observed = f"the period {_text(period)}, measured from its first data at {iso(first)}"

    def renamed(text: str) -> str:
        return text.replace(os.fspath(file), url)

    of_readers = (
        renamed(note)
        for note in facts.notes
        if note not in (*old_totals, *facts.doubts) and not any(each in note for each in _OF_FILES)
    )
    own = (f"{url}: {note}" for note in (observed, *notes, *server.notes))
    recording.facts = msgspec.structs.replace(
        recording.facts,
        files=(url,),
        notes=(*map(renamed, facts.doubts), *totals(recording), *own, *of_readers),
        unread=(*(f"{url}: {p}" for p in dict.fromkeys(problems)), *map(renamed, facts.unread)),
    )


def _text(period: QueryPeriod) -> str:
    return f"from {iso(period.start * 10**6)} until {iso(period.end * 10**6)}"
