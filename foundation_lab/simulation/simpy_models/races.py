"""Notices the processes that give up unfinished work because a timer fires.

A timer that wins proves nothing: healthy models wake up, poll, retry and repair that way. What
counts is what the process does next. A race is *lost* in two cases::

    def request():                          def user():
        yield work() | env.timeout(1)           while True:
        # ends                                      yield work() | env.timeout(1)
                                                    yield env.timeout(think)  # as after a win

The process ends, at most one pause later (the backoff of a last attempt). Or it *moves on*: it
next waits where it also waits after a win, and either rests there or never races again. Anything
else may make up for the timeout. A process that ends passes its result to its caller, which is then
judged in the same way.

Those rules consult the model's names, so every race is also counted by the types of its events
alone. That count says only that a timer fired first, which is as true of a healthy model.

Nothing here changes an event or an outcome; see `recording.work.declared.lost_races`.
"""

from __future__ import annotations

import sys
from array import array
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

import simpy
from simpy.events import Condition
from simpy.resources.resource import Request
from simpy.resources.store import StoreGet

from foundation_lab.instants import reached
from foundation_lab.simulation.simpy_models import contestants
from foundation_lab.simulation.simpy_models.contestants import Role
from foundation_lab.telemetry.entity_facts import RaceForm, TimerWins

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from types import FrameType

    from foundation_lab.simulation.simpy_models.run import Run

_Place = tuple[object, ...]
"""A place in a process's code: the id of the code and the offset in it, for each frame."""

_WORK: Final = (Role.WORK, Role.REPLY)


@dataclass(slots=True)
class _Site:
    """What the races at one place in the code have in common.

    Attributes:
        roles: The role of each event, by `_keys_of`; empty if the condition is no race.
        after_a_win: Where processes have waited next after a win.
        goes_on: Whether a process has raced again after a win, so that doing so is no retry.
        ends_with_a_win: Whether a win has been the last race of a process.
        is_shared: Whether several processes waited for one timer or reply, such as closing time.
        polls: Whether a process waited for the same work twice.
        loops: Whether the first work that lost was in a loop.
    """

    roles: dict[object, Role] = field(default_factory=dict)
    after_a_win: set[_Place] = field(default_factory=set)
    has_won: bool = False
    goes_on: bool = False
    ends_with_a_win: bool = False
    is_shared: bool = False
    polls: bool = False
    loops: bool | None = None


@dataclass(slots=True)
class _Entry:
    """A race that is under way, with the last request before it and its condition's callbacks."""

    site: _Site
    process: Any
    roles: dict[Any, Role]
    request: int
    waiters: list[Any]


@dataclass(slots=True)
class _Race:
    """A race that has been decided.

    Attributes:
        sequence: The number of the first event after the decision.
        due: When the pause that followed it ends; `time` if there is none.
        work: The processes that were unfinished.
        item, request: See `EntityFacts.lost_races`.
        inner: The race of a sub-process from which this one has its result.
        next_wait: Where the process waited next.
        rests: Whether that wait was a pause or a get, such as come between two jobs.
        end: When the process ended, if this was its last race.
        spans: The end events of the spans that the process ended next, each with its time.
        is_cut: Whether the process interrupted the work.
        is_followed: Whether the process has raced again.
        has_caller: Whether another process took over the result at that end.
    """

    site: _Site
    process: int
    is_lost: bool
    time: float
    due: float
    sequence: int
    work: tuple[int, ...] = ()
    item: int = 0
    request: int = 0
    inner: _Race | None = None
    next_wait: _Place | None = None
    rests: bool = False
    end: float | None = None
    spans: tuple[tuple[int, float], ...] = ()
    is_cut: bool = False
    is_followed: bool = False
    has_caller: bool = False

    def is_over_at(self, time: float) -> bool:
        """Return whether something that ends at this time ends with the race."""
        return reached(time, now=self.time if self.site.polls else self.due)

    @property
    def has_moved_on(self) -> bool:
        """Whether the process went on as it does after a win."""
        site = self.site
        is_final = self.end is not None or (self.rests and (site.goes_on or not self.is_followed))
        return is_final and self.next_wait in site.after_a_win and not site.polls

    @property
    def has_ended_lost(self) -> bool:
        """Whether the process ended without making up for the race."""
        return self.end is not None and (self.is_over_at(self.end) or self.has_moved_on)


