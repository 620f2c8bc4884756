"""Finds out that a check ended before the simulation did what the test had started."""

from __future__ import annotations

import gc
import math
from collections import deque
from functools import partial
from types import CellType, FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.own_code import is_built_in
from foundation_lab.services import Service
from foundation_lab.simulation.checks.unstarted_calls import is_unstarted
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import STARTING
from foundation_lab.simulation.kernel.run_loop import USES
from foundation_lab.testing.clocks import queued_jobs, stopped_threads
from foundation_lab.testing.clocks.application import Application
from foundation_lab.testing.clocks.missed_events import Certainty, Doubt
from foundation_lab.testing.clocks.real_time import RealTime, real_time_of
from foundation_lab.testing.clocks.run_until import is_of_a_suite
from foundation_lab.testing.vacuity.subject import INTRODUCTIONS
from foundation_lab.testing.vacuity.vacuous import warn_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted

DEPTH: Final = 5
"""How many references are followed from a process to a service. The longest usual path has five:
frame, function, closure, cell and bound method."""

_CONTAINERS: Final[tuple[Any, ...]] = (list, tuple, dict, set, frozenset, deque, type({}.values()))

_ELSEWHERE: Final = (
    "it watched the simulation {!r}, which had nothing to run, while the test used a different "
    "one. Build the model on the watched simulation (the 'sim' fixture in pytest), or import the "
    "check from foundation_lab.testing and pass it your simulation."
)


class ListeningTime:
    """The time during which a check listens to a simulation; it begins at the construction."""

    def __init__(self, sim: Simulation, application: Application | None = None) -> None:
        self._sim = sim
        self._began = (sim.times_advanced, sim.now)
        self._sequence = sim.telemetry.sequence
        self._application = application or Application(sim)
        self._had_work = sim.peek() < math.inf
        self._uses_of_others = USES[0] - sim.times_used
        self._unstarted = set(map(id, unstarted(sim)))
        self._under_way = {
            id(each) for each in sim.living() if lowlevel.awaited_by(each) is not STARTING
        }

    def why_elsewhere(self) -> str | None:
        """Return a reason if the watched simulation was never used, while another one was."""
        sim = self._sim
        is_unused = not sim.times_advanced or not (sim.telemetry.sequence or self._had_work)
        if not (is_unused and sim.was_left) or self._has_events or sim.peek() < math.inf:
            return None
        return _ELSEWHERE.format(sim.name)

    def doubt_about_others(self) -> Doubt | None:
        """Like `why_elsewhere`, for the simulation of a suite, which earlier tests have used."""
        is_shared = is_of_a_suite(self._sim)
        if (
            is_shared
            and not self._has_events
            and USES[0] - self._sim.times_used > self._uses_of_others
        ):
            return Doubt(_ELSEWHERE.format(self._sim.name), Certainty.OTHER_WORK)
        return None

    def why_idle(self, *, only_new_work: bool = False) -> str | None:
        """Return a reason if the simulation did not run during a check that does not run it.

        With `only_new_work`, work that was scheduled before the period does not count.
        """
        sim = self._sim
        if sim.running or sim.active_process is not None:
            return None
        if (sim.times_advanced, sim.now) != self._began:
            return self.why_elsewhere()
        has_new_work = any(id(each) not in self._unstarted for each in unstarted(sim))
        has_old_work = sim.peek() < math.inf and not (self._has_events or only_new_work)
        if has_new_work or has_old_work:
            return (
                "the simulation has pending work, but did not run during the check. Call "
                "sim.run(until=...) inside the block."
            )
        return self.why_elsewhere()

    def why_too_short(self) -> str | None:
        """Return a reason if no time has passed, although the test's work was still to come."""
        sim = self._sim
        if sim.now != self._began[1] or sim.peek() == math.inf:
            return None
        loop = sim.coroutine_runner.loop
        has_new_work = any(
            not each.daemon and id(each) not in self._under_way for each in sim.living()
        )
        has_tasks = loop is not None and not loop.is_running() and bool(loop.pending_tasks())
        if self._has_events and not (has_new_work or has_tasks):
            return None
        return (
            "no virtual time passed with within=0, and the simulation still has pending work. "
            "Allow enough time for that work, such as within=5."
        )

    def doubt(self, absent: Sequence[Wanted]) -> Doubt | None:
        """Return a doubt if virtual time has passed, but not for the code that emits the events."""
        if absent and (elsewhere := self.doubt_about_others()):
            return elsewhere
        is_real_time = real_time_of(self._sim).is_in_charge
        if not absent or self._sim.now == self._began[1] or is_real_time:
            stopped = self._application.doubt_about_stopped_threads(absent)
            return stopped or queued_jobs.doubt(absent)
        self._application.wanted = absent
        self._application.end_block()
        return self._application.doubt() or queued_jobs.doubt(absent)

    @property
    def _has_events(self) -> bool:
        return self._sim.telemetry.sequence != self._sequence


