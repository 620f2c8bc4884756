"""The reruns of an explanation: one that watches the agents, and several that leave out faults."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from msgspec.structs import replace

from foundation_lab.errors import SimulationFailed, ignoring_warnings
from foundation_lab.experiments.explain.copies import Copy
from foundation_lab.experiments.explain.history import CHANGE_OF_LIFE, ChangesSeen, Observed
from foundation_lab.experiments.explain.problem import problems_in
from foundation_lab.experiments.explain.state import AgentView
from foundation_lab.experiments.harness.rerun_progress import RerunProgress
from foundation_lab.experiments.harness.shrinking import Shrunk, without_spare_faults
from foundation_lab.faults.injection import groups_of
from foundation_lab.simulation.checks.finished_runs import free_finished_runs
from foundation_lab.telemetry.events import fault as fault_events

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.network.participant import Participant
    from foundation_lab.experiments.explain.problem import Problem
    from foundation_lab.faults import Fault
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.source_model import Repeatable
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record


_MOST_RERUNS_PER_FAULT: Final = 4
"""A generous estimate, for the progress bar."""


class Occurrence(NamedTuple):
    """The n-th time that a planned fault began, and the sequence number of its event."""

    plan: str
    number: int
    sequence: int


@dataclass(eq=False)
class Injected:
    """A fault as `inject=` takes it, and its occurrences, one on each of its targets."""

    fault: Fault
    occurrences: list[Occurrence] = field(default_factory=list)


class Watcher:
    """Notes the faults of a rerun, and how the state of some agents changes during some events.

    Args:
        period: The sequence numbers of those events.
        names: The names of those agents, if not all.
        added: The faults that the run got as `inject=`.
        keys: The keys to watch in a container that is too large to be watched whole.
    """

    def __init__(
        self,
        period: range,
        names: Collection[str] | None,
        added: Sequence[Fault],
        keys: Sequence[Any],
    ) -> None:
        self.observed = Observed([], {}, {})
        self.faults: dict[object, Injected] = {}
        self.states: dict[str, AgentView] = {}
        self.has_missed_faults = False
        self._period, self._names, self._added, self._keys = period, names, added, keys
        self._counts: Counter[str] = Counter()
        self._sim: Simulation | None = None

    def attach(self, sim: Simulation) -> None:
        """Look at an agent's state before each of its events, and at all after each step."""
        if self._sim is not None:  # the model is being drained
            return
        self._sim, take_step = sim, sim.step
        self.has_missed_faults = fault_events.Injected.event_name in sim.recording.counts

        def step() -> None:
            try:
                take_step()
            finally:  # the step that raises an exception matters most
                self._look_at(sim, list(self.states), sim.telemetry.sequence)

        sim.step = step  # type: ignore[method-assign]  # the run loop supports this
        sim.telemetry.attach(
            "explain",
            "**",
            lambda record: self._take(sim, record),
            order=-(2**30),
            on_error="raise",
        )
        for component in sim.components.values():
            if component.kind == "network":
                self._tap(component)
        for agent in _agents_of(sim):
            self._watch(agent)
        self._look_at(sim, list(self.states), sim.telemetry.sequence)

    def _tap(self, network: Any) -> None:
        """Copy the bodies of a network's messages, before their receivers can change them."""
        send = network.send

        def tapped(*arguments: Any, **keywords: Any) -> Message:
            message: Message = send(*arguments, **keywords)
            if message.cause in self._period and type(message.body) is not bytes:
                self.observed.bodies[message.sender, message.message_id] = Copy(message.body).value
            return message

        network.send = tapped

    def _take(self, sim: Simulation, record: Record) -> None:
        if isinstance(record.event, fault_events.Injected):
            self._note_fault(sim, record)
        owner = sim.telemetry.running.context.owner
        if record.name == CHANGE_OF_LIFE:
            if record["agent_id"] not in self.states:  # it was registered during the run
                for agent in _agents_of(sim):
                    self._watch(agent)
            self._look_at(sim, [record["agent_id"]], record.sequence)
        elif owner is not None and record.sequence in self._period:
            self.observed.agents[record.sequence] = owner.name
            self._watch(owner.holder)
            self._look_at(sim, [owner.name], record.sequence)

    def _watch(self, agent: Participant) -> None:
        is_wanted = self._names is None or agent.name in self._names
        if is_wanted and agent.name not in self.states:
            self.states[agent.name] = AgentView(agent, self._keys)

    def _look_at(self, sim: Simulation, names: Sequence[str], sequence: int) -> None:
        if sequence not in self._period:
            return
        for name in filter(self.states.__contains__, names):
            is_first_look = self._period.start > 0 and not self.states[name].was_seen
            changes = self.states[name].changes(self._period.stop - sequence)
            # A time stamp changes with every heartbeat, and the row has the time anyway.
            changes = [each for each in changes if not _is_time_stamp(each.after, sim.now)]
            if changes and not is_first_look:
                self.observed.changes.append(ChangesSeen(sequence, sim.now, name, changes))

    def _note_fault(self, sim: Simulation, record: Record) -> None:
        injection = sim.faults.active[record["fault_id"]]
        plan, outside = injection.plan, sim.faults.from_outside
        self._counts[plan] += 1
        joined = dict.fromkeys(map(sim.faults.planned_with, outside.plans if outside else ()))
        added = dict(zip(joined, self._added, strict=False))
        key: object = sim.faults.planned_with(plan)
        if key in added:
            fault = replace(added[key])  # a copy, since faults are told apart by identity
        else:
            key, fault = record.sequence, _as_injectable(injection, record.time)
        occurrence = Occurrence(plan, self._counts[plan], record.sequence)
        self.faults.setdefault(key, Injected(fault)).occurrences.append(occurrence)


