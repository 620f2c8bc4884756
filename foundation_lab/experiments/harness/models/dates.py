"""The date at which a model with coroutines starts.

Its code may read `time` and `datetime`, so each run starts at the same time of day. If the program
keeps a time from an earlier run, the date is a later one each time.
"""

from __future__ import annotations

import inspect
import sys
from collections import deque
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from functools import partial
from operator import attrgetter
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.bytecode import enclosed_by, with_inner_code
from foundation_lab.errors import DoubtfulRuntimeWarning, warn

if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.experiments.harness.models.function import FunctionSource

_DATED_RUNS: Final[deque[_DatedRun]] = deque(maxlen=32)
"""The latest runs that have read the date; few are kept, since each keeps its arguments alive."""

_ASYNC_NAMES: Final = frozenset({"asyncio", "run_async", "event_loop", "virtual_time"})


def at_a_fixed_time_of_day(*model: object) -> AbstractContextManager[None]:
    """Return the context manager for one run, given the model function and its arguments.

    A model without coroutines keeps the real clocks, and does not import the virtual ones.
    """
    if not _has_coroutines(model):
        return nullcontext()
    from foundation_lab.virtual_runtime.clocks.preparation import clocks_of_a_model  # noqa: PLC0415  (heavy)

    return clocks_of_a_model()


def date_readings() -> int:
    """Return how often code other than loggers has read a virtual date that `start` did not fix."""
    start_times = sys.modules.get("foundation_lab.virtual_runtime.clocks.start_times")
    return 0 if start_times is None else int(start_times.HISTORY.date_readings)


def compare_with_earlier_run(model: FunctionSource, digest: str) -> None:
    """Remember a complete run that read the date; warn if the same call once gave other events."""
    earlier = _earlier_run(model)
    if earlier is None:
        _DATED_RUNS.append(_DatedRun(model, digest))
        return
    earlier.was_repeated = True
    if earlier.digest != digest and not earlier.has_warned:
        earlier.has_warned = True
        warn(
            f"{model.name} reads the date, so this run produced different events from an earlier "
            "run with the same seed. Pin the date with Simulation(start=datetime(2030, 1, 1, "
            "tzinfo=UTC)), and create caches and rate limiters inside the function.",
            DoubtfulRuntimeWarning,
        )


def may_depend_on_the_date(model: FunctionSource) -> bool:
    """Return whether a run has read the date, and no repeat has shown yet whether that matters."""
    earlier = _earlier_run(model)
    return earlier is not None and not earlier.was_repeated


@dataclass
class _DatedRun:
    model: FunctionSource
    digest: str
    was_repeated: bool = False
    has_warned: bool = False


def _earlier_run(model: FunctionSource) -> _DatedRun | None:
    call_of = attrgetter("function", "seed", "until", "arguments", "faults")
    for run in _DATED_RUNS:
        with suppress(ValueError, TypeError):  # arrays and dataframes cannot be compared like this
            if call_of(run.model) == call_of(model) and not run.model.edits():
                return run
    return None


def _has_coroutines(model: tuple[object, ...]) -> bool:
    """Return whether objects define or name coroutines, directly or through the user's code."""
    pending, seen = list(model), {}
    while pending:
        thing = pending.pop()
        if id(thing) in seen:
            continue
        seen[id(thing)] = thing
        if type(thing) is CodeType:
            is_async = thing.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR)
            if is_async or _ASYNC_NAMES.intersection(thing.co_names):
                return True
        else:
            pending.extend(_parts(thing))
    return False


def _parts(thing: Any) -> Iterator[object]:
    kind = type(thing)  # `isinstance` would make lazy proxies load what they stand for
    if kind is partial:
        yield from (thing.func, *thing.args, *thing.keywords.values())
    elif kind is MethodType:
        yield from (thing.__func__, thing.__self__)
    elif kind in (staticmethod, classmethod):
        yield thing.__func__
    elif kind is FunctionType:
        yield from _parts_of_a_function(thing)
    elif not issubclass(kind, type):
        yield kind
    elif not _is_stdlib_or_engine(thing):
        yield from (*vars(thing).values(), *thing.__bases__)


def _parts_of_a_function(function: FunctionType) -> Iterator[object]:
    if _is_stdlib_or_engine(function):
        return
    yield vars(function).get("__wrapped__")
    if "-packages" in function.__code__.co_filename:  # what a library calls is too much to follow
        yield function.__code__ if inspect.iscoroutinefunction(function) else None
        return
    codes = list(with_inner_code(function.__code__))
    names = {name for code in codes for name in code.co_names}
    used = [*map(function.__globals__.get, names), *(function.__defaults__ or ())]
    used += enclosed_by(function).values()
    yield from (*codes, *used)
    for module in (each for each in used if type(each) is ModuleType):
        yield from map(vars(module).get, names)


def _is_stdlib_or_engine(thing: Any) -> bool:
    package = str(thing.__module__).partition(".")[0]
    return package in {"foundation_lab", "simpy"} or package in sys.stdlib_module_names