def warn_of_stopped_threads(
    check: str, run: Simulation | Recording, wanted: Sequence[Wanted]
) -> None:
    """Warn if a check depends on a stopped thread; any recording may be that of a model."""
    is_simulated = not isinstance(run, Simulation) or bool(run.components)
    if found := stopped_threads.doubt(wanted, is_simulated=is_simulated):
        warn_of(found, f"{check} may have missed events")


def warn_of_untimed_span(sim: Simulation, wanted: Iterable[Wanted], record: Record) -> None:
    """Warn if a check limits the duration of a span that ran while the clock awaited a model."""
    clock = sim.telemetry.catch_up
    if not isinstance(clock, RealTime) or record.sequence not in clock.unstamped:
        return
    if clock.is_repeated or record.get("duration") != 0 or record.get("span_id") is None:
        return
    for each in wanted:
        accepts = each.conditions.get("duration") if each.matches_name(record.name) else None
        if (
            callable(accepts)
            and not isinstance(accepts, type)
            and accepts(0.0) != accepts(86_400.0)
        ):
            reason = (
                "it ran outside virtual time, so its duration is always 0. Use the 'virtual_time' "
                "fixture, or request the check as a fixture without 'sim' to measure real time."
            )
            warn_of(Doubt(reason, Certainty.CERTAIN), f"{each} cannot time its span")


def why_too_early(recording: Recording) -> str | None:
    """Return a reason if a recording was taken before its simulation ran."""
    if recording.facts.until != 0 or not INTRODUCTIONS.issuperset(recording.counts):
        return None
    return (
        "the recording ends before anything happened. Run the simulation before getting its "
        "recording."
    )


def unstarted_calls(sim: Simulation) -> list[str]:
    """Return a sentence on each line whose calls never started, as the end of a run would."""
    calls = sim.end_of_run_checks._calls
    return [] if calls is None else calls.unstarted()


def doubt_about_result(sim: Simulation, result: object) -> Doubt | None:
    """Return a doubt if a block has returned containers with calls that nothing has started."""
    handed_over = set(unstarted(sim))
    calls = [each for each in _items_in(result) if is_unstarted(each) and each not in handed_over]
    if not calls:
        return None
    if sim.end_of_run_checks._calls is not None:
        sim.end_of_run_checks._calls.forget(set(calls))
    frame = getattr(calls[0], "gi_frame", None)  # a generator of the user's may be data
    is_a_call = frame is None or frame.f_globals["__name__"].startswith("foundation_lab.")
    name = calls[0].__qualname__.rpartition("<locals>.")[2].partition("._")[0]
    return Doubt(
        f"its block returned calls that never started, including a call to {name}. Pass each one "
        "to sim.process(...), or to sim.task(...) if it is a coroutine.",
        Certainty.CERTAIN if is_a_call else Certainty.OWN_WORK,
    )