def rerun(
    model: Repeatable, prepare: Callable[[Simulation], object], bar: RerunProgress
) -> Recording:
    """Return a rerun, or its events up to an exception."""
    try:
        with ignoring_warnings():  # the user has had the warnings of the model already
            return model.repeat(prepare, progress=bar.of_next_rerun())
    except SimulationFailed as error:
        if error.recording is None:
            raise
        return error.recording  # type: ignore[no-any-return]


def needed_faults(
    run: Recording,
    model: Repeatable,
    problem: Problem,
    faults: Sequence[Injected],
    *,
    reruns: int,
    essential: Collection[str],
) -> Shrunk | None:
    """Return the faults that a problem needs, unless the `reruns` were too few to learn anything.

    The others stay in their schedules and only do not begin, so that all ids and random streams
    stay the same. No rerun is spent on leaving out one of the `essential` plans.
    """
    occurrences = {id(each.fault): each.occurrences for each in faults}
    required = {each.plan for fault in faults for each in fault.occurrences}.intersection(essential)
    left = reruns

    def breaks(kept: Sequence[Fault]) -> float | None:
        nonlocal left
        if len(kept) == len(faults):
            return problem.time
        due = {(each.plan, each.number) for fault in kept for each in occurrences[id(fault)]}
        if not required <= {plan for plan, _ in due}:
            return None
        left -= 1
        if left < 0:
            return None
        facts = rerun(model, lambda sim: sim.faults.keep_only(due), bar).facts
        free_finished_runs()
        return next((each.time for each in problems_in(facts) if each.rule == problem.rule), None)

    with RerunProgress(run, min(reruns, _MOST_RERUNS_PER_FAULT * len(faults))) as bar:
        shrunk = without_spare_faults([each.fault for each in faults], breaks)
    if shrunk is None or (left >= 0 and shrunk.is_minimal):
        return shrunk
    return shrunk._replace(is_minimal=False) if len(shrunk.faults) < len(faults) else None


def _is_time_stamp(value: object, now: float) -> bool:
    return type(value) is float and value == now


def _agents_of(sim: Simulation) -> list[Participant]:
    found: list[Any] = []
    for component in sim.components.values():
        if component.kind == "agent_registry":
            found += component  # type: ignore[arg-type]  # a registry iterates over its agents
    return found


def _as_injectable(injection: Any, start: float) -> Fault:
    """Return an occurrence of one of the model's own faults, with its target and its times."""
    fault: Fault = injection.fault
    service = "" if groups_of(fault) else injection.target.name
    if fault.has_own_length:
        return replace(fault, service=service, start=start)
    return replace(fault, service=service, start=start, duration=injection.length)
