"""Monitors: check properties during a run, or on a recording."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any, Self

from msgspec.structs import replace

from foundation_lab.errors import DoubtfulRuntimeWarning, UnknownName, warn
from foundation_lab.recording.replay import records
from foundation_lab.telemetry.application import EMITTING, receiver, receiving
from foundation_lab.telemetry.pattern import StoredName, class_of_table
from foundation_lab.testing.audit_notes import note_open_end
from foundation_lab.testing.clocks.missed_events import Doubt
from foundation_lab.testing.clocks.real_time import (
    LATE_IN_REAL_TIME,
    Stopwatch,
    real_time_of,
    time_not_recorded,
)
from foundation_lab.testing.enum_trial import EnumTrial
from foundation_lab.testing.expecting.expected_event import Wanted, may_be_own
from foundation_lab.testing.expecting.failure_message import compose, describe_simulation
from foundation_lab.testing.expecting.listener import free_id
from foundation_lab.testing.expecting.pending import attempt, gather, is_kept, keep
from foundation_lab.testing.formatting import record_lines
from foundation_lab.testing.monitoring.counterexamples import breach_of
from foundation_lab.testing.monitoring.machines import Never
from foundation_lab.testing.monitoring.message_history import AgentTraffic, message_history
from foundation_lab.testing.monitoring.properties import as_property
from foundation_lab.testing.past_events import now_in_test, timed_in_test
from foundation_lab.testing.vacuity.activity import (
    ListeningTime,
    warn_of_stopped_threads,
    warn_of_untimed_span,
    why_too_early,
)
from foundation_lab.testing.vacuity.dead_work import question_absence
from foundation_lab.testing.vacuity.subject import CheckedRun
from foundation_lab.testing.vacuity.vacuous import VacuousWait, warn_of, warn_of_vacuous_check
from foundation_lab.units.quantities import seconds as length_of_time

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.recording.inputs.opening import DataPath
    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.checks.end_of_run import Breach
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Invariant, Record
    from foundation_lab.testing.monitoring.machines import Machine, Property, Verdict


class Judgement(list["Verdict"]):  # noqa: PLW1641  (a list has no hash)
    """The verdicts for one run, in the same order as the properties."""

    _is_unread = False

    def __init__(
        self,
        verdicts: list[Verdict],
        seed: int,
        describe_simulation: Callable[[], list[str]],
        traffic: Callable[[], AgentTraffic],
    ) -> None:
        super().__init__(verdicts)
        self.seed = seed
        self._traffic = traffic
        self._describe_simulation = describe_simulation
        self._attempt = attempt()

    def __iter__(self) -> Iterator[Verdict]:
        self._is_unread = False
        return super().__iter__()

    def __getitem__(self, index: Any) -> Any:
        self._is_unread = False
        return super().__getitem__(index)

    def __eq__(self, other: object) -> bool:
        for each in (self, other):
            if isinstance(each, Judgement):
                each._is_unread = False
        return super().__eq__(other)

    def __repr__(self) -> str:
        return repr(list(self))

    def __del__(self) -> None:
        """Warn if the verdicts of `judge` have a violation that nobody has read."""
        if self._is_unread and self.violated and not self._attempt.cut_short:
            warn(
                f"judge() found that '{self.violated[0].name}' was violated, but the result was "
                "never checked. Call .check() on it.",
                VacuousWait,
                is_certain=self._attempt.is_latest,
            )

    def __bool__(self) -> bool:
        """Return whether there are verdicts; warn if that hides a violation."""
        if self.violated:
            warn_of_vacuous_check(
                "A property was violated, but a non-empty list of verdicts is always truthy. Call "
                ".check() instead."
            )
        return len(self) > 0

    @property
    def violated(self) -> list[Verdict]:
        """The verdicts for the violated properties."""
        return [verdict for verdict in self if not verdict.holds]

    def check(self) -> None:
        """Check that every property holds.

        Raises:
            AssertionError: If any is violated. The message shows a counterexample for each.
        """
        if self.violated:
            traffic = self._traffic()
            sections = []
            for verdict in self.violated:
                sections.append(explained(verdict))
                sections.append(message_history(traffic, verdict.counterexample))
            message = compose(
                f"{len(self.violated)} of {len(self)} properties do not hold",
                *sections,
                self._describe_simulation(),
            )
            raise AssertionError(message)


class Monitor:
    """Checks properties during a run; made by `monitor`."""

    def __init__(self, sim: Simulation, properties: tuple[Property, ...], *, stop: bool) -> None:
        self._sim = sim
        self._properties = properties
        self._stop = stop
        self._attempt = attempt()
        self._machines: list[Machine] = []
        self._id = ""
        self._since = 0
        self._broken: Exception | None = None
        self._raised = False
        self._read: list[Verdict] | None = None  # the verdicts that the test has read
        self._last: list[Verdict] | None = None  # the verdicts at the time of `detach`
        self._gathered = False
        self._is_in_block = False
        self._period: ListeningTime | None = None
        self._stopwatch: Stopwatch | None = None
        self._receiving = ExitStack()

    def attach(self) -> Self:
        """Start receiving events.

        Raises:
            RuntimeError: If the monitor has already been attached.
        """
        if self._machines:
            raise RuntimeError(
                "This monitor has already been attached. Create a new one for each run."
            )
        _settle_doubts(self._properties, lambda wanted: may_be_own(wanted.spelt, self._sim))
        if any(one.begin(0.0).time_limit < math.inf for one in self._properties):
            self._stopwatch = Stopwatch(self._sim)
        self._machines = [one.begin(now_in_test(self._sim)) for one in self._properties]
        self._period = ListeningTime(self._sim)
        telemetry = self._sim.telemetry
        self._since = telemetry.sequence
        self._id = free_id(telemetry, "monitor")
        names = [wanted.spelt for one in self._properties for wanted in one.wanted]
        telemetry.attach_many(self._id, names, self._handle)
        keep(self._sim, self)
        self._sim.end_of_run_checks.monitors.append(self)
        return self

    def detach(self) -> None:
        """Stop receiving events; the verdicts remain."""
        if self._is_attached:
            verdicts = self._verdicts()
            if self._sim.telemetry.enabled:
                self._last = verdicts
            self._note_rules(verdicts)
            unread = _unread(verdicts, self._read)
            self._gathered = gather(one for one in verdicts if one.holds or one in unread)
            self._sim.telemetry.detach(self._id)
            if self in self._sim.end_of_run_checks.monitors and all(one.holds for one in unread):
                self._sim.end_of_run_checks.monitors.remove(self)
            was_cut_short = sys.exception() is not None or self._broken is not None
            if self._period is not None and self._last is not None and not was_cut_short:
                self._guard(self._period.why_idle())

    def verdicts(self) -> Judgement:
        """Return the verdicts as if the run ended now, or those at the time of `detach`.

        Raises:
            AssertionError: The monitor received no events, because it is not attached or telemetry
                is disabled.
        """
        self._read = self._read or []
        if self._broken is not None:
            self._raised = True
            raise self._broken
        if self._last is None and not self._receives_events:
            raise AssertionError(
                f"The monitor is not receiving events at t={now_in_test(self._sim):.9g}. Either "
                "it is not attached, or telemetry was disabled."
            )
        self._read = self._verdicts() if self._last is None else self._last
        return self._judgement(self._read)

    def check(self) -> None:
        """Check that every property holds so far.

        Raises:
            AssertionError: If any is violated. The message shows a counterexample for each.
        """
        self.verdicts().check()
        if self._is_attached and not is_kept(self._sim) and not self._is_in_block:
            idle = self._period.why_idle() if self._period else None
            subject = CheckedRun(self._sim, self._since)
            for machine in self._machines:  # it may never be detached
                if not machine.guard(subject, idle):
                    warn_of_stopped_threads(f"'{machine}'", self._sim, machine.absent())

    def conclude(self, *, is_only_run: bool = False) -> None:
        """Detach at the end of a test, and check the verdicts that the test has not read.

        A violation that the test has read was expected, so it is not raised again. In the
        test's only run, a `sometimes` whose event did not come gives a warning.

        Raises:
            AssertionError: A property does not hold, or the monitor received no events.
        """
        read = self._read
        blind = self._last is None and not self._receives_events
        if read is not None and (blind or self._raised):
            self.detach()
        else:
            self._check_unread(read)
        if is_only_run:
            self._warn_of_unseen()

    def _check_unread(self, read: list[Verdict] | None) -> None:
        try:
            verdicts = self.verdicts()
            self._judgement(_unread(verdicts, read)).check()
        except Exception as error:
            error.add_note(
                "Detected at the end of the test, because the monitor was never checked. Use "
                "'with monitor(...):' or call check()."
            )
            raise
        finally:
            self.detach()

    def end_run(self, *, warns: bool) -> list[Breach]:
        """Return each violation that the program has not read, for the `Ending`.

        A model runs until a time, whatever is under way, so a case that is cut off is no violation.

        Args:
            warns: Whether to warn of properties that could not have been violated.

        Raises:
            Exception: A predicate has failed.
        """
        if self._is_in_block or self._raised:  # the program gets an exception instead
            return []
        self._gathered = True
        if self._broken is not None:
            raise self._broken
        sim, end = self._sim, now_in_test(self._sim)
        is_partial = sim.stopped or sim.failure is not None
        has_more_to_do = sim.peek() < math.inf
        cut_off = {
            str(machine)
            for machine in self._machines
            if not machine.why and (is_partial or (has_more_to_do and machine.is_cut_off(end)))
        }
        if self._receives_events and warns and not is_partial and not is_kept(sim):
            self._guard(None)
        verdicts = self._last or self._verdicts()
        self._note_rules(verdicts)
        unread = _unread(verdicts, self._read)
        return [
            breach_of(one, machine.broken_at(one, end))
            for machine, one in zip(self._machines, verdicts, strict=True)
            if one in unread and not one.holds and one.name not in cut_off
        ]

    def _warn_of_unseen(self) -> None:
        """Warn of a `sometimes` whose event did not come, in a test that has no other run."""
        for verdict in self._last or ():
            if verdict.must_be_hit and not verdict.hits:
                warn_of_vacuous_check(
                    f"'{verdict.name}' was not satisfied in this test's only run. Run the test "
                    "with several seeds, or use eventually(...)."
                )

    def __enter__(self) -> Self:
        self._is_in_block = True
        self.attach()
        if receiver() is None and real_time_of(self._sim).is_in_charge:  # outside of pytest
            self._receiving.enter_context(receiving(self._sim.telemetry))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Check the properties, unless the block raised an exception, and detach."""
        try:
            if kind is None:
                self.check()
            else:
                self._read = self._verdicts()  # the run was cut short, so no verdict is reported
        finally:
            self._receiving.close()
            self.detach()

    def __del__(self) -> None:
        """Warn if no verdict was ever read: the monitor checked nothing."""
        is_unread = getattr(self, "_read", []) is None and not self._gathered
        if is_unread and not self._attempt.cut_short:
            what = "checked" if self._machines else "attached"
            violated = [machine for machine in self._machines if machine.why]
            effect = f"although '{violated[0]}' was violated" if violated else "so it had no effect"
            warn(
                f"monitor({', '.join(map(str, self._properties))}) was never {what}, {effect}. "
                "Wrap the run in 'with monitor(...):'. In a model function, call "
                "'monitor(...).attach()' and pass the function to lab.run.",
                DoubtfulRuntimeWarning,
                is_certain=self._attempt.is_latest,
            )

    # -- private -------------------------------------------------------------------------------

    @property
    def _is_attached(self) -> bool:
        handlers = self._sim.telemetry.handlers()
        return any(one.id == self._id and one.handler == self._handle for one in handlers)

    @property
    def _receives_events(self) -> bool:
        return self._is_attached and self._sim.telemetry.enabled

    def _note_rules(self, verdicts: list[Verdict]) -> None:
        for machine, verdict in zip(self._machines, verdicts, strict=True):
            hits = None if isinstance(machine, Never) else verdict.hits
            self._sim.end_of_run_checks.note_rule(verdict.name, hits)

    def _guard(self, idle: str | None) -> None:
        """Warn at the end of the properties that hold, but could not have been violated."""
        verdicts, end = self._verdicts(), now_in_test(self._sim)
        subject = CheckedRun(self._sim, self._since)
        for one, machine, verdict in zip(self._properties, self._machines, verdicts, strict=True):
            name, absent = f"'{machine}'", machine.absent()
            if not verdict.holds or machine.guard(subject, idle, machine.why_too_short(end)):
                continue
            if absent:
                question_absence(name, self._sim)
            if not self._in_real_time(one, machine, verdict).holds:
                warn_of(Doubt(LATE_IN_REAL_TIME), f"{name} may have been violated")
            elif self._period is not None and (doubt := self._period.doubt(absent)):
                warn_of(doubt, f"{name} may have missed events")
            elif machine.only_forbids and self._last is not None:
                note_open_end(name, self._sim)

    def _verdicts(self) -> list[Verdict]:
        stopwatch = self._stopwatch
        with EMITTING:
            if stopwatch is not None:
                stopwatch.catch_up()
            end = now_in_test(self._sim)
            verdicts = [machine.verdict(end) for machine in self._machines]
            if stopwatch is None or not stopwatch.decides:
                return verdicts
            return list(map(self._in_real_time, self._properties, self._machines, verdicts))

    def _in_real_time(self, property_: Property, machine: Machine, verdict: Verdict) -> Verdict:
        """Return the verdict by the stopwatch if a time limit may have been missed unnoticed."""
        stopwatch = self._stopwatch
        if not (verdict.holds and stopwatch and stopwatch.may_have_missed(machine.time_limit)):
            return verdict
        again = property_.begin(stopwatch.start)
        for record in tuple(stopwatch.records):
            again.take(record)
        return again.verdict(stopwatch.now)

    def _judgement(self, verdicts: list[Verdict]) -> Judgement:
        sim = self._sim
        return Judgement(
            verdicts,
            sim.seed,
            lambda: describe_simulation(sim),
            lambda: AgentTraffic.of_simulation(sim),
        )

    def _handle(self, record: Record) -> None:
        if self._broken is not None:
            return
        record = timed_in_test(self._sim, record)
        if self._stopwatch is not None:
            self._stopwatch.note(record)
        for one, machine in zip(self._properties, self._machines, strict=True):
            try:
                warn_of_untimed_span(self._sim, one.wanted, record)
                machine.take(record)
            except Exception as error:  # noqa: BLE001  (the emitter is not to blame)
                self._broken = error
                return
            if self._stop and machine.why:
                self._sim.stop()


