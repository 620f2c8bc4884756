"""Disturbances of threads: one is held before a line until all others wait, or naps there."""

from __future__ import annotations

import dis
import linecache
import weakref
from dataclasses import dataclass, field
from functools import partial
from itertools import count, islice, takewhile
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.disturbances import TURN
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import trigger
from foundation_lab.testing.pytest_runs.hangs import source_of
from foundation_lab.testing.pytest_runs.tested_code import is_under_test
from foundation_lab.testing.races.accesses import Traits, access_of, contested_lines, size_of
from foundation_lab.testing.races.failure_trace import ThreadLine
from foundation_lab.testing.races.tracing import is_importing, outside_tracing
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.tasks.locations import file_name
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.system_waits import Waits

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import CodeType, FrameType

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.races.run import DisturbedRun
    from foundation_lab.testing.races.tracing import Monitoring, TraceFunction
    from foundation_lab.testing.trials.points import Site
    from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler

NAP: Final = 0.05
"""Seconds for which a busy machine may not run a thread."""

LONGEST_TURN: Final = 5000
"""Lines after which a thread yields to a held one, for which it may be spinning."""

MOST_LOOPS: Final = 200
"""Loops whose containers are measured at each switch of threads; it bounds the cost of one."""

_GIL_SWITCHES: Final = ("CALL", "JUMP_BACKWARD", "WITH", "FOR_ITER", "RESUME", "SEND")
"""Parts of the names of the instructions during which Python with the GIL can switch threads."""


@dataclass(slots=True)
class _Line:
    """A line as run by one thread: its sites, how often it has run, and after which line."""

    code: CodeType
    number: int
    hold: Site
    nap: Site | None
    iterates: bool
    count: int = 0
    before: _Line | None = None


@dataclass(slots=True)
class _Owner:
    """An object whose methods have run: the threads that ran them, and the ids of their code."""

    reference: Callable[[], object]
    threads: set[object] = field(default_factory=set)
    methods: set[int] = field(default_factory=set)