def _items_in(result: object) -> Iterator[Any]:
    """Yield the items of nested containers, without running any code of the user's."""
    pending: deque[Any] = deque([result])
    seen = set()
    while pending:
        each = pending.popleft()
        kind = next((kind for kind in _CONTAINERS if issubclass(type(each), kind)), None)
        if kind is not None and id(each) not in seen:
            seen.add(id(each))
            items = (
                [*dict.keys(each), *dict.values(each)] if kind is dict else [*kind.__iter__(each)]
            )
            pending += items
            yield from items


def why_nothing_ran(sim: Simulation, test: str) -> str | None:
    """Return a reason if the function `test` has started work in a simulation that never ran."""
    daemons = {id(process.generator) for process in sim.living() if process.daemon}
    for work in unstarted(sim):
        frame = getattr(work, "gi_frame", None) or work.cr_frame
        is_a_call = isinstance(frame.f_locals.get("self"), Service) and work.__name__[0] != "_"
        if f"{test}.<locals>." in work.__qualname__ or (is_a_call and id(work) not in daemons):
            return (
                f"The test started {work.__qualname__.rpartition('<locals>.')[2]}(), but never "
                "ran the simulation. Call sim.run() or clock.advance(...)."
            )
    return None


def unstarted(sim: Simulation) -> list[Any]:
    """Return the generators of processes and the coroutines of tasks that have taken no step."""
    found: list[Any] = [
        each.generator for each in sim.living() if lowlevel.awaited_by(each) is STARTING
    ]
    found = [each for each in found if is_unstarted(each)]
    loop = sim.coroutine_runner.loop
    coroutines = [task.get_coro() for task in loop.pending_tasks()] if loop is not None else []
    return found + [each for each in coroutines if is_unstarted(each)]


def unstarted_users(
    sim: Simulation,
    services: Iterable[Service],
    *,
    calling: tuple[str, ...] = (),
    resource: str | None = None,
) -> list[str]:
    """Return the names of the test's processes that will use some services, but took no step.

    Workloads and the processes of the services themselves are part of the model, not actions.
    With `calling`, only the processes whose own code names one of these methods count.
    With `resource`, the calls of a resource manager count only if they ask for that one.
    """
    wanted = set(services)
    daemons = {id(each.generator) for each in sim.living() if each.daemon}
    names = []
    for work in unstarted(sim) if wanted else ():
        frame = getattr(work, "gi_frame", None) or work.cr_frame
        is_ours = frame.f_globals["__name__"].startswith("foundation_lab.")
        is_call = is_ours and not work.__name__.startswith("_")
        if (
            is_call
            and resource is not None
            and frame.f_locals.get("resource", resource) != resource
        ):
            continue
        if calling and set(calling).isdisjoint(frame.f_code.co_names):
            continue
        if id(work) not in daemons and (is_call or not is_ours):
            used = services_in(*frame.f_locals.values())
            names += [work.__qualname__.rpartition("<locals>.")[2]] * bool(wanted & used)
    return names


def services_in(*things: object) -> set[Service]:
    """Return the services that some objects are, or refer to without a detour through others."""
    found: set[Service] = set()
    level = list(things)
    for _ in range(DEPTH):
        found.update(each for each in level if isinstance(each, Service))
        level = [inner for each in level for inner in _references(each)]
    return found


def _references(thing: object) -> list[object]:
    if isinstance(thing, FunctionType):
        return [*(thing.__closure__ or ()), *(thing.__defaults__ or ())]
    if isinstance(thing, MethodType):
        return [thing.__self__]
    if isinstance(thing, CellType):
        return gc.get_referents(thing)
    if isinstance(thing, partial):
        return [thing.func, *thing.args]
    is_opaque = isinstance(thing, Service | Simulation | type | ModuleType)
    if is_opaque or is_built_in(type(thing)):
        return []
    return list(getattr(thing, "__dict__", {}).values())
