"""The expectation of several events, in order or in any order."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Self

from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.record import Record
from foundation_lab.testing.clocks.missed_events import Doubt
from foundation_lab.testing.clocks.real_time import LATE_IN_REAL_TIME, Stopwatch
from foundation_lab.testing.clocks.run_until import Ending
from foundation_lab.testing.expecting.block import Expectation
from foundation_lab.testing.expecting.failure_message import (
    compose,
    describe_ending,
    describe_simulation,
    earlier,
    near_misses,
)
from foundation_lab.testing.expecting.history import Mark
from foundation_lab.testing.expecting.steps import Rules, SequenceStep, StepSearch
from foundation_lab.testing.formatting import describe_record, record_lines
from foundation_lab.testing.past_events import now_in_test, past_records
from foundation_lab.testing.vacuity.vacuous import warn_of


class SequenceExpectation(Expectation):
    """Several events must be emitted; made by `assert_sequence`.

    Attributes:
        records: The records found, in the order of the steps.
    """

    def __init__(
        self,
        sim: Simulation,
        steps: Sequence[SequenceStep],
        within: float,
        rules: Rules,
        *,
        since: Mark | int | None = None,
        block: Callable[[], object] | None = None,
    ) -> None:
        wanted = [step.wanted for step in steps]
        super().__init__(sim, "assert_sequence", wanted, within, since=since, block=block)
        self.listens_to_all = rules.causal  # a chain of causes can include events of any name
        self.order = rules.order
        self._steps = steps
        self._rules = rules
        self._search = StepSearch(steps, rules, now_in_test(sim))
        limits = [rules.gap, rules.total, *(step.within for step in steps)]
        self._shortest_limit = min(limits)
        self._stopwatch: Stopwatch | None = None

    def __enter__(self) -> Self:
        if self._shortest_limit < math.inf:
            self._stopwatch = Stopwatch(self._sim)
        self._search = StepSearch(self._steps, self._rules, now_in_test(self._sim))
        return super().__enter__()

    def _see(self, record: Record) -> None:
        search = self._search
        if search.settled:
            return
        search.take(record)
        if self._stopwatch is not None:
            self._stopwatch.note(record)
        self.records, self.bound = search.furthest.records, search.furthest.bound
        if search.settled:
            self._settle(record)

    def _verdict(self, ending: Ending) -> str | None:
        search = self._search
        if search.found is not None:
            return self._verdict_in_real_time()
        place = search.missing()[0]
        total, step = len(self._steps), self._steps[place]
        if search.intruder is not None:
            return compose(
                f"unexpected event at step {place + 1} of {total}: expected {step}",
                [f"got {describe_record(search.intruder)}"],
                [search.why] if search.why else [],
                self._progress(),
                describe_simulation(self._sim),
            )
        early = self._came_too_early(place)
        if early is None:
            headline = f"step {place + 1} of {total}, {step}, did not occur {self._span}"
        else:
            headline = (
                f"step {place + 1} of {total}, {step}, occurred before step {place} instead of "
                "after it"
            )
        return compose(
            headline,
            describe_ending(self._sim, ending),
            [] if early is None else [f"matching event: {describe_record(early)}"],
            self._progress(),
            self._near(place),
            describe_simulation(self._sim),
        )

    def _verdict_in_real_time(self) -> str | None:
        """Return a failure message if the steps kept their limits only on a clock that stood."""
        stopwatch = self._stopwatch
        if stopwatch is None or not stopwatch.may_have_missed(self._shortest_limit):
            return None
        again = StepSearch(self._steps, self._rules, stopwatch.start)
        for record in stopwatch.records:
            again.take(record)
        if again.found is not None:
            return None
        if not stopwatch.decides:
            warn_of(Doubt(LATE_IN_REAL_TIME), f"{self} may have passed incorrectly")
            return None
        place = again.missing()[0]
        return compose(
            f"step {place + 1} of {len(self._steps)}, {self._steps[place]}, occurred too late",
            ["in real time:", *record_lines(stopwatch.records)],
            describe_simulation(self._sim),
        )

    def _near(self, place: int) -> list[str]:
        beginning = self._search.furthest
        last = beginning.last if self.order != "none" else None
        since = self.since if last is None else last.sequence + 1
        wanted = self._steps[place].wanted
        lines = near_misses(
            self._sim,
            wanted,
            since,
            bound=beginning.bound,
            but=beginning.records,
            when="during the wait" if last is None else f"after #{last.sequence}",
            objection=lambda record: self._search.objection(beginning, place, record),
            also_wanted=self._wanted,
        ) or ["every event with this name was already matched by another step"]
        if last is None:
            lines += earlier(self._sim, wanted, self.since, "the block")
        return lines

    def _came_too_early(self, place: int) -> Record | None:
        """Return the event of a missing step if it came before the step that it must follow."""
        last = self._search.furthest.last
        if self.order == "none" or last is None or self._sim.keep != "events":
            return None
        wanted, furthest = self._steps[place].wanted, self._search.furthest
        taken = {each.sequence for each in furthest.records}
        past = past_records(self._sim, wanted.matches_name, since=self.since, before=last.sequence)
        for record in reversed(past):
            if record.sequence not in taken and not wanted.difference(record, furthest.bound):
                return record
        return None

    def _progress(self) -> list[str]:
        taken = self._search.furthest.taken
        lines, state = ["so far:"], "missing"
        for number, (step, record) in enumerate(zip(self._steps, taken, strict=True), 1):
            if record is not None:
                lines.append(f"  {number}. {describe_record(record)}")
                continue
            lines.append(f"  {number}. {state}: {step}")
            if self.order != "none":
                state = "not reached"
        return lines
