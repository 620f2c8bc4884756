"""Detects calls that never start because the model is missing a ``yield from``.

A call such as ``db.request()`` only creates a generator, which Python discards without a warning.
Watching every call would slow down every run. Instead, the user's bytecode is searched for calls
whose result is unused, and only the generator functions that those calls name are wrapped during
the run. A correct model rarely has any.

The same search finds waits without ``yield``, such as ``sim.timeout(2)``.
"""

from __future__ import annotations

import sys
import threading
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import WRAPPER_ASSIGNMENTS, lru_cache, partial, wraps
from inspect import (
    CO_COROUTINE,
    CO_GENERATOR,
    CORO_CREATED,
    GEN_CREATED,
    getcoroutinestate,
    getgeneratorstate,
)
from types import CodeType, CoroutineType, FrameType, FunctionType, GeneratorType, MethodType
from typing import Any, Final, NamedTuple

import simpy

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab._user_code.own_code import PRODUCT, place_text
from foundation_lab.simulation.checks.plausibility import note_unused_wait
from foundation_lab.simulation.checks.unused_results import CallSites, call_sites
from foundation_lab.simulation.checks.user_code import UserCode
from foundation_lab.simulation.environment import Environment

_MODULES_WITH_CALLS: Final = tuple(
    f"{PRODUCT}.{name}"
    for name in (
        "agents", "faults", "services", "simulation.engine", "simulation.environment",
        "simulation.calls.invocation", "simulation.resources",
    )
)  # fmt: skip


_MOST_KEPT_CALLS: Final = 100
"""For each line, this many generators are kept until the end, to confirm that none was started."""


