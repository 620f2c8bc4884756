"""The files and environment variables that runs read, so that a later change is noticed.

Files are seen through Python's audit events, the environment and `os.stat` through wrappers. A
process keeps the inputs of all its runs of an experiment, because a model may read a file in its
first run only and then keep the content.
"""

from __future__ import annotations

import genericpath
import hashlib
import os
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache, wraps
from pathlib import Path
from types import BuiltinFunctionType, FrameType
from typing import Any, Final, Literal, NamedTuple, TypeAlias

from foundation_lab._shell_hints.shell import relative_path
from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.simulation.parallel_runs.turns import private, turn

Kind: TypeAlias = Literal["file", "folder", "path", "variable", "environment", "unchecked"]

WORKER_DEFAULTS: Final = {
    "POLARS_MAX_THREADS": "1",
    "OMP_NUM_THREADS": "1",
    "OPENBLAS_NUM_THREADS": "1",
    "PYTHONHASHSEED": "0",  # all workers iterate over a set in the same order
}
"""Environment variables that are set for workers, and so do not count as inputs."""

_SYSTEM_FOLDERS: Final = ("/proc/", "/sys/", "/dev/", "\\\\.\\")
"""Their files describe the process and the machine, and differ at each reading."""

_OUTSIDE_EVENTS: Final = {
    "subprocess.Popen": "the model starts another program, whose inputs are unknown",
    "os.system": "the model starts another program, whose inputs are unknown",
    "os.posix_spawn": "the model starts another program, whose inputs are unknown",
    "_winapi.CreateProcess": "the model starts another program, whose inputs are unknown",
    "os.fork": "the model starts another process, whose inputs are unknown",
    "socket.connect": "the model uses the network, whose answers may change",
}
_PATH_EVENTS: Final = {"open", "os.listdir", "os.scandir", "os.mkdir", "sqlite3.connect", "exec"}

_TESTS_OF_EXISTENCE: Final = frozenset({"exists", "isfile", "isdir", "is_file", "is_dir"})
"""Functions of `os.path` and `pathlib` that use no more of a file's status than its kind."""

_TESTS_IN_C: Final = {
    name: test
    for name, test in vars(os.path).items()
    if name in _TESTS_OF_EXISTENCE and isinstance(test, BuiltinFunctionType)
}
"""Those that bypass `os.stat`, as on Windows; a run gets their versions in Python."""

_SUBJECTS: Final = {
    "file": "the file {}",
    "folder": "the list of files in {}",
    "path": "the existence of {}",
    "variable": "the environment variable {}",
    "environment": "the set of environment variables",
}

_DIGITS: Final = 16
"""The hexadecimal digits kept of a digest: 64 bits are enough to notice a change."""

_ABSENT: Final = "absent"

_watching: list[InputWatch] = []


class Input(NamedTuple):
    """Something that a run read. Only a digest of its content is kept, since it may be secret.

    Attributes:
        kind: What it is; ``unchecked`` for an action whose result cannot be compared later.
        name: The path or the name; for ``unchecked``, the reason.
        digest: The digest that it had.
    """

    kind: Kind
    name: str
    digest: str = ""

    @classmethod
    def now(cls, kind: Kind, name: str) -> Input:
        """Return an input with the digest that it has now."""
        try:
            return cls(kind, name, _digest(kind, name)[:_DIGITS])
        except (OSError, KeyError, ValueError):
            return cls(kind, name, _ABSENT)

    @property
    def subject(self) -> str:
        """The input in words."""
        return _SUBJECTS[self.kind].format(self.name)

    def differs_here(self) -> bool:
        """Return whether this process has the file or variable, too, but with other content."""
        if self.kind not in {"file", "variable"}:
            return False
        return Input.now(self.kind, self.name).digest not in {self.digest, _ABSENT}


