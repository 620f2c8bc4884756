"""Watches the events after a run, and passes each end of its open work to that work's follower.

Aggregates keep no ids, so an end belongs to the run if its start does, which is its time less its
duration. Only calls outside requests and messages between agents are matched one by one.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.calls.table import call_ends, failure_of_call
from foundation_lab.recording.event_causes.request_attributes import is_described
from foundation_lab.recording.manifest.followed_work import FollowedWork
from foundation_lab.recording.work import from_aggregates, kinds
from foundation_lab.recording.work.follower import End, Follower
from foundation_lab.recording.work.from_aggregates import AGENT_MESSAGES, JOBS, MESSAGES, SESSIONS
from foundation_lab.simulation.drain.hangs import Hangs
from foundation_lab.simulation.drain.journeys import JourneyWatch
from foundation_lab.simulation.drain.load import DrainedLoad
from foundation_lab.simulation.drain.workers import DrainedWorkers
from foundation_lab.simulation.open_work import CALLS, OpenItem, outermost_calls
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.events import fault, queue
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.recording.manifest.followed_work import ItemFailure, StateName
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.follower import Finale
    from foundation_lab.recording.work.from_aggregates import Trail
    from foundation_lab.recording.work.suspects import OpenGroup
    from foundation_lab.simulation.drain.engines import Engine
    from foundation_lab.telemetry.record import Record

_OF_CALLS: Final = kinds.REQUESTS.name, ""
"""The group of the calls outside requests."""

_FEW_GROUPS: Final = 4

_WITHOUT_A_WORKER: Final = {
    MESSAGES.kind: "its delivery to a consumer",
    AGENT_MESSAGES.kind: "its receiver to handle it",
}
"""What an item waits for if no process is inside it."""


class Observer:
    """Follows some groups of open work, and the journeys that they are part of.

    Args:
        engine: The simulation, at the end of its run.
        run: Its result.
        groups: The groups.
        servers: The group of each server whose jobs are among them.

    Attributes:
        followers: The follower of each group, by its kind and name.
        workers: The processes and tasks.
        load: The workloads.
        backlog_ends: How many items have ended that started before the phase with load ended.
        has_broken: Whether the model has ended its own load, by an exception or a stop. That fails
            no work, and puts in doubt only the successes of stuck work and backlogs.
    """

    def __init__(
        self,
        engine: Engine,
        run: Recording | Aggregates,
        groups: Sequence[OpenGroup],
        servers: Mapping[str, str],
    ) -> None:
        self.followers = {(each.kind, each.name): Follower(each, run.facts) for each in groups}
        self.workers = DrainedWorkers(engine)
        self.load = DrainedLoad(engine, self.workers, run.facts)
        self.backlog_ends = 0
        self.has_broken = False
        self._engine, self._run, self._servers = engine, run, servers
        self._journeys = JourneyWatch(engine, self.workers, self.load)
        self._quiet_since = run.facts.until
        self._handlers: list[str] = []
        self._age_of_cleared_fault = 0.0
        self._calls: dict[Any, OpenItem] = {}
        self._sent_at: dict[str, float] = {}
        self._needs_ids = not isinstance(run, Aggregates) and is_described(run)
        if not isinstance(run, Aggregates):
            self._list_single_items(run)

    def attach(self) -> None:
        """Begin to watch the events."""
        watch, run = self._engine.watch, self._run
        watch([queue.Delivered], self.workers.note_delivery)
        watch(SESSIONS.starts, self.workers.note_session)
        watch([fault.Cleared], self._note_cleared_fault)
        self._watch_ends(is_narrow=False)
        if self._calls:
            watch(call_ends(), self._note_call)
        if not (isinstance(run, Aggregates) or kinds.obstacle_to_derived_work(run)):
            self._journeys.attach(run)

    def prepare_for_long(self) -> None:
        """Watch the load, and ignore the groups that are done. Most drains are over long before."""
        self.load.watch_for_strain()
        self._watch_ends(is_narrow=len(self.open_followers) <= _FEW_GROUPS)

    def note_end_of_load(self) -> None:
        """Count the `backlog_ends` of all groups from now on."""
        self._quiet_since = self._engine.now
        self._watch_ends(is_narrow=False)

    @property
    def open_followers(self) -> list[Follower]:
        """The followers whose work has not all ended."""
        return [follower for follower in self.followers.values() if follower.still_open]

    @property
    def has_work_without_workers(self) -> bool:
        """Whether some open work may be waiting in a queue or a mailbox, where no worker is."""
        kinds_left = {follower.group.kind for follower in self.open_followers}
        is_waiting = not kinds_left.isdisjoint([*_WITHOUT_A_WORKER, SESSIONS.kind])
        return is_waiting or self._journeys.sequels.are_pending

    @property
    def ends(self) -> int:
        """How many of the followed items, and of the later parts of their journeys, have ended."""
        return self._journeys.sequels.ends + sum(len(each.ends) for each in self.followers.values())

    @property
    def has_open_journeys(self) -> bool:
        """Whether a journey has gained a part that is open, or has a worker in the background."""
        return self._journeys.sequels.are_pending or bool(self._journeys.busy())

    def results(self, finale: Finale) -> list[FollowedWork]:
        """Return what became of the work of each group in turn, and then of the journeys."""
        is_needed = finale.is_idle and self.open_followers
        items = self._open_items() if is_needed else {}
        found = [
            self._result(each, finale, items.get(key, ())) for key, each in self.followers.items()
        ]
        rest = self._state_of_open_journeys(finale, found)
        sequels = self._journeys.sequels.results(
            self._journeys.busy(), rest, finale.time, may_doubt=not self.has_broken
        )
        if sequels:
            found.append(FollowedWork(kinds.JOURNEYS.name, "", sequels=sequels))
        return found

    # -- Handlers ------------------------------------------------------------------------------

    def _watch_ends(self, *, is_narrow: bool) -> None:
        while self._handlers:
            self._engine.sim.telemetry.detach(self._handlers.pop())
        followers = self.open_followers if is_narrow else self.followers.values()
        wanted: dict[tuple[Trail, str], None] = {}
        for group in (follower.group for follower in followers):
            trail = from_aggregates.trail_of(group.kind)
            wanted[trail, group.name if is_narrow and trail is not JOBS else ""] = None
        for trail, name in wanted:
            handler = partial(
                self._note_end, trail, from_aggregates.outcome_words(self._run, trail)
            )
            where = {trail.group: name} if trail.group and name else None
            self._handlers.append(self._engine.watch(trail.ends, handler, where))

    def _note_end(self, trail: Trail, words: Sequence[str], record: Record) -> None:
        if trail is AGENT_MESSAGES:
            start = self._sent_at.pop(record["message_id"], None)
        else:
            duration = record.get(trail.duration)
            start = None if duration is None else record.time - duration
        if start is None:
            return
        self.backlog_ends += passed(start, now=self._quiet_since)
        name = record[trail.group] if trail.group else ""
        if trail is JOBS:
            name = self._servers.get(name, "")
        if (follower := self.followers.get((trail.kind, name))) is not None:
            self._pass_on(follower, record, start, trail.failure_in(record, words))

    def _note_call(self, record: Record) -> None:
        process = self._engine.env.active_process
        call, part = self._calls.get(process), catalogue[record.name].call_part
        if call is None or part is None or part.kind.role == "gate":
            return
        if call.group in {record.get("service_id"), record.get("operation")}:
            failure = failure_of_call(record)
            if failure or part.kind.name != "transit":  # a call goes on after a delay on its way
                del self._calls[process]
                self._pass_on(self.followers[_OF_CALLS], record, call.start, failure)

    def _note_cleared_fault(self, record: Record) -> None:
        if traits_of(record["kind"]).holds_work:
            age = self._run.facts.until - (record.time - record["duration"])
            self._age_of_cleared_fault = max(self._age_of_cleared_fault, age)

    def _pass_on(
        self, follower: Follower, record: Record, start: float, failure: ItemFailure | None
    ) -> None:
        end = End(start, record.time - start, "LATE_FAILED" if failure else "LATE_OK", failure)
        if self._needs_ids:
            end = end._replace(id=_id_in(record, follower.group.kind))
        guess, since = follower.group.guess, self.load.doubt_since(record)
        if self.has_broken:
            is_in_doubt = failure is not None or guess.overdue or guess.has_backlog
        else:  # work that needs the load, as a player needs a partner, may also fail without it
            is_in_doubt = failure is None or follower.is_advancing
        follower.note(end, self._age_of_cleared_fault, since if is_in_doubt else None)
        self.load.note_end(record)

    # -- Before and after ----------------------------------------------------------------------

    def _list_single_items(self, run: Recording) -> None:
        if _OF_CALLS in self.followers:
            services = set(kinds.Work(kinds.REQUESTS, run).unfinished["service"])
            calls = outermost_calls(self._engine.sim).items()
            self._calls = {process: call for process, call in calls if call.group in services}
        if (AGENT_MESSAGES.kind, "") in self.followers:
            rows = kinds.Work(kinds.AGENT_MESSAGES, run).unfinished
            self._sent_at = dict(rows["message_id", "start"].rows())
            for key in rows["correlation_id"].drop_nulls():
                self.workers.journeys.setdefault(key, key)

    def _open_items(self) -> dict[tuple[str, str], list[tuple[OpenItem, Any]]]:
        """Return the items that workers are inside, with these, by the keys of `followers`."""
        found = self.workers.open_items()
        for server, name in self._servers.items():
            found.setdefault((JOBS.kind, name), []).extend(found.get((CALLS, server), ()))
        return found | {_OF_CALLS: [(call, process) for process, call in self._calls.items()]}

    def _result(
        self, follower: Follower, finale: Finale, items: Sequence[tuple[OpenItem, Any]]
    ) -> FollowedWork:
        own = [(item.start, worker) for item, worker in items if follower.follows(item.start)]
        waits_for = _WITHOUT_A_WORKER.get(follower.group.kind, "")
        has_hang = False
        if own and follower.still_open:
            _, oldest = min(own, key=lambda pair: pair[0])
            waits_for = self._engine.describe_wait(oldest)
            workers = (worker for _, worker in own)
            has_hang = not finale.has_broken and Hangs(self._engine).is_any_among(workers)
        return follower.result(finale, [start for start, _ in own], waits_for, has_hang=has_hang)

    def _state_of_open_journeys(self, finale: Finale, found: Sequence[FollowedWork]) -> StateName:
        """Return the state of the later parts that have not ended, given that of the run's own."""
        followers = self.followers.values()
        is_stuck = finale.is_idle and not any(each.is_advancing for each in followers)
        has_closed = any(
            follower.still_open and each.rest == "IN_FLIGHT"
            for follower, each in zip(followers, found, strict=True)
        )
        if finale.has_broken or (is_stuck and has_closed):
            return "IN_FLIGHT" if all(each.is_ordinary for each in found) else "DRAINING"
        return "STUCK" if is_stuck else "DRAINING"


def _id_in(record: Record, kind: str) -> str:
    """Return the entry in `FollowedWork.ids` for the item that an event ends."""
    is_message = kind in {MESSAGES.kind, AGENT_MESSAGES.kind}
    return (record.get("message_id") if is_message else record.correlation_id) or ""