class Races:
    """The races of one environment. It keeps no event alive, since that would change `sleeps`.

    Args:
        run: The recording.
        queued: Returns the items that are in its stores.

    Attributes:
        latest: The last race of each living process that has had one.
    """

    def __init__(self, run: Run, queued: Callable[[], Iterable[Any]]) -> None:
        self._run, self._env, self._queued = run, run.env, queued
        self.latest: dict[int, _Race] = {}
        self._sites: dict[_Place, _Site] = {}
        self._no_races: set[_Place] = set()
        self._watchdogs: dict[tuple[str, str], bool] = {}
        self._owners: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
        self._lost_inside: WeakKeyDictionary[Any, _Race] = WeakKeyDictionary()
        self._losses: list[_Race] = []
        self._timers: dict[tuple[object, ...], list[int]] = {}
        self._in_loops: dict[str, bool] = {}
        self._results: defaultdict[tuple[str, RaceForm], Counter[bool]] = defaultdict(Counter)

    def condition_created(self, condition: Any) -> None:
        """Follow a new condition, if it races work against a timer."""
        run, process = self._run, self._env._active_proc
        if process not in run.living or not _may_be_a_race(condition):
            return
        condition.callbacks.append(partial(self._count, process))
        frames, place = _callers(process)
        # Most conditions are no races, such as a periodic wake-up, and should cost little.
        shape = (*place, *map(type, condition._events))
        if shape in self._no_races:
            return
        if not _is_standard(condition):
            return
        events = _leaves(condition)
        keys = _keys_of(events)
        place = (*place, frozenset(keys))
        if (site := self._sites.get(place)) is None:
            site = self._sites[place] = _Site()
            if _are_hashable(events):
                roles = contestants.roles_in(events, frames, self._messages_of(process))
                if Role.TIMER in roles and any(role in _WORK for role in roles):
                    site.roles = dict(zip(keys, roles, strict=True))
        if site.roles:
            by_event = dict(zip(events, map(site.roles.__getitem__, keys), strict=True))
            entry = _Entry(site, process, by_event, len(run.requesters), condition.callbacks)
            entry.waiters.append(partial(self._decided, entry))
        elif not any(isinstance(each, simpy.Process | Condition) for each in condition._events):
            self._no_races.add(shape)

    def interrupted(self, victim: Any) -> None:
        """Note that the active process interrupts another, perhaps as its watchdog."""
        run, interrupter = self._run, self._env._active_proc
        if interrupter not in run.living or victim not in run.living:
            return
        name, own, began, _ = run.living[interrupter]
        kind, other, start, _ = run.living[victim]
        is_starter = run.relations.starters[other - 1] == own
        if (race := self.latest.get(own)) and other in race.work:
            race.is_cut = True
            if is_starter:
                return
        # A watchdog is started for one piece of work, unlike a process that breaks machines.
        elif not isinstance(interrupter._target, simpy.Timeout | int):
            return
        if not (is_starter or began == start or run.relations.starters[own - 1] == other):
            return
        if (name, kind) not in self._watchdogs:
            self._watchdogs[name, kind] = contestants.is_watchdog(interrupter, victim)
            self._in_loops[kind] = contestants.is_in_a_loop(victim)
        if not self._in_loops[kind]:  # otherwise it is never meant to finish, like a machine
            self._results[kind, "interrupt"][True] += 1
        if self._watchdogs[name, kind]:
            self._add(_Site(), own if is_starter else other, is_lost=True)

    def span_ended(self, sequence: int, number: int) -> None:
        """Note the end of a span that a process ran."""
        if (race := self.latest.get(number)) and race.is_lost:
            race.spans += ((sequence, self._env._now),)

    def process_ended(self, process: Any, number: int, waiters: list[Any]) -> None:
        """Pass the result of a process's `latest` race to its caller, which has yet to resume."""
        race = self.latest.pop(number)
        race.end = self._env._now
        race.site.ends_with_a_win |= not race.is_lost
        # Whether it moved on is known only after a win, so `facts` checks this again.
        is_lost = race.is_lost and (race.is_over_at(race.end) or race.next_wait is not None)
        for waiter in [getattr(callback, "__self__", None) for callback in waiters]:
            if isinstance(waiter, Condition) and not _is_all_of(waiter):
                race.has_caller = True
                if is_lost:
                    self._lost_inside[process] = race
                return
            if isinstance(waiter, simpy.Process) and waiter in self._run.living:
                race.has_caller = True
                site = self._sites.setdefault(_place_of(waiter), _Site())
                outer = self._add(site, self._run.own_number(waiter), is_lost=is_lost)
                outer.inner = race if is_lost else None
                waiters.append(partial(self._resumed, outer, waiter))
                return

    def facts(self) -> dict[str, Any]:
        """Return the fields of `EntityFacts` that describe the races."""
        races, spans = array("i"), array("i")
        joined = set(self._run.relations.joined) if self._losses else set()
        for race in self._losses:
            inner = list(_chain(race.inner))
            is_void = any(self._is_harmless(each, joined) for each in (race, *inner))
            if is_void or not all(each.has_ended_lost for each in inner):
                continue
            for sequence, time in race.spans:
                if race.has_moved_on or race.is_over_at(time):
                    spans.extend((race.process, race.sequence, sequence))
            if not race.has_caller and (race.has_moved_on or race.has_ended_lost):
                races.extend(self._concerned(race))
        wins = tuple(TimerWins(*key, won[True], won.total()) for key, won in self._results.items())
        return {"lost_races": races.tobytes(), "lost_spans": spans.tobytes(), "timer_wins": wins}

    def _count(self, process: Any, condition: Any) -> None:
        """Count the result of a condition that has a timer, just before its process resumes."""
        living = self._run.living.get(process)
        if not (living and process._target is condition and condition._ok):
            return
        if not _is_standard(condition):
            return
        events = _leaves(condition)
        keys = tuple(_keys_of(events))
        if keys not in self._timers:  # examining a process's code is slow
            found = contestants.timers_by_type(events) if _are_hashable(events) else []
            self._timers[keys] = list(map(events.index, found))
        timers = [events[position] for position in self._timers[keys]]
        form: RaceForm = "timer"
        if len(timers) == len(events):  # one of them is the work, and we cannot know which
            form, timers = "timers", timers[-1:]
        if timers and len(events) > 1:
            has_won = not _holds_without_timers(condition, dict.fromkeys(timers, Role.TIMER))
            self._results[living[0], form][has_won] += 1

    def _concerned(self, race: _Race) -> Iterator[int]:
        """Yield the triples of `EntityFacts.lost_races` for a race."""
        others = [each.process for each in _chain(race.inner)]
        if race.has_moved_on:
            starters = self._run.relations.starters
            others += [work for work in race.work if starters[work - 1] == race.process]
            yield from (race.process, race.item, race.request)
        else:  # its work may be other entities, if it only decides when the run stops
            others.append(race.process)
        for process in others:
            yield from (process, 0, 0)

    def _is_harmless(self, race: _Race, joined: set[int]) -> bool:
        site, ends = race.site, [self._run.ends[work] for work in race.work]
        if site.is_shared or (site.loops and not site.has_won):  # the end of a shift
            return True
        if site.goes_on and not site.ends_with_a_win and not race.has_moved_on:
            return True  # the timer is the only way out: it is the work, or an idle timeout
        is_tie = not race.is_cut and all(end == race.time for end in ends)
        is_awaited = joined.issuperset(race.work) and all(end > race.time for end in ends)
        return bool(ends) and (is_tie or is_awaited)

    def _decided(self, entry: _Entry, condition: Any) -> None:
        """Note the result of a condition, just before its process resumes."""
        run, site, process, roles = self._run, entry.site, entry.process, entry.roles
        waiters, entry.waiters = entry.waiters, []  # ends the reference cycle
        if process._target is not condition or process not in run.living or not condition._ok:
            return  # it is part of a larger condition, or the process was interrupted
        work = [event for event, role in roles.items() if role in _WORK]
        self._note_owners(site, roles, run.number_of(process))
        unfinished = [event for event in work if not _is_done(event)]
        is_lost = bool(unfinished) and not _holds_without_timers(condition, roles)
        # Work may also win only because it has given up itself.
        inner = self._lost_inside.pop(work[0], None) if len(work) == 1 else None
        race = self._add(site, run.own_number(process), is_lost=is_lost or inner is not None)
        if is_lost:
            race.work = tuple(filter(None, map(run.own_number, unfinished)))
            if site.loops is None and race.work:
                site.loops = any(e in run.living and contestants.is_in_a_loop(e) for e in work)
            if Role.REPLY in roles.values():
                race.item, race.request = 0, entry.request
        else:
            race.inner = inner
        waiters.append(partial(self._resumed, race, process))

    def _note_owners(self, site: _Site, roles: dict[Any, Role], principal: int) -> None:
        for event, role in roles.items():
            owner = self._owners.get(event)
            if owner is None:
                self._owners[event] = principal
            elif owner != principal:
                site.is_shared |= role in (Role.TIMER, Role.REPLY)
            else:
                site.polls |= role in _WORK

    def _add(self, site: _Site, number: int, *, is_lost: bool) -> _Race:
        if earlier := self.latest.get(number):
            earlier.is_followed = True
            earlier.site.goes_on |= not earlier.is_lost
        now, run = self._env._now, self._run
        race = _Race(site, number, is_lost, now, now, run.sim.telemetry.sequence)
        self.latest[number] = race
        if is_lost:
            self._losses.append(race)
            if hands := run.relations.hands.get(number):
                race.item = next(reversed(hands.values())).latest
        else:
            site.has_won = True
        return race

    def _resumed(self, race: _Race, process: Any, _event: Any) -> None:
        """Note what a process waits for after a race."""
        target = None if process.triggered else process._target
        if target is None or isinstance(target, Condition):
            return
        if race.is_lost:
            race.rests = isinstance(target, (simpy.Timeout, int, StoreGet))  # as in `yield 1.5`
            race.next_wait = _place_of(process)
            race.due = race.time + getattr(target, "_delay", 0)
        else:
            race.site.after_a_win.add(_place_of(process))

    def _messages_of(self, process: Any) -> Iterator[Any]:
        """Yield all items, and the arguments of the processes that one has started."""
        run, number = self._run, self._run.own_number(process)
        yield from self._queued()
        yield from run.relations.items_in_hand()
        for other, (_, child, _, _) in run.living.items():
            if run.relations.starters[child - 1] == number:
                yield from contestants.messages_to(other)


