"""Exception classes of the package. Those raised by a single module are defined there.

```
FoundationLabError
├── ServiceError                 outcome "error"
│   ├── BackendError
│   ├── ServiceDown
│   ├── ConnectFailed
│   ├── ConnectionLost
│   │   └── ConnectionReset
│   ├── Rejected                 outcome "rejected"
│   │   ├── CircuitOpen
│   │   ├── RateLimited
│   │   ├── BulkheadFull
│   │   ├── LimitReached
│   │   ├── Throttled
│   │   ├── NoHost
│   │   ├── QueueFull
│   │   ├── LoadShed
│   │   └── ResourceExhausted
│   ├── CoordinationError
│   └── TimedOut                 outcome "timeout"
│       ├── CheckoutTimeout
│       └── DeadlinePassed
├── UnknownName                  also a ValueError
├── InvalidFile                  also a ValueError
├── InvalidRecording             also a ValueError
├── TooLarge                     also a MemoryError
├── EventsNotKept
├── MissingExtra                 also an ImportError
├── DeadlockError
├── LivelockError
├── TaskFailed
├── SimulationFailed
├── InvariantError
└── SchedulingError
```

Services count, retry and report failures of the simulated world: the exceptions in `FAILURES`,
usually a `ServiceError`. They never catch a programmer's mistake (`ValueError`, `TypeError`), so a
bug cannot pass for a simulated fault.
"""

from __future__ import annotations

import difflib
import re
import sys
import warnings
from _thread import get_ident
from collections.abc import Callable, Iterable
from functools import lru_cache, partial
from heapq import nlargest
from itertools import pairwise
from typing import TYPE_CHECKING, Any, ClassVar, Final

if TYPE_CHECKING:
    from types import FrameType


class FoundationLabError(Exception):
    """Base class of all exceptions of this package."""

    # Without this signature `inspect.signature` rejects subclasses that define no `__init__`.
    def __init__(self, *args: Any, **named: Any) -> None:
        super().__init__(*args, **named)


class ServiceError(FoundationLabError):
    """A failure inside the simulated world.

    `outcome` classifies a call that ends with this exception: ``error``, ``rejected`` or
    ``timeout``.

    Examples:
        >>> from foundation_lab import ServiceError, Simulation
        >>> class OutOfStock(ServiceError):
        ...     pass  # a failure of your own: services count and retry it
        >>> Simulation().outcome_of(OutOfStock("no tea"))
        'error'
    """

    outcome: ClassVar[str] = "error"


class BackendError(ServiceError):
    """A backend processed the request and responded with an error."""


class ServiceDown(ServiceError):
    """The service is stopped, crashed or in an outage."""


class ConnectionLost(ServiceError):
    """A connection was lost, its pool was closed during the checkout, or no response came."""


class ConnectionReset(ConnectionLost):
    """A connection was lost during a request, and the work done for the request with it."""


class ConnectFailed(ServiceError):
    """A connection could not be opened."""


class Rejected(ServiceError):
    """The call was rejected without an attempt."""

    outcome: ClassVar[str] = "rejected"


class CircuitOpen(Rejected):
    """The circuit breaker is open, or all probes of its half-open state are in use.

    Args:
        message: The rejected call.
        retry_after: Seconds until the breaker is half-open; ``None`` if it is half-open already.

    Examples:
        >>> from foundation_lab import CircuitBreaker, CircuitOpen, Simulation
        >>> sim = Simulation(seed=1)
        >>> breaker = CircuitBreaker(sim, "db", reset_timeout=30)
        >>> breaker.trip()
        >>> def client():
        ...     try:
        ...         yield from breaker.call(lambda: "answer")
        ...     except CircuitOpen as error:
        ...         return error.retry_after
        >>> sim.run(sim.process(client()))
        30.0
    """

    def __init__(self, message: str, retry_after: float | None = None) -> None:
        super().__init__(message, retry_after)
        self.retry_after = retry_after

    def __str__(self) -> str:
        return str(self.args[0])