class CallWatch:
    """The calls of one model that were made, but could never start.

    Args:
        package: A package that counts as the user's own, even if it is installed.

    Attributes:
        is_of_a_test: Whether it watches a test; see `watched_in_a_test`.
    """

    def __init__(self, package: str | None = None) -> None:
        self.is_of_a_test = False
        self._first_calls: dict[tuple[str, int], tuple[str, list[object]]] = {}
        self._package = package
        # A code object is slow to hash. It is kept here so that no other one gets its id.
        self._suspects: dict[int, tuple[CodeType, CallSites]] = {}
        self._bindings: dict[tuple[int, str], _Binding] = {}

    def look_at(self, root: object) -> None:
        """Find the suspicious calls in the user's code that a function or simulation refers to."""
        user = UserCode(root, self._package)
        bindings, methods, collected = [], set(), set()
        for function in user.functions:
            for code in with_inner_code(function.__code__):
                sites = call_sites(code).unused
                self._suspects[id(code)] = code, call_sites(code)
                collected |= {site.name for site in call_sites(code).collected}
                methods |= {site.name for site in sites if site.is_method}
                bindings += [_variable(function, site.name) for site in sites if not site.is_method]
                if "asyncio" in sys.modules and any(site.text == "asyncio.sleep" for site in sites):
                    bindings.append(_Binding(sys.modules["asyncio"], "sleep"))
        for name in sorted(collected) if self.is_of_a_test else ():
            bindings += _built_in_calls(len(sys.modules)).get(name, ())
        for name in sorted(methods):
            bindings += _built_in_calls(len(sys.modules)).get(name, ())
            members = [_Binding(owner, name) for owner in user.owners if name in vars(owner)]
            # A wrapper would hide from frameworks that a method is a coroutine function. That is
            # too risky for a method that may merely have the same name as the suspicious one.
            bindings += [each for each in members if not _has_flag(each.get(), CO_COROUTINE)]
        if not self.is_of_a_test:
            bindings += [binding for name in methods for binding in _WAITS.get(name, ())]
        self._bindings |= {each.key: each for each in bindings if _is_worth_watching(each)}

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Watch the calls that this thread makes in the block."""
        outer, _THREAD.watch = _THREAD.watch, self
        try:
            with ExitStack() as stack:
                for binding in self._bindings.values():
                    stack.enter_context(_wrapped(binding))
                yield
        finally:
            _THREAD.watch = outer

    def note(self, name: str | None, result: object, caller: FrameType) -> None:
        """Note a call, by this name or by any, if it needs to be started and is not used."""
        must_be_started = type(result) in {GeneratorType, CoroutineType}
        if id(caller.f_code) not in self._suspects or not must_be_started:
            return
        code, sites = self._suspects[id(caller.f_code)]
        # Keeping a coroutine alive would move Python's "never awaited" warning to another line.
        can_be_kept = isinstance(result, GeneratorType)
        # A collected generator of the user's may be data, which nothing needs to read.
        is_a_call = name is None or name in _built_in_calls(len(sys.modules))
        collected = sites.collected if self.is_of_a_test and is_a_call else ()
        for site in (*sites.unused, *collected) if can_be_kept else sites.lost:
            if name in {site.name, None} and caller.f_lasti in site.offsets:
                place = code.co_filename, caller.f_lineno
                if place not in self._first_calls:
                    sentence = (
                        f"The call {site.text}() in {place_text(code, caller.f_lineno)} never "
                        f"started, so it did nothing. {_remedy(result, code)}."
                    )
                    self._first_calls[place] = sentence, []
                _, calls = self._first_calls[place]
                if can_be_kept and len(calls) < _MOST_KEPT_CALLS:
                    calls.append(result)

    def note_wait(self, wait: simpy.Event, caller: FrameType) -> None:
        """Report a new wait if its caller discards it."""
        if id(caller.f_code) not in self._suspects or getattr(wait, "_delay", None) == 0:
            return
        code, sites = self._suspects[id(caller.f_code)]
        for site in sites.lost:
            if site.name in _WAITS and caller.f_lasti in site.offsets:
                keyword = "await" if code.co_flags & CO_COROUTINE else "yield"
                note_unused_wait(
                    wait,
                    f"Nothing waits for {site.text}() in {place_text(code, caller.f_lineno)}, so "
                    f"it took no time. Write '{keyword}' before it.",
                )

    def forget(self, reported: Collection[object]) -> None:
        """Drop the lines of calls that have been reported in another way."""
        for place, (_, calls) in list(self._first_calls.items()):
            if any(call in reported for call in calls):
                del self._first_calls[place]

    def unstarted(self) -> list[str]:
        """Return a sentence on each line whose calls never started."""
        return [text for text, calls in self._first_calls.values() if all(map(is_unstarted, calls))]


def is_unstarted(work: object) -> bool:
    """Return whether something is a generator or a coroutine that has taken no step."""
    if isinstance(work, GeneratorType):
        return getgeneratorstate(work) == GEN_CREATED
    return isinstance(work, CoroutineType) and getcoroutinestate(work) == CORO_CREATED


def _remedy(call: object, caller: CodeType) -> str:
    is_awaitable = isinstance(call, CoroutineType)
    if caller.co_flags & CO_COROUTINE:
        return "Write 'await' before it" if is_awaitable else "Write 'await sim.do(...)' around it"
    if is_awaitable:
        return "Write 'yield from sim.call(...)' around it, or give it to sim.task"
    return "Write 'yield from' before it, or give it to sim.process"


# -- The functions to watch ------------------------------------------------------------------------


class _Binding(NamedTuple):
    """A name in a class, a module, a dict of global variables or the cell of a closure."""

    owner: Any
    name: str
    is_cell: bool = False

    @property
    def key(self) -> tuple[int, str]:
        return id(self.owner), self.name

    def get(self) -> Any:
        if not self.is_cell:
            return (self.owner if isinstance(self.owner, dict) else vars(self.owner)).get(self.name)
        with suppress(ValueError):  # a variable that has no value yet
            return self.owner.cell_contents
        return None

    def set(self, value: object) -> None:
        if isinstance(self.owner, dict):
            self.owner[self.name] = value
        else:
            setattr(self.owner, "cell_contents" if self.is_cell else self.name, value)


_WAITS: Final = {
    "timeout": (_Binding(Environment, "timeout"), _Binding(simpy.Timeout, "__init__")),
    "all_of": (_Binding(Environment, "all_of"), _Binding(simpy.AllOf, "__init__")),
    "any_of": (_Binding(Environment, "any_of"), _Binding(simpy.AnyOf, "__init__")),
    "Timeout": (_Binding(simpy.Timeout, "__init__"),),
    "at": (_Binding(Environment, "at"),),
}
"""The functions behind waits such as ``sim.timeout`` and plain SimPy's ``env.timeout``."""

_KEYS_OF_WAITS: Final = {binding.key for bindings in _WAITS.values() for binding in bindings}


def _is_worth_watching(binding: _Binding) -> bool:
    return binding.key in _KEYS_OF_WAITS or returns_unstarted_work(binding.get())


