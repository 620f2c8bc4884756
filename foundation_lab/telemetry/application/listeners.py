"""The event buses that listen to the application, and which simulation gets a thread's events.

A run takes the events of its own thread and of its helpers; see `ownership`. A test or a block of
virtual time also takes those of all other threads.

A model can also reach a thread in ways that `ownership` does not see, such as a socket. So when a
stranger emits, we hold it back for a moment. If the model's clock moves on meanwhile, the model was
not waiting for that thread, and the event stays out. Otherwise we cannot tell: the event is kept,
and the run ends with a warning.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from foundation_lab.errors import DoubtfulRuntimeWarning, warn_without_failing
from foundation_lab.telemetry.application.ownership import Scope, name_of, scopes
from foundation_lab.telemetry.real_threads import (
    EMITTING as EMITTING,  # noqa: PLC0414  (exported)
    after_fork,
    module_of,
    nap,
    place_of,
    process_lock,
    stack_of,
    this_thread,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
    from foundation_lab.telemetry.bus import Telemetry

SIMULATIONS: Final[list[Listener]] = []
"""The listening simulations of all threads, the newest last."""

REAL_TIME_BUSES: Final[list[RealTimeBus]] = []
"""The open real-time buses, the newest last; each decides whether it accepts an event."""

MODEL_FINDERS: Final[list[Callable[[object], Telemetry | None]]] = []
"""While SimPy models are recorded, the function that `model_bus` calls."""

WAITING_FOR_A_TURN: Final[set[int]] = set()
"""The threads whose runs stand still because of another run, and so wait for no stranger."""

_REMOVING: Final = process_lock()

_NAP: Final = 0.001
STRANGER_NAPS: Final = 250
"""A stranger is held back for this many naps if the model is blocked, and only once for so long."""

_NAP_OF_A_BUSY_MODEL: Final = 0.25
"""A model that computes or imports at one instant gets longer, but not for ever: it may poll."""

_OWN_CODE: Final = ("foundation_lab.", "simpy.")
_WAITING_CODE: Final = tuple(
    f"foundation_lab.virtual_runtime.{folder}."
    for folder in (
        *("asyncio_loop", "clocks", "network", "patching"),
        *("real_io", "real_threads", "tasks"),
    )
)


class Listener:
    """A simulation as a receiver of application events. Enter it for each of its runs.

    Attributes:
        takes_all: Whether it is a test's or a block's, and so takes the events of any thread.
        doubts: The warning for each thread whose events may make the run irreproducible.
        strangers: The threads for which it has been seen not to wait.
    """

    def __init__(self, bus: Telemetry, *, takes_all: bool = False) -> None:
        self.bus = bus
        self.takes_all = takes_all
        self.scope = Scope("simulation")
        self.doubts: dict[int, str] = {}
        self.strangers: set[int] = set()
        self.checked_at: float | None = None
        self._has_warned = False

    def __enter__(self) -> None:
        self.scope.on_handover = self.bus._share
        self.bus._guard.home = self.scope.__enter__().thread
        SIMULATIONS.append(self)

    def __exit__(self, *_: object) -> None:
        _remove_innermost(self)
        self.scope.on_handover = None  # helpers keep the scope, which must not keep the recording
        self.scope.__exit__()
        if self.doubts and not self._has_warned:
            self._has_warned = True
            warn_without_failing(next(iter(self.doubts.values())), DoubtfulRuntimeWarning)

    def running_module(self) -> str:
        """Return the module in which its thread is now."""
        return module_of(next(stack_of(self.scope.thread), None))


def receiver() -> Telemetry | None:
    """Return the bus of the simulation that the calling thread is known to work for, if any."""
    listener = _known_listener(SIMULATIONS.copy())
    return None if listener is None else listener.bus


def receiver_of_an_event() -> Telemetry | None:
    """Like `receiver`, but include a simulation that may be waiting for the calling thread."""
    listeners = SIMULATIONS.copy()
    if not listeners:
        return None
    if listeners[-1].scope.thread == this_thread():  # the usual case
        return listeners[-1].bus
    listener = _known_listener(listeners) or _waiting_listener(listeners)
    return None if listener is None else listener.bus


def may_be_awaited() -> bool:
    """Return whether a run may be waiting for the calling thread, which is not its helper."""
    return (
        _waiting_listener([each for each in SIMULATIONS.copy() if not each.takes_all]) is not None
    )


def check_timing(bus: Telemetry) -> None:
    """Note if a model runs on while its helper emits, so that chance decides the event's time."""
    thread = this_thread()
    if bus._guard.home == thread or _is_in_a_test(listeners := SIMULATIONS.copy()):
        return
    for listener in listeners:
        if listener.bus is not bus or listener.doubts or listener.checked_at == bus.now:
            continue
        listener.checked_at = now = bus.now
        if listener.running_module() != "threading":
            nap(_NAP / 10)
        if bus.now != now:
            listener.doubts[thread] = (
                f"Thread {name_of(thread)!r} emitted events while the simulation kept running, so "
                "their times can differ between runs. Wait for the thread's result before the "
                "next yield, or do its work in a simulated process."
            )