class ThreadDisturbances:
    """Offers the lines of virtual threads, and of the main program beside them, to a run.

    Attributes:
        has_short_waits: Whether something was due within a nap.
        beyond_the_gil: The lines of holds at which Python with the GIL does not switch threads.
        first_lines: The site of each thread's first hold, in the order of their start.
    """

    def __init__(
        self, run: DisturbedRun, tracer: TraceFunction | Monitoring, *, offers_naps: bool
    ) -> None:
        self.has_short_waits = False
        self.beyond_the_gil: list[str] = []
        self.first_lines: list[Site] = []
        self._run = run
        self._tracer = tracer
        self._offers_naps = offers_naps
        self._actors: dict[object, str] = {None: "main"}
        self._lines: dict[tuple[int, int, object], _Line] = {}
        self._owners: dict[int, _Owner] = {}
        self._owners_of_frames: dict[int, _Owner] = {}
        self._loops: dict[tuple[Site, int, str, int], tuple[_Owner, int]] = {}
        self._previous: _Line | None = None
        self._running: object = None
        self._held = self._turn = 0

    def follow(self) -> None:
        """Trace the caller, which is a thread or has started one."""
        self._previous = None
        self._turn = 0
        self._tracer.follow()

    def on_call(self, frame: FrameType) -> None:
        """Note which thread uses which object."""
        scheduler = VirtualLock.scheduler
        if scheduler is None or not scheduler.shares_memory(scheduler.running_body):
            return
        code = frame.f_code
        # Only here may `f_locals` be read. Before Python 3.13 it is written back when the trace
        # function returns, which after a hold would undo what other threads stored in closures.
        is_method = code.co_argcount and code.co_varnames[0] == "self"
        subject = frame.f_locals.get("self") if is_method else code
        owner = self._owners.get(id(subject))
        if owner is None or owner.reference() is not subject:
            owner = self._new_owner(subject)
        owner.threads.add(scheduler.running_body)
        owner.methods.add(id(code))
        self._owners_of_frames[id(frame)] = owner

    def on_line(self, frame: FrameType, number: int) -> None:
        """Offer to hold the running thread before a line, if another could run meanwhile."""
        scheduler = scheduler_of_a_race(frame)
        body = None if scheduler is None else scheduler.running_body
        if body is not self._running:
            self._running = body
            self._mark_fragile_loops()
        if scheduler is None:
            return
        key = id(frame.f_code), number, body
        line = self._lines.get(key) or self._new_line(key, frame.f_code)
        line.count += 1
        previous, self._previous = self._previous, line
        line.before = previous or line.before
        run, sim = self._run, scheduler.sim
        run.count_steps(1)
        self._turn += 1
        due_in = sim._later[0][0] - sim.now if sim._later else NAP * 2
        has_rivals = can_switch(sim)
        self.has_short_waits |= 0 < due_in <= NAP
        if line.iterates and has_rivals and not run.points:
            self._note_loop(frame, line)
        if has_rivals and run.offer(line.hold):
            self._hold(scheduler, frame, line, previous)
        elif line.nap is not None and (has_rivals or due_in <= NAP) and run.offer(line.nap):
            self._hold(scheduler, frame, line, previous, NAP)
        elif self._turn > LONGEST_TURN and (self._held or run.is_endless):
            self._pause(scheduler, NAP)
        elif run.story is not None:
            self._tell(scheduler, frame, f"runs {line.hold.place[0]}")

    def mark_shared_lines(self) -> None:
        """Set `Site.is_shared`: two threads have used the object of the line."""
        owners = self._owners.values()
        shared = {code for owner in owners if len(owner.threads) > 1 for code in owner.methods}
        places = {line.hold.place for line in self._lines.values() if id(line.code) in shared}
        for line in self._lines.values():  # a line may also have a lambda or a comprehension
            line.hold.is_shared = line.hold.place in places
            if line.nap is not None:
                line.nap.is_shared = line.hold.is_shared

    def lines(self) -> set[str]:
        """Return the lines that have run, as ``file.py:12``."""
        return {str(line.hold.place[0]) for line in self._lines.values()}

    def traits(self) -> dict[object, Traits]:
        """Return the traits of the lines that have run, by their places."""
        lines = [(body, line.code, number) for (_, number, body), line in self._lines.items()]
        contested = contested_lines(lines)
        places: dict[object, Traits] = {}
        for line in self._lines.values():
            access, before = access_of(line.code, line.number), line.before
            traits = Traits(
                is_contested=(line.code, line.number) in contested,
                used=access.used,
                iterates=access.iterates,
                just_changed=access_of(before.code, before.number).changed
                if before
                else frozenset(),
            )
            places[line.hold.place] = traits.joined(places.get(line.hold.place, traits))
        return places

    def repeated_lines(self) -> tuple[set[object], set[object]]:
        """Return the lines that have run more than once, and those run by more than one thread."""
        seen: set[object] = set()
        repeated: set[object] = set()
        by_several: set[object] = set()
        for line in self._lines.values():
            place = line.hold.place
            if place in seen:
                by_several.add(place)
            if place in seen or line.count > 1:
                repeated.add(place)
            seen.add(place)
        return repeated, by_several

    def _note_loop(self, frame: FrameType, line: _Line) -> None:
        """Note the coming offer as the last one in a loop over each attribute that a line names."""
        frame = _outside_a_comprehension(frame)
        owner = self._owners_of_frames.get(id(frame))
        if owner is None:
            return
        for name in access_of(frame.f_code, frame.f_lineno).used:
            size = size_of(owner.reference(), name)
            if size is not None:
                self._loops[line.hold, id(owner), name, size] = owner, line.hold.offers + 1

    def _mark_fragile_loops(self) -> None:
        """Set `Site.fragile` for the latest loops whose container has changed its size since."""
        for key, (owner, offer) in list(islice(reversed(self._loops.items()), MOST_LOOPS)):
            site, _, name, size = key
            if size_of(owner.reference(), name) not in {None, size}:
                site.fragile += (offer,)
                del self._loops[key]

    def _new_owner(self, subject: object) -> _Owner:
        """Return the record of an object without keeping the object alive."""
        try:
            owner = self._owners[id(subject)] = _Owner(weakref.ref(subject))
        except TypeError:  # it has no weak references, so its class stands for it
            cls = type(subject)
            return self._owners.setdefault(id(cls), _Owner(weakref.ref(cls)))
        return owner

    def _new_line(self, key: tuple[int, int, object], code: CodeType) -> _Line:
        _, number, body = key
        is_new_thread = body not in self._actors
        if is_new_thread:
            self._actors[body] = f"thread {len(self._actors)}"
        actor, place = self._actors[body], (f"{file_name(code.co_filename)}:{number}",)
        hold = self._run.site("hold", place, actor)
        nap = self._run.site("nap", place, actor) if self._offers_naps else None
        if is_new_thread and not _is_cached(code):
            self.first_lines.append(hold)
        line = self._lines[key] = _Line(code, number, hold, nap, access_of(code, number).iterates)
        return line

    def _hold(
        self,
        scheduler: ThreadScheduler,
        frame: FrameType,
        line: _Line,
        previous: _Line | None,
        seconds: float = 0.0,
    ) -> None:
        place = line.hold.place[0]
        if previous is not None and previous.code is line.code and not _gil_switches_in(previous):
            self.beyond_the_gil.append(str(place))
        how_long = f"for {seconds:g} s" if seconds else "until the others wait,"
        self._tell(scheduler, frame, f"is held {how_long} before {place}", mark=">")
        self._held += 1
        disturbances = len(self._run.taken)
        try:
            self._pause(scheduler, seconds)
        finally:
            self._held -= 1
        self._previous = line
        if len(self._run.taken) == disturbances:
            self._run.end_overlap()
        self._tell(scheduler, frame, f"continues with {place}", mark="<")

    def _pause(self, scheduler: ThreadScheduler, seconds: float) -> None:
        self._turn = 0
        if scheduler.is_ending or Waits.active is None or not Waits.active.can_block():
            return
        sim = scheduler.sim
        turn = sim.wait(TURN)
        Timer(sim, sim.now + seconds, partial(trigger, turn), last=True)
        outside_tracing(self._block, scheduler, turn)

    def _block(self, scheduler: ThreadScheduler, turn: Any) -> None:
        self._tracer.follow()
        scheduler.block(turn)

    def _tell(
        self, scheduler: ThreadScheduler, frame: FrameType, words: str, mark: str = " "
    ) -> None:
        if self._run.story is not None:
            body = scheduler.running_body
            name = "MainThread" if body is None else scheduler.names[body.ident]
            owners, outer = self._owners_of_frames, _outside_a_comprehension(frame)
            stack = (one for one, _ in walk_stack(outer) if is_under_test(one.f_code.co_filename))
            owner, *callers = (owners.get(id(one), one.f_code) for one in islice(stack, 2))
            line = ThreadLine(outer.f_code, outer.f_lineno, owner, next(iter(callers), None))
            self._run.tell(name, words, source=source_of(frame), mark=mark, line=line)