class RateLimited(Rejected):
    """The rate limiter has no permit left.

    Args:
        message: The rejected request.
        retry_after: Seconds until the same request would be allowed.

    Examples:
        >>> from foundation_lab import RateLimited, RateLimiter, Simulation, TokenBucket
        >>> sim = Simulation(seed=1)
        >>> api = RateLimiter(sim, "api", lambda: TokenBucket(rate=0.5, capacity=1))
        >>> def client():
        ...     try:
        ...         while True:
        ...             yield from api.call(lambda: "answer")
        ...     except RateLimited as error:
        ...         return error.retry_after
        >>> sim.run(sim.process(client()))
        2.0
    """

    def __init__(self, message: str, retry_after: float = 0.0) -> None:
        super().__init__(message, retry_after)
        self.retry_after = retry_after

    def __str__(self) -> str:
        return str(self.args[0])


class BulkheadFull(Rejected):
    """All slots of a bulkhead are in use, and none became free in time."""


class LimitReached(Rejected):
    """The adaptive concurrency limit is reached, and no call ended in time."""


class Throttled(Rejected):
    """The client's retry budget allows no attempt, not even a first one."""


class NoHost(Rejected):
    """A load balancer has no available host."""


class QueueFull(Rejected):
    """The queue of a service has reached its limit."""


class LoadShed(Rejected):
    """A request was dropped, on arrival or from a queue, to protect other requests.

    Args:
        message: The dropped request.
        reason: The reason given by the queue or the load shedder, such as ``deadline``.
    """

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message, reason)
        self.reason = reason

    def __str__(self) -> str:
        return str(self.args[0])


class ResourceExhausted(Rejected):
    """No token of a limited resource is left, and the caller does not wait for one."""


class TimedOut(ServiceError):
    """A timeout expired before the work was done."""

    outcome: ClassVar[str] = "timeout"


class CheckoutTimeout(TimedOut):
    """No connection became available within the checkout timeout."""


class DeadlinePassed(TimedOut):
    """The deadline of an enclosing block has passed; the exception propagates to that block.

    Services on the way may count it as a failure but must not retry: the result is no longer
    needed.
    """


class CoordinationError(ServiceError):
    """A coordination session of agents ended without a result."""


_FEW = 12
"""If no known name is similar, all are listed when there are at most this many."""


class UnknownName(FoundationLabError, ValueError):
    """A name that does not exist; the message lists the nearest names, or all if they are few."""

    @classmethod
    def among(cls, kind: str, name: str, known: Iterable[str]) -> UnknownName:
        """Return the error for `name`, with a hint at the nearest of the `known` names.

        Args:
            kind: What the name refers to, for instance ``"event"``.
            name: The unknown name.
            known: All valid names.
        """
        known = list(known)
        near, hint = nearest(name, known), ""
        parts = [part.strip() for part in str(name).split(",")]
        if len(parts) > 1 and all(part in known for part in parts):
            hint = f"; pass one name, or a list such as {parts!r} where several are accepted"
        elif near:
            hint = f"; did you mean {' or '.join(repr(n) for n in near)}?"
        elif 0 < len(known) <= _FEW:
            hint = f"; use one of {', '.join(known)}"
        return cls(f"unknown {kind} {name!r}{hint}")


class InvalidFile(FoundationLabError, ValueError):
    """An invalid scenario, rule or data file.

    Args:
        *problems: Every problem in display order, as a message or an object whose `str` is one.
    """

    def __init__(self, *problems: object) -> None:
        super().__init__(*problems)
        self.problems: tuple[object, ...] = problems

    def __str__(self) -> str:
        return "\n".join(map(str, self.problems))


class TooLarge(FoundationLabError, MemoryError):
    """Data that would not fit into the memory or on the disk; the message names a way that will."""


class InvalidRecording(FoundationLabError, ValueError):
    """A folder that is not a readable recording: missing, truncated, or of a newer format."""


class EventsNotKept(FoundationLabError, RuntimeError):
    """A recording was requested, but the simulation keeps aggregates only."""


