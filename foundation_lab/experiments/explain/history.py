"""A run's events and its changes of state, grouped into turns.

A *turn* is what one agent does at one instant, in answer to at most one message. In a model without
agents, each process name counts as an agent.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.experiments.explain.fates import fates_in, is_fate
from foundation_lab.recording.replay import records
from foundation_lab.telemetry.event import NAMESPACE
from foundation_lab.telemetry.events import action, agent, coordination, fault, history, queue

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.experiments.explain.fates import Fate
    from foundation_lab.experiments.explain.state import StateEdit
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.record import Record

CHANGE_OF_LIFE: Final = agent.StateChange.event_name
SENT: Final = coordination.MessageSent.event_name
_DOWN: Final = {"failed", "stopped"}


class Act(StrEnum):
    """What an agent did, or what befell it."""

    SENDS = "sends"
    RECEIVES = "receives"
    MISSES = "misses"
    CHANGES = "changes"
    EMITS = "emits"
    CRASHES = "crashes"
    RESTARTS = "restarts"
    FAULT = "fault"
    ACTION = "action"
    UNSHOWN = "unshown"
    """An event that only links a cause to its effect, such as the sending of a message."""


class ChangesSeen(NamedTuple):
    """The changes that an agent had made before the event with the number `sequence`."""

    sequence: int
    time: float
    agent: str
    changes: Sequence[StateEdit]


class Observed(NamedTuple):
    """What only a rerun shows.

    Attributes:
        changes: The changes of state.
        agents: The agent that emitted each event.
        bodies: Copies of the bodies, by sender and message id. A recording has only their
            beginnings, and lacks those that JSON cannot express, and the fields of a named tuple.
    """

    changes: list[ChangesSeen]
    agents: dict[int, str]
    bodies: dict[tuple[str, str], Any]


class HistoryEntry(NamedTuple):
    """One act. Its `place` orders it among the sequence numbers of the events.

    The `record` of a message is its arrival or its loss, and `sent` has its body. A message
    `is_waiting` if it arrived, or its receiver began to handle it, only after the problem.
    """

    place: float
    time: float
    agent: str
    act: Act
    record: Record | None = None
    sent: Record | None = None
    changes: Sequence[StateEdit] = ()
    is_waiting: bool = False


@dataclass(eq=False)
class AgentTurn:
    """The entries of one turn. Turns are numbered in the order in which they begin."""

    number: int
    agent: str
    entries: list[HistoryEntry] = field(default_factory=list)

    @property
    def act(self) -> Act:
        """What the turn begins with."""
        return self.entries[0].act

    @property
    def has_changes(self) -> bool:
        """Whether the agent's state changes in it."""
        return any(each.changes for each in self.entries)

    @property
    def has_operation(self) -> bool:
        """Whether an operation of a `testing.History` begins or ends in it."""
        return any(each.record and is_of_operation(each.record) for each in self.entries)

    @property
    def shown(self) -> list[HistoryEntry]:
        """The entries that become rows."""
        return [each for each in self.entries if each.act is not Act.UNSHOWN]


def turns_of(
    run: Events, period: range, observed: Observed, violating: Collection[int]
) -> list[AgentTurn]:
    """Return the turns in a period, and those of earlier faults, actions and `violating` events."""
    events = list(records(run, since=period.start, before=period.stop))
    if period.start:
        marked = [fault.Injected.event_name, action.Taken.event_name]
        earlier = {each.sequence: each for each in records(run, marked, before=period.start)}
        for number in (each for each in violating if each < period.start):
            earlier[number] = next(records(run, since=number, before=number + 1))
        events = [*earlier.values(), *events]
    shown_names = {each.name for each in events if each.sequence in violating}
    has_agents = CHANGE_OF_LIFE in run.counts or SENT in run.counts

    entries = [
        *(_of_change(each) for each in observed.changes if each.sequence in period),
        *map(_of_fate, fates_in(run, events, period.stop)),
        *(
            _of_event(each, observed, is_shown=not has_agents or each.name in shown_names)
            for each in events
            if not _is_action(each) and (each.sequence in violating or not is_fate(each))
        ),
        *(HistoryEntry(e.sequence, e.time, "", Act.ACTION, e) for e in events if _is_action(e)),
    ]
    return _grouped(sorted(entries, key=attrgetter("place")))


def is_of_operation(record: Record) -> bool:
    """Return whether an event is one of a `testing.History`."""
    return isinstance(record.event, history.OperationFields)


def _is_action(record: Record) -> bool:
    return isinstance(record.event, action.Taken)


def _of_change(seen: ChangesSeen) -> HistoryEntry:
    return HistoryEntry(
        seen.sequence - 0.5, seen.time, seen.agent, Act.CHANGES, changes=seen.changes
    )


def _of_fate(fate: Fate) -> HistoryEntry:
    act = Act.RECEIVES
    if isinstance(fate.record.event, coordination.MessageDropped):
        act = Act.MISSES
    record = fate.record
    return HistoryEntry(
        fate.place, fate.time, record["to"], act, record, fate.sent, (), fate.is_waiting
    )


def _of_event(record: Record, observed: Observed, *, is_shown: bool) -> HistoryEntry:
    event, act = record.event, Act.UNSHOWN
    name = observed.agents.get(record.sequence, record.process)
    if isinstance(event, fault.Injected):
        name, act = event.service, Act.FAULT
    elif isinstance(event, agent.StateChange):
        name = event.agent_id
        if record["to"] in _DOWN:
            act = Act.CRASHES
        elif record["from"] in _DOWN and record["to"] != "unregistered":
            act = Act.RESTARTS
    elif isinstance(event, coordination.MessageFields):
        name = event.to if is_fate(record) else event.from_
    elif not record.name.startswith(f"{NAMESPACE}."):
        act = Act.EMITS
    elif isinstance(event, queue.Delivered):  # its process may be that of the publisher
        name = event.consumer
    elif name == "main":  # a component's own doing
        name = record.get("agent_id") or record.get("service") or record.get("service_id") or name
    if act is Act.UNSHOWN and (is_shown or record.get("service_id")):  # as of a queue or a backend
        act = Act.EMITS
    return HistoryEntry(record.sequence, record.time, name, act, record)


def _grouped(entries: Sequence[HistoryEntry]) -> list[AgentTurn]:
    turns: list[AgentTurn] = []
    latest: dict[str, AgentTurn] = {}
    for entry in entries:
        turn = latest.get(entry.agent)
        is_apart = entry.act in {Act.MISSES, Act.FAULT, Act.ACTION}
        last = turn.entries[-1] if turn and turn.entries[-1].time == entry.time else None
        if last and entry.act is Act.CRASHES and last.act is Act.CHANGES:
            # The `ram` is gone just before the event of the crash.
            turn.entries[-1] = entry._replace(changes=last.changes)  # type: ignore[union-attr]
            continue
        if turn is None or last is None or is_apart or entry.act in {Act.RECEIVES, Act.RESTARTS}:
            turn = AgentTurn(len(turns), entry.agent)
            turns.append(turn)
        if not is_apart:
            latest[entry.agent] = turn
        turn.entries.append(entry)
    return turns