def scheduler_of_a_race(frame: FrameType) -> ThreadScheduler | None:
    """Return the scheduler if a frame runs beside other virtual threads, and not in an import."""
    scheduler = VirtualLock.scheduler
    if scheduler is None or not scheduler.is_here() or is_importing(frame):
        return None
    return scheduler if scheduler.shares_memory(scheduler.running_body) else None


def can_switch(sim: Simulation) -> bool:
    """Return whether anything could run at this instant if the running thread were held."""
    is_due = sim._later and sim._later[0][0] <= sim.now
    return bool(sim._ready or sim._urgent or is_due or poller_of(sim)._watches)


def _outside_a_comprehension(frame: FrameType) -> FrameType:
    """Return the frame that names what a comprehension loops over, or else the frame itself."""
    caller = frame.f_back
    if ".0" not in frame.f_code.co_varnames or caller is None:
        return frame
    return caller if frame.f_code in caller.f_code.co_consts else frame


def _is_cached(code: CodeType) -> bool:
    """Return whether a function has a decorator such as `functools.cache`.

    A thread at its first line is not just late: it has already found the cache empty.
    """
    numbers = count(code.co_firstlineno)
    lines = (linecache.getline(code.co_filename, number).strip() for number in numbers)
    return any("cache" in line for line in takewhile(lambda line: line.startswith("@"), lines))


def _gil_switches_in(line: _Line) -> bool:
    """Return whether Python with the GIL can switch threads during a line: at calls and loops."""
    return any(
        part in instruction.opname
        for instruction in dis.get_instructions(line.code)
        if instruction.positions is not None and instruction.positions.lineno == line.number
        for part in _GIL_SWITCHES
    )