class MissingExtra(FoundationLabError, ImportError):
    """An optional dependency is not installed; the message ends with a command to install it."""

    @classmethod
    def of(cls, module: str, extra: str | None = None) -> MissingExtra:
        """Return the error for a missing `module`, and for the optional `extra` that has it."""
        from foundation_lab._shell_hints.installation import missing  # noqa: PLC0415  (rarely needed)

        return cls(f"This feature requires {missing(module, extra)}")


class DeadlockError(FoundationLabError, RuntimeError):
    """Nothing is left to run before the run's end; names each waiting process and its event."""


class LivelockError(FoundationLabError, RuntimeError):
    """Events keep occurring, but virtual time does not advance; names the processes involved."""


class TaskFailed(FoundationLabError, RuntimeError):
    """Asyncio tasks or callbacks failed and were never awaited.

    Args:
        message: One line for each failure.
        errors: The exceptions.
    """

    def __init__(self, message: str, errors: Iterable[BaseException] = ()) -> None:
        super().__init__(message)
        self.errors = tuple(errors)


class SimulationFailed(FoundationLabError, RuntimeError):
    """The model raised an exception that no simulated component handled.

    Args:
        message: The virtual time and the exception.
        recording: The `foundation_lab.recording.recording.Recording` up to the failure.
        aggregates: The aggregates up to the failure, if no events were kept.
    """

    def __init__(self, message: str, recording: Any = None, aggregates: Any = None) -> None:
        super().__init__(message)
        self.recording = recording
        self.aggregates = aggregates


class DoubtfulResult(Warning):
    """Base class of the warnings that put a result, or a passing test, in doubt.

    Such a warning fails its test if a check certainly could not have failed, and with
    ``pytest --lab-strict`` in any case. Warnings about speed or the appearance of a report do not
    derive from it.

    Examples:
        >>> from foundation_lab.errors import DoubtfulResult
        >>> from foundation_lab.testing import VacuousWait
        >>> issubclass(VacuousWait, DoubtfulResult)
        True
    """


# Users filter by `UserWarning` or `RuntimeWarning`, so each doubt is also exactly one of those.
class DoubtfulUserWarning(DoubtfulResult, UserWarning):
    """A doubt about the arguments or data of a call. Internal: filter by `DoubtfulResult`."""


class DoubtfulRuntimeWarning(DoubtfulResult, RuntimeWarning):
    """A doubt about what happened in a run. Internal: filter by `DoubtfulResult`."""


class ModelFailed(DoubtfulResult, UserWarning):
    """A warning that a run of an experiment ended with an exception, usually a bug in the model.

    To make pytest fail on it, set ``filterwarnings = error::foundation_lab.errors.ModelFailed``.
    """


class ModelDefect(DoubtfulResult, UserWarning):
    """A warning that a run had a task that died of a bug, a violated rule or an unstarted call.

    To make pytest fail on it, set ``filterwarnings = error::foundation_lab.errors.ModelDefect``.
    """


class EstimatedSuccess(DoubtfulResult, UserWarning):
    """A warning that unfinished work could not be followed, so that some figures are uncertain."""


class AgentsBusy(DoubtfulResult, UserWarning):
    """A warning that a session failed because it did not wait for its busy agents."""


class RunInterrupted(DoubtfulResult, UserWarning):
    """A warning that Ctrl-C ended a run or a sweep early, so that its figures are partial."""


class _Notice(str):
    """The text of a warning that fails a test under ``--lab-audit``, but not ``--lab-strict``."""

    __slots__ = ()


class InvariantError(FoundationLabError, AssertionError):
    """An invariant is violated; the message lists every violation."""


class SchedulingError(FoundationLabError, ValueError):
    """A model scheduled something impossible, such as an event in the past."""


def is_strict() -> bool:
    """Return whether a warning filter names `DoubtfulResult`, as that of ``--lab-strict`` does."""
    return any(each[2] is DoubtfulResult for each in warnings.filters)


TEST_WATCHERS: Final[list[Callable[[str, type[Warning], FrameType], None]]] = []
"""While pytest runs a test, the function that is told of each certain doubt and its frame."""


