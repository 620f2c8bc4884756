"""Keeps a model from having any effect while it runs beyond the end that the user asked for.

Its variables are put back afterwards, and its output and its warnings are dropped. If it is about
to change a file, to use the network or to start a program, it is stopped before that. A model is
not continued at all if it holds an open file or connection, whose use cannot be noticed, or if the
user's variables hold the simulation or an iterator, which cannot be put back.
"""

from __future__ import annotations

import io
import logging
import os
import re
import sys
import threading
import warnings
from array import array
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from functools import cache, partial
from itertools import count
from operator import is_
from types import (
    BuiltinMethodType,
    CellType,
    FunctionType,
    MemberDescriptorType,
    MethodType,
    ModuleType,
)
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab._bytecode import with_inner_code
from foundation_lab._own_code import PRODUCT, is_own_module
from foundation_lab.simulation.ending.user_code import UserCode

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping
    from contextlib import AbstractContextManager
    from types import FrameType

    from foundation_lab.simulation.engine import Simulation

_OUTSIDE_EVENTS: Final = frozenset(
    {
        "_winapi.CreateProcess", "os.exec", "os.fork", "os.kill", "os.link", "os.mkdir",
        "os.posix_spawn", "os.remove", "os.rename", "os.rmdir", "os.symlink", "os.system",
        "os.truncate", "os.chdir", "os.chmod", "os.putenv", "os.unsetenv", "os.utime",
        "socket.connect", "socket.getaddrinfo", "socket.sendmsg", "socket.sendto",
        "sqlite3.connect", "subprocess.Popen",
    }
)  # fmt: skip
"""The audit events by which Python announces an effect on the world, beside ``open``."""

_WRITING: Final = os.O_WRONLY | os.O_RDWR

_OWN_WRITERS: Final = ("importlib._bootstrap", f"{PRODUCT}.recording.recorder")
"""The modules that may write: Python stores bytecode, and a recorder spills to its own folder."""

_MODULES_OF_OUTLETS: Final = frozenset({"_csv", "socket", "sqlite3", "ssl", "tempfile"})

_UNANNOUNCED_WRITERS: Final = frozenset(
    f"{verb}_{kind}" for verb in ("sink", "write") for kind in ("csv", "ipc", "ndjson", "parquet")
) | {"write_avro", "write_json", "write_table"}
"""The methods of polars and pyarrow that write files; their compiled code is not audited."""

_MODULES_OF_HOLDERS: Final = frozenset(
    {"argparse", "collections", "queue", "types", "unittest.mock"}
)
"""Objects of these modules keep the user's data in plain attributes, like the user's own."""

_WRAPPED_PARTS: Final[dict[type, tuple[str, ...]]] = {
    MethodType: ("__self__", "__func__"),
    BuiltinMethodType: ("__self__",),
    partial: ("func", "args", "keywords"),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
}

_PLAIN_VALUES: Final = frozenset({type(None), bool, int, float, str, bytes})
_PLAIN_COLLECTIONS: Final = frozenset({dict, list, set, tuple})
_WHOLE_COUNTER: Final = re.compile(r"count\(-?\d+(, -?\d+)?\)")
_ABSENT: Final = object()

_ONE_AT_A_TIME: Final = threading.RLock()
"""Output and warnings belong to the process; blocks that overlapped would restore them wrongly."""


class OutsideEffect(BaseException):
    """Stops a confined model. It is no `Exception`, so that the model does not handle it."""


class UserModel(NamedTuple):
    """The user's code behind a simulation.

    Attributes:
        values: The function, and the values that it takes and returns.
        package: A package that counts as the user's own, even if it is installed.
        surroundings: Makes the context in which that code runs.
    """

    values: object
    package: str | None
    surroundings: Callable[[], AbstractContextManager[None]]


class Confinement:
    """The precautions for the continuation of one simulation.

    Attributes:
        is_possible: Whether the model can be confined.
    """

    def __init__(self, sim: Simulation, model: UserModel | None) -> None:
        self._sim, self._model = sim, model
        self.is_possible = True
        if model is not None:
            self._variables = _Variables(model.values, model.package)
            code = UserCode(sim, model.package)
            self.is_possible = self._variables.can_be_restored and not (
                self._variables.hold(sim)
                or any(map(_is_outlet, [*self._variables.objects, *code.objects]))
                or any(_UNANNOUNCED_WRITERS & _names_in(function) for function in code.functions)
            )

    @contextmanager
    def enforced(self) -> Iterator[None]:
        """Confine the model in the block."""
        with _ONE_AT_A_TIME, ExitStack() as stack:
            stack.enter_context(warnings.catch_warnings(action="ignore"))
            if self._model is not None:
                stack.enter_context(self._model.surroundings())
                stack.callback(self._variables.restore)
                self._variables.replace_counters()
                stack.enter_context(redirect_stdout(io.StringIO()))
                stack.enter_context(redirect_stderr(io.StringIO()))
                stack.callback(logging.disable, logging.root.manager.disable)
                logging.disable(logging.CRITICAL)
                _add_audit_hook()
                stack.callback(setattr, _THREAD, "sim", _THREAD.sim)
                _THREAD.sim = self._sim
            yield