def model_bus(event: object) -> Telemetry | None:
    """Return the bus of the recorded plain SimPy model that is emitting an event, if any."""
    for find in MODEL_FINDERS:
        return find(event)
    return None


@contextmanager
def receiving(telemetry: Telemetry) -> Iterator[None]:
    """Let a simulation's telemetry receive the application events of all threads in the block."""
    listener = Listener(telemetry, takes_all=True)
    SIMULATIONS.append(listener)
    try:
        yield
    finally:
        _remove_innermost(listener)


def recorders() -> list[RealTimeBus]:
    """Return the real-time buses that record their events."""
    return [bus for bus in REAL_TIME_BUSES if bus.is_recorded]


def _remove_innermost(listener: Listener) -> None:
    with _REMOVING:  # appending needs no lock, since it moves no entry
        place = len(SIMULATIONS) - 1
        while SIMULATIONS[place] is not listener:
            place -= 1
        del SIMULATIONS[place]


def _known_listener(listeners: list[Listener]) -> Listener | None:
    thread = this_thread()
    for listener in reversed(listeners):
        if listener.scope.thread == thread:
            return listener
    current = scopes() if listeners else []
    # A model function may start its threads before its simulation exists.
    builders = {each.thread for each in current if each.kind == "model"}
    for listener in reversed(listeners):
        if listener.scope in current or listener.scope.thread in builders:
            return listener
    return listeners[-1] if _is_in_a_test(listeners) else None


def _is_in_a_test(listeners: list[Listener]) -> bool:
    return any(each.takes_all or each.bus.catch_up is not None for each in listeners)


def _waiting_listener(listeners: list[Listener]) -> Listener | None:
    """Return a simulation whose clock stands still while the calling stranger is held back."""
    thread = this_thread()
    if any(each.kind == "model" or each.thread == thread for each in scopes()):
        return None
    innermost = {each.scope.thread: each for each in listeners}.values()
    for listener in innermost:
        if thread in listener.doubts:
            return listener
    times = {each: each.bus.now for each in innermost if _may_wait_for(thread, each)}
    naps, places = 0.0, None
    while naps < STRANGER_NAPS:
        for listener, time in list(times.items()):
            is_paused = listener.scope.thread in WAITING_FOR_A_TURN
            if listener.bus.now != time or is_paused or listener not in SIMULATIONS:
                listener.strangers.add(thread)
                del times[listener]
        if not times:
            return None
        nap(_NAP)
        before, places = places, [place_of(each.scope.thread) for each in times]
        naps += 1 if places == before else _NAP_OF_A_BUSY_MODEL
    waiting, _ = times.popitem()
    waiting.doubts[thread] = (
        f"The run includes events or seeds from thread {name_of(thread)!r}, which the model did "
        "not start but may have been waiting for. If they belong to the model, hand the work "
        "over with ThreadPoolExecutor.submit or queue.Queue. If not, move blocking calls out of "
        "the model's processes."
    )
    return waiting


def _may_wait_for(thread: int, listener: Listener) -> bool:
    """Return false if a known stranger need not be held back again, as the engine is at work."""
    module = listener.running_module()
    is_computing = module.startswith(_OWN_CODE) and not module.startswith(_WAITING_CODE)
    return not (is_computing and thread in listener.strangers)


def _reset_in_child() -> None:
    """Leave the recordings to the parent process, which owns their files."""
    SIMULATIONS[:] = [
        each for each in SIMULATIONS if each.takes_all or each.scope.thread == this_thread()
    ]
    WAITING_FOR_A_TURN.clear()
    for bus in recorders():
        bus.seal()


after_fork(_reset_in_child)