def warn(message: str, category: type[Warning] | None = None, *, is_certain: bool = False) -> None:
    """Issue a warning for the user's line, which is the first caller outside this package.

    Args:
        message: The text.
        category: By default it is a doubt. Pass `UserWarning` for advice that leaves the result
            beyond doubt.
        is_certain: Whether a check certainly could not have failed. That fails the running test,
            unless it expects the warning.
    """
    category = category or DoubtfulUserWarning
    frame, level = users_frame()
    if cell := _cell_of(frame):
        module = frame.f_globals
        registry = module.setdefault("__warningregistry__", {})
        name = module.get("__name__", "__main__")
        warnings.warn_explicit(message, category, cell, frame.f_lineno, name, registry)
    else:
        warnings.warn(message, category, stacklevel=level)
    if is_certain and TEST_WATCHERS:
        TEST_WATCHERS[-1](message, category, frame)


def _cell_of(frame: FrameType) -> str:
    """Return the name of a notebook's cell, whose code has a temporary path as its file name."""
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    name_of = getattr(getattr(shell, "compile", None), "format_code_name", lambda _: None)
    return " ".join(name_of(frame.f_code.co_filename) or ())


def users_frame() -> tuple[FrameType, int]:
    """Return the first frame outside this package, and its `stacklevel` for the caller."""
    frame, level = sys._getframe(1), 1
    skipped = "foundation_lab.", "contextlib"
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(skipped):
        frame, level = frame.f_back, level + 1
    return frame, level


def is_notice(warning: object) -> bool:
    """Return whether a warning was issued with a `_Notice` as its text."""
    return any(isinstance(text, _Notice) for text in getattr(warning, "args", ()))


TEST_FILTERS: Final[list[Any]] = []
"""While pytest runs a test, that test's list of warning filters."""


def warn_without_failing(
    message: str, category: type[Warning] | None = None, *, is_certain: bool = False
) -> None:
    """Like `warn`, but never raise the warning, even if a filter makes it an error."""
    category = category or DoubtfulUserWarning
    for filters in TEST_FILTERS:
        # `pytest.warns` issues a warning that it did not expect again, under the test's filters.
        if filters is not warnings.filters and any(each[0] == "error" for each in filters):
            first = [each[0] for each in filters].index("error")
            filters.insert(first, ("always", re.compile(re.escape(message)), category, None, 0))
    try:
        warn(message, category, is_certain=is_certain)
    except category:
        with warnings.catch_warnings(action="always"):
            warn(message, category, is_certain=is_certain)


class ignoring_warnings:  # noqa: N801  (used like a function)
    """Ignore the calling thread's warnings in a block.

    `warnings.catch_warnings` would hide those of all threads, and for good if two blocks overlap.
    This object instead stands in a filter for the message pattern, and matches by thread.
    """

    def __enter__(self) -> None:
        self._thread: int | None = get_ident()
        self._filter = ("ignore", self, Warning, None, 0)
        self._filters: Any = vars(warnings)["filters"]
        self._filters.insert(0, self._filter)

    def __exit__(self, *_: object) -> None:
        self._thread = None  # another thread may have copied the filters
        if self._filter in self._filters:
            self._filters.remove(self._filter)
        getattr(warnings, "_filters_mutated", tuple)()  # so that each run can warn again

    def match(self, _message: str) -> bool:
        """Return whether the warning comes from the thread that is in the block."""
        return get_ident() == self._thread


def nearest(name: str, known: Iterable[str], most: int = 3) -> list[str]:
    """Return up to `most` of the `known` names that are similar to `name`, the nearest first.

    >>> nearest("circut_breaker", ["retry", "circuit_breaker"])
    ['circuit_breaker']
    >>> nearest("cron", ["counts"]), nearest("wbe", ["web"])
    ([], ['web'])
    """
    candidates = list(dict.fromkeys(known))
    found = _similar(name, candidates, most)
    if found or not any("." in each for each in (name, *candidates)):
        return found
    tails = {candidate.rsplit(".", 1)[-1]: candidate for candidate in candidates}
    ends = _similar(name.rsplit(".", 1)[-1], list(tails), most)
    return [tails[end] for end in ends]