def _may_be_a_race(condition: Any) -> bool:
    """Rule out the commonest conditions quickly: waiting for everything, and reneging."""
    events = condition._events
    if _is_all_of(condition):
        return any(isinstance(each, Condition) and not _is_all_of(each) for each in events)
    # `isinstance` is slow for an abstract class such as `Request`.
    return len(events) != 2 or not (
        Request in type(events[0]).__mro__ or Request in type(events[1]).__mro__
    )


def _is_all_of(condition: Any) -> bool:
    return condition._evaluate is Condition.all_events


def _is_standard(condition: Any) -> bool:
    """Return whether a condition is built from ``&`` and ``|``, and so runs none of the model."""
    nested = (each for each in condition._events if isinstance(each, Condition))
    is_known = condition._evaluate in (Condition.all_events, Condition.any_events)
    return is_known and all(map(_is_standard, nested))


def _are_hashable(events: list[Any]) -> bool:
    return all(isinstance(each, simpy.Event) and type(each).__hash__ for each in events)


def _leaves(condition: Any) -> list[Any]:
    leaves, pending = [], [condition]
    for event in pending:
        if isinstance(event, Condition):
            pending += event._events
        else:
            leaves.append(event)
    return leaves


def _keys_of(events: list[Any]) -> list[object]:
    """Identify each event across races: a process by its code, any other by class and order."""
    keys: list[object] = []
    seen: dict[type, int] = {}
    for event in events:
        if isinstance(event, simpy.Process):
            keys.append(id(getattr(event._generator, "gi_code", None)))
        else:
            order = seen[type(event)] = seen.get(type(event), 0) + 1
            keys.append((type(event), order))
    return keys


