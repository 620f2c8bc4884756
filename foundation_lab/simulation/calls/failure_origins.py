"""Whether a call of a user's service failed by itself, or only passed on an error.

Both end with the same event, but the traceback tells them apart. Its last statement in the
service's class either ran code that the service was given, or it did not::

    self.quota.take()          # an error from here is the service's own
    yield from invoke(fn)      # one from here is passed on

The answers are facts of the run, so they do not affect its digest.
"""

from __future__ import annotations

import dis
from collections.abc import Awaitable, Generator
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from foundation_lab._user_code.own_code import is_built_in

if TYPE_CHECKING:
    from types import CodeType, TracebackType

    from foundation_lab.recording.manifest.schema import DeclaredFailures
    from foundation_lab.simulation.engine import Simulation

_CACHED_STATEMENTS: Final = 1024
"""More than the statements in which the services of one model fail."""


class FailureOrigins:
    """Two bits for each event of a run, packed as in `DeclaredFailures`.

    Attributes:
        decided: Whether the event ends a failed call of a user's service.
        is_own: Whether that service raised the error.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self.decided, self.is_own = bytearray(), bytearray()

    def note(self, service: object, error: Exception, *, wraps: bool) -> None:
        """Note the origin of the call that has just emitted its end, unless that is known already.

        Only a call that `wraps` another can pass an error on.
        """
        event = self._sim.telemetry.running.cause
        if event < 0 or self._sim.keep != "events":
            return
        place, bit = event // 8, 0x80 >> event % 8
        for bits in (self.decided, self.is_own):
            bits.extend(bytes(max(place + 1 - len(bits), 0)))
        if not self.decided[place] & bit:
            self.decided[place] |= bit
            if not (wraps and _is_passed_on(error, type(service))):
                self.is_own[place] |= bit

    def facts(self) -> DeclaredFailures | None:
        """Return `Facts.own_failures`."""
        from foundation_lab.recording.manifest.schema import DeclaredFailures  # noqa: PLC0415  (polars is heavy)

        if self._sim.keep != "events":
            return None
        return DeclaredFailures(bytes(self.decided), bytes(self.is_own))


def _is_passed_on(error: BaseException, cls: type) -> bool:
    """Return whether an error came out of code that a service of a class was given to run."""
    received = error
    # A process that waits for another one gets a copy of its error.
    while type(error.__cause__) is type(error) and error.__cause__.args == error.args:
        error = error.__cause__
    own_names = tuple(f"{base.__qualname__}." for base in cls.__mro__ if not is_built_in(base))
    last, step = None, error.__traceback__
    while step is not None:
        if step.tb_frame.f_code.co_qualname.startswith(own_names):
            last = step
        step = step.tb_next
    if last is None:  # it is from a fault, unless it was raised in a process of other code
        return error is not received and error.__traceback__ is not None
    return _runs_given_code(last)


def _runs_given_code(step: TracebackType) -> bool:
    """Return whether a statement uses `invoke`, or a variable with a function or a generator."""
    if step.tb_next is None or step.tb_next.tb_frame.f_code.co_name == "__exit__":
        return False  # a ``raise``, a wait, or the end of a block such as that of a deadline
    names = _names_at(step.tb_frame.f_code, step.tb_lasti)
    return "invoke" in names or any(
        callable(value) or isinstance(value, Generator | Awaitable)
        for name, value in step.tb_frame.f_locals.items()
        if name in names and name != "self"
    )


@lru_cache(_CACHED_STATEMENTS)
def _names_at(code: CodeType, offset: int) -> frozenset[str]:
    """Return the names that are read in the lines of the expression that an instruction ends."""
    places = list(code.co_positions())  # one for every two bytes
    first, last, *_ = places[offset // 2]
    names: set[str] = set()
    for step in dis.get_instructions(code):
        if "LOAD" not in step.opname or "CONST" in step.opname:
            continue
        if (first or 0) <= (places[step.offset // 2][0] or 0) <= (last or 0):
            # From Python 3.13, one instruction may load two variables.
            names.update(step.argval if isinstance(step.argval, tuple) else [step.argval])
    return frozenset(names)
