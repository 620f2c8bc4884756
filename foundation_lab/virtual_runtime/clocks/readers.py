"""The code that reads a clock, and the times that it holds.

A rate limiter stores its reading, or a deadline that it computes from it, in an attribute, a global
name, a closure or an argument. A `ClockReader` looks there at the reading and again at the end of
the run. Looking runs none of the program's code, and keeps none of its objects alive, except for
those without weak references, such as lists, until the end of the run.
"""

from __future__ import annotations

import _datetime  # type: ignore[import-not-found]
import dis
import gc
import inspect
import re
import sys
import weakref
from collections import deque
from contextlib import suppress
from functools import cache, lru_cache
from itertools import chain, islice
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.patching.dispatch import LOGGERS, WAITING
from foundation_lab.virtual_runtime.patching.originals import TOOLS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

CALLERS: Final = 4
"""The functions that count as readers of one reading. In cachetools, the fourth has the cache."""

DEPTH: Final = 6
"""The references that are followed from a name; the expiry of a `TTLCache` is five away."""

ENDS: Final = 32
"""The items that are examined at each end of a container, where the oldest and newest ones are."""

MOST_OBJECTS: Final = 400
"""The objects that one search examines, in a fraction of a millisecond."""

LONGEST_TEXT: Final = 2000
"""The characters of the longest text in which times are searched."""

_SIGNED_TOKEN: Final = re.compile(r"\w\.[\w-]{6,}\.[\w-]{27,}|gAAAAA[\w=-]{94,}", re.ASCII)
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.]*(?:Z|[+-]\d\d:\d\d)?", re.ASCII)
_TIMESTAMP: Final = re.compile(r"\d{10,19}", re.ASCII)

_MACHINERY: Final = TOOLS | WAITING | LOGGERS | {
    "foundation_lab", "simpy", "greenlet", "runpy", "time_machine", "freezegun"
}  # fmt: skip
"""Packages that run the program or describe it; their times do not matter to a later run."""

_VALUES: Final = (type(None), bool, int, float, str, bytes)
_OPAQUE: Final = (ModuleType, type, FunctionType, BuiltinFunctionType, CodeType, FrameType)