def _unread(verdicts: list[Verdict], read: list[Verdict] | None) -> list[Verdict]:
    """Return the verdicts on properties that were not yet violated when the test read them."""
    if not read:
        return verdicts
    return [one for one, before in zip(verdicts, read, strict=True) if before.holds]


def monitor(sim: Simulation, *properties: Property | Invariant, stop: bool = False) -> Monitor:
    """Return a context manager that checks properties during a run.

    Monitoring begins when the block is entered, and the code in the block must run the simulation.
    At the end of the block, every property must hold.

    Without a ``with`` block, call `attach`, then `check` or `verdicts`, then `detach`. A verdict
    has `holds`, `hits` (how often the property was tested), `left_open` (cases undecided at the
    end) and `counterexample`. A monitor fails if it was not attached or telemetry was disabled.

    After a test passes, the `sim` fixture reports violations that the test has not read. `lab.run`
    and experiments report them as defects of the run, so a model function only needs to attach its
    monitors. Otherwise, a monitor that was never checked emits a warning. The fixture also checks
    detached monitors. It checks none if the test has failed.

    Args:
        sim: The simulation.
        properties: The properties, and invariants such as those of `foundation_lab.agents`.
        stop: Whether the first violation stops the run.

    Raises:
        ValueError: If no property is passed.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import leads_to, monitor
        >>> sim = Simulation()
        >>> with monitor(sim, leads_to("shop.placed", "shop.paid", within=5)):
        ...     _ = sim.telemetry.emit("shop.placed")
        ...     timer = sim.call_in(3, lambda: sim.telemetry.emit("shop.paid"))
        ...     sim.run()
    """
    _some(properties)
    return Monitor(sim, tuple(map(as_property, properties)), stop=stop)


