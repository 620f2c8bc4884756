"""Leases: resources granted to a process or a task, and reclaimed when it ends."""

from __future__ import annotations

from collections.abc import Callable
from types import TracebackType
from typing import Any, Protocol, Self

import msgspec
from simpy.events import URGENT

from foundation_lab.simulation.component import Owner, new_owner_of
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.events import Event
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.simulation.resources.slots import Slots


class Lender(Protocol):
    """Interface of services that grant leases."""

    def release(self, lease: Any, /) -> None:
        """Take back a lease that its owner releases."""

    def reclaim(self, lease: Any, /) -> None:
        """Take back a lease whose owner has ended without releasing it."""


class Lease(msgspec.Struct, eq=False):
    """A lease; as a context manager, it releases itself at the end of the block.

    Attributes:
        lender: The service that granted the lease.
        owner: The process or task that holds the lease; see `foundation_lab.simulation.component`.
        slots: The slots of which the lease occupies one.
        since: Virtual time of the grant in seconds.
        name: Name of the lease, which its lender never uses again.
        released: Whether the lease was released.
        watching: Whether the lease is reclaimed when its owner ends.
    """

    lender: Lender
    owner: Owner
    slots: Slots
    since: float
    name: str
    released: bool = False
    watching: bool = False

    def release(self) -> None:
        """Release the lease.

        Raises:
            RuntimeError: The lease was already released.
        """
        self.lender.release(self)

    def watch_owner(self) -> None:
        """Reclaim the lease when its owner ends, or transfer it to a new owner."""
        self.watching = True
        self.owner.when_ended(self._owner_ended)

    def stop_watching(self) -> None:
        """Stop reclaiming the lease when its owner ends."""
        if self.watching:
            self.owner.forget(self._owner_ended)
        self.watching = False

    def _owner_ended(self, _owner: object) -> None:
        if not self.watching:
            return  # released in the meantime
        new_owner = new_owner_of(self.owner, self)
        if new_owner is None:
            self.lender.reclaim(self)
        else:
            self.owner = new_owner
            self.watch_owner()

    def __enter__(self) -> Self:
        """Return the lease."""
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        """Release the lease, unless the block has done so."""
        if not self.released:
            self.release()


@withdraw.register
def _(lease: Lease) -> bool:
    if not lease.released:
        lease.release()
    return True


# -- Revocation ------------------------------------------------------------------------------------


def evict(owner: Owner, error: Exception, still_holds: Callable[[], bool]) -> None:
    """Raise `error` in a process that holds a lost resource, such as a connection or a slot.

    The error is raised at this instant, after the running code. If an interrupt reaches the process
    first and makes it release the resource, `error` is not raised: it would hit the process in the
    middle of something else. In a task, no error can be raised; the task notices the loss when it
    next uses the resource.

    `still_holds` is called just before the error is raised.
    """
    if not isinstance(owner, Process):
        return
    signal = Event(owner.env)
    lowlevel.mark_triggered(signal)
    signal.callbacks.append(lambda _event: owner.deliver(error, still_holds))
    owner.env.schedule(signal, URGENT)
