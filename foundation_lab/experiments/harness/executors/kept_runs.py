"""Keeps the runs of sweeps in temporary files, so that analyses need not simulate them again.

Writing or reading a run takes a few percent of its simulation's time. The files are only a cache:
if one cannot be written or read, for whatever reason, its run is simulated again.

    foundation-lab-k3x9/    a `Scratch` folder, which all sweeps of a process share
        tmp8a2f/            one sweep; it is removed with the last of its `SettingRuns`
            used            has one byte for each block of the disk that the sweep has taken
            0_17            the run of the first setting with seed 17

The files are pickles, and loading a pickle runs code. So each is signed with a key that exists only
in memory. The key and the path are kept beside the results rather than in them, and so reach no
copy, pickle or saved folder.
"""

from __future__ import annotations

import hmac
import io
import os
import pickle
import shutil
import tempfile
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias
from weakref import WeakKeyDictionary, WeakValueDictionary, finalize

from foundation_lab.analytics.run_metrics.own_values import lists_in
from foundation_lab.experiments.harness.failures import WithDefects
from foundation_lab.experiments.harness.run_cache.inputs import unwatched
from foundation_lab.output.scratch import Scratch, is_own
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.parts import FolderPart

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.sweep.results import SettingRuns
    from foundation_lab.recording.aggregates.sketch import Floats

Kept: TypeAlias = "Recording | dict[str, Floats]"
"""A recording, or the lists of numbers that a model function returned."""

SWITCH: Final = "FOUNDATION_LAB_KEEP_RUNS"
"""If this environment variable is ``off``, ``0`` or ``false``, no run is kept."""

MOST_BYTES: Final = 2_000_000_000
"""The limit for all sweeps of a process, which is about three million requests."""

SHARE_OF_FREE_SPACE: Final = 0.25
"""A further limit, which leaves room for other programs. The folder may well be in memory."""

_BLOCK: Final = 4096
_USED: Final = "used"
_HASH: Final = "sha256"
_SIGNATURE_BYTES: Final = 32

_IS_KEEPING: Final = ContextVar("is_keeping", default=True)


class Shelf(NamedTuple):
    """The place for the runs of one setting. Workers receive it with their jobs."""

    folder: Path
    setting: int
    key: bytes

    def put(self, seed: int, result: object) -> None:
        """Keep what analyses need of a model's result: its recording, or its lists of numbers."""
        path = self._path(seed)
        result = result.result if isinstance(result, WithDefects) else result
        # A user's values may raise anything when they are pickled, and the disk may be full.
        with unwatched(), suppress(Exception):
            # The pool may have rejected an earlier attempt, which must not stand in for this one.
            path.unlink(missing_ok=True)
            if isinstance(result, Recording):
                if not result.facts.files:  # an import may still read from its files
                    self._write(path, result)
            elif not isinstance(result, Aggregates) and (lists := lists_in(result)):
                self._write(path, lists)

    def get(self, seed: int) -> Kept | None:
        """Return what `put` has kept, or ``None`` if that is missing or has been changed."""
        path = self._path(seed)
        with unwatched(), suppress(Exception):  # this process may lack the class of a user's value
            signed = memoryview(path.read_bytes())
            signature, content = signed[:_SIGNATURE_BYTES], signed[_SIGNATURE_BYTES:]
            if hmac.compare_digest(signature, self._signature(path, content)):
                return pickle.loads(content)  # type: ignore[no-any-return]  # noqa: S301  (signed)
        return None

    def _path(self, seed: int) -> Path:
        return self.folder / f"{self.setting}_{seed}"

    def _signature(self, path: Path, content: memoryview) -> bytes:
        return hmac.digest(self.key + path.name.encode(), content, _HASH)

    def _write(self, path: Path, run: object) -> None:
        buffer, copies = io.BytesIO(), path.with_suffix(".parts")
        pickler = _Pickler(buffer, copies)
        pickler.dump(run)
        content = buffer.getbuffer()
        if not self._reserve(_SIGNATURE_BYTES + len(content) + sum(map(_size, pickler.folders))):
            return
        try:
            for original, copy in pickler.folders.items():
                shutil.copytree(original, copy, dirs_exist_ok=True)
            path.touch(mode=0o600, exist_ok=False)
            with path.open("wb") as file:
                file.writelines([self._signature(path, content), content])
        except OSError:
            path.unlink(missing_ok=True)
            shutil.rmtree(copies, ignore_errors=True)

    def _reserve(self, size: int) -> bool:
        """Take some bytes of the limit, and return whether there was room for them."""
        shared, blocks = self.folder.parent, size // _BLOCK + 1
        # After a clean-up of old files, another user could have created a folder of this name.
        if not is_own(shared) or _room_in(shared) < blocks * _BLOCK:
            return False
        # Appending needs no lock, so workers never wait for each other. Two of them may have seen
        # the same room, but at least the later one then finds the limit exceeded.
        with (self.folder / _USED).open("ab") as used:
            used.write(bytes(blocks))
        return _room_in(shared) >= 0


