"""The event loops that code creates in virtual time, and what remains of them afterwards."""

from __future__ import annotations

import _threading_local
import asyncio
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from functools import cache, partial
from importlib import import_module
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
from foundation_lab.virtual_runtime.asyncio_loop.standalone import StandaloneLoop
from foundation_lab.virtual_runtime.patching.originals import running_thread
from foundation_lab.virtual_runtime.patching.patches import replaced, undone_by
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.poller import Grace, RealWait, poller_of
from foundation_lab.virtual_runtime.tasks.tasks import Future, Numbered, settle
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.system_waits import Waits

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from concurrent.futures import Executor
    from contextlib import AbstractContextManager

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.clocks.clock import VirtualClock

OF_ANOTHER_TEST: Final = (
    "Event loop is closed: it belongs to another simulation, possibly from an earlier test. "
    "Create a new loop in each test, or pass --lab-virtual to run all tests on one clock."
)

_Policy: Any = getattr(asyncio.events, "_BaseDefaultEventLoopPolicy", None) or getattr(
    asyncio.events, "BaseDefaultEventLoopPolicy", None
)
"""The event loop policy, which exists up to Python 3.15 and was renamed in 3.14."""

_policy: Any = getattr(asyncio.events, "_get_event_loop_policy", None) or getattr(
    asyncio, "get_event_loop_policy", None
)

_LOOPS: Final = Numbered()
"""The loops that blocks have created."""


@contextmanager
def event_loops(sim: Simulation, clock: VirtualClock) -> Iterator[None]:
    """Create event loops on the simulation's clock; those of other simulations count as closed."""
    home = running_thread()

    def new_event_loop(policy: object = None) -> Any:
        kind = getattr(policy or (_Policy and _policy()), "_loop_factory", None)
        is_elsewhere = running_thread() != home  # one real thread runs the simulation
        if is_elsewhere or Waits.active is None or Waits.active.sim is not sim:
            return (kind or asyncio.SelectorEventLoop)()
        is_in_python = isinstance(kind, type) and issubclass(kind, asyncio.BaseEventLoop)
        if kind is not None and is_in_python and not kind.__module__.startswith("asyncio."):
            return kind()  # it waits in virtual time, too: see `real_loops`
        executor: Any = VirtualExecutor()
        uptime = clock, clock.uptime
        loop = StandaloneLoop(sim, Waits.active.block, uptime=uptime, executor=executor)
        _LOOPS.add(loop)
        return loop

    ask_the_policy = partial(_loop_of_the_policy, new_event_loop)
    patches: list[Any] = [
        in_place_of(place, "new_event_loop", ask_the_policy) for place in (asyncio, asyncio.events)
    ]
    makers = filter(None, (_Policy, _uvloop()))
    patches += [in_place_of(place, "new_event_loop", new_event_loop) for place in makers]
    if _uvloop() is not None:
        patches.append((_uvloop(), "run", asyncio.run))
    for loop in _LOOPS:
        if loop._closed:  # a paused loop only appears to be closed
            _LOOPS.discard(loop)
        elif loop.sim is not sim and not poller_of(loop.sim).is_of_a_suite:
            patches += [(loop, "_closed", True), (loop, "_check_closed", _refuse)]
    with ExitStack() as block:
        block.enter_context(replaced(patches))
        if hasattr(_Policy, "_Local"):
            block.enter_context(replaced([(_Policy, "_Local", _OfAThread)]))
            block.enter_context(loops_of_threads())
        if _Policy is not None:
            block.enter_context(_current_loop(sim))
        yield


def _loop_of_the_policy(new_virtual_loop: Callable[[], Any]) -> Any:
    """Let a policy with a method of its own make the loop, unless that loop waits in C."""
    policy = _Policy and _policy()
    if not policy or type(policy).new_event_loop is _Policy.new_event_loop:
        return new_virtual_loop()
    loop = policy.new_event_loop()
    if _uvloop() is not None and isinstance(loop, _uvloop().Loop):
        loop.close()
        return new_virtual_loop()
    return loop


def loops_of(sim: Simulation) -> list[VirtualLoop]:
    """Return the open loops that blocks of a simulation have created."""
    return [loop for loop in _LOOPS if loop.sim is sim and not loop.is_closed()]


def forget_loop(loop: VirtualLoop) -> None:
    """Leave out from `loops_of` a loop that stays open but never runs again."""
    _LOOPS.discard(loop)


@cache
def _uvloop() -> Any:
    """Import uvloop, if installed: servers import it late, and its own loop waits in C."""
    with suppress(ImportError):
        return import_module("uvloop")
    return None