def _variable(function: FunctionType, name: str) -> _Binding:
    cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
    return _Binding(cells.get(name, function.__globals__), name, is_cell=name in cells)


@lru_cache(maxsize=1)
def _built_in_calls(_loaded_modules: int) -> dict[str, list[_Binding]]:
    """Return the methods of services, agents and the engine whose calls must be started.

    The argument only invalidates the cache when more modules have been imported.
    """
    classes = [
        value
        for name, module in list(sys.modules.items())
        if name.startswith(_MODULES_WITH_CALLS)
        for value in vars(module).values()
        if isinstance(value, type) and value.__module__ == name
    ]
    found: dict[str, list[_Binding]] = {}
    for cls in classes:
        for name, method in vars(cls).items():
            if not name.startswith("_") and _is_built_in_call(method):
                found.setdefault(name, []).append(_Binding(cls, name))
    return found


def _is_built_in_call(function: object) -> bool:
    if type(function) is not FunctionType:
        return False
    if not str(function.__module__).startswith(_MODULES_WITH_CALLS):
        return False
    returned = str(function.__annotations__.get("return"))
    return returned.startswith(("Generator[", "Coroutine[")) or _has_flag(function, CO_COROUTINE)


def returns_unstarted_work(value: Any) -> bool:
    """Return whether something returns a generator or a coroutine, as far as its code shows."""
    while type(value) in {MethodType, partial}:
        value = value.func if type(value) is partial else value.__func__
    if type(value) is not FunctionType:
        return False
    if _has_flag(value, CO_GENERATOR | CO_COROUTINE) or _is_built_in_call(value):
        return True
    passed_on = call_sites(value.__code__).returned
    return any(site.name in _built_in_calls(len(sys.modules)) for site in passed_on)


def _has_flag(function: object, flag: int) -> bool:
    return type(function) is FunctionType and bool(function.__code__.co_flags & flag)


# -- Wrappers --------------------------------------------------------------------------------------


class _ThreadState(threading.local):
    watch: CallWatch | None = None


_THREAD: Final = _ThreadState()
_LOCK: Final = threading.Lock()
_WRAPPERS: Final[dict[tuple[int, str], Any]] = {}
_REFERENCE_COUNTS: Final[Counter[tuple[int, str]]] = Counter()


@contextmanager
def _wrapped(binding: _Binding) -> Iterator[None]:
    """Wrap a function in the block. Runs that are nested or in other threads share the wrapper."""
    key = binding.key
    with _LOCK:
        if key not in _WRAPPERS and _is_worth_watching(binding):
            _WRAPPERS[key] = (
                _wait_wrapper(binding.get())
                if key in _KEYS_OF_WAITS
                else _watching_wrapper(binding.get(), binding.name)
            )
            binding.set(_WRAPPERS[key])
        _REFERENCE_COUNTS[key] += 1
    try:
        yield
    finally:
        with _LOCK:
            _REFERENCE_COUNTS[key] -= 1
            if not _REFERENCE_COUNTS[key]:
                del _REFERENCE_COUNTS[key]
                wrapper = _WRAPPERS.pop(key, None)
                if wrapper is not None and binding.get() is wrapper:  # the model may have set it
                    binding.set(wrapper.__wrapped__)


def watched_in_a_test(function: Any) -> Any:
    """Return a new function of a component, wrapped if a test is watching its calls.

    A test may keep it in a local variable, which `CallWatch` cannot replace. The models of
    `lab.run` get the function itself, because the wrapper slows down every call.
    """
    is_in_a_test = _THREAD.watch is not None and _THREAD.watch.is_of_a_test
    return _watching_wrapper(function, None) if is_in_a_test else function


def _wait_wrapper(function: Any) -> Any:
    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        wait = function(*args, **kwargs)  # None from a constructor
        if _THREAD.watch is not None:
            _THREAD.watch.note_wait(args[0] if wait is None else wait, sys._getframe(1))
        return wait

    return call


def _watching_wrapper(function: Any, name: str | None) -> Any:
    @wraps(function, assigned=(*WRAPPER_ASSIGNMENTS, "__self__"))
    def call(*args: Any, **kwargs: Any) -> Any:
        result = function(*args, **kwargs)
        if _THREAD.watch is not None:
            _THREAD.watch.note(name, result, sys._getframe(1))
        return result

    return call
