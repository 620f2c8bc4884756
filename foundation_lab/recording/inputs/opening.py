"""Opens what stands for data: a path, the dataframe of a log, or a `lab.record` block.

Every analysis accepts these.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import wraps
from glob import iglob
from inspect import signature
from os import PathLike, fspath
from os.path import lexists
from pathlib import Path
from typing import Any, Final, TypeAlias, TypeVar, cast

from foundation_lab._interface.suggestions import Function
from foundation_lab.errors import InvalidFile, InvalidRecording, warn_without_failing
from foundation_lab.output.ownership import (
    APPLICATION_FOLDER,
    MANIFEST,
    RUN_FOLDER,
    is_experiment,
    is_saved,
)
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.frames.dataframes import is_frame
from foundation_lab.recording.inputs.frame_logs import keep_zone, log_in, work_in
from foundation_lab.recording.recording import Recording, load_sweep, read_log
from foundation_lab.recording.time_arguments import reads_times

DataPath: TypeAlias = str | PathLike[str]

_Other = TypeVar("_Other")

_MODEL_SUFFIXES: Final = {".py", ".yaml", ".yml"}
_OF_A_RECORDING: Final = {MANIFEST, "spine.parquet"}
_RUN_IT: Final = "If it is a scenario, pass it to lab.run first."


def opened(given: _Other | DataPath, arguments: Mapping[str, Any] = {}) -> _Other | Recording:
    """Return a saved run, an imported log or a block's only recording; else the argument.

    `arguments` are those of the function that receives the data; see `log_in`.

    Raises:
        InvalidRecording: Nothing at that path can be read.
    """
    if only_recording := getattr(type(given), "_only_recording", None):  # `Runs`, a higher layer
        return cast("Recording", only_recording(given))
    if is_frame(given):
        if (rows := log_in(given, arguments)) is None:
            return cast("_Other", given)
        keep_zone(recording := _imported(rows, "frame"), rows)
        return recording
    if not isinstance(given, str | PathLike):
        return given
    if isinstance(given, str) and _is_content(given):  # not quoted, as it may contain secrets
        raise InvalidRecording(f"Expected a run or its path, got the text of a file. {_RUN_IT}")
    if not holds_logs(path := expanded(given)):
        return load_first(fspath(given))
    return _imported(path, "path")


def imported_work(frame: Any) -> Recording:
    """Import any dataframe of work, for a function that needs a recording."""
    return _imported(work_in(frame), "frame")


def holds_logs(path: Path) -> bool:
    """Return whether a path or pattern refers only to files that are neither models nor runs.

    A folder with subfolders may be a damaged recording, or the parent of several. Importing its
    tables as logs would give wrong results, so that takes an explicit `lab.read`.
    """
    if path.is_dir():
        entries = [entry for entry in path.iterdir() if not entry.name.startswith(".")]
        return bool(entries) and not is_experiment(path) and all(map(_may_be_a_log, entries))
    matches = map(Path, iglob(str(path), recursive=True))  # noqa: PTH207  (it may be absolute)
    return _may_be_a_log(path) or any(map(_may_be_a_log, matches))


def load_first(folder: str | Path) -> Recording:
    """Load a saved run, and warn if `lab.record` saved others in its subfolders."""
    recording = Recording.load(folder)
    others = (expanded(folder) / name for name in (APPLICATION_FOLDER, RUN_FOLDER.format(2)))
    if calls := [f"lab.load({str(other)!r})" for other in others if is_saved(other)]:
        warn_without_failing(
            f"{folder} contains several recordings, but only the first model's was loaded. "
            f"Load the others from its subfolders, as in {' or '.join(calls)}.",
            UserWarning,
        )
    return recording


def opened_result(given: Any, arguments: Mapping[str, Any] = {}) -> Any:
    """Like `opened`, but also open a saved sweep, and the entries of a dict of runs."""
    if isinstance(given, Mapping) and _holds_runs(given):
        return {name: opened(run, arguments) for name, run in given.items()}
    is_path = isinstance(given, str | PathLike) and not _is_content(fspath(given))
    if is_path and is_experiment(expanded(given)):
        return load_sweep(given)
    return opened(given, arguments)


def opens_paths(function: Function, count: int = 1) -> Function:
    """Decorate a function so that `opened_result` is applied to its first `count` arguments.

    The function also `reads_times` on their clock.
    """
    names = list(signature(function).parameters)
    reading = reads_times(function, count)

    @wraps(function)
    def opening(*arguments: Any, **keywords: Any) -> Any:
        given = dict(zip(names, arguments, strict=False)) | keywords
        data = {name: opened_result(given[name], given) for name in names[:count] if name in given}
        leading = [data[name] for name in names[: min(count, len(arguments))]]
        keywords |= {name: data[name] for name in data if name in keywords}
        return reading(*leading, *arguments[count:], **keywords)

    return cast("Function", opening)


def opens_two_paths(function: Function) -> Function:
    """Like `opens_paths`, for a function that compares or joins two inputs."""
    return opens_paths(function, 2)


def _imported(source: Any, name: str) -> Recording:
    """Import a log with the default options. An error refers to it by `name`."""
    try:
        return read_log(source)
    except InvalidFile as error:
        remedy = f"To pass options for reading a log, call lab.read({name}, ...) first."
        raise InvalidRecording(f"{error}\n{remedy}") from error


def _is_content(text: str) -> bool:
    return ("\n" in text or text.lstrip().startswith("{")) and not lexists(text)


def _holds_runs(entries: Mapping[Any, Any]) -> bool:
    """Return whether a dict has only runs and what stands for them, unlike a scenario."""
    return bool(entries) and all(
        isinstance(value, str | PathLike | Recording)
        or is_frame(value)
        or hasattr(type(value), "_only_recording")
        for value in entries.values()
    )


def _may_be_a_log(path: Path) -> bool:
    return (
        path.is_file() and path.suffix not in _MODEL_SUFFIXES and path.name not in _OF_A_RECORDING
    )
