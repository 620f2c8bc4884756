"""Calls of the functions that services are given, and the classification of their exceptions."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping
from inspect import CO_GENERATOR
from traceback import walk_tb
from types import GeneratorType, MappingProxyType
from typing import Any, Final

import simpy

from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.errors import FAILURES, ServiceError, nearest
from foundation_lab.simulation.arguments import a_function
from foundation_lab.simulation.calls.delegated_call import DelegatedCall
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.service_calls import relay
from foundation_lab.simulation.kernel.waiting import AsyncWait, Ongoing, is_awaitable
from foundation_lab.simulation.kernel.withdrawal import requeue, withdraw


def invoke(fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
    """Call `fn`, and return the generator that waits for its result (``yield from``).

    `fn` returns a generator, an event, an awaitable (a coroutine, a task, an asyncio future) or a
    plain value. When the caller is interrupted, an awaited process is interrupted, too; a request,
    a get or a put is withdrawn, and an awaitable is cancelled.
    """
    try:
        result = fn()
    except TypeError:
        a_function("fn", fn, "Pass a function that takes no arguments, such as backend.request.")
        raise
    return result if result.__class__ is GeneratorType else waiting_for(result, fn)


def waiting_for(result: Any, source: object = None) -> Generator[Any, Any, Any]:
    """Return the generator that waits for what the function `source` returned; see `invoke`."""
    if result.__class__ is GeneratorType:
        return result
    if result is None or isinstance(result, (simpy.Event, Ongoing)):
        return _settle(result)
    if is_awaitable(result):
        return AsyncWait(result).wait()
    if hasattr(result, "send") and hasattr(result, "throw"):
        return result  # type: ignore[no-any-return]
    if callable(result) and source is not None:
        from foundation_lab.simulation.checks import uncalled_functions  # noqa: PLC0415  (for a fast start)

        uncalled_functions.check_returned_function(source, result)
    return _settle(result)


@relay
def _settle(result: Any) -> Generator[Any, Any, Any]:
    if not isinstance(result, simpy.Event):
        return result
    requeue(result)
    try:
        value = yield result
    except GeneratorExit:
        if not result.triggered:
            withdraw(result)
        raise
    except BaseException:
        if isinstance(result, Process) and result.is_alive:
            result.throw(simpy.Interrupt("the caller gave up"))
            result.defused = True
        elif not result.processed or result.ok:
            withdraw(result)
        raise
    vars(result)["is_answer"] = True  # see `DelegatedCall.take_back`
    return value


def delegated_call(fn: Callable[[], Any]) -> DelegatedCall:
    """Return a generator that calls `fn` and waits for its result, to run as a process."""
    return DelegatedCall(_work(fn))


@relay
def _work(fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
    return (yield from invoke(fn))


def ignore_failure(process: Any) -> None:
    """Suppress the failure or interrupt of a process that nothing waits for, but not a bug.

    This is a callback for the end of the process.
    """
    if not process.ok and isinstance(process.value, process.env.endings):
        process.defused = True


def advice_on_uncaught(failure: BaseException) -> str:
    """Return why a simulated failure has ended a run, and how to prevent that."""
    codes = (frame.f_code for frame, _ in walk_tb(failure.__traceback__))
    own = (
        code.co_name
        for code in codes
        if code.co_flags & CO_GENERATOR and not is_installed_file(code.co_filename)
    )
    function = next(own, None)
    place = "Nothing caught" if function is None else f"The process {function}() did not catch"
    caught = "ServiceError" if isinstance(failure, ServiceError) else error_name(failure)
    return (
        f"{place} this simulated failure. A Workload handles failed requests automatically, but a "
        f"background process must wrap its calls in 'try: ... except {caught}:'"
    )


def error_name(error: BaseException) -> str:
    """Return the name under which an exception is recorded: its class."""
    return type(error).__name__


# -- Outcomes --------------------------------------------------------------------------------------


Declared = type[Exception] | tuple[type[Exception], ...] | Mapping[type[Exception], str]
"""Additional exception types that are failures; a mapping sets the outcome of each."""

FAILED: Final = ("error", "timeout", "rejected")
"""The outcomes that a failure can have."""

_PLAIN: Final[Mapping[type, str]] = MappingProxyType({TimeoutError: "timeout"})


def outcome_of(error: BaseException | None, said: Mapping[type, str] = _PLAIN) -> str:
    """Return the outcome of a call that ended with `error`; see `Simulation.outcome_of`.

    Args:
        error: The exception that ended the call, if any.
        said: Outcomes of exception types; the most specific type applies. By default, only Python's
            `TimeoutError` has one: ``timeout``.
    """
    if error is None:
        return "ok"
    if isinstance(error, ServiceError):
        return error.outcome
    if isinstance(error, simpy.Interrupt) or not isinstance(error, Exception):
        return "cancelled"
    return next((said[each] for each in type(error).__mro__ if each in said), "error")


def declared(
    more: Declared,
) -> tuple[tuple[type[Exception], ...], Mapping[type, str]]:
    """Return all failure types and declared outcomes, including `more`.

    Raises:
        TypeError: An entry is not an exception type, covers interrupts, or is a `ServiceError`,
            which defines its own outcome.
        ValueError: An outcome is not one that a failure can have.
    """
    types = tuple(more) if isinstance(more, tuple | Mapping) else (more,)
    for each in types:
        if not (isinstance(each, type) and issubclass(each, Exception)):
            raise TypeError(
                f"failures={more!r} is invalid. Pass a tuple of exception types, such as "
                "(httpx.HTTPError,), or a dict that maps types to outcomes, such as "
                f"{{httpx.TimeoutException: 'timeout'}}."
            )
        if issubclass(simpy.Interrupt, each):
            raise TypeError(
                f"failures={more!r} would also match interrupts, which are not failures. List "
                "specific exception types, such as (OSError, RuntimeError)."
            )
    said: dict[type, str] = {}
    if isinstance(more, Mapping):
        said = {each: more[each] for each in more}
    for each, outcome in said.items():
        if issubclass(each, ServiceError):
            raise TypeError(
                f"failures={{{each.__name__}: {outcome!r}}} is invalid, because a ServiceError "
                "defines its own outcome. Set the 'outcome' class attribute instead."
            )
        if outcome not in FAILED:
            raise ValueError(f"failures={{{each.__name__}: {outcome!r}}}: {_why_not(outcome)}")
    return (*FAILURES, *types), {**_PLAIN, **said}


def _why_not(outcome: Any) -> str:
    """Return why a failure cannot have an outcome, and the valid ones."""
    if outcome == "ok":
        why = "'ok' is not a failure."
    elif outcome == "cancelled":
        why = "'cancelled' is reserved for interrupts, which are neither counted nor retried."
    else:
        meant = nearest(str(outcome), FAILED, 1)
        why = f"unknown outcome; did you mean {meant[0]!r}?" if meant else "unknown outcome."
    return f"{why} Valid outcomes: {', '.join(map(repr, FAILED))}."
