"""Expectations on the number of events (some, none, or a range), and captures of all events."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Self, overload

from foundation_lab.errors import warn_without_failing
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.application import EMITTING
from foundation_lab.telemetry.pattern import EventName
from foundation_lab.telemetry.record import Record
from foundation_lab.testing.audit_notes import note_open_end
from foundation_lab.testing.clocks.real_time import Stopwatch, real_time_of
from foundation_lab.testing.clocks.run_until import Ending
from foundation_lab.testing.configuration import current
from foundation_lab.testing.expecting.block import Expectation
from foundation_lab.testing.expecting.expected_event import Wanted, wanted_event
from foundation_lab.testing.expecting.failure_message import (
    compose,
    describe_ending,
    describe_simulation,
    earlier,
    near_misses,
)
from foundation_lab.testing.expecting.history import Mark
from foundation_lab.testing.expecting.listener import Listener
from foundation_lab.testing.expecting.pending import is_kept
from foundation_lab.testing.expecting.whole_spans import TAKEN_ONCE, WholeSpans
from foundation_lab.testing.formatting import describe_record, record_lines
from foundation_lab.testing.past_events import now_in_test
from foundation_lab.testing.vacuity.dead_work import question_absence
from foundation_lab.testing.vacuity.repairs.repair import FilterCall
from foundation_lab.testing.vacuity.repairs.search import mistake_in
from foundation_lab.testing.vacuity.subject import CheckedRun
from foundation_lab.testing.vacuity.vacuous import VacuousWait, warn_of
from foundation_lab.units.quantities import as_whole_number, plain


class CountExpectation(Expectation):
    """A number of matching events must be emitted; made by `assert_count`.

    With an upper limit, the first event beyond it decides the expectation; without one, the last
    required event.

    Attributes:
        least: The minimum.
        most: The maximum, or ``None``.
    """

    def __init__(
        self,
        sim: Simulation,
        wanted: Wanted,
        within: float,
        *,
        least: int,
        most: int | None,
        since: Mark | int | None = None,
        block: Callable[[], object] | None = None,
    ) -> None:
        super().__init__(sim, "assert_count", [wanted], within, since=since, block=block)
        self.least = least
        self.most = most
        self.passes_on_absence = least == 0
        self._spans = WholeSpans([wanted])

    def __len__(self) -> int:
        return len(self.records)

    def __bool__(self) -> bool:
        """Return true even without events: an expectation is not an empty list."""
        return super().__bool__()

    @property
    def _guards(self) -> bool:
        return self.most is not None and len(self.records) >= self.least

    def _see(self, record: Record) -> None:
        wanted = self._wanted[0]
        self._spans.see(record)
        if not self._spans.hides(record, wanted) and wanted.matches(record):
            self.records.append(record)
            count = len(self.records)
            if self.most is None:
                if count >= self.least:
                    self._settle(record)
            elif count > self.most:
                self._settle(record)

    def _verdict(self, ending: Ending) -> str | None:
        wanted, count = self._wanted[0], len(self.records)
        came_so_often = f"{wanted} occurred {'once' if count == 1 else f'{count} times'}"
        if count < self.least or (self.most is not None and count > self.most):
            headline = f"{came_so_often}, but {self._bounds} expected {self._span}"
        elif self.most is not None and ending.is_premature:
            headline = f"{came_so_often}, but the run ended early, so the count may be incomplete"
        else:
            return None
        most = 100 if current().verbose else 5
        lines = describe_ending(self._sim, ending)
        if count:
            lines.append("matching events:" if count <= most else f"last {most} matching events:")
            lines += record_lines(self.records[-most:])
        if count < self.least:
            lines += near_misses(
                self._sim, wanted, self.since, but=self.records, objection=self._objection
            )
            lines += [] if count else _slips(self, wanted)
        return compose(headline, lines, describe_simulation(self._sim))

    def _objection(self, record: Record) -> str:
        return TAKEN_ONCE if self._spans.hides(record, self._wanted[0]) else ""

    @property
    def _as_written(self) -> FilterCall:
        limits = {"at_least": self.least, "at_most": self.most}
        given = {name: count for name, count in limits.items() if count}
        bounds = {"exactly": self.least} if self.least == self.most else given
        return FilterCall(self._call, {**bounds, **super()._as_written.options})

    @property
    def _bounds(self) -> str:
        if self.most is None:
            return f"at least {_were(self.least)}"
        if self.most == self.least:
            return f"exactly {_were(self.least)}"
        bounds = f"{self.least} to" if self.least else "at most"
        return f"{bounds} {_were(self.most)}"


def bounds(
    exactly: int | None, at_least: int | None, at_most: int | None
) -> tuple[int, int | None]:
    """Return the minimum and the maximum, ``None`` for no maximum.

    Raises:
        ValueError: No number is given, or the numbers contradict each other.
    """
    numbers = {"exactly": exactly, "at_least": at_least, "at_most": at_most}
    given = ", ".join(f"{name}={value!r}" for name, value in numbers.items() if value is not None)
    if exactly is not None:
        at_least = at_most = exactly if at_least is None and at_most is None else -1
    if (
        not given
        or not all(map(_is_whole, numbers.values()))
        or (at_most is None and not at_least)
        or (at_most is not None and at_most < (at_least or 0))
        or (at_least or 0) < 0
    ):
        raise ValueError(
            f"assert_count({given or '...'}) has missing or invalid bounds. Pass either "
            "exactly=n, or a range with at_least=n (1 or more), at_most=n or both."
        )
    return plain(at_least or 0), plain(at_most)


def _is_whole(number: object) -> bool:
    return number is None or as_whole_number(number) is not None


def _slips(failed: Expectation, wanted: Wanted) -> list[str]:
    """Return a line for the failure message if a slightly different filter was probably meant."""
    with EMITTING:
        mistake = mistake_in(wanted, CheckedRun(failed._sim, failed.since), failed._as_written)
    return [mistake.advice] if mistake else []


def _were(count: int) -> str:
    return f"{count} {'was' if count == 1 else 'were'}"


# -- Expected and refuted events -------------------------------------------------------------------


class EventExpectation(Expectation):
    """One of the given events must be emitted; made by `assert_event` and `assert_any`."""

    def _see(self, record: Record) -> None:
        for wanted in self._wanted:
            bound = wanted.match(record, self.bound if self._decisive is not None else {})
            if bound is not None:
                self.bound = bound
                self.records.append(record)
                self._settle(record)
                return

    def _verdict(self, ending: Ending) -> str | None:
        if self._decisive is not None:
            return None
        none_of = "none of" if len(self._wanted) > 1 else "no"
        return compose(
            f"{none_of} {', '.join(map(str, self._wanted))} {self._span}",
            describe_ending(self._sim, ending),
            *(self._search(wanted) for wanted in self._wanted),
            describe_simulation(self._sim),
        )

    def _search(self, wanted: Wanted) -> list[str]:
        return [
            *near_misses(self._sim, wanted, self.since),
            *earlier(self._sim, wanted, self.since, "the block"),
            *(_slips(self, wanted) if self._call == "assert_event" else ()),
        ]


class Refutation(Expectation):
    """An event must not be emitted; made by `refute_event`."""

    passes_on_absence = True

    def _see(self, record: Record) -> None:
        if self._wanted[0].matches(record):
            self.records.append(record)
            self._settle(record)

    @property
    def _guards(self) -> bool:
        return True

    def _verdict(self, ending: Ending) -> str | None:
        if self._decisive is not None:
            return compose(
                f"{self._wanted[0]} occurred unexpectedly {self._span}",
                [f"matching event: {describe_record(self._decisive)}"],
                describe_simulation(self._sim),
            )
        if ending.is_premature:
            return compose(
                f"{self._wanted[0]} did not occur, but the run ended too early to rule it out",
                describe_ending(self._sim, ending),
                describe_simulation(self._sim),
            )
        return None


class Capture(Listener):
    """The matching events of a block; made by `capture_events`.

    Attributes:
        records: The captured records that were not popped, in order of sequence.
    """

    passes_on_absence = True

    def __init__(
        self,
        sim: Simulation,
        wanted: Sequence[Wanted],
        *,
        consume: bool = False,
        since: Mark | int | None = None,
    ) -> None:
        super().__init__(sim, wanted, since)
        self._consume = consume
        self._is_empty = True  # unlike `records`, this is not changed by `pop`
        self._stopwatch: Stopwatch | None = None

    def __enter__(self) -> Self:
        real_time = real_time_of(self._sim)
        if real_time.is_in_charge and not real_time.stamps_every_event:
            self._stopwatch = Stopwatch(self._sim)
        return super().__enter__()

    def __len__(self) -> int:
        return len(self.records)

    def __bool__(self) -> bool:
        """Return true, with a warning if there are no records."""
        if super().__bool__() and not self.records:
            message = f"{self} is empty, but a capture is always truthy. Check its len() instead."
            warn_without_failing(message, VacuousWait, is_certain=True)
        return True

    @overload
    def __getitem__(self, index: int) -> Record: ...
    @overload
    def __getitem__(self, index: slice) -> list[Record]: ...
    def __getitem__(self, index: int | slice) -> Record | list[Record]:
        """Return captured records by position, without removing them."""
        try:
            return self.records[index]
        except IndexError:
            raise IndexError(f"{self} has no record {index}; it holds {len(self)}.") from None

    def __iter__(self) -> Iterator[Record]:
        """Return an iterator over the captured records; it does not remove them."""
        return iter(tuple(self.records))

    def __str__(self) -> str:
        names = [wanted.name for wanted in self._wanted] + ["consume=True"] * self._consume
        return f"capture_events({', '.join(names)})"

    def pop(
        self,
        name: EventName = "**",
        wanted: Mapping[str, Any] | None = None,
        /,
        *,
        where: Callable[[Record], object] | None = None,
        **fields: Any,
    ) -> Record:
        """Remove and return the first matching record; without arguments, the first of all.

        Arguments are those of `assert_event`.

        Raises:
            AssertionError: If no record matches.
            UnknownName: If the event or a field does not exist.
        """
        sought = wanted_event(name, wanted, where, self._sim, keywords=fields)
        for place, record in enumerate(self.records):
            if sought.matches(record):
                return self.records.pop(place)
        message = compose(
            f"{self} has no event matching {sought}",
            [f"remaining events ({len(self.records)}):", *record_lines(self.records)]
            if self.records
            else ["the capture is empty"],
            near_misses(self._sim, sought, self.since),
            describe_simulation(self._sim),
        )
        raise AssertionError(message)

    def clear(self) -> None:
        """Remove all records."""
        self.records.clear()

    @property
    def _as_written(self) -> FilterCall:
        return FilterCall("capture_events")

    @property
    def _proper_use(self) -> str:
        return "'with capture_events(...) as captured:'"

    def _see(self, record: Record) -> None:
        super()._see(record)
        self._is_empty = self._is_empty and not self.records
        if self._stopwatch is not None:
            self._stopwatch.note(record)

    def _use_real_times(self, stopwatch: Stopwatch) -> None:
        """Retime the records of a real application, unless the test emits them for its model."""
        is_for_a_model = is_kept(self._sim) and real_time_of(self._sim).may_get_a_model
        if stopwatch.has_skipped_time and (stopwatch.has_other_threads or not is_for_a_model):
            with EMITTING:
                timed = {record.sequence: record for record in stopwatch.records}
                self.records[:] = [timed.get(each.sequence, each) for each in self.records]

    def _leave(self) -> None:
        if self._stopwatch is not None and self._stopwatch.decides:
            self._use_real_times(self._stopwatch)
        if self._is_empty and self._broken is None and not self._missed_events:
            self._question_the_absence()
        self._warn_of_a_stray_event()
        if self._consume and (self._missed_events or not self._receives_events):
            raise AssertionError(
                f"{self} may have missed events at t={now_in_test(self._sim):.9g}. Either "
                "telemetry was disabled, or detach_all() removed its handler."
            )
        if self._consume and self.records:
            message = compose(
                f"captured events that were not popped: {len(self.records)}",
                record_lines(self.records),
                ["Call pop() for each expected event, or clear() to discard the rest."],
                describe_simulation(self._sim),
            )
            raise AssertionError(message)

    def _question_the_absence(self) -> None:
        # Between two runs, a test may well check that a plain function emits nothing.
        period, has_run = self._period, self._sim.times_advanced > 0
        if self._warn_if_vacuous(period.why_idle(only_new_work=has_run) if period else None):
            return
        question_absence(str(self), self._sim)
        if period and (doubt := period.doubt(self._wanted)):
            warn_of(doubt, f"{self} may have missed events")
        else:
            note_open_end(self, self._sim)


def capture_events(
    sim: Simulation,
    *patterns: EventName,
    consume: bool = False,
    since: Mark | int | None = None,
) -> Capture:
    """Collect the events that are emitted in a ``with`` block, without running the simulation.

    Args:
        sim: The simulation.
        patterns: The events to capture; by default all.
        consume: Whether each event must be popped before the end of the block.
        since: A mark or a sequence number; events since then are captured too.

    Returns:
        A context manager with `records`, `events`, `pop` and `clear`. Indexing it gives a record.
        ``pop()`` removes and returns the first record, and ``pop(name, **fields)`` the first match.
        ``clear()`` removes all records, which also satisfies `consume`.

    Raises:
        AssertionError: If `consume` is set and some events were not popped.
        UnknownName: If a pattern cannot match any event.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import capture_events
        >>> sim = Simulation()
        >>> with capture_events(sim, "shop") as captured:
        ...     _ = sim.telemetry.emit("shop.placed")
        ...     _ = sim.telemetry.emit("bank.paid")
        >>> [record.name for record in captured.records]
        ['shop.placed']
    """
    wanted = [wanted_event(pattern, sim=sim) for pattern in patterns or ("**",)]
    return Capture(sim, wanted, consume=consume, since=since)


capture_telemetry = capture_events
