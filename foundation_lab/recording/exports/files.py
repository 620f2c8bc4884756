"""Write the calls of a recording as files of other tracing tools."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.output.ownership import OutputKind
from foundation_lab.output.reservation import reserved
from foundation_lab.recording.exports.chrome import chrome_lines
from foundation_lab.recording.exports.otlp import otlp_lines
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.units.clock import LATEST, latest, nanoseconds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from foundation_lab.recording.events import Events
    from foundation_lab.units.clock import Moment

MARK: Final = b"foundation_lab."
"""Occurs near the beginning of every file that is written here."""


@explains_keywords
@opens_paths
def write_otlp(
    recording: Events,
    path: str | Path,
    *,
    force: bool = False,
    start: Moment | None = None,
) -> Path:
    """Write the calls of a recording as spans, in OpenTelemetry's JSON lines.

    The collector's receiver ``otlpjsonfile`` reads them, and so does `read`. Times are rounded to
    nanoseconds. The ids depend on the events and on the start, so a tracing server keeps two runs
    apart; imported traces keep their trace ids unless `start` moves them. Spans have the attributes
    of their calls; those of a process, such as ``service.version``, go to its resource.

    Args:
        recording: The recording.
        path: The file to write.
        force: Replace an earlier export.
        start: When the recording begins: a date or a time of the last 24 hours (UTC unless it has
            a zone), or a time such as ``now-15m``, since servers search the recent past. By default
            the recording's own start, or else the beginning of the year 2000.

    Returns:
        The path.

    Raises:
        FileExistsError: The file exists and `force` is not set, or it is not an export.
        OSError: The file cannot be written.
        ValueError: `start` is not a time between 1970 and 2262.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab import formats, lab
        >>> recording = lab.run("breaker_flapping", until=1)
        >>> with TemporaryDirectory() as folder:
        ...     path = formats.write_otlp(recording, f"{folder}/traces.jsonl")
        ...     len(formats.read(path).calls) == len(recording.calls) > 0
        True
    """
    origin = None if start is None else origin_of(start)
    return _write(partial(otlp_lines, origin=origin), recording, path, force=force)


@explains_keywords
@opens_paths
def write_chrome(recording: Events, path: str | Path, *, force: bool = False) -> Path:
    """Write the calls of a recording as a Chrome trace, for Perfetto and ``chrome://tracing``.

    Open the file at <https://ui.perfetto.dev>. Each client is a process whose tracks hold one
    request at a time. Arguments, result and errors are as for `write_otlp`.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab import formats, lab
        >>> recording = lab.run("breaker_flapping", until=1)
        >>> with TemporaryDirectory() as folder:
        ...     path = formats.write_chrome(recording, f"{folder}/trace.json")
        ...     len(formats.read(path).calls) == len(recording.calls) > 0
        True
    """
    return _write(chrome_lines, recording, path, force=force)


def origin_of(start: Moment) -> int:
    """Return the argument `start` of `write_otlp` as nanoseconds since 1970.

    Raises:
        ValueError: It is not a time that spans can have.
    """
    instant = latest(start)
    origin = 0 if instant is None else nanoseconds(instant.isoformat())
    if not 0 < origin <= LATEST:
        raise ValueError(
            f"start={str(start)!r} is not a valid start time. Use a value such as "
            "2026-03-02T12:00Z, now or now-15m."
        )
    return origin


def _write(
    lines: Callable[[Events], Iterator[bytes]],
    recording: Events,
    path: str | Path,
    *,
    force: bool,
) -> Path:
    with reserved(path, EXPORTED, force=force) as output, output.written() as aside:
        write_lines(lines(recording), aside)
    return output.path


def write_lines(lines: Iterator[bytes], path: Path) -> None:
    """Write lines to a new file."""
    with path.open("wb") as file:
        for line in lines:
            file.write(line + b"\n")


def _no_export(file: Path) -> str | None:
    with file.open("rb") as opened:
        head = opened.read(10_000)
    return None if MARK in head or not head else "is not an export, so it will not be replaced"


EXPORTED: Final = OutputKind("file", _no_export)