def frames_of_readers(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield the frame that reads a clock and its callers, as far as they belong to the program."""
    while frame is not None and not is_machinery(frame.f_globals.get("__name__")):
        yield frame
        frame = frame.f_back


@cache
def is_machinery(module: object) -> bool:
    """Return whether the name of a module belongs to asyncio, a logger, a test runner or to us."""
    return str(module).partition(".")[0] in _MACHINERY


class ClockReader:
    """A function that reads a clock, or calls one that does.

    Attributes:
        code: The code of the function.
        holders: The objects among its arguments and in its closure.
        before: The hashes of the times that it held at the reading.
    """

    def __init__(self, frame: FrameType) -> None:
        self.code, self._globals = frame.f_code, frame.f_globals
        variables = variables_of(frame)
        self.holders: list[weakref.ref[Any]] = []
        self._containers: list[object] = []
        for value in _inputs(self.code, variables):
            if type(value).__weakrefoffset__:
                self.holders.append(weakref.ref(value))
            elif type(value) not in _VALUES:
                self._containers.append(value)
        self._cells = closures_rebound_by(self.code)
        followed = self._followed()
        others = (value for value in variables.values() if id(value) not in followed)
        self.before = set(map(hash, chain(self.times(), times_in(others))))

    def covers(self, frame: FrameType) -> bool:
        """Return whether a frame has the same code as this reader, and no other holders."""
        if frame.f_code is not self.code:
            return False
        followed = self._followed()
        inputs = _inputs(self.code, variables_of(frame))
        return all(id(value) in followed or type(value) in _VALUES for value in inputs)

    def times(self) -> Iterator[Any]:
        """Yield what may be times in the arguments, the closure and the global names now."""
        cells = [getattr(function(), "__closure__", None) for function in self._cells]
        holders = [holder() for holder in self.holders]
        return _times_by_name(self.code, self._globals, [*holders, *self._containers, *cells])

    def _followed(self) -> set[int]:
        return {*map(id, self._containers), *(id(holder()) for holder in self.holders)}


def times_given_to(frame: FrameType) -> Iterator[Any]:
    """Yield what may be times in the arguments, the closure and the global names of a function."""
    code = frame.f_code
    return _times_by_name(code, frame.f_globals, _inputs(code, variables_of(frame)))


def times_in(things: Iterable[object]) -> Iterator[Any]:
    """Yield the numbers, dates and texts with times in some objects, the nearest first."""
    level, seen = list(things), set[int]()
    for _ in range(DEPTH + 1):
        deeper: list[object] = []
        for thing in level:
            kind = type(thing)  # `isinstance` would make lazy proxies load what they stand for
            if kind is float or kind is int or issubclass(kind, _datetime.date):
                yield thing
            elif kind is str or kind is bytes:
                if is_signed_token(thing) or times_in_text(thing):
                    yield thing
            elif id(thing) not in seen and len(deeper) + len(seen) < MOST_OBJECTS:
                seen.add(id(thing))
                deeper += parts_of(thing)
        level = deeper


def parts_of(thing: Any) -> list[object]:
    """Return what an object refers to; of many parts, only the first and the last ones."""
    kind = type(thing)
    if kind is dict:
        return [*_ends(thing.values()), *_ends(thing.keys())]
    if kind in (list, tuple, deque):
        return _ends(thing)
    if issubclass(kind, _OPAQUE) or is_machinery(kind.__module__):
        return []
    return _ends(gc.get_referents(thing))


def is_signed_token(thing: object) -> bool:
    """Return whether something is a token of JWT, itsdangerous or Fernet, which encodes a time."""
    return _SIGNED_TOKEN.search(_text_of(thing)) is not None


def times_in_text(thing: object) -> list[Any]:
    """Return the timestamps and dates in a text, such as JSON, a cookie or a plain token."""
    text = _text_of(thing)
    times: list[Any] = list(map(int, _TIMESTAMP.findall(text)))
    for date in _DATE.findall(text):
        with suppress(ValueError):
            times.append(_datetime.datetime.fromisoformat(date))
    return times


def variables_of(frame: FrameType) -> dict[str, Any]:
    """Return the local variables of a function; a module has none."""
    if not frame.f_code.co_flags & inspect.CO_OPTIMIZED:
        return {}
    variables = frame.f_locals
    copied = dict(variables)
    # Up to Python 3.12 this is a snapshot, which would keep deleted variables alive. A tracer
    # writes it back into the frame, so it must stay as it is while there is one.
    if type(variables) is dict and sys.gettrace() is None and sys.getprofile() is None:
        variables.clear()
    return copied


def closures_rebound_by(code: CodeType) -> list[weakref.ref[Any]]:
    """Return the functions of some code if it assigns to a ``nonlocal`` variable.

    A frame does not tell its function, so this searches all objects, once for each function.
    """
    if not _rebinds_its_closure(code):
        return []
    known = _FUNCTIONS.get(code)
    if known is None or not all(function() for function in known):
        functions = (owner for owner in gc.get_referrers(code) if type(owner) is FunctionType)
        known = _FUNCTIONS[code] = list(map(weakref.ref, functions))
    return known


def forget_closures() -> None:
    """Let `closures_rebound_by` search again, since a new simulation may have new functions."""
    _FUNCTIONS.clear()


_FUNCTIONS: Final[dict[CodeType, list[weakref.ref[Any]]]] = {}


@lru_cache(maxsize=1024)
def _rebinds_its_closure(code: CodeType) -> bool:
    return bool(code.co_freevars) and any(
        step.opname == "STORE_DEREF" and step.argval in code.co_freevars
        for step in dis.get_instructions(code)
    )


def _inputs(code: CodeType, variables: dict[str, Any]) -> list[object]:
    """Return the values of the arguments and of the closure."""
    starred = (code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS)).bit_count()
    arguments = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount + starred]
    return [variables.get(name) for name in (*arguments, *code.co_freevars)]


def _times_by_name(code: CodeType, names: dict[str, Any], inputs: list[object]) -> Iterator[Any]:
    """Yield the times in the inputs of some code, and in the globals and classes that it names."""
    things = [*inputs, *map(names.get, code.co_names)]
    owners = [*things, *map(type, inputs)]
    namespaces = [owner for owner in owners if issubclass(type(owner), type | ModuleType)]
    for namespace in namespaces:  # as in ``cls.last`` or ``state.last``
        if type(namespace) is ModuleType or isinstance(namespace, type):
            things += map(vars(namespace).get, code.co_names)
    return times_in(thing for thing in things if thing is not None)


def _text_of(thing: Any) -> str:
    kind = type(thing)
    if kind not in (str, bytes) or not 10 <= len(thing) <= LONGEST_TEXT:  # a timestamp has ten
        return ""
    return str(thing, "latin-1") if kind is bytes else str(thing)


def _ends(items: Any) -> list[object]:
    if len(items) <= 2 * ENDS:
        return list(items)
    return [*islice(reversed(items), ENDS), *islice(items, ENDS)]
