"""Delegated calls: work done for a caller that may stop waiting before the result arrives."""

from __future__ import annotations

from collections.abc import Callable, Generator
from functools import partial
from typing import Any

from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.simulation.resources.slots import Slots, Waiter


class DelegatedCall(Generator[Any, Any, Any]):
    """A generator that can release what it was granted if its caller no longer waits.

    It records the last two events that the work waited for. If an exception ends the work, the
    last of them, such as a request for a slot, is withdrawn.

    Args:
        work: The generator that does the work.
        run: Calls a function with arguments, like `contextvars.Context.run`.
    """

    __slots__ = ("_holds_slot", "_last_wait", "_run", "_wait_before", "_work")

    def __init__(
        self, work: Generator[Any, Any, Any], run: Callable[..., Any] | None = None
    ) -> None:
        if not hasattr(work, "throw"):
            raise TypeError(
                f"{work!r} is not a generator. Pass a service call, such as db.request()."
            )
        self._work = work
        self._run = run
        self._last_wait: Any = None
        self._wait_before: Any = None
        self._holds_slot = False

    @property
    def __name__(self) -> str:
        return getattr(self._work, "__name__", "generator")

    @property
    def gi_yieldfrom(self) -> Generator[Any, Any, Any]:
        """The generator that does the work, for code that looks up where it waits."""
        return self._work

    @property
    def gi_frame(self) -> Any:
        """The frame of that generator."""
        return getattr(self._work, "gi_frame", None)

    def send(self, value: Any) -> Any:
        """Resume the work."""
        last = self._last_wait
        if last.__class__ is Waiter:
            return self._send_slot(value, last.slots)
        work, run = self._work.send, self._run
        target = work(value) if run is None else run(work, value)
        self._wait_before = last
        self._last_wait = target
        return target

    def throw(self, error: Any, *_: Any) -> Any:
        """Raise an exception where the work waits."""
        last, throw = self._last_wait, self._work.throw
        try:
            target = throw(error) if self._run is None else self._run(throw, error)
        except BaseException:
            withdraw(last)
            raise
        self._wait_before, self._last_wait = last, target
        return target

    def close(self) -> None:
        """Close the generator."""
        if self._run is None:
            self._work.close()
        else:
            self._run(self._work.close)

    def bypassed(self, step: Callable[[], Any]) -> Callable[[], Any]:
        """Prepare a step that resumes an inner generator of the work directly; see `Hold.advance`.

        The work's later waits are unknown here, so none of them can be withdrawn.
        """
        self._last_wait = self._wait_before = step
        return step if self._run is None else partial(self._run, step)

    def undo(self, result: Any) -> bool:
        """Release the result, as if the call had never been made.

        Returns:
            Whether that was possible. It is not if the work had waited for more than one event: it
            may still hold what the earlier ones granted.
        """
        return withdraw(result) or (self._wait_before is None and self.take_back(result))

    def take_back(self, result: Any) -> bool:
        """Release the resource that the work returned or still holds, as no caller will use it.

        Returns:
            Whether there was such a resource: the result itself, an item taken from a store, or a
            slot that the work acquired last and did not release.
        """
        if withdraw(result):
            return True
        last = self._last_wait
        is_answer = (
            result is not None and getattr(last, "triggered", False) and last.value is result
        )
        if self._holds_slot or is_answer or getattr(last, "is_answer", False):
            return withdraw(last)
        return False

    def _send_slot(self, value: Any, slots: Slots) -> Any:
        """Resume the work with a granted slot; record whether it ends while holding the slot."""
        load, work = slots.used + slots.waiting, self._work.send
        try:
            target = work(value) if self._run is None else self._run(work, value)
        except StopIteration:
            self._holds_slot = slots.used + slots.waiting == load
            raise
        self._wait_before, self._last_wait = self._last_wait, target
        return target
