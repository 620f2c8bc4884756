"""The wait for the result of a session, which is the same for all protocols."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import AgentLost, SessionFailed, SessionTimedOut, TimedOut
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import Ongoing, trigger
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.waiting import DescribedWait


class Awaited(Ongoing):
    """Something that agents do, and for whose result any number of others can wait."""

    sim: Simulation
    _waits: dict[DescribedWait, None] | None = None  # most sessions never have any

    @converts_arguments
    def wait(self, timeout: PositiveSeconds | None = None) -> Generator[Any, Any, Any]:
        """Wait for the end, and return the result; at once if it is known (``yield from``).

        ``yield from session`` and ``await session`` are short for this. Where a service expects a
        function, name the method: ``retry.call(lambda: net.announce(hub, task).wait())``. A
        function that only returns a session has started it, and does not wait.

        Waiting changes nothing in the session, which continues if the waiter is interrupted or
        gives up. The waiter keeps its own trace and correlation id.

        Args:
            timeout: Seconds after which the waiter gives up; by default there is no limit.

        Raises:
            SessionFailed: The session has failed; ``error.reason`` is its label, such as
                ``no_bids``. `AgentLost` and `SessionTimedOut` are kinds of it.
            TimedOut: The session did not end within `timeout`.
        """
        self._prepare_wait()
        if not self._has_ended():
            end = self.sim.wait(self._awaited())
            waits = self._waits = {} if self._waits is None else self._waits
            waits[end] = None
            limit = None
            if timeout is not None:  # as with a request, an end at the instant of the limit counts
                limit = Timer(self.sim, self.sim.now + timeout, partial(trigger, end), last=True)
            try:
                yield end
            finally:
                del waits[end]
                if limit is not None:
                    limit.cancel()
            if timeout is not None and not self._has_ended():
                raise TimedOut(f"waited {timeout:g} s for {self._awaited()}")
        return self._outcome()

    def __iter__(self) -> Generator[Any, Any, Any]:  # noqa: PYI058  (it returns the result)
        """Wait for the result in a generator; see `wait`."""
        return self.wait()

    def __await__(self) -> Generator[Any, None, Any]:
        """Wait for the result in a coroutine; see `wait`."""
        return self.sim.do(self.wait()).__await__()

    def _wake_waiters(self) -> None:
        """Let the waiters continue, once the running code has finished its step."""
        for end in self._waits or ():
            trigger(end)

    def _prepare_wait(self) -> None:
        """Do what is needed before each wait."""

    def _awaited(self) -> str:
        """Return what a waiter waits for, for the message of a deadlock or a timeout."""
        raise NotImplementedError

    def _has_ended(self) -> bool:
        raise NotImplementedError

    def _outcome(self) -> Any:
        """Return the result, or raise the failure."""
        raise NotImplementedError


def session_failure(session_id: str, reason: str, detail: str | None) -> SessionFailed:
    """Return the exception for one who waits for a session that has failed."""
    kinds = {AgentLost.reason: AgentLost, SessionTimedOut.reason: SessionTimedOut}
    explanation = f": {detail}" if detail else ""
    failure = kinds.get(reason, SessionFailed)(
        f"session {session_id!r} failed with {reason}{explanation}"
    )
    vars(failure)["reason"] = reason
    return failure