def _chain(race: _Race | None) -> Iterator[_Race]:
    while race is not None:
        yield race
        race = race.inner


def _is_done(event: Any) -> bool:
    """Return whether an event has occurred. A timeout is triggered from its creation."""
    return bool(event.processed if isinstance(event, simpy.Timeout) else event.triggered)


def _holds_without_timers(event: Any, roles: dict[Any, Role]) -> bool:
    if not isinstance(event, Condition):
        return _is_done(event)
    # A timer is no alternative to the work, and in ``work & timer`` it is only a minimum duration.
    parts = [each for each in event._events if roles.get(each) is not Role.TIMER]
    done = sum(map(partial(_holds_without_timers, roles=roles), parts))
    return bool(parts) and bool(event._evaluate(tuple(parts), done))


def _callers(process: Any) -> tuple[list[FrameType], _Place]:
    """Return the frames of the running process that create a condition, and their place."""
    outermost = getattr(process._generator, "gi_frame", None)
    frames: list[FrameType] = []
    place: _Place = ()
    frame: FrameType | None = sys._getframe(3)  # beyond `Races` and the constructor's wrapper
    while frame is not None:
        frames.append(frame)
        place += id(frame.f_code), frame.f_lasti
        if frame is outermost:
            return frames, place
        frame = frame.f_back
    return [], ()


def _place_of(process: Any) -> _Place:
    """Return where a process is suspended."""
    place, generator = [], process._generator
    while (frame := getattr(generator, "gi_frame", None)) is not None:
        place.append((id(frame.f_code), frame.f_lasti))
        generator = generator.gi_yieldfrom
    return tuple(place)