class InputWatch:
    """Collects the inputs of the runs that one process makes for an experiment."""

    def __init__(self) -> None:
        self._inputs: set[Input] = set()
        self._versions_read: set[tuple[str, int, int]] = set()
        self._created: set[Path] = set()
        self._ignored_threads: set[int | None] = set()
        self._folder = Path.cwd()

    @property
    def inputs(self) -> list[Input]:
        """All inputs so far."""
        return sorted(self._inputs)

    @contextmanager
    def run(self) -> Iterator[None]:
        """Collect the inputs that this thread and new threads read within the block."""
        _add_audit_hook()
        tempfile.gettempdir()  # its first call reads the environment and tries several folders
        with turn(), private(_hooks, _set_hooks):
            this_thread = threading.current_thread()
            self._ignored_threads = {t.ident for t in threading.enumerate() if t is not this_thread}
            self._created.clear()
            stat = _watched_stat if os.stat is _STAT else os.stat  # a test may have replaced it
            tests = {name: getattr(genericpath, name) for name in _TESTS_IN_C}
            _set_hooks(([*_watching, self], stat, _WatchedEnvironment, tests))
            yield

    # -- Private -------------------------------------------------------------------------------

    def _notice(self, event: str, *arguments: Any) -> None:
        thread = threading.get_ident()
        if thread in self._ignored_threads:
            return
        self._ignored_threads.add(thread)  # reading an input causes events, too
        try:
            if event == "exec":
                self._executed(arguments[0])
            elif not _is_importing(sys._getframe()):
                self._handle(event, *arguments)
        finally:
            self._ignored_threads.discard(thread)

    def _handle(self, event: str, subject: Any = None, *details: Any) -> None:
        if event in _OUTSIDE_EVENTS:
            self._inputs.add(Input("unchecked", _OUTSIDE_EVENTS[event]))
        elif event == "environment":
            self._inputs.add(Input.now("environment", ""))
        elif event == "variable":
            if subject not in WORKER_DEFAULTS:
                self._inputs.add(Input.now("variable", subject))
        elif (name := self._name(subject)) is None:
            return
        elif event == "open":
            self._opened(name, flags=details[1])
        elif event == "sqlite3.connect":
            database = name.removeprefix("file:").partition("?")[0]
            self._read(database)
            self._read(f"{database}-wal")  # it holds the latest changes
        elif event == "os.mkdir":
            if not os.path.lexists(name):
                self._create(name)
        else:
            self._looked_at(name, event)

    def _looked_at(self, name: str, event: str) -> None:
        if event in {"os.listdir", "os.scandir"}:
            self._inputs.add(Input.now("folder", name))
        elif event == "os.stat" and (self._folder / name).is_file():
            self._read(name)  # a cache checks the status of a file in place of reading it again
        else:
            self._inputs.add(Input.now("path", name))

    def _name(self, path: Any) -> str | None:
        """Return the name under which a path is kept, or ``None`` if it is not an input."""
        if isinstance(path, int):  # an open file
            return None
        given = Path(os.fsdecode("." if path is None else path))
        whole = Path(os.path.abspath(given))  # noqa: PTH100  (links must not be resolved)
        text = str(whole)
        is_of_system = text.startswith(_SYSTEM_FOLDERS) or text == tempfile.gettempdir()
        is_created = not self._created.isdisjoint([whole, *whole.parents])
        if is_of_system or is_created or is_installed_file(text):
            return None
        # A relative path stays relative, so that a project can be moved with its runs.
        return text if given.is_absolute() else str(relative_path(whole, self._folder))

    def _opened(self, name: str, flags: int) -> None:
        is_emptied = flags & (os.O_TRUNC | os.O_EXCL)
        is_new = flags & os.O_CREAT and not os.path.lexists(name)
        if is_emptied or is_new:
            self._create(name)
        elif not flags & os.O_WRONLY:
            self._read(name)

    def _create(self, name: str) -> None:
        self._created.add(Path(os.path.normpath(self._folder / name)))
        self._inputs.discard(Input("path", name, _ABSENT))

    def _read(self, name: str) -> None:
        file = self._folder / name
        if not file.exists():
            self._inputs.add(Input("file", name, _ABSENT))
        elif file.is_file():
            status = file.stat()
            version = name, status.st_mtime_ns, status.st_size
            if version not in self._versions_read:  # a large file is hashed once, not in each run
                self._versions_read.add(version)
                self._inputs.add(Input.now("file", str(file))._replace(name=name))
        elif not file.is_dir():
            self._inputs.add(
                Input("unchecked", f"the model reads {name}, which is not a regular file")
            )

    def _executed(self, code: Any) -> None:
        """Add the source of a user's module that the caller has not imported."""
        name = self._name(code.co_filename) if code.co_filename.endswith(".py") else None
        if name is not None:
            self._read(name)


