"""Save the result of a run, in another place if necessary, and find saved recordings."""

from __future__ import annotations

import re
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.cli.app import say
from foundation_lab.errors import EventsNotKept, InvalidRecording

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.output.ownership import OutputKind
    from foundation_lab.output.reservation import Output
    from foundation_lab.recording.recording import Recording


class Saved(NamedTuple):
    """The result of `save`.

    Attributes:
        path: The path of the result; ``None`` if it could not be saved anywhere.
        disk_error: The error that prevented saving to the requested path, if a disk caused it.
    """

    path: Path | None
    disk_error: str | None = None


def save(write: Callable[[Output], Path], output: Output, kind: OutputKind) -> Saved:
    """Save a finished run; the first Ctrl-C takes effect only afterwards.

    `write` writes the result to a reserved file or folder, and returns its path.

    Raises:
        KeyboardInterrupt: Ctrl-C was pressed during the call.
    """
    from foundation_lab.output.reservation import uninterrupted

    notice = f"interrupted: saving {output.path}. Press Ctrl-C again to abort."
    with uninterrupted(lambda: say(notice)):
        return _save(write, output, kind)


def _save(write: Callable[[Output], Path], output: Output, kind: OutputKind) -> Saved:
    try:
        return Saved(write(output))
    except FileExistsError:
        path = _save_elsewhere(write, output.path, kind)
        say(
            f"note: Another program created {output.path} during the run, so the run was saved to "
            f"{path}"
        )
        return Saved(path)
    except OSError as error:
        problem = str(error).removesuffix(".")
        try:
            path = _save_elsewhere(write, Path(tempfile.gettempdir(), output.path.name), kind)
        except OSError:
            return Saved(None, f"{problem}. The run was not saved.")
        return Saved(path, f"{problem}. The run was saved to {path}")


def _save_elsewhere(write: Callable[[Output], Path], path: Path, kind: OutputKind) -> Path:
    from foundation_lab.output.reservation import reserved
    from foundation_lab.output.scratch import unused

    with reserved(unused(path), kind) as output:
        return write(output)


# -- Saved recordings ------------------------------------------------------------------------------


MOST_LISTED = 8
"""The largest number of recordings in an error message."""


def created(path: Path, content: bytes) -> bool:
    """Write a new file completely or not at all; return ``False`` if it exists."""
    try:
        file = path.open("xb")
    except FileExistsError:
        return False
    try:
        with file:
            file.write(content)
    except BaseException:
        path.unlink()
        raise
    return True


def load_recording(given: Path) -> tuple[Path, Recording]:
    """Return the folder and the recording for a path, or for a name of recordings in ``runs``.

    Raises:
        InvalidRecording: There is no such recording; the message lists the existing ones.
        EventsNotKept: The path holds aggregates.
    """
    from foundation_lab.output.ownership import MANIFEST
    from foundation_lab.output.reservation import expanded, safe_name
    from foundation_lab.recording.recording import Recording

    refuse_aggregates(given)
    try:
        return given, Recording.load(given)
    except InvalidRecording as error:
        manifests = sorted(
            Path("runs").glob(f"*/{MANIFEST}"), key=lambda file: (-file.stat().st_mtime_ns, file)
        )
        is_project = expanded(given / f"{given.name}.yaml").is_file()
        if (expanded(given).exists() and not is_project) or not manifests:
            raise
        saved = [file.parent for file in manifests]
        names = "|".join(map(re.escape, [str(given), safe_name(str(given))]))
        name = re.compile(rf"({names})(--?\d+-[0-9a-f]{{8}})?")
        folder = next((each for each in saved if name.fullmatch(each.name)), None)
        if folder is None:
            newest = ", ".join(map(str, saved[:MOST_LISTED]))
            raise InvalidRecording(
                f"{str(error).rstrip('.')}. Latest recordings: {newest}"
            ) from None
    say(f"note: Using the latest recording of {given}: {folder}")
    return folder, Recording.load(folder)


def holds_aggregates(path: Path) -> bool:
    """Return whether a file holds the aggregates of a run."""
    from foundation_lab.recording.aggregates.aggregates import Aggregates

    try:
        Aggregates.load(path)
    except InvalidRecording:
        return False
    return True


def refuse_aggregates(path: Path) -> None:
    """Raise an error if a path holds aggregates instead of a recording.

    Raises:
        EventsNotKept: The path holds aggregates.
    """
    if path.is_file() and holds_aggregates(path):
        raise EventsNotKept(
            f"This command requires events, but {path} contains only aggregates. Rerun the "
            "scenario with --keep events, and pass the new recording directory."
        )
