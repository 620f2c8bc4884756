"""Whether the program has kept a time from an earlier simulation, for each of the two clocks.

A clock that goes back harms only a program that still has one of its readings, or a deadline that
was computed from one. A clock that continues harms only a program that has made a deadline with the
real clock. So a new simulation continues if a virtual time is kept, and otherwise starts at the
present. If the program has times of both kinds, it gets a warning, unless the virtual ones are
merely results of earlier runs: the date then goes back just before it is first read.

`KeptTimes` collects the objects that are virtual times: each reading, and at the end of a run the
new times that its `readers` hold. Such an object is kept as long as the program can reach it;
garbage does not count. Times in files, databases and arrays are not found, and need `clocks=`.
"""

from __future__ import annotations

import _datetime  # type: ignore[import-not-found]
import inspect
import sys
import weakref
from collections import Counter, deque
from contextlib import suppress
from itertools import chain, islice, product
from math import inf
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from foundation_lab._interface.interrupts import collect
from foundation_lab.errors import DoubtfulRuntimeWarning, warn
from foundation_lab.virtual_runtime.clocks import cyclic_garbage, readers
from foundation_lab.virtual_runtime.clocks.readings import SECOND, is_whole_milliseconds
from foundation_lab.virtual_runtime.patching import dispatch

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable
    from types import FrameType

    from foundation_lab.simulation.engine import Simulation

SAMPLES: Final = 8
"""The readings of one line of calls in a run whose readers are examined."""

MOST_TIMES: Final = 1000
"""The times that are followed; if more are kept, only the oldest and the newest ones."""

HARMLESS_SHARE: Final = 0.1
"""A deadline that loses less than this share of its time to the clock's lead gives no warning."""

_DAY: Final = 86_400

_FIRST_EPOCH: Final = 9e8
"""A timestamp from 1998; the epochs that programs choose are later ones."""

_Number = TypeVar("_Number", float, int)


class Lead(NamedTuple):
    """How far a virtual clock starts ahead of the real one.

    Attributes:
        seconds: The lead.
        counts_readings: Whether a mere reading of the real clock is suspect, too. It is if it was
            given to a coroutine; elsewhere it may be the start of a stopwatch.
        go_back: Sets the clock back by whole seconds; ``None`` if it has been read before.
    """

    seconds: float
    counts_readings: bool
    go_back: Callable[[int], None] | None