@contextmanager
def unwatched() -> Iterator[None]:
    """Do not count what this thread reads within the block as an input of its run."""
    thread = threading.get_ident()
    watches = [watch for watch in _watching if thread not in watch._ignored_threads]
    for watch in watches:
        watch._ignored_threads.add(thread)
    try:
        yield
    finally:
        for watch in watches:
            watch._ignored_threads.discard(thread)


def _digest(kind: Kind, name: str) -> str:
    match kind:
        case "file":
            with Path(name).open("rb") as file:
                return hashlib.file_digest(file, "sha256").hexdigest()
        case "path":
            return "present" if Path(name).exists() else _ABSENT
        case "folder":
            content = sorted(entry.name for entry in Path(name).iterdir())
        case "environment":
            content = sorted(os.environ.keys() - WORKER_DEFAULTS.keys())
        case _:
            content = [name, os.environ[name]]
    return hashlib.sha256(ascii(content).encode()).hexdigest()


def _is_importing(frame: FrameType | None) -> bool:
    """Return whether a run is importing a module; libraries then read what they please."""
    while frame is not None and frame.f_code.co_name != "run_once":
        if frame.f_code.co_filename.startswith("<frozen importlib"):
            return True
        frame = frame.f_back
    return False


# -- Sources of events -----------------------------------------------------------------------------


def _hooks() -> tuple[Any, ...]:
    tests = {name: getattr(os.path, name) for name in _TESTS_IN_C}
    return _watching.copy(), os.stat, type(os.environ), tests


def _set_hooks(hooks: tuple[Any, ...]) -> None:
    _watching[:], os.stat, os.environ.__class__, tests = hooks
    vars(os.path).update(tests)


def _notify(event: str, *arguments: Any) -> None:
    for watch in _watching:
        watch._notice(event, *arguments)


@cache
def _add_audit_hook() -> None:
    """Add the hook once; Python cannot remove it."""

    def hook(event: str, arguments: tuple[Any, ...]) -> None:
        if _watching and (event in _PATH_EVENTS or event in _OUTSIDE_EVENTS):
            _notify(event, *arguments)

    sys.addaudithook(hook)


_STAT: Final = os.stat


@wraps(_STAT)
def _watched_stat(path: Any, **options: Any) -> os.stat_result:
    if options.get("dir_fd") is None:
        _notify("existence" if _tests_existence(sys._getframe(1)) else "os.stat", path)
    return _STAT(path, **options)


def _tests_existence(frame: FrameType) -> bool:
    """Return whether the caller of `os.stat` only asks whether a file or folder exists."""
    if frame.f_code.co_name == "stat" and frame.f_back is not None:  # of `pathlib`
        frame = frame.f_back
    return frame.f_code.co_name in _TESTS_OF_EXISTENCE


class _WatchedEnvironment(os._Environ):  # type: ignore[type-arg]
    def __getitem__(self, key: str) -> Any:
        _notify("variable", key)
        return super().__getitem__(key)

    def __iter__(self) -> Iterator[str]:
        _notify("environment")
        return super().__iter__()
