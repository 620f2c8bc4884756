"""A model that is a Python file, run as ``python model.py`` would run it."""

from __future__ import annotations

import runpy
import signal
import sys
import traceback
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from foundation_lab._shell_hints.model_files import model_reference
from foundation_lab.errors import EventsNotKept, SimulationFailed
from foundation_lab.output.reservation import expanded, interrupts
from foundation_lab.simulation.parallel_runs.turns import private_modules, replaced, turn_of_a_model
from foundation_lab.simulation.simpy_recording.block import Recordings, recorded_in
from foundation_lab.telemetry.masking import message_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.recording import Recording
    from foundation_lab.units.model_time import TimeUnit

_LIBRARIES: Final = frozenset({"site-packages", "foundation_lab"})
"""Folders below that of a script which are not part of the model."""


def run_script(
    path: str | Path,
    seed: int,
    arguments: Sequence[str] = (),
    warm_up: float | None = None,
    time_unit: TimeUnit | None = None,
) -> Recording:
    """Run a script as ``__main__``, and return the recording of its last environment.

    The caller seeds the random generators.

    Raises:
        FileNotFoundError: There is no such file.
        EventsNotKept: The script ran no environment.
        SimulationFailed: It raised an exception, or ended with an exit code other than 0.
    """
    file = expanded(path).absolute()  # the script may change the working folder
    if not file.is_file():
        raise FileNotFoundError(f"{path}: no such script")
    error: BaseException | None = None
    with (
        turn_of_a_model(),
        recorded_in(Recordings(file.stem, seed, warm_up, time_unit=time_unit)) as recordings,
        _as_main(file, arguments),
    ):
        try:
            runpy.run_path(str(file), run_name="__main__")
        except SystemExit as end:
            error = None if end.code in (None, 0) else end
        except KeyboardInterrupt as interrupt:
            if not recordings:
                raise
            error = interrupt
            interrupts.append(signal.SIGINT)
        except Exception as failure:  # noqa: BLE001  (any exception of a model; keep the recording)
            error = failure

    recording = _last(recordings, file)
    if recording is not None and isinstance(error, KeyboardInterrupt):
        return _with_facts(recording, status="interrupted")
    if error is not None:
        text = _failure_text(error, file)
        partial = None if recording is None else _with_facts(recording, status="failed", error=text)
        raise SimulationFailed(f"{file.name} failed: {text}", partial) from error
    if recording is None:
        raise EventsNotKept(
            f"{path} did not run a SimPy environment in this process. Make sure that the script "
            "runs its model without worker processes, or specify a model function, as in "
            f"{model_reference(path)}"
        )
    return recording


@contextmanager
def _as_main(file: Path, arguments: Sequence[str]) -> Iterator[None]:
    """Give a script its arguments and its folder; afterwards forget the modules of that folder.

    The next run then imports them anew, with their edits and without the state of this run. A
    file such as ``statistics.py`` hides the module of that name, although it is imported already.
    """
    folder = file.resolve().parent
    siblings = {each.stem for each in folder.glob("*.py")} - {file.stem, "__main__"}
    hidden = siblings & sys.modules.keys()
    known = set(sys.modules) - hidden

    def is_of_the_script(name: str, module: object) -> bool:
        package = name.partition(".")[0]
        if name in hidden or name == "__main__":
            return True
        if name in known or package in known:
            return False
        source = Path(getattr(module, "__file__", None) or "")
        return source == folder / f"{name}.py" or folder / package in source.parents

    def names() -> list[str]:
        return [name for name, each in sys.modules.copy().items() if is_of_the_script(name, each)]

    with (
        private_modules(names),
        replaced(sys, "argv", [str(file), *arguments]),
        replaced(sys, "path", [str(folder), *sys.path]),
    ):
        for name in hidden:
            del sys.modules[name]
        yield


def _last(recordings: Sequence[Recording], file: Path) -> Recording | None:
    """Return the last recording that has events, with a note if there are others."""
    with_events = [each for each in recordings if len(each)] or recordings
    if len(with_events) <= 1:
        return next(iter(with_events), None)
    note = (
        f"{file.name} ran {len(with_events):,} environments, and this is the last; "
        "lab.run within `with lab.record() as runs` gives them all"
    )
    return _with_facts(with_events[-1], notes=(*with_events[-1].facts.notes, note))


def _with_facts(recording: Recording, **changes: object) -> Recording:
    recording.facts = msgspec.structs.replace(recording.facts, **changes)
    return recording


def _failure_text(error: BaseException, file: Path) -> str:
    """Return an exception with the line of the model that raised it."""
    if isinstance(error, SystemExit):
        return f"sys.exit({error.code!r})"
    text = f"{type(error).__name__}: {message_of(error)}".removesuffix(": ")
    # SimPy raises a copy of a process's exception, with the original as its cause.
    is_copy = type(error.__cause__) is type(error)
    original = error.__cause__ if error.__cause__ and is_copy else error
    folder = file.resolve().parent
    for frame in reversed(traceback.extract_tb(original.__traceback__)):
        source = Path(frame.filename).resolve()
        is_of_model = folder in source.parents and source.is_file()
        if is_of_model and _LIBRARIES.isdisjoint(source.relative_to(folder).parts):
            return f"{text} ({source.name}, line {frame.lineno})"
    return text
