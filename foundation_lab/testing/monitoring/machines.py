"""The state machines that check properties, and their verdicts."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable
from inspect import isfunction

import msgspec

from foundation_lab import errors
from foundation_lab.telemetry.record import Invariant, Record
from foundation_lab.testing.expecting.expected_event import Wanted
from foundation_lab.testing.formatting import describe_record
from foundation_lab.testing.monitoring.open_cases import OpenCases, as_key
from foundation_lab.testing.vacuity.guard import warn_if_exceptions_escape, warn_if_vacuous
from foundation_lab.testing.vacuity.repairs.repair import FilterCall
from foundation_lab.testing.vacuity.subject import CheckedRun
from foundation_lab.testing.vacuity.vacuous import VacuousWait, warn_of_vacuous_check
from foundation_lab.units.instants import passed

#
# When a run ends, a missing event violates the property if it has no time limit or the limit has
# expired; otherwise the case is left open.


_PATIENCE = 10
"""At the end of a model's run, a case without a time limit is violated only if it is this many
times older than the longest wait that ended, and did not begin in the last tenth of the run."""

_MANY_EVENTS = 3000
"""This many events form 4.5 million pairs, which take a simple predicate a few seconds."""


class Verdict(msgspec.Struct, frozen=True):
    """The verdict on a property in one run.

    Attributes:
        name: The property, in words.
        holds: Whether the property is not violated.
        hits: Number of events that tested the property.
        left_open: Number of these that the end of the run left undecided.
        why: The reason for a violation.
        counterexample: The events that show the violation, in order.
        must_be_hit: Whether some run of a sweep must hit the property, as for `sometimes`.
    """

    name: str
    holds: bool
    hits: int
    left_open: int = 0
    why: str = ""
    counterexample: tuple[Record, ...] = ()
    must_be_hit: bool = False

    def __bool__(self) -> bool:
        """Return true; warn if that hides a violation, as in ``all(verdicts)``."""
        if not self.holds:
            warn_of_vacuous_check(
                f"'{self.name}' was violated, but a Verdict is always truthy. Check its .holds "
                "attribute instead."
            )
        return True


class Property(msgspec.Struct, frozen=True):
    """A property; made by the functions of this module.

    Attributes:
        name: The property, in words.
        wanted: The events that it is about.
        machine: Returns a state machine for a run, given the time at which the run starts.
    """

    name: str
    wanted: tuple[Wanted, ...]
    machine: Callable[[Property, float], Machine]

    def begin(self, start: float) -> Machine:
        """Return the state machine for a run that starts at `start`, in virtual seconds."""
        return self.machine(self, start)

    def __str__(self) -> str:
        return self.name

    def __bool__(self) -> bool:
        """Return true, with a warning: ``assert never(...)`` checks nothing."""
        warn_of_vacuous_check(
            f"'{self}' only defines a property and is always truthy. Pass it to monitor() or "
            "judge() to check it."
        )
        return True


class Machine:
    """Base class of the state machines that check a property in one run.

    Args:
        property_: The property.
        start: The time at which the run starts.

    Attributes:
        why: The reason for a violation; empty while there is none.
        time_limit: The property's `within`, if it has one.
        only_forbids: Whether only an event can violate the property, and never the lack of one.
    """

    time_limit = math.inf
    only_forbids = True
    _call = FilterCall("step")

    def __init__(self, property_: Property, start: float) -> None:
        self.why = ""
        self._property = property_
        self._start = start
        self._hits = 0
        self._counterexample: tuple[Record, ...] = ()

    def take(self, record: Record) -> None:
        """Process the next event that concerns the property; ignore it after a violation."""
        if not self.why:
            self._take(record)

    def verdict(self, end: float) -> Verdict:
        """Return the verdict as if the run ended at `end`; more events can follow."""
        why, counterexample, left_open = self.why, self._counterexample, 0
        if not why:
            why, counterexample, left_open = self._at_the_end(end)
        return Verdict(self._property.name, not why, self._hits, left_open, why, counterexample)

    def __str__(self) -> str:
        return self._property.name

    def absent(self) -> tuple[Wanted, ...]:
        """Return the events whose absence may be all that lets the property hold."""
        return () if self.why or self._hits else self._property.wanted

    def guard(self, subject: CheckedRun, idle: str | None, short: str | None = None) -> bool:
        """Warn if the property could not have been violated, as `warn_if_vacuous` does."""
        return warn_if_vacuous(f"'{self}'", subject, self.absent(), idle, short, call=self._call)

    def why_too_short(self, end: float) -> str | None:  # noqa: ARG002
        """Return a reason if a run until `end` is too short for a violation."""
        return None

    def is_cut_off(self, end: float) -> bool:  # noqa: ARG002
        """Return whether an event that is missing at `end` may well come in a longer run."""
        return False

    def broken_at(self, violated: Verdict, end: float) -> float | None:
        """Return when a violation became certain, unless that was only at the `end` of the run."""
        if violated.counterexample:
            return violated.counterexample[-1].time
        due = self._start + self.time_limit
        return due if due <= end else None

    # -- for subclasses ------------------------------------------------------------------------

    def _take(self, record: Record) -> None:
        raise NotImplementedError

    def _at_the_end(self, end: float) -> tuple[str, tuple[Record, ...], int]:  # noqa: ARG002
        """Return reason and counterexample of a violation at the end, and the open cases."""
        return "", (), 0

    def _violate(self, why: str, *counterexample: Record) -> None:
        self.why = why
        self._counterexample = counterexample


class Always(Machine):
    """Every event has the expected fields."""

    def absent(self) -> tuple[Wanted, ...]:
        """Return the event with its predicates only; a wrong value would be a violation."""
        (wanted,) = self._property.wanted
        predicates = {name: each for name, each in wanted.fields.items() if isfunction(each)}
        if self.why or (self._hits and not predicates and wanted.where is None):
            return ()
        return (msgspec.structs.replace(wanted, fields=predicates),)

    def guard(self, subject: CheckedRun, idle: str | None, short: str | None = None) -> bool:
        """Warn if the rule missed its events. Its fields are demands, so they are not repaired."""
        (rule,), name = self._property.wanted, f"'{self}'"
        if warn_if_vacuous(name, subject, self.absent(), idle, short):
            return True
        if not self.why:
            warn_if_exceptions_escape(name, subject, rule)
        if not self._hits:
            demands = rule.fields | ({"where": rule.where} if rule.where else {})
            event = msgspec.structs.replace(rule, fields={}, where=None)
            return warn_if_vacuous(name, subject, [event], call=FilterCall("always", demands))
        return False

    def _take(self, record: Record) -> None:
        (wanted,) = self._property.wanted
        if not wanted.matches_name(record.name):
            return
        self._hits += 1
        if not wanted.matches(record):
            differs = [f"{name} is {got!r}" for name, (_, got) in wanted.difference(record).items()]
            self._violate(", ".join(differs) or "the predicate does not hold", record)


class Never(Machine):
    """The event is never emitted."""

    _call = FilterCall("never")

    def _take(self, record: Record) -> None:
        if self._property.wanted[0].matches(record):
            self._hits += 1
            self._violate("it happened", record)


class Eventually(Machine):
    """The event is emitted in time."""

    only_forbids = False

    def __init__(self, property_: Property, start: float, within: float) -> None:
        super().__init__(property_, start)
        self._end, self.time_limit = start + within, within

    def absent(self) -> tuple[Wanted, ...]:
        """Return nothing: the absence of the event is a violation."""
        return ()

    def is_cut_off(self, end: float) -> bool:
        """Return whether there is a time limit, and it has not passed."""
        return self._end < math.inf and not passed(self._end, end)

    def _take(self, record: Record) -> None:
        if self._hits or not self._property.wanted[0].matches(record):
            return
        if record.time > self._end:
            late = record.time - self._end
            self._violate(f"it happened {late:.9g} s too late", record)
        else:
            self._hits = 1

    def _at_the_end(self, end: float) -> tuple[str, tuple[Record, ...], int]:
        if self._hits:
            return "", (), 0
        return f"it had not happened when the run ended at t={end:.9g}", (), 0


class NeverAfter(Machine):
    """No event of one kind follows an event of another kind, unless a third comes between them."""

    def __init__(self, property_: Property, start: float) -> None:
        super().__init__(property_, start)
        self._first, self._then, *self._until = property_.wanted
        self._before = OpenCases(self._first, property_.wanted)

    def absent(self) -> tuple[Wanted, ...]:
        """Return the forbidden event, and the one before it if that never came."""
        return () if self.why else (self._first, self._then)[bool(self._hits) :]

    def _take(self, record: Record) -> None:
        for until in self._until:
            self._before.close(until, record)
        earlier = self._before.oldest_followed_by(self._then, record)
        if earlier is not None:
            self._violate("it happened after it", earlier, record)
        elif self._before.oldest_followed_by(self._first, record) is not None:
            self._hits += 1  # a second case with the same values would forbid nothing more
        elif self._before.open(record):
            self._hits += 1


class NoPair(Machine):
    """No two events break an invariant."""

    def __init__(self, property_: Property, start: float, invariant: Invariant) -> None:
        super().__init__(property_, start)
        self._invariant = invariant
        self._by = [invariant.by] if isinstance(invariant.by, str) else invariant.by
        self._before: dict[Hashable, list[Record]] = {}
        self._has_warned = False

    def _take(self, record: Record) -> None:
        if not self._property.wanted[0].matches_name(record.name):
            return
        self._hits += 1
        before = self._before.setdefault(as_key([record[field] for field in self._by]), [])
        is_broken = self._invariant.is_broken
        for earlier in before:
            if is_broken(earlier, record):
                self._violate("these two events break it", earlier, record)
                return
        if self._invariant.consecutive:
            before.clear()
        before.append(record)
        if len(before) > _MANY_EVENTS and not self._has_warned:
            self._has_warned = True
            errors.warn(
                f"The invariant '{self}' is slow, because it compares all pairs of more than "
                f"{_MANY_EVENTS:,} events. Pass by='FIELD' to compare only events with the same "
                "value in that field, or consecutive=True to compare only adjacent events. For "
                "mutual exclusion, use never_after(ENTERED, ENTERED, until=LEFT).",
                RuntimeWarning,
            )


class LeadsTo(Machine):
    """Each event of one kind is followed by an event of another kind."""

    only_forbids = False

    def __init__(self, property_: Property, start: float, within: float) -> None:
        super().__init__(property_, start)
        self.time_limit = within
        self._longest_wait = 0.0
        first, self._then = property_.wanted
        self._waiting = OpenCases(first, [self._then])

    def absent(self) -> tuple[Wanted, ...]:
        """Return both events if the first never came, and the second if it never followed."""
        return self._property.wanted[1:] if self._is_all_open else super().absent()

    def why_too_short(self, end: float) -> str | None:
        """Return a reason if no answer came, and the whole run is shorter than the time limit."""
        if not self._is_all_open or passed(self._start + self.time_limit, end):
            return None
        return (
            f"no response occurred, but the run was monitored for only {end - self._start:.9g} s, "
            "which does not exceed the time limit. Run it for longer."
        )

    def is_cut_off(self, end: float) -> bool:
        """Return whether there is no time limit, and no open case is far older than others got."""
        if self.time_limit < math.inf or not self._waiting:
            return False
        age = end - self._waiting.oldest.time
        return age <= max(_PATIENCE * self._longest_wait, (end - self._start) / _PATIENCE)

    def broken_at(self, violated: Verdict, end: float) -> float | None:
        """Return when the response was due, if it had a time limit."""
        due = violated.counterexample[0].time + self.time_limit
        return due if due <= end else None

    def guard(self, subject: CheckedRun, idle: str | None, short: str | None = None) -> bool:
        """Also warn in strict mode of open cases, unless a model was cut off under load."""
        if super().guard(subject, idle, short):
            return True
        if self._waiting and not self.why and errors.is_strict() and not subject.may_go_on:
            errors.warn_without_failing(
                f"'{self}' is undecided: nothing followed {describe_record(self._waiting.oldest)}, "
                "but its time limit had not passed at the end. Monitor or record for longer.",
                VacuousWait,
            )
        return False

    @property
    def _is_all_open(self) -> bool:
        return 0 < self._hits == len(self._waiting) and not self.why

    def _take(self, record: Record) -> None:
        late = self._first_late(record.time)
        if late is not None:
            self._violate(*self._nothing_followed(late))
            return
        for earlier in self._waiting.close(self._then, record):
            self._longest_wait = max(self._longest_wait, record.time - earlier.time)
        if self._waiting.open(record):
            self._hits += 1

    def _at_the_end(self, end: float) -> tuple[str, tuple[Record, ...], int]:
        late = self._first_late(end)
        if late is None and self._waiting and self.time_limit == math.inf:
            late = self._waiting.oldest
        if late is not None:
            why, record = self._nothing_followed(late)
            return why, (record,), 0
        return "", (), len(self._waiting)

    def _first_late(self, now: float) -> Record | None:
        if self._waiting and passed(self._waiting.oldest.time + self.time_limit, now):
            return self._waiting.oldest
        return None

    def _nothing_followed(self, record: Record) -> tuple[str, Record]:
        limit = "" if self.time_limit == math.inf else f" by t={record.time + self.time_limit:.9g}"
        return f"nothing followed it{limit}", record


class Sometimes(Machine):
    """One run cannot violate the property; its hits are counted for the sweep."""

    only_forbids = False

    def _take(self, record: Record) -> None:
        if self._property.wanted[0].matches(record):
            self._hits += 1

    def verdict(self, end: float) -> Verdict:
        """Return a verdict that requires a hit in at least one run of the sweep."""
        return msgspec.structs.replace(super().verdict(end), must_be_hit=True)
