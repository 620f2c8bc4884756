"""The base class of context managers that receive events."""

from __future__ import annotations

import sys
import threading
from contextlib import ExitStack
from itertools import count
from typing import TYPE_CHECKING, Any, Self

from foundation_lab.errors import DoubtfulRuntimeWarning, is_strict, warn
from foundation_lab.telemetry.application import receiver, receiving
from foundation_lab.testing.clocks import crashes, thread_origins
from foundation_lab.testing.clocks.application import Application
from foundation_lab.testing.clocks.missed_events import TEST_CALLS, Doubt
from foundation_lab.testing.clocks.real_work import stray_thread
from foundation_lab.testing.enum_trial import EnumTrial
from foundation_lab.testing.expecting.history import sequence_at
from foundation_lab.testing.expecting.pending import attempt
from foundation_lab.testing.past_events import past_records, timed_in_test
from foundation_lab.testing.vacuity.activity import (
    ListeningTime,
    unstarted_calls,
    warn_of_untimed_span,
)
from foundation_lab.testing.vacuity.guard import warn_if_vacuous
from foundation_lab.testing.vacuity.subject import CheckedRun
from foundation_lab.testing.vacuity.vacuous import warn_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.expecting.history import Mark
    from foundation_lab.testing.vacuity.repairs.repair import FilterCall