def shelves_of(settings: Sequence[SettingRuns]) -> list[Shelf | None]:
    """Return the shelf of each setting, which is new if it had none; ``None`` if none is kept."""
    if not _IS_KEEPING.get() or os.environ.get(SWITCH, "").lower() in {"off", "0", "false"}:
        return [None] * len(settings)
    if new := [runs for runs in settings if runs not in _SHELVES]:
        with unwatched(), suppress(OSError):  # there may be no usable temporary folder
            folder, key = _SweepFolder(), os.urandom(32)  # noqa: TID251  (it must be secret)
            for number, runs in enumerate(new):
                _SHELVES[runs] = Shelf(folder.path, number, key), folder
    return [_SHELVES[runs][0] if runs in _SHELVES else None for runs in settings]


@contextmanager
def keeping_no_runs() -> Iterator[None]:
    """Keep no runs of the sweeps within the block, because no analysis will follow."""
    token = _IS_KEEPING.set(False)
    try:
        yield
    finally:
        _IS_KEEPING.reset(token)


# -- Folders ---------------------------------------------------------------------------------------


class _SharedFolder:
    """The folder of all sweeps. One for each would hold too many locks, which are open files."""

    def __init__(self) -> None:
        scratch = Scratch.temporary()  # this also removes the folders of killed processes
        self.path = scratch.folder
        finalize(self, unwatched()(scratch.remove))


class _SweepFolder:
    """The folder of one sweep, which exists for as long as this object."""

    def __init__(self) -> None:
        place = os.getpid(), tempfile.gettempdir()  # a fork needs a folder of its own
        if (known := _SHARED_FOLDERS.get(place)) is not None and not known.path.is_dir():
            _SHARED_FOLDERS.pop(place, None)  # a clean-up of old files has removed it
        # If two threads create one at the same time, both continue with the first.
        shared = _SHARED_FOLDERS.get(place) or _SHARED_FOLDERS.setdefault(place, _SharedFolder())
        self._shared, self.path = shared, Path(tempfile.mkdtemp(dir=shared.path))
        finalize(self, _remove, self.path, os.getpid())
        (self.path / _USED).touch(mode=0o600)


_SHARED_FOLDERS: Final[WeakValueDictionary[tuple[int, str], _SharedFolder]] = WeakValueDictionary()
_SHELVES: Final[WeakKeyDictionary[SettingRuns, tuple[Shelf, _SweepFolder]]] = WeakKeyDictionary()


@unwatched()  # a collection may call it in the middle of any run
def _remove(folder: Path, owner: int) -> None:
    if os.getpid() == owner:  # a fork inherits the finalizers of its parent
        shutil.rmtree(folder, ignore_errors=True)


def _room_in(shared: Path) -> float:
    """Return how many more bytes the sweeps in a folder may take."""
    used = 0
    for sweep in shared.iterdir():
        with suppress(OSError):  # it is just being created or removed
            used += (sweep / _USED).stat().st_size * _BLOCK
    return min(MOST_BYTES, SHARE_OF_FREE_SPACE * (shutil.disk_usage(shared).free + used)) - used


def _size(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*.parquet"))


# -- Pickling --------------------------------------------------------------------------------------


class _Pickler(pickle.Pickler):
    """Pickles only the events and the facts of a recording.

    Attributes:
        folders: The folders with spilled events, each with the place where its copy is expected.
    """

    def __init__(self, file: io.BytesIO, copies: Path) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL)
        self._copies = copies
        self.folders: dict[Path, Path] = {}

    def reducer_override(self, value: object) -> Any:
        # Its recorder has a second copy of the events, and their classes, which may be local ones.
        if isinstance(value, Recording):
            return Recording, (value._parts, value.facts)
        if isinstance(value, FolderPart):
            copy = self.folders.setdefault(value.folder, self._copies / str(len(self.folders)))
            return _copied_part, (copy, _size(value.folder), value.tables, dict(value.dtypes))
        return NotImplemented


def _copied_part(folder: Path, size: int, tables: Any, dtypes: Any) -> FolderPart:
    if _size(folder) != size:
        raise OSError(f"{folder} is incomplete")
    return FolderPart(folder, tables).with_dtypes(dtypes)
