"""`lab.collect`, which records the telemetry of a running application."""

from __future__ import annotations

import os
import shutil
import sys
import time
import warnings
from collections.abc import Callable, Sequence
from datetime import timedelta
from math import inf
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from foundation_lab import formats
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab._shell_hints.shell import split_command
from foundation_lab.collecting.alarms import AlertChange
from foundation_lab.collecting.command import Command
from foundation_lab.collecting.environment import notes_on_environment
from foundation_lab.collecting.growing import lasting_until
from foundation_lab.collecting.monitor import Monitor
from foundation_lab.collecting.receiver import Receiver
from foundation_lab.documents.blocks import Paragraph
from foundation_lab.documents.html import for_notebook
from foundation_lab.errors import InvalidFile
from foundation_lab.output.ownership import RECORDING
from foundation_lab.output.progress import Progress
from foundation_lab.output.reservation import Output, placed, reserved
from foundation_lab.output.scratch import unused
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.parquet_folder import write_folder
from foundation_lab.units.formatting import printable
from foundation_lab.units.quantities import seconds

RECEIVED: Final = ".received"
"""The ending of the folder with the requests, which lies beside the recording's."""

_DEFAULT_OUT: Final = Path("runs", "collected")

_POLL: Final = 0.05
"""The seconds within which the end of the command is noticed."""

_NOTHING: Final = (
    "no telemetry arrived, so nothing was saved. The application needs OpenTelemetry's SDK with "
    "the exporter for OTLP over HTTP; for Python, start it with opentelemetry-instrument"
)


class Collected(NamedTuple):
    """The result of `lab.collect`.

    Attributes:
        recording: The telemetry that was received, or ``None`` if there was none.
        folder: Directory in which the recording is saved.
        exit_code: The command's exit code, 128 plus the signal number if a signal ended it, or
            ``None`` if there was no command.
        alerts: The alert state changes that were reported, as Unix time, rule, key and state.
    """

    recording: Recording | None
    folder: Path | None
    exit_code: int | None
    alerts: list[AlertChange]

    def _repr_html_(self) -> str:
        if self.recording is None:
            return for_notebook([Paragraph(["no telemetry arrived"])])
        return self.recording._repr_html_()


def _print(text: str) -> None:
    print(printable(text), file=sys.stderr)  # noqa: T201