def _refuse() -> None:
    raise RuntimeError(OF_ANOTHER_TEST)


class _OfAThread(_threading_local.local):
    """The current loop of each virtual thread."""

    _loop = None
    _set_called = False


def loops_of_threads() -> AbstractContextManager[None]:
    """Give each virtual thread its own current event loop, if the present policy does not."""
    policy: Any = _policy() if hasattr(_Policy, "_Local") else None
    if policy is None or not isinstance(policy, _Policy) or isinstance(policy._local, _OfAThread):
        return nullcontext()
    return _with_virtual_locals(policy)


@contextmanager
def _with_virtual_locals(policy: Any) -> Iterator[None]:
    real, virtual = policy._local, _OfAThread()
    virtual.__dict__.update(real.__dict__)  # the main program keeps its loop
    try:
        with replaced([(policy, "_local", virtual)]):
            yield
    finally:
        real.__dict__.update(virtual.__dict__)


@contextmanager
def _current_loop(sim: Simulation) -> Iterator[None]:
    """Let a virtual loop be the main program's current one only in blocks of its simulation."""

    def state() -> Any:
        with suppress(AttributeError):
            return _policy()._local.__dict__
        return {}

    def leave() -> None:
        now = state()
        loop = now.get("_loop")
        if isinstance(loop, VirtualLoop) and loop.apart:
            poller.current_loop = loop
            now.update(before)

    poller, before = poller_of(sim), {"_loop": None, "_set_called": False, **state()}
    if poller.current_loop is not None:
        state().update(_loop=poller.current_loop, _set_called=True)
        poller.current_loop = None
    with undone_by(leave):
        yield


# -- Executors -------------------------------------------------------------------------------------


class VirtualExecutor:
    """Default executor of event loops: calls each function in a new virtual thread.

    An executor passed with a call is used instead; its threads are virtual, too. If it has started
    them all before virtual time, they hold the clock like another process.
    """

    def __init__(self) -> None:
        self._numbers = count()
        self._running = 0
        self._all_ended: asyncio.Future[None] | None = None

    def run(
        self, loop: VirtualLoop, executor: Executor | None, function: Any, args: tuple[Any, ...]
    ) -> asyncio.Future[Any]:
        """Call a function in a virtual thread, and return the future of its result."""
        if executor is not None:
            job = asyncio.wrap_future(executor.submit(function, *args), loop=loop)
            if _has_real_threads(executor):
                _hold_the_clock(loop.sim, until=job)
            return job
        future = Future(loop=loop)
        self._running += 1

        def settled(value: Any, error: BaseException | None) -> None:
            self._running -= 1
            loop.sim.coroutine_runner.has_failed_jobs |= error is not None
            if not future.done():
                settle(future, value, error)
            if not self._running and self._all_ended is not None and not self._all_ended.done():
                self._all_ended.set_result(None)

        def work() -> None:
            value, failure = None, None
            try:
                value = function(*args)
            except KeyboardInterrupt:
                raise
            except BaseException as error:  # noqa: BLE001  (raised by the future)
                failure = error
            if not loop.is_closed():
                loop.call_soon_threadsafe(settled, value, failure)

        name = f"asyncio_{next(self._numbers)}"
        threading.Thread(target=work, name=name, daemon=True).start()
        return future

    async def join(self, loop: VirtualLoop, seconds: float | None) -> None:
        """Wait until all functions have returned, also those of ``set_default_executor``."""
        pool = vars(loop)["_default_executor"]
        if pool is not None:
            self.run(loop, None, pool.shutdown, ())
        if not self._running:
            return
        self._all_ended = loop.create_future()
        try:
            async with asyncio.timeout(seconds):
                await self._all_ended
        except TimeoutError:
            message = f"The executor did not finish joining its threads within {seconds} seconds."
            warnings.warn(message, RuntimeWarning, stacklevel=2)

    def shutdown(self) -> None:
        """Do nothing: the threads end by themselves."""


def _has_real_threads(executor: Executor) -> bool:
    scheduler: Any = VirtualLock.scheduler
    workers = executor._threads if isinstance(executor, ThreadPoolExecutor) else ()
    return any(scheduler.end_of(worker) is None for worker in tuple(workers))


def _hold_the_clock(sim: Simulation, *, until: asyncio.Future[Any]) -> None:
    poller, hold = poller_of(sim), Grace()
    watch = RealWait(lambda: None, hold=lambda: None if until.get_loop().is_closed() else hold)
    poller.add(watch)
    until.add_done_callback(lambda _: poller.remove(watch))
