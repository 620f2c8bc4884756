"""Policies: services around a call, and the errors that they handle."""

from __future__ import annotations

from collections.abc import Callable, Generator
from functools import partial
from typing import Any, Protocol

import simpy

from foundation_lab.simulation.calls.invocation import invoke


class Caller(Protocol):
    """Interface of pipeline stages: most services, and pipelines themselves."""

    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` (``yield from``)."""


class Pipeline:
    """A chain of services that wrap a call. Create one with `pipeline`."""

    def __init__(self, stages: tuple[Caller | Callable[..., Any], ...]) -> None:
        self.stages = stages
        self._from_inside = [_wrapper(stage) for stage in reversed(stages)]

    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` through all stages (``yield from``).

        Args:
            fn: Returns a generator, a SimPy event, or a plain value.

        Returns:
            The result of the outermost stage; without stages, that of `fn`.
        """
        for wrapper in self._from_inside:
            fn = partial(wrapper, fn)
        return (yield from invoke(fn))

    def __repr__(self) -> str:
        """Return the stages on one line, the outermost first."""
        return f"pipeline({', '.join(map(repr, self.stages))})"


def pipeline(*stages: Caller | Callable[..., Any]) -> Pipeline:
    """Return a pipeline of `stages`, listed from outermost to innermost.

    ``pipeline(a, b).call(fn)`` is ``a.call(lambda: b.call(fn))``. A pipeline is not a service: it
    has no name, events or life cycle, and any number of callers may share it.

    No order is imposed. To imitate resilience4j, use retry, breaker, rate limiter, timeout,
    bulkhead (https://resilience4j.readme.io/docs/getting-started-3). For the standard resilience
    handler of .NET, use rate limiter, timeout, retry, breaker, timeout
    (https://learn.microsoft.com/dotnet/core/resilience/http-resilience).

    Args:
        *stages: Services with a `call` method, other pipelines, or functions that take the call and
            return a generator: ``lambda fn: cache.call(fn, key="prices")``.

    Raises:
        TypeError: A stage is none of these.

    Examples:
        >>> from foundation_lab import Retry, Simulation, Timeout, fixed_backoff, pipeline, request
        >>> sim = Simulation(seed=1)
        >>> retry = Retry(sim, "api", max_attempts=3, backoff=fixed_backoff(1))
        >>> timeout = Timeout(sim, "api", 2)
        >>> policies = {"all": pipeline(timeout, retry), "each": pipeline(retry, timeout)}
        >>> for name, policy in policies.items():
        ...     call = request(sim, name, lambda: policy.call(lambda: sim.sleep(10)))
        ...     outcome = sim.run(sim.process(call))
        >>> sim.recording.frame("request.finished").select("client", "duration").rows()
        [('all', 2.0), ('each', 8.0)]
    """
    return Pipeline(stages)


def _wrapper(stage: Caller | Callable[..., Any]) -> Callable[..., Any]:
    wrapper: Any = getattr(stage, "call", stage)
    if not callable(wrapper) or isinstance(stage, type):
        raise TypeError(
            f"{stage!r} is not a valid pipeline stage. Pass each stage as a separate argument: "
            "either a function or a service with a call() method, such as a Retry."
        )
    return wrapper  # type: ignore[no-any-return]


# -- Errors that a policy handles ------------------------------------------------------------------
#
# Interrupts and the closing of a generator are cancellations, not errors: a policy never counts or
# retries them, even if its classifier includes them.


Classifier = type[BaseException] | tuple[type[BaseException], ...] | Callable[[BaseException], bool]
"""Exception types, or a predicate on the exception."""

Types = type[BaseException] | tuple[type[BaseException], ...]
"""An exception type, or several."""


def classifier(
    argument: str,
    wanted: Classifier | None,
    ignore: Types = (),
    *,
    default: Classifier = (),
) -> Callable[[BaseException], bool]:
    """Return a predicate on exceptions.

    It is always false for interrupts, and for exceptions outside `Exception`, such as
    `GeneratorExit`.

    Args:
        argument: Name of the argument that `wanted` was passed as, for the error message.
        wanted: Exception types, or a predicate; ``None`` for `default`.
        ignore: Exception types for which the predicate is always false.
        default: Exception types, or a predicate, to use if `wanted` is ``None``.

    Raises:
        TypeError: `wanted` is neither exception types nor a predicate, or `ignore` contains
            something other than exception types.
    """
    left_out: tuple[type[BaseException], ...] = (simpy.Interrupt, *error_types("ignore", ignore))
    if wanted is None:
        wanted = default
    types = wanted if isinstance(wanted, tuple) else (wanted,)
    if all(isinstance(t, type) and issubclass(t, BaseException) for t in types):
        covers: Callable[[BaseException], bool] = partial(_is_one_of, types)
    elif callable(wanted):
        covers = wanted  # type: ignore[assignment]  # types are handled above
    else:
        raise TypeError(
            f"{argument}={wanted!r} is invalid. "
            "Pass an exception type, a tuple of types, or a predicate that takes the exception."
        )
    return lambda error: (
        isinstance(error, Exception) and not isinstance(error, left_out) and bool(covers(error))
    )


def error_types(argument: str, wanted: Types) -> tuple[type[BaseException], ...]:
    """Return one or several exception types as a tuple; raise `TypeError` for anything else."""
    types = wanted if isinstance(wanted, tuple) else (wanted,)
    if not all(isinstance(each, type) and issubclass(each, BaseException) for each in types):
        raise TypeError(
            f"{argument}={wanted!r} is invalid. Pass an exception type or a tuple of types."
        )
    return types


def _is_one_of(types: tuple[Any, ...], error: BaseException) -> bool:
    return isinstance(error, types)