@explains_keywords
def collect(
    command: str | Sequence[str | Path] = (),
    *,
    out: str | Path | None = None,
    rules: Sequence[Any] = (),
    until: float | str | timedelta | None = None,
    port: int = 0,
    keep: float | str | timedelta | None = None,
    keep_received: bool = False,
    force: bool = False,
    note: Callable[[str], object] = _print,
) -> Collected:
    """Run a command, receive its telemetry over OTLP, and save it as a recording.

    The application must use the OpenTelemetry SDK. The ``OTEL_EXPORTER_OTLP_*`` variables are set
    to point it at a `Receiver`, and any sampler in ``OTEL_TRACES_SAMPLER`` is replaced, with a
    note, by one that keeps all traces. Requests are shown live in the notebook or terminal.

    Collection ends when the command exits. Ctrl-C and other signals are forwarded to it. On
    Windows, a second Ctrl-C, or the first interrupt in a notebook, kills the command and all its
    child processes.

    Incoming data is written to the directory ``OUT.received`` before it is acknowledged, and the
    directory is removed once everything is in the recording. If the collector is killed, you can
    recover the data from there with `formats.read`.

    Args:
        command: The program and its arguments. A string is split as in a shell, without expansion,
            and keeps its backslashes on Windows. Without a command, telemetry is received until
            Ctrl-C or `until`.
        out: Directory for the recording. Defaults to ``runs/collected``, numbered if it exists.
        rules: Alert rules, such as those from `read_rules`, whose state changes are printed. They
            are evaluated as by `backtest` with ``every=5``, three seconds behind real time,
            starting with the first telemetry. A warning is issued if none arrives within 30 s.
            Evaluations become less frequent as data accumulates, so set `keep` for hours of
            traffic.
        until: Stop after this duration. The command receives ``SIGTERM``, which counts as exit code
            0 if it ends the command, and is killed 10 s later. On Windows it is killed immediately,
            and unsent telemetry is lost.
        port: Port to listen on. See `Receiver`.
        keep: How long to retain telemetry. See `Receiver`.
        keep_received: Whether to keep ``OUT.received``, so that you can import it again with other
            options such as `keep_fields`.
        force: Whether to overwrite an existing recording in `out`.
        note: Callback for status messages. By default, they are printed to standard error.

    Raises:
        OSError: If `out` cannot be replaced, the port is in use, or the command fails to start.
        InvalidFile: If none of the received data can be read.
        ValueError: If `until`, `port` or `keep` is out of range.
    """
    words = split_command(command) if isinstance(command, str) else list(map(str, command))
    length = inf if until is None else seconds(until, "until")
    with reserved(unused(_DEFAULT_OUT) if out is None else out, RECORDING, force=force) as output:
        receiver = Receiver(_folder_beside(output.path, note), port=port, keep=keep)
        monitor = Monitor(receiver, rules, note)
        remarks = list(notes_on_environment(words))
        try:
            with receiver:
                for text in remarks:
                    note(f"note: {text}")
                if not words:
                    note(f"receiving OTLP over HTTP at {receiver.url}; Ctrl-C saves the recording")
                exit_code = _run(words, length, receiver, monitor, output.path.name)
        finally:
            if not receiver.received:
                shutil.rmtree(receiver.folder, ignore_errors=True)
        ended = time.time()
        if not receiver.received:
            for text in (*_refusals(receiver), _NOTHING):
                note(f"warning: {text}")
            return Collected(None, None, exit_code, [])
        try:
            recording = _save(receiver, output, ended, remarks)
        except (OSError, InvalidFile, MemoryError, KeyboardInterrupt):
            note(f"note: what arrived remains in {receiver.folder}")
            placed.append(receiver.folder)
            raise
    monitor.finish(recording, ended)
    if keep_received or recording.facts.unread:
        note(f"note: the requests remain in {receiver.folder}, with any secrets that they have")
    else:
        shutil.rmtree(receiver.folder)
    return Collected(recording, output.path, exit_code, monitor.alerts)


def _folder_beside(out: Path, note: Callable[[str], object]) -> Path:
    """Return a new folder for the requests."""
    usual = Path(f"{out}{RECEIVED}")
    if os.path.lexists(usual):
        note(f"note: {usual} is from an earlier collection; foundation-lab import reads it")
    return unused(usual)


def _run(
    words: list[str], length: float, receiver: Receiver, monitor: Monitor, name: str
) -> int | None:
    """Watch the receiver until the command or the time ends; return the command's exit code."""
    command, deadline = Command(), time.monotonic() + length
    with Progress(name, "events") as progress, command.running(words, receiver.environment()):
        while not command.has_ended and time.monotonic() < deadline:
            monitor.look_if_due(progress, shares_terminal=bool(words))
            time.sleep(_POLL)
    return command.exit_code


def _save(receiver: Receiver, output: Output, ended: float, remarks: list[str]) -> Recording:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", formats.NotAllRead)  # the facts list them
        warnings.simplefilter("ignore", formats.DoesNotFit)
        recording = formats.read(receiver.folder, scratch=output.new.parent)
    facts = lasting_until(recording, ended).facts
    notes = (*facts.notes, *remarks, *_refusals(receiver))
    recording.facts = msgspec.structs.replace(facts, name=output.path.name, notes=notes)
    return Recording.load(write_folder(recording, output))


def _refusals(receiver: Receiver) -> list[str]:
    return [f"requests refused: {count:,}: {why}" for why, count in receiver.refused.items()]