class KeptTimes:
    """The times of one clock that simulations have shown, and that the program may still have.

    Args:
        name: The function of `time` that reads the clock.
        units: The seconds in each unit in which programs store its times.
        slack: The seconds by which a stored time may lie before the readings, such as the start of
            a window, and after them, such as a deadline.

    Attributes:
        lead: If set, the next reading looks for real times that this lead makes too old.
        examines_readers: Whether times are searched that were computed from readings.
    """

    def __init__(self, name: str, units: tuple[float, ...], slack: tuple[float, float]) -> None:
        self._name, self._units, self._slack = name, units, slack
        self.examines_readers = True
        self.forget()

    def forget(self) -> None:
        """Forget all times."""
        self.lead: Lead | None = None
        self._times: dict[int, Any] = {}
        self._of_readers: set[int] = set()  # the keys of the times that are not mere results
        self._days: set[int] = set()  # the hashes of the `date` objects among the times
        self._readers: list[readers.ClockReader] = []
        self._owners = deque[weakref.ref[Any]](maxlen=100)  # may be garbage that holds times
        self._samples = Counter[object]()
        self._older: set[int] = set()  # the hashes of the times before the run's first reading
        self._first, self._latest = inf, -inf  # the readings of the latest run that has any
        self._is_reading = self._has_news = False
        self._path = cyclic_garbage.LivePath(self._times)
        self._real_end = inf

    # -- during a run ----------------------------------------------------------------------------

    def following(self, read: Callable[[], _Number]) -> Callable[[], _Number]:
        """Return a function that reads the clock in seconds or nanoseconds, and follows that."""
        return lambda: self.followed(read())

    def followed(self, reading: _Number) -> _Number:
        """Return a reading as a new object, to which only the program and this one will refer."""
        frame = dispatch.reading_frame()
        if readers.is_machinery(frame.f_globals.get("__name__")):
            return reading
        if self.lead is not None and self._can_examine():
            lead, self.lead = self.lead, None
            reading -= self._settle(lead, frame) * (SECOND if type(reading) is int else 1)
        seconds = reading / SECOND if type(reading) is int else reading + 0.0
        is_first = not self._is_reading
        if is_first:
            self._is_reading, self._first, self._older = True, seconds, set()
        self._latest, self._has_news = seconds, True
        caller = frame.f_back
        line_of_calls = id(frame.f_code), caller and id(caller.f_code)  # code is slow to hash
        if self._samples[line_of_calls] < SAMPLES and self._can_examine():
            self._samples[line_of_calls] += 1
            self._examine(frame, is_first=is_first)
        copied = reading * 1
        self._times[id(copied)] = copied
        if len(self._times) > 2 * MOST_TIMES:
            self._thin_out()
        return copied

    def end_run(self, sim: Simulation | None) -> None:
        """Collect the times that the readers have stored, and release the readers."""
        self._real_end = dispatch.real(self._name)
        if not self._is_reading:
            return
        # A function with a block of virtual time is still running, and has local variables.
        codes = {reader.code for reader in self._readers}
        for frame, _ in walk_stack(inspect.currentframe()) if codes else ():
            if frame.f_code in codes:
                self.collect(readers.variables_of(frame).values())
        if sim is not None and (loop := sim.coroutine_runner.loop) is not None:
            # The method `result` would raise a task's exception, and mark it as retrieved.
            self.collect([[getattr(task, "_result", None) for task in loop.known_tasks()]])
        for reader in self._readers:
            new = [time for time in reader.times() if hash(time) not in reader.before]
            self._add_new(new)
            self._add_those_of_own_epochs(new, reader)
            self._of_readers.update(self._times.keys() & map(id, new))
        holders = [holder for reader in self._readers for holder in reader.holders]
        self._owners.extend(holders if sim is None else [*holders, weakref.ref(sim)])
        self._is_reading = False
        self._readers.clear()
        self._samples.clear()

    def collect(self, results: Iterable[object]) -> None:
        """Collect the new times in the results of a run."""
        if self._has_news:
            self._add_new(readers.times_in(results))

    # -- between runs ----------------------------------------------------------------------------

    def is_any_kept(self) -> bool:
        """Return whether the program still has a virtual time."""
        if self._is_reading:  # one simulation runs inside of another
            return True
        self._has_news = False
        return self._is_any_alive(self._times)

    # -- private ---------------------------------------------------------------------------------

    def _is_any_alive(self, keys: Collection[int]) -> bool:
        """Return whether any of these times would survive a garbage collection."""
        self._drop_unused()
        if not (left := self._times.keys() & keys) or self._path.leads_near(left):
            return bool(left)
        self._drop_unused(cyclic_garbage.references_from_garbage(self._owners))
        if self._times.keys() & keys:
            collect()
            self._drop_unused()
        if left := self._times.keys() & keys:
            self._path.lead_to(left)
        return bool(left)

    def _can_examine(self) -> bool:
        # The search for races switches threads in its tracer. Python 3.11 would then write the
        # variables that were examined back into their frame, and undo the other thread's work.
        tracer = getattr(sys.gettrace(), "__module__", None)
        return self.examines_readers and not str(tracer).startswith("foundation_lab.")

    def _examine(self, frame: FrameType, *, is_first: bool) -> None:
        for caller in islice(readers.frames_of_readers(frame), readers.CALLERS):
            if not any(reader.covers(caller) for reader in self._readers):
                self._readers.append(readers.ClockReader(caller))
                # A kept day may be replaced by an equal one, which must then count as new.
                self._readers[-1].before -= self._days
        if is_first:
            self._older = set(chain.from_iterable(reader.before for reader in self._readers))

    def _add_new(self, times: Iterable[Any]) -> None:
        earliest, latest = self._first - self._slack[0], self._latest + self._slack[1]
        for time in times:
            if hash(time) in self._older:
                continue
            if self is DATES and _is_a_future_day(time, self._real_end, latest):
                self._times[id(time)] = time
                self._days.add(hash(time))
            elif self._lies_between(time, earliest, latest):
                self._times[id(time)] = time

    def _add_those_of_own_epochs(self, times: list[Any], reader: readers.ClockReader) -> None:
        """Add the dates that count from a constant of the reader, as those of Snowflake ids do."""
        large = [time for time in times if type(time) in (int, float) and time > _DAY]
        if self is not DATES or not large:
            return
        constants = chain(reader.code.co_consts, reader.times())
        epochs = [
            epoch for epoch in constants if type(epoch) in (int, float) and epoch > _FIRST_EPOCH
        ]
        for time, epoch, unit in product(large, epochs[:SAMPLES], self._units):
            if self._first - 1 <= (epoch + time) * unit <= self._latest + 1:
                self._times[id(time)] = time

    def _thin_out(self) -> None:
        self._drop_unused()
        for key in list(self._times)[MOST_TIMES // 2 : -MOST_TIMES // 2]:
            del self._times[key]
            self._of_readers.discard(key)

    def _drop_unused(self, of_garbage: Counter[int] | None = None) -> None:
        references = list(map(sys.getrefcount, self._times.values()))
        for key, count in zip(list(self._times), references, strict=True):
            if count - cyclic_garbage.OWN_REFERENCES <= (of_garbage[key] if of_garbage else 0):
                del self._times[key]
                self._of_readers.discard(key)

    def _lies_between(self, time: Any, earliest: float, latest: float) -> bool:
        if type(time) in (str, bytes):
            inner = readers.times_in_text(time)
            return self is DATES and (
                readers.is_signed_token(time)
                or any(self._lies_between(part, earliest, latest) for part in inner)
            )
        return any(earliest <= seconds <= latest for seconds in self._meanings(time))

    def _meanings(self, time: Any) -> list[float]:
        """Return the readings in seconds for which a number or a date may stand."""
        with suppress(ValueError, OverflowError, OSError):
            if type(time) in (int, float):
                is_a_time = self is DATES or not self._is_a_count_or_duration(time)
                return [time * unit for unit in self._units if is_a_time]
            if self is DATES and isinstance(time, _datetime.datetime):
                in_utc = time if time.tzinfo else time.replace(tzinfo=_datetime.UTC)  # `utcnow`
                return list(map(_datetime.datetime.timestamp, (time, in_utc)))
        return []

    def _is_a_count_or_duration(self, number: float) -> bool:
        """Recognise the other numbers that are as large as the uptime of a machine just started."""
        if type(number) is int:
            return not any(
                self._first - 1 <= number * unit <= self._latest for unit in (1e-3, 1e-9)
            )
        # The uptime of coroutines has an odd fraction, which a deadline inherits.
        is_too_round = is_whole_milliseconds(number) and not is_whole_milliseconds(self._first)
        return is_too_round or abs(number - (self._latest - self._first)) < 1e-6

    def _settle(self, lead: Lead, reader: FrameType) -> int:
        """Look for real times at a run's first reading; return the seconds that it goes back."""
        self._drop_unused()
        if len(self._of_readers) >= readers.ENDS and self._is_any_alive(self._of_readers):
            return 0  # a large cache has more times than were found
        now = dispatch.real(self._name)
        earliest = min(self._real_end - 1, now) if lead.counts_readings else now
        latest = now + lead.seconds / HARMLESS_SHARE
        for frame in readers.frames_of_readers(reader):
            for time in readers.times_given_to(frame):
                if not (
                    self._lies_between(time, earliest, latest) and self._may_be_real(time, now)
                ):
                    continue
                if lead.go_back is not None and not self._is_any_alive(self._of_readers):
                    lead.go_back(int(lead.seconds))
                    return int(lead.seconds)
                warn(
                    f"{frame.f_code.co_filename}:{frame.f_lineno} reads the virtual clock, but "
                    "uses a timestamp or token that was created outside the run. The clock is "
                    f"{lead.seconds:,.0f} s ahead of real time, because the program stored a "
                    "timestamp from an earlier run and the clock resumed from there. Create the "
                    "timestamp inside the run, or use Simulation(clocks='present') or "
                    "clocks='continue' (--lab-clocks in pytest).",
                    DoubtfulRuntimeWarning,
                )
                return 0
        return 0

    def _may_be_real(self, time: Any, now: float) -> bool:
        """Return whether a time is neither a virtual one, nor whole seconds away from one."""
        if id(time) in self._times or self._is_any_alive(
            [key for key, virtual in self._times.items() if _may_come_from(time, virtual)]
        ):
            return False
        if self is DATES:
            return True
        # Many numbers are as large as an uptime. A deadline has the fraction of a recent reading.
        return type(time) is float and (now - time) % 1 <= now - self._real_end


DATES: Final = KeptTimes("time", (1, 1e-3, 1e-6, 1e-9, 60, 3600), slack=(3600, 400 * _DAY))
UPTIMES: Final = KeptTimes("monotonic", (1, 1e-3, 1e-9), slack=(1, _DAY))


def follow(functions: dict[str, Callable[..., Any]], *, dates: bool = True) -> None:
    """Make the replacements of the functions of `time` report their readings."""
    for name in ("monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"):
        functions[name] = UPTIMES.following(functions[name])
    for name in ("time", "time_ns", "now") if dates else ():
        functions[name] = DATES.following(functions[name])


def end_run(sim: Simulation | None = None) -> None:
    """Collect the times that a run or a block has stored."""
    DATES.end_run(sim)
    UPTIMES.end_run(sim)


def _is_a_future_day(time: Any, now: float, latest: float) -> bool:
    """Return whether a time is a `date` that a clock at the present would fall behind."""
    if not isinstance(time, _datetime.date) or isinstance(time, _datetime.datetime):
        return False
    midnight = _datetime.datetime(time.year, time.month, time.day)
    return DATES._lies_between(midnight, now, latest)


def _may_come_from(time: Any, virtual: Any) -> bool:
    if type(virtual) in (str, bytes) and type(time) not in (str, bytes):
        return True  # it may have been decoded from that text
    return type(virtual) is type(time) and (time == virtual or _are_whole_apart(time, virtual))


def _are_whole_apart(one: Any, other: Any) -> bool:
    """Return whether two floats or dates are whole seconds apart, as real readings hardly are."""
    if type(one) is float:
        return bool(abs(one - other - round(one - other)) < 1e-6)
    return type(one) not in (int, str, bytes) and bool(one.microsecond == other.microsecond)