def judge(
    recording: Recording | DataPath, *properties: Property | Invariant, start: float = 0.0
) -> Judgement:
    """Check properties against a finished run, and return the same verdicts as a monitor would.

    A violation raises only when you call `check` on the result. Field values are seen as recorded,
    so objects appear as strings. The exception is an enum that the property names. If it fails
    only with the members of another, you get a warning.

    If a predicate reads state outside its record, the verdicts can differ: it sees the final state
    in `judge`, but the state at the time of the event in a monitor.

    Args:
        recording: The recording, or the folder where it is saved.
        properties: The properties, and invariants such as those of `foundation_lab.agents`.
        start: When the run began, in virtual seconds.

    Raises:
        ValueError: If no property is passed.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import judge, never
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.placed")
        >>> judge(sim.recording, never("shop.lost")).check()
    """
    from foundation_lab.recording.inputs.opening import opened  # noqa: PLC0415  (imports polars)

    recording = opened(recording)
    _some(properties)
    checked = [as_property(one) for one in properties]
    custom = [name for name in recording.counts if class_of_table(name) is None]
    if not recording.facts.is_of_application:
        _settle_doubts(checked, lambda wanted: any(map(wanted.matches_name, custom)))
    begin = length_of_time(start, "start")
    machines = [one.begin(begin) for one in checked]
    tests = [wanted.matches_name for one in checked for wanted in one.wanted]
    names = [StoredName(name) for name in recording.counts if any(test(name) for test in tests)]
    subject = CheckedRun(recording)
    trials = [
        EnumTrial(one.wanted, subject.object_fields, getattr(given, "is_broken", None))
        for one, given in zip(checked, properties, strict=True)
    ]
    # As in a monitor, the time limits of an application that runs in real time are real.
    has_time_limit = any(0 < machine.time_limit < math.inf for machine in machines)
    delays = time_not_recorded(recording) if has_time_limit else {}
    skipped = max(delays.values(), default=0.0)
    for record in records(recording, names):
        delay = delays.get(record.sequence, skipped)
        timed = replace(record, time=record.time + delay) if delay else record
        for machine, trial in zip(machines, trials, strict=True):
            machine.take(trial.restored(timed))
    facts = recording.facts
    about = [f"seed {facts.seed}, {facts.name!r}, recorded until t={facts.until:.9g}"]
    verdicts = [machine.verdict(facts.until + skipped) for machine in machines]
    is_gathered = gather(verdicts)
    idle = why_too_early(recording)
    for one, machine, trial, verdict in zip(checked, machines, trials, verdicts, strict=True):
        if verdict.holds and not machine.guard(subject, idle):
            warn_of_stopped_threads(f"'{machine}'", recording, machine.absent())
            is_violated = partial(_is_violated, one, begin, facts.until)
            trial.warn_if_members_fail(f"'{one}'", partial(records, recording, names), is_violated)
    judgement = Judgement(
        verdicts, facts.seed, lambda: about, lambda: AgentTraffic.of_recording(recording)
    )
    judgement._is_unread = not is_gathered
    return judgement


def _is_violated(rule: Property, start: float, end: float, events: Iterable[Record]) -> bool:
    machine = rule.begin(start)
    for record in events:
        machine.take(record)
    return not machine.verdict(end).holds


def explained(verdict: Verdict) -> list[str]:
    """Return a violated property with its counterexample, as lines."""
    return [f"{verdict.name}: {verdict.why}", *record_lines(verdict.counterexample)]


def _settle_doubts(properties: Iterable[Property], is_custom: Callable[[Wanted], bool]) -> None:
    """Raise `UnknownName` for a misspelt built-in name or field, unless the event is custom."""
    for wanted in (wanted for one in properties for wanted in one.wanted):
        if wanted.doubt is not None and not is_custom(wanted):
            raise UnknownName(wanted.doubt)


def _some(properties: tuple[Property | Invariant, ...]) -> None:
    if not properties:
        raise ValueError("At least one property is required, such as never('fault.injected').")
