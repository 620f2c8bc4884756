"""Runs that change process-wide state, such as the seed of `random`, take turns.

A plain lock would hang as soon as a model waits for a thread that also needs a turn::

    def model(seed):
        pilot = pool.submit(lab.run, small_model).result()

So a waiting thread may *borrow* the turn from a holder that stands still. The state that the holder
declared with `private` is swapped out, and the holder is paused, so that it cannot continue before
it has both back. Each run thus sees only its own state, in whatever order they wake and end. The
time limits below decide who runs when, but not what a run draws.

Only the holder's own thread is paused, so both runs warn if its other threads are still at work. A
`lab.record` block takes a turn only if it has a seed. On Python 3.11, pausing sets the thread's
trace function, which conflicts with debuggers.
"""

from __future__ import annotations

import sys
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import DoubtfulRuntimeWarning, warn_without_failing
from foundation_lab.simulation.parallel_runs.pausing import Pause
from foundation_lab.telemetry.application.listeners import WAITING_FOR_A_TURN
from foundation_lab.telemetry.application.ownership import Scope, helpers_of, scopes
from foundation_lab.telemetry.real_threads import (
    after_fork,
    module_of,
    nap,
    place_of,
    process_lock,
    stack_of,
    this_thread,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from contextlib import AbstractContextManager

POLL_INTERVAL: Final = 0.01
"""Real seconds between two looks at the holder. The limits count looks, so they grow with load."""

STANDSTILL: Final = 100
"""An unrelated run borrows the turn after this many looks that find the holder in the same place.
That is long enough for most I/O, so that models which share variables do not interleave."""

BRIEF: Final = 10
"""The limit if the holder is likely to be waiting for the borrower, or is not running a model."""

LONGEST_TURN: Final = 3000
"""After this many looks even a busy holder lends its turn, because it may be polling."""

RESEEDERS: Final[list[Callable[[], object]]] = []
"""Called in a forked process if a swap has brought back the random state of its parent."""

_SWITCHING: Final = process_lock()

_TURNS: Final[dict[int, _Turn]] = {}
"""The turn of each thread that has or wants one, in order of arrival."""

_STARTED: Final[list[_Turn]] = []
"""The turns that have begun. The last one is the holder, and the others are paused."""

_LOADED: Final[list[_Turn]] = []
"""The turns whose state is in place: those that the holder is working for, and then its own."""


@contextmanager
def turn(*, is_a_run: bool = True) -> Iterator[_Turn]:
    """Wait until no other thread has the turn, and hold it in the block. Blocks may be nested.

    Args:
        is_a_run: If false, the block may last for ever, and gives way to any thread that asks.
    """
    own = _TURNS.get(this_thread()) or _Turn()
    own.blocks.append(is_a_run)
    try:
        if len(own.blocks) == 1:
            own.begin()
        own.wait()
        yield own
    finally:
        own.blocks.remove(is_a_run)
        if not own.blocks:
            own.end()


@contextmanager
def turn_of_a_model() -> Iterator[None]:
    """Hold the turn for a model function or script, whose threads then work for its simulations."""
    with turn(), Scope("model"):
        yield


@contextmanager
def private(read: Callable[[], Any], write: Callable[[Any], object]) -> Iterator[None]:
    """Let the block change some process-wide state, which other turns and later code never see."""
    with turn(is_a_run=False) as own:
        state = _State(read, write)
        own.states.append(state)
        try:
            yield
        finally:
            with _SWITCHING:
                own.states.remove(state)
                if own in _LOADED:
                    write(state.hidden)


@contextmanager
def replaced(owner: object, name: str, value: object) -> Iterator[None]:
    """Replace an attribute in the block, as `private` state."""
    with private(partial(getattr, owner, name), partial(setattr, owner, name)):
        setattr(owner, name, value)
        yield


def private_modules(names: Callable[[], Iterable[str]]) -> AbstractContextManager[None]:
    """Treat some entries of `sys.modules` as `private` state; `names` lists those now present."""

    def write(modules: dict[str, Any]) -> None:
        for name in set(names()) - modules.keys():
            del sys.modules[name]
        sys.modules.update(modules)

    return private(lambda: {name: sys.modules[name] for name in names()}, write)


class _State:
    """Process-wide state with two values, the block's and the outer one, of which one is hidden."""

    def __init__(self, read: Callable[[], Any], write: Callable[[Any], object]) -> None:
        self._read, self._write = read, write
        self.hidden = read()

    def swap(self) -> None:
        shown = self._read()
        self._write(self.hidden)
        self.hidden = shown


class _Turn:
    """One thread's claim to the process-wide state.

    Attributes:
        blocks: For each open block, whether it is a run.
        employers: The scopes of the turns that handed work to this thread; it sees their state.
        partners: The threads that have borrowed from this turn, or lent to it.
        doubt: Why the run may have been disturbed.
    """

    def __init__(self) -> None:
        self.thread = this_thread()
        self.blocks: list[bool] = []
        self.states: list[_State] = []
        self.employers = scopes("turn")
        self.scope = Scope("turn")
        self.pause = Pause()
        self.partners: set[int] = set()
        self.doubt: str | None = None

    def begin(self) -> None:
        self.scope.__enter__()
        with _SWITCHING:
            _TURNS[self.thread] = self
            if not _STARTED:
                _switch_to(self)

    def end(self) -> None:
        with _SWITCHING:
            self.pause.cancel()
            _TURNS.pop(self.thread, None)
            for turns in (_STARTED, _LOADED):
                if self in turns:
                    turns.remove(self)
            if _TURNS:  # a lender comes first, so that as few runs as possible are half done
                _switch_to(_STARTED[-1] if _STARTED else next(iter(_TURNS.values())))
        self.scope.__exit__()
        if self.doubt is not None:
            warn_without_failing(
                f"This run overlapped with a run in another thread, because {self.doubt}. If the "
                "models share variables or use the global random generators, the result may not be "
                "reproducible. Use lab.sweep to run them in separate processes.",
                DoubtfulRuntimeWarning,
            )

    def wait(self) -> None:
        """Block until this turn is the holder."""
        if _STARTED[-1:] == [self] or self.thread in WAITING_FOR_A_TURN or _SWITCHING._is_owned():
            return
        watch = None
        try:
            WAITING_FOR_A_TURN.add(self.thread)
            while True:
                with _SWITCHING:
                    if self.thread not in _TURNS or (holder := _STARTED[-1]) is self:
                        return
                    if watch is None or watch.holder is not holder:
                        watch = _Watch(holder)
                    watch.look()
                    if self._may_borrow(watch):
                        self._borrow(watch)
                        return
                nap(POLL_INTERVAL)
        except BaseException:
            with _SWITCHING:  # Ctrl-C must not wait for the end of another run
                if self in _STARTED:
                    self.doubt = _STARTED[-1].doubt = "one of them was interrupted while paused"
                self.pause.cancel()
            raise
        finally:
            WAITING_FOR_A_TURN.discard(self.thread)

    def _may_borrow(self, watch: _Watch) -> bool:
        holder = watch.holder
        if holder.thread in WAITING_FOR_A_TURN or holder.pause.is_in_progress:
            return False  # it has only just got the turn
        if holder.scope in self.employers or not any(holder.blocks):
            return watch.is_blocked or watch.looks > BRIEF
        is_partner = self.thread in holder.partners and not watch.has_helpers
        if is_partner and (watch.is_blocked or watch.unmoved >= BRIEF):
            return True
        return watch.unmoved >= STANDSTILL or watch.looks > LONGEST_TURN

    def _borrow(self, watch: _Watch) -> None:
        holder, doubt = watch.holder, None
        if not holder.pause.request(holder.wait):
            doubt = "this Python cannot pause a thread"
        elif watch.looks > LONGEST_TURN:
            doubt = f"one of them waited over {LONGEST_TURN * POLL_INTERVAL:g} s for its turn"
        elif watch.has_helpers and holder.scope not in self.employers:
            doubt = "one of them was waiting for its own threads, which kept running"
        if doubt is not None and any(holder.blocks):
            self.doubt = holder.doubt = doubt
        holder.partners.add(self.thread)
        self.partners.add(holder.thread)
        _switch_to(self)


class _Watch:
    """What a waiting thread has seen of the holder.

    Attributes:
        unmoved: For how many looks the holder and its helpers have been at the same instructions.
        is_blocked: Whether the holder is in one of the waits of `threading`.
    """

    def __init__(self, holder: _Turn) -> None:
        self.holder = holder
        self.looks = self.unmoved = 0
        self.is_blocked = self.has_helpers = False
        self._places: object = None

    def look(self) -> None:
        helpers = [each for each in helpers_of(self.holder.scope) if each not in _TURNS]
        places = [place_of(each) for each in (self.holder.thread, *helpers)]
        self.looks += 1
        self.unmoved = self.unmoved + 1 if places == self._places else 0
        self.is_blocked = module_of(next(stack_of(self.holder.thread), None)) == "threading"
        self.has_helpers, self._places = bool(helpers), places


def _switch_to(holder: _Turn) -> None:
    _load([each for each in _TURNS.values() if each is holder or each.scope in holder.employers])
    _STARTED[:] = [*(each for each in _STARTED if each is not holder), holder]
    holder.pause.cancel()


def _load(turns: list[_Turn]) -> None:
    """Put the state of these turns in place, and that of no others."""
    while turns[: len(_LOADED)] != _LOADED:
        for state in reversed(_LOADED.pop().states):
            state.swap()
    for each in turns[len(_LOADED) :]:
        for state in each.states:
            state.swap()
        _LOADED.append(each)


def _forget_other_threads() -> None:
    """Free a forked process of the turns that it could wait for in vain, and of their state."""
    related = scopes("turn")
    kept = [each for each in _LOADED if each.scope in related]
    if kept != _LOADED:
        _load(kept)
        for reseed in RESEEDERS:
            reseed()
    for other in [each for each in _TURNS.values() if each.thread != this_thread()]:
        other.pause.cancel()
        del _TURNS[other.thread]
    _STARTED[:] = _LOADED[:] = _TURNS.values()


after_fork(_forget_other_threads)