class Listener:
    """Base class of context managers that receive events during their block.

    Args:
        sim: The simulation.
        wanted: The expected events; an event must match one of them.
        since: A mark or a sequence number; events since then count too.

    Attributes:
        records: The matching records, in order of sequence.
        since: The sequence number of the first event that can match.
    """

    listens_to_all = False
    """Whether the listener needs events of all names."""

    passes_on_absence = False
    """Whether the listener can pass without any event, so that it may be vacuous."""

    _application: Application

    def __init__(
        self, sim: Simulation, wanted: Sequence[Wanted], since: Mark | int | None = None
    ) -> None:
        if not hasattr(sim, "telemetry"):
            raise TypeError(
                f"sim must be a Simulation, got {sim!r}. To check the events of a finished run, "
                "use recording.frame(name)."
            )
        self.records: list[Record] = []
        self.since = 0
        self._sim = sim
        self._wanted = wanted
        self._mark = None if since is None else sequence_at(sim, since)
        self._id = ""
        self._entered = False
        self._attempt = attempt()
        self._broken: Exception | None = None
        self._pauses = 0
        self._period: ListeningTime | None = None
        self._blocks_its_loop = False
        self._following = ExitStack()
        self._stray: str | None = None
        self._may_be_stale = False

    @property
    def events(self) -> list[Any]:
        """The events of `records`."""
        return [record.event for record in self.records]

    def __enter__(self) -> Self:
        if self._entered:
            raise RuntimeError(f"{self} cannot be reused. Create a new one for each 'with' block.")
        self._entered = True
        self._application = Application(self._sim, self._wanted)
        self.since = self._sim.telemetry.sequence
        self._pauses = self._sim.telemetry.pauses
        if self.passes_on_absence and self._mark is None:
            self._period = ListeningTime(self._sim, self._application)
        self._attach()
        if self._mark is not None:
            self._read_past_events(self._mark)
        if not (crashes.is_collecting() or self._application.is_simulated):  # no `sim` fixture
            (TEST_CALLS or [self._following])[-1].enter_context(crashes.collecting())
        if receiver() is None and not self._application.is_simulated:
            self._following.enter_context(receiving(self._sim.telemetry))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Detach the handler; an exception in the block propagates."""
        try:
            if kind is None:
                self._leave()
        finally:
            self._detach()
            self._following.close()
        if kind is None:
            self._raise_broken()

    async def __aenter__(self) -> Self:
        return self.__enter__()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if kind is None:
                await self._leave_async()
        finally:
            self._detach()
            self._following.close()
        if kind is None:
            self._raise_broken()

    def __del__(self) -> None:
        """Warn if the block was never entered, because nothing was checked."""
        if not getattr(self, "_entered", True) and not self._attempt.cut_short:
            warn(self._unused, DoubtfulRuntimeWarning, is_certain=self._attempt.is_latest)

    def __bool__(self) -> bool:
        """Return true if the block was entered.

        Raises:
            TypeError: It was not, as in ``assert wait_for(...)`` without ``await``.
        """
        if not self._entered:
            raise TypeError(self._unused)
        return True

    # -- for subclasses ------------------------------------------------------------------------

    @property
    def _proper_use(self) -> str:
        """The correct call, for the message."""
        raise NotImplementedError

    @property
    def _as_written(self) -> FilterCall:
        """The call without its filter, for a corrected line."""
        raise NotImplementedError

    @property
    def _unused(self) -> str:
        """The message for a listener whose block was never entered."""
        return f"{self} was never entered, so it checked nothing. Use {self._proper_use}."

    def _see(self, record: Record) -> None:
        """Process a record with one of the expected names."""
        if self._is_wanted(record):
            self.records.append(record)

    def _is_wanted(self, record: Record) -> bool:
        return any(wanted.matches(record) for wanted in self._wanted)

    def _leave(self) -> None:
        """Finish at the end of the block, before the handler is detached."""

    async def _leave_async(self) -> None:
        """Finish at the end of the block of a coroutine."""
        self._leave()

    def _warn_if_vacuous(self, idle: str | None, short: str | None = None) -> bool:
        """Warn if no event could have matched; arguments and result are as in `warn_if_vacuous`."""
        subject = CheckedRun(self._sim, self.since)
        return warn_if_vacuous(self, subject, self._wanted, idle, short, call=self._as_written)

    def _doubt(self, *, has_waited: bool = True) -> Doubt | None:
        """Return a doubt if the application could not act while the simulation's time passed."""
        return self._application.doubt(has_waited=has_waited, blocks_its_loop=self._blocks_its_loop)

    def _failure(self, message: str) -> AssertionError:
        """Return the error of a failed check, which begins with what the code did."""
        headline, *details = message.split("\n")
        causes = [*crashes.describe_crashes(self._sim), *unstarted_calls(self._sim)]
        doubt = self._doubt_of_a_failure()
        reasons = [self._stray] if self._stray else [doubt.reason] if doubt else []
        return AssertionError("\n".join([headline, *causes, *reasons, *details]))

    def _doubt_of_a_failure(self) -> Doubt | None:
        """Return why the check may have missed the event that it failed for."""
        return self._application.doubt_of_a_failure(blocks_its_loop=self._blocks_its_loop)

    def _warn_of_a_stray_event(self) -> None:
        # A worker that was idle has served this test. Its leak must not fail it in strict mode.
        if self._stray is not None and (self._may_be_stale or not is_strict()):
            warn_of(Doubt(self._stray), f"{self} matched an event from another test")

    # -- private -------------------------------------------------------------------------------

    def _attach(self) -> None:
        telemetry = self._sim.telemetry
        self._id = free_id(telemetry, type(self).__name__)
        # Called before other handlers: one that emits events must not change their order here.
        if len(self._wanted) == 1 and not self.listens_to_all:
            (wanted,) = self._wanted
            plain = wanted.plain  # fields that the event bus compares before it calls the handler
            telemetry.attach(self._id, wanted.spelt, self._handle, where=plain, order=-sys.maxsize)
        else:
            names = ["**"] if self.listens_to_all else [wanted.spelt for wanted in self._wanted]
            telemetry.attach_many(self._id, names, self._handle, order=-sys.maxsize)

    def _detach(self) -> None:
        if self._is_attached:
            self._sim.telemetry.detach(self._id)

    def _read_past_events(self, mark: int) -> None:
        def is_heard(name: str) -> bool:
            return self.listens_to_all or any(each.matches_name(name) for each in self._wanted)

        trial = EnumTrial(self._wanted, CheckedRun(self._sim).object_fields)
        past = past_records(self._sim, is_heard, since=mark, before=self.since)
        for record in past:
            self._take(trial.restored(record))
        self.since = mark
        if self.passes_on_absence and not self.records:
            trial.warn_if_members_fail(self, past.copy, self._would_fail_for)

    def _would_fail_for(self, records: Iterable[Record]) -> bool:
        return any(map(self._is_wanted, records))

    @property
    def _is_attached(self) -> bool:
        # After `detach_all` in the block, another listener may have the same id.
        attached = self._sim.telemetry.handlers()
        return any(one.id == self._id and one.handler == self._handle for one in attached)

    @property
    def _receives_events(self) -> bool:
        return self._sim.telemetry.enabled and self._is_attached

    @property
    def _missed_events(self) -> bool:
        """Whether telemetry was disabled during the block, even if it is enabled again."""
        return self._sim.telemetry.pauses != self._pauses

    def _handle(self, record: Record) -> None:
        self._take(timed_in_test(self._sim, record))

    def _take(self, record: Record) -> None:
        if self._broken is not None:
            return
        try:
            warn_of_untimed_span(self._sim, self._wanted, record)
            matches = len(self.records)
            self._see(record)
            if len(self.records) > matches and (thread := stray_thread()):
                self._may_be_stale |= not thread_origins.was_idle(threading.current_thread())
                self._stray = (
                    f"{record.name} came from {thread}. Join or stop the thread in that test."
                )
        except Exception as error:  # noqa: BLE001  (the emitter is not to blame for a predicate)
            self._broken = error
            self._wake()

    def _raise_broken(self) -> None:
        if self._broken is not None:
            raise self._broken

    def _wake(self) -> None:
        """Resume the waiting process, if there is one."""


def free_id(telemetry: Telemetry, label: str) -> str:
    """Return a label with the lowest number, from 1, that no attached handler uses.

    Equal runs get equal ids, so that events such as ``foundation.telemetry.handler.failure`` are
    equal too.
    """
    taken = {handler.id for handler in telemetry.handlers()}
    return next(name for name in (f"{label} {n}" for n in count(1)) if name not in taken)