def _names_in(function: FunctionType) -> set[str]:
    """Return the names of the globals, attributes and imported modules that a function uses."""
    return {name for code in with_inner_code(function.__code__) for name in code.co_names}


def _is_outlet(value: object) -> bool:
    if type(value) in _PLAIN_COLLECTIONS:
        return False
    if type(value) is BuiltinMethodType:  # such as the method `write` of a file
        value = value.__self__
    kind = type(value)
    if issubclass(kind, io.IOBase):
        file: Any = value
        return not file.closed and file.writable()
    return kind.__module__ in _MODULES_OF_OUTLETS


# -- The world outside -----------------------------------------------------------------------------


class _Thread(threading.local):
    sim: Simulation | None = None


_THREAD: Final = _Thread()


@cache
def _add_audit_hook() -> None:
    """Add the hook once; Python cannot remove it."""
    # The hook is still called at exit, after the variables of this module have been cleared.
    outside_events, thread = _OUTSIDE_EVENTS, _THREAD

    def hook(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in outside_events and event != "open":
            return
        if thread.sim is None or (event == "open" and not arguments[2] & _WRITING):
            return
        if not _is_own_writing(sys._getframe(1)):
            thread.sim.stop()  # a task would keep the exception to itself
            raise OutsideEffect

    sys.addaudithook(hook)


def _is_own_writing(frame: FrameType | None) -> bool:
    while frame is not None and frame.f_globals.get("__name__") != f"{PRODUCT}.simulation.engine":
        if str(frame.f_globals.get("__name__")).startswith(_OWN_WRITERS):
            return True
        frame = frame.f_back
    return False


# -- The user's variables --------------------------------------------------------------------------


class _Variables:
    """The present state of the collections and the user's objects that a function refers to.

    Attributes:
        can_be_restored: Whether all of them can be put back.
    """

    def __init__(self, root: object, package: str | None) -> None:
        self.can_be_restored = True
        self._counters: list[tuple[Callable[[object], object], count[Any]]] = []
        self._copies: dict[int, Any] = {}
        self._own_packages: dict[str | None, bool] = {package: True}
        self._restorers: list[Callable[[], object]] = []
        self._reached, pending = {id(root): root}, [root]
        while pending:
            for part in self._note(pending.pop()):
                if type(part) not in _PLAIN_VALUES and id(part) not in self._reached:
                    self._reached[id(part)] = part
                    pending.append(part)

    @property
    def objects(self) -> Iterable[object]:
        """All that was reached."""
        return self._reached.values()

    def hold(self, sim: Simulation) -> bool:
        """Return whether the simulation or one of its components is among the values."""
        return any(id(part) in self._reached for part in (sim, *sim.components.values()))

    def replace_counters(self) -> None:
        """Put a copy in place of each `itertools.count`, which cannot be set back."""
        copies = {id(counter): _copy_of_counter(counter) for _, counter in self._counters}
        for assign, counter in self._counters:
            assign(copies[id(counter)])

    def restore(self) -> None:
        """Put back what has changed."""
        for key, copy in self._copies.items():
            collection: Any = self._reached[key]
            if isinstance(collection, dict):
                _restore_dict(collection, copy)
            else:
                _restore_collection(collection, copy)
        for restore in self._restorers:
            restore()

    def _is_own(self, module: object) -> bool:
        package = str(module).partition(".")[0]
        if package not in self._own_packages:
            self._own_packages[package] = is_own_module(package)
        return self._own_packages[package]

    def _note(self, value: Any) -> Iterable[object]:
        """Note the state of one object, and return the objects that it refers to."""
        kind = type(value)
        if kind in _PLAIN_COLLECTIONS:  # a table of input may consist of a million of them
            return self._note_content(value)
        if kind is FunctionType:
            return self._note_function(value)
        if kind in _WRAPPED_PARTS:
            return [getattr(value, name) for name in _WRAPPED_PARTS[kind]]
        if kind is CellType:
            return self._note_attributes(value, ["cell_contents"])
        if kind is ModuleType or issubclass(kind, type):
            is_own = self._is_own(value.__name__ if kind is ModuleType else value.__module__)
            return self._note_namespace(value, vars(value)) if is_own else ()
        if _is_used_up_by_reading(value) and not self._is_own(kind.__module__):
            self.can_be_restored = False
        return [*self._note_content(value), *self._note_instance(value)]

    def _without_counters(
        self, values: Mapping[Any, object], assign: Callable[[Any, Any], object]
    ) -> list[object]:
        """Note the variables that `replace_counters` changes, and return the other values."""
        others = []
        for name, value in values.items():
            if type(value) is count and _WHOLE_COUNTER.fullmatch(repr(value)):
                self._counters.append((partial(assign, name), value))
            else:
                others.append(value)
        return others

    def _note_function(self, function: FunctionType) -> Iterable[object]:
        parts: list[object] = [function.__closure__, function.__defaults__, function.__kwdefaults__]
        namespace = function.__globals__
        if self._is_own(namespace.get("__name__")):
            used = _names_in(function)
            values = {name: namespace[name] for name in used if name in namespace}
            self._restorers.append(partial(namespace.update, values))
            parts += [vars(function), *self._without_counters(values, namespace.__setitem__)]
            parts += [sys.modules.get(name) for name in used - values.keys()]  # imports in its body
        return parts

    def _note_namespace(self, owner: object, members: Mapping[str, object]) -> Iterable[object]:
        """Note the variables of a module, or the members of a class."""
        values = {
            name: member
            for name, member in members.items()
            if type(member) is FunctionType or not name.startswith("__")
        }

        def restore() -> None:
            for name, member in values.items():
                if members.get(name, _ABSENT) is not member:
                    setattr(owner, name, member)

        self._restorers.append(restore)
        bases = owner.__bases__ if isinstance(owner, type) else ()
        return [*self._without_counters(values, partial(setattr, owner)), *bases]

    def _note_content(self, value: Any) -> Iterable[object]:
        kind = type(value)
        if issubclass(kind, tuple | frozenset):
            return list(value)
        if issubclass(kind, dict):
            items = self._copies[id(value)] = dict(value.items())
            return [*items, *self._without_counters(items, value.__setitem__)]
        if issubclass(kind, list | deque | set):
            members = self._copies[id(value)] = list(value)
            return members
        if kind in (array, bytearray):
            self._restorers.append(partial(_restore_buffer, value, value[:]))
        match str(kind.__module__).partition(".")[0], kind.__name__:
            case "random", "Random":
                self._restorers.append(partial(value.setstate, value.getstate()))
            case "numpy", "RandomState":
                self._restorers.append(partial(value.set_state, value.get_state()))
            case "numpy", "Generator":
                bits = value.bit_generator
                self._restorers.append(partial(setattr, bits, "state", bits.state))
            case "numpy", "ndarray" if value.flags.writeable and kind.__module__ == "numpy":
                self._restorers.append(partial(value.__setitem__, ..., value.copy()))
            case "pandas", "DataFrame" | "Series":
                self._restorers.append(partial(_restore_pandas, value, value.copy()))
        return ()

    def _note_instance(self, value: object) -> Iterable[object]:
        kind = type(value)
        if kind.__module__ not in _MODULES_OF_HOLDERS and not self._is_own(kind.__module__):
            return ()
        slots = [
            name
            for base in kind.__mro__
            if self._is_own(base.__module__)
            for name, member in vars(base).items()
            if type(member) is MemberDescriptorType
        ]
        attributes = object.__getattribute__(value, "__dict__") if kind.__dictoffset__ else None
        return [kind, attributes, *self._note_attributes(value, slots)]

    def _note_attributes(self, owner: object, names: Iterable[str]) -> Iterable[object]:
        values = {name: _attribute(owner, name) for name in names}

        def restore() -> None:
            for name, value in values.items():
                if value is not _ABSENT and _attribute(owner, name) is not value:
                    object.__setattr__(owner, name, value)  # also if the class is frozen

        self._restorers.append(restore)
        return self._without_counters(values, partial(object.__setattr__, owner))


def _attribute(owner: object, name: str) -> object:
    try:
        return object.__getattribute__(owner, name)
    except (AttributeError, ValueError):  # a slot or a cell without a value
        return _ABSENT


def _is_used_up_by_reading(value: Any) -> bool:
    kind = type(value)
    if issubclass(kind, io.IOBase):
        return not value.closed
    if kind.__module__ == "unittest.mock":  # a mock only pretends to be an iterator
        return False
    return issubclass(kind, Iterator) or kind.__module__ == "_queue"


def _copy_of_counter(counter: count[Any]) -> count[int]:
    """Return a counter with the same start and step, which only its text reveals."""
    return count(*map(int, re.findall(r"-?\d+", repr(counter))))


def _are_same(first: Collection[object], second: Collection[object]) -> bool:
    return len(first) == len(second) and all(map(is_, first, second))


def _restore_dict(mapping: dict[Any, Any], items: dict[Any, Any]) -> None:
    if not (_are_same(mapping, items) and _are_same(mapping.values(), items.values())):
        mapping.clear()
        mapping.update(items)


def _restore_buffer(buffer: Any, copy: Any) -> None:
    buffer[:] = copy


def _restore_pandas(table: Any, copy: Any) -> None:
    if not table.equals(copy):
        table.__setstate__(copy.__getstate__())


def _restore_collection(collection: list[Any] | deque[Any] | set[Any], members: list[Any]) -> None:
    if not _are_same(collection, members):
        collection.clear()
        (collection.update if isinstance(collection, set) else collection.extend)(members)
