"""Keeps the folder of ``lab.record(out=...)`` up to date.

A background thread saves a checkpoint every second. The end of the block, SIGTERM and interpreter
shutdown each save a last one, and consolidate the folder.
"""

from __future__ import annotations

import atexit
import os
import weakref
from _thread import RLock
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING, Any, Final, Self

from msgspec.structs import replace

from foundation_lab.errors import warn_without_failing
from foundation_lab.lab.application.model_snapshots import ModelSnapshots
from foundation_lab.lab.application.termination import emitters_paused, saved_on_sigterm
from foundation_lab.output.ownership import APPLICATION_FOLDER, RUN_FOLDER
from foundation_lab.recording.manifest.schema import INCOMPLETE
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.checkpoints import CheckpointFolder
from foundation_lab.recording.storage.forks import require_threads
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from foundation_lab.telemetry.real_threads import acquire_really, new_lock, start_thread

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path
    from types import FrameType

    from foundation_lab.lab.application.run import ApplicationRun
    from foundation_lab.simulation.simpy_recording.run import RecordedRun

INTERVAL: Final = 1.0
"""Real seconds between the end of one checkpoint and the start of the next."""


class Autosave:
    """Saves the recordings of a block while this context manager is open.

    Args:
        path: The folder for the first recording. Any others get subfolders.
        application: The application's run.

    Raises:
        OSError: The folder is in use or cannot be written. Later errors only warn.
    """

    def __init__(self, path: Path, application: ApplicationRun) -> None:
        require_threads()
        self._application = application
        self._models: list[ModelSnapshots] = []
        self._main_folder = CheckpointFolder(path)
        self._main_folder.checkpoint(_with_status(application.recording, INCOMPLETE))
        self._folders = {"": self._main_folder}
        self._holds_a_model = self._is_finished = self._has_warned = False
        self._saved: dict[str, Recording] = {}
        self._is_within_a_model = False  # in virtual time, the simulation has the same events
        self._saves = 0
        self._process = os.getpid()
        self._writing: Any = RLock()  # never take `EMITTING` or warn while holding it
        self._cleanup = ExitStack()

    def __enter__(self) -> Self:
        self._cleanup.enter_context(saved_on_sigterm(self))
        # Exit handlers run in reverse order, and that of `weakref` deletes the spilled rows.
        weakref.finalize(self, int).detach()
        atexit.register(self._save_at_exit)
        self._cleanup.callback(atexit.unregister, self._save_at_exit)
        # A bare thread and lock stay in real time, and assertions do not wait for them.
        stopping = new_lock()
        acquire_really(stopping)
        self._cleanup.callback(stopping.release)
        start_thread(self._keep_saving, (stopping,))
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def add_model(self, run: RecordedRun) -> None:
        """Save a model too. Call this from the model's thread."""
        self._is_within_a_model |= run.sim is self._application.timekeeper
        self._models.append(model := ModelSnapshots(run))
        self._cleanup.callback(model.close)

    def checkpoint(self) -> None:
        """Save the application's events and the models' latest snapshots, from any thread."""
        for model in self._models:
            model.is_requested = True
        self._application.recorder.await_writer()  # rather than while emitters are paused
        saves = self._saves
        application, models = self._application.recording, [each.latest for each in self._models]
        with self._writing:
            is_outdated = saves != self._saves  # SIGTERM has saved more in the meantime
            error = None if is_outdated else self._write(application, models, is_final=False)
        if not self._has_warned:
            self._warn(error, "Recording continues, and saving is retried every second.")

    def finish(self, recordings: Sequence[Recording] | None) -> None:
        """Save the block's final recordings, or snapshots if an error has left it without any."""
        if os.getpid() != self._process:  # a forked child may leave the block too
            return
        if recordings is None:
            self.save(is_final=True)
            return
        application = self._application.recording
        with self._writing:
            error = self._write(application, recordings if self._models else [], is_final=True)
        self._warn(error, "Use runs[0].save(...) or runs.application.save(...) to save elsewhere.")

    def can_save(self, frame: FrameType | None) -> bool:
        """Return whether `save` is safe while the calling thread is interrupted in `frame`."""
        own = (model for model in self._models if model.is_in_this_thread)
        return not self._writing._is_owned() and all(model.is_consistent(frame) for model in own)

    def save(self, *, is_final: bool) -> None:
        """Save all events so far. `is_final` means that the process is about to end."""
        with self._application.telemetry:
            pass  # leaving the bus records any postponed events
        application = _with_status(self._application.recording, "interrupted")
        models = [_last_snapshot(model) for model in self._models]
        with self._writing:
            error = self._write(application, models, is_final=is_final)
        self._warn(error, "The folder contains the last checkpoint.")

    def _keep_saving(self, stopping: Any) -> None:
        while not acquire_really(stopping, timeout=INTERVAL) and not self._is_finished:
            self.checkpoint()

    def _save_at_exit(self) -> None:
        """Save a block that was never left, such as one in a daemon thread."""
        with emitters_paused() as are_paused:
            if are_paused and os.getpid() == self._process:
                self.save(is_final=True)

    def _write(
        self, application: Recording, models: Sequence[Recording | None], *, is_final: bool
    ) -> Exception | None:
        """Write each recording to its folder, and return the error that prevented it, if any."""
        if self._is_finished:
            return None
        self._is_finished = is_final
        self._saves += 1
        if models and not self._holds_a_model:
            self._holds_a_model = True
            self._main_folder.start_over()
        recordings = {"": application}
        if models:
            recordings = _by_folder(None if self._is_within_a_model else application, models)
        try:
            for name, recording in recordings.items():
                if name not in self._folders:
                    self._folders[name] = CheckpointFolder(self._main_folder.path / name)
                if is_final:
                    self._folders[name].checkpoint(recording)
                elif recording is not self._saved.get(name):
                    self._folders[name].checkpoint(_with_status(recording, INCOMPLETE))
                    self._saved[name] = recording
        except Exception as error:  # noqa: BLE001  (recording must never crash the application)
            return error
        # Every event is safe by now, even if there is no time or space for this second copy.
        for name, recording in recordings.items() if is_final else ():
            with suppress(OSError):
                self._folders[name].consolidate(recording)
        return None

    def _warn(self, error: Exception | None, outlook: str) -> None:
        if error is not None:
            self._has_warned = True
            message = f"Could not save the latest events to {self._main_folder.path} ({error})."
            warn_without_failing(f"{message} {outlook}", NotRecorded)


def _by_folder(
    application: Recording | None, models: Sequence[Recording | None]
) -> dict[str, Recording]:
    """Return the recordings by subfolder, in the order in which they must be written."""
    # The first model takes over the main folder, so the application's events move out first.
    recordings = {}
    if application is not None and (len(application) or application.facts._all_cautions):
        recordings[APPLICATION_FOLDER] = application
    for number, model in enumerate(models, start=1):
        if model is not None:
            recordings[RUN_FOLDER.format(number) if number > 1 else ""] = model
    return recordings


def _last_snapshot(model: ModelSnapshots) -> Recording | None:
    """Return a new snapshot if the calling thread can take one, and otherwise the latest."""
    if is_current := model.is_in_this_thread:
        model.take()
    status = "interrupted" if is_current else INCOMPLETE
    return None if model.latest is None else _with_status(model.latest, status)


def _with_status(recording: Recording, status: str) -> Recording:
    facts = replace(recording.facts, status=status)
    return Recording(recording._parts, facts, keep_alive=recording)