def _similar(name: str, candidates: list[str], most: int) -> list[str]:
    """Return the close matches, except those that share only scattered letters with `name`."""

    def is_related(other: str) -> bool:
        matcher = difflib.SequenceMatcher(None, other, name)
        shared = sum(block.size for block in matcher.get_matching_blocks())
        shorter, longer = sorted([len(name), len(other)])
        is_typo = longer - shared <= max(1, longer // 3)
        return is_typo or shared == shorter or matcher.find_longest_match().size >= _SHORTEST_WORD

    if len(candidates) > _MOST_COMPARED:
        candidates = nlargest(_MOST_COMPARED, candidates, key=partial(_likeness, name))
    return list(filter(is_related, difflib.get_close_matches(name, candidates, n=most + 3)))[:most]


def _likeness(one: str, other: str) -> float:
    """Return the share of letters and pairs of letters that two names have in common."""
    first, second = _fragments(one), _fragments(other)
    return len(first & second) / (len(first) + len(second) or 1)


@lru_cache(maxsize=2**12)
def _fragments(name: str) -> frozenset[str]:
    return frozenset([*name, *map("".join, pairwise(name))])


_SHORTEST_WORD: Final = 4
"""Two names with a common run of this many letters share a word; shorter runs occur by chance."""

_MOST_COMPARED: Final = 12
"""The number of names that difflib compares, which takes 0.1 ms or more for each."""


FAILURES: Final[tuple[type[Exception], ...]] = (ServiceError, ConnectionError, TimeoutError)
"""Failures of the simulated world. Any other exception is a bug and ends the run.

`ConnectionError` and `TimeoutError` are raised by ordinary network code. Add the exceptions of a
library with `Simulation(failures=...)`.
"""


# -- Coordination sessions -------------------------------------------------------------------------


class SessionFailed(CoordinationError):
    """A session ended without a result; `reason` is the ``error`` field of its `failed` event."""

    reason: ClassVar[str] = "failed"


class SessionTimedOut(SessionFailed, TimedOut):
    """A session timed out (outcome ``timeout``)."""

    reason: ClassVar[str] = "timeout"


class AgentLost(SessionFailed):
    """An agent that the protocol requires has stopped participating."""

    reason: ClassVar[str] = "agent_lost"


def with_tls_remedy(problem: str) -> str:
    """Return the text of a failed connection, with a remedy if it quotes an error of OpenSSL."""
    authority = "if the server's certificate was signed by a private CA"
    remedies = {
        "mismatch, certificate": "use a host name that matches the server's certificate",
        "certificate has expired": "renew the server's certificate, or correct this host's clock",
        "certificate is not yet valid": "correct this host's clock, or wait until it is valid",
        "CERTIFICATE_VERIFY_FAILED": (
            f"{authority}, set SSL_CERT_FILE to that CA's certificate file"
        ),
        "CERTIFICATE_REQUIRED": (
            "client certificates are not supported, so connect through a proxy that provides one"
        ),
        "WRONG_VERSION_NUMBER": "the server does not support TLS, so use http://",
        "record layer failure": "if the server does not support TLS, use http://",
    }
    remedy = next((text for words, text in remedies.items() if words in problem), None)
    return problem if remedy is None else f"{problem}; {remedy}"


def too_deep() -> str:
    """Return the reason for refusing JSON whose decoding raised `RecursionError`."""
    # From Python 3.12 on, decoders in C have a limit of their own, which Python does not reveal.
    levels = f", {sys.getrecursionlimit():,} levels" if sys.version_info < (3, 12) else ""
    return f"JSON is nested too deeply; the limit is Python's recursion limit{levels}"


def __dir__() -> list[str]:
    """Return the names that completion offers: the classes of errors and warnings."""
    return [
        name
        for name, value in globals().items()
        if isinstance(value, type) and value.__module__ == __name__ and not name.startswith("_")
        if value not in (DoubtfulUserWarning, DoubtfulRuntimeWarning)
    ]
