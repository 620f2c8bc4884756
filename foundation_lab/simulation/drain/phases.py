"""Runs a simulation on, first with its load and then without, until its open work is decided.

While the load goes on, whatever ends has its true outcome. Without the load, starved work would
succeed, and a batch would never fill. But waiting is expensive with it, so the heavy workloads stop
after five run lengths, or sooner if the open work only sleeps. Then a sleep of hours costs nothing.

No fixed time suits either phase, so both work in *rounds*, each with as many steps as the run had.
Work is stuck if nothing is scheduled. Heartbeats never let that happen, so it is also stuck if for
a whole round none of it has moved, and every timer that is left was set in that round.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import LivelockError
from foundation_lab.recording.work.follower import Finale
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.simulation.drain.engines import Engine
    from foundation_lab.simulation.drain.observer import Observer

_ROUNDS_WITH_LOAD: Final = (0.1, 0.2, 0.7, 1, 1, 1, 1)
"""The first round is split, so that the load stops early if the work has no use for it."""

_ROUNDS: Final = 5
"""The most rounds in the second phase."""

_ROUNDS_WITH_LIGHT_LOAD: Final = 3
"""After this many rounds of the second phase, the light workloads stop as well."""

_FEWEST_STEPS: Final = 10_000
"""The steps of a round, however short the run was. They take a few milliseconds."""

_LONGEST_WAIT: Final = 1000
"""A wait of more run lengths than this, such as a service time of 1e9, stands for a hang."""

_MOST_ERRORS: Final = 100
"""The model may raise this often after its end, as each process that reads its data may."""

_FIRST_LOOK: Final = 0.0001
_LOOKS_PER_DOUBLING: Final = 8
"""The first look at the work comes after this share of the run, and each next one 1/8 later."""


class _Round:
    """The state of a simulation at the start of a round, to see later what has changed."""

    def __init__(self, engine: Engine, observer: Observer, steps: int) -> None:
        self.began = engine.now
        self.rank = engine.next_rank()
        self.last_step = engine.steps() + steps
        self._engine, self._observer = engine, observer
        self._middle_step = self.last_step - steps // 2
        self._waits = self._later_waits = engine.waits()
        self._ends = {each: len(each.ends) for each in observer.followers.values()}
        self._all_ends = observer.ends
        self._deliveries, self._backlog_ends = observer.workers.deliveries, observer.backlog_ends

    @property
    def has_ended_work(self) -> bool:
        return self._observer.ends > self._all_ends

    @property
    def has_deliveries(self) -> bool:
        return self._observer.workers.deliveries > self._deliveries

    def is_work_asleep(self, reach: float) -> bool:
        """Return whether all open work waits only for time or a fault, and beyond some `reach`."""
        engine, observer = self._engine, self._observer
        if observer.has_work_without_workers or engine.has_wake_up(self.rank, reach):
            return False
        waits = engine.waits()
        return all(
            engine.needs_no_load(worker, waits[worker]) and self._waits.get(worker) is waits[worker]
            for worker in observer.workers.of_the_run(waits)
        )

    def note_advancing_followers(self) -> None:
        for follower, ends in self._ends.items():
            follower.is_advancing = len(follower.ends) > ends

    def passes_middle(self) -> bool:
        """Note the state once half of the steps are spent, and return whether that is now."""
        is_now = self._later_waits is self._waits and self._engine.steps() >= self._middle_step
        if is_now:
            self._later_waits = self._engine.waits()
        return is_now

    def moved_workers(self, *, lately: bool = False) -> Iterator[Any]:
        """Yield the workers that have advanced the run's work, `lately` in the second half."""
        engine, before = self._engine, self._later_waits if lately else self._waits
        return self._observer.workers.of_the_run(
            worker
            for worker, wait in engine.waits().items()
            if before.get(worker) is not wait or engine.is_making_progress(wait)
        )

    def has_moved_work(self) -> bool:
        """Return whether the run's work has advanced, or a backlog or a holder ahead of it."""
        has_events = self.has_deliveries or self._observer.backlog_ends > self._backlog_ends
        if has_events or self.has_ended_work or any(True for _ in self.moved_workers()):
            return True
        waits = self._engine.waits()
        holders = self._engine.holders_of(map(waits.get, self._observer.workers.of_the_run(waits)))
        return any(self._waits.get(each) is not waits[each] for each in holders if each in waits)


class Phases:
    """The two phases of one drain.

    Attributes:
        breakdown: A clause that says how the model first failed after its end, if it did.
        is_complete: Whether the phases have run their course.
    """

    def __init__(self, engine: Engine, observer: Observer, facts: Facts) -> None:
        self.breakdown: str | None = None
        self.is_complete = False
        self._engine, self._observer = engine, observer
        self._length = facts.until - facts.since
        self._until, self._first_step = facts.until, engine.steps()
        self._steps_per_round = max(self._first_step, _FEWEST_STEPS)
        self._round = _Round(engine, observer, self._steps_per_round)
        self._pauses = self._course()
        self._is_idle = self._was_moving = False
        self._quiet_rank: int | None = None
        self._is_long = False
        self._advancing: list[Any] = []  # the workers that were moving when the load stopped

    def run(self, is_halted: Callable[[], bool]) -> None:
        """Run both phases. An exception of the model stops the load, but not the phases."""
        self._observer.attach()
        self._look()
        for _ in range(_MOST_ERRORS):
            if self.is_complete or is_halted():
                return
            try:
                self._engine.run(self._look_if_exhausted)
            except BaseException as error:
                if not _is_of_the_model(error):
                    raise
                self._break_down(f"raised {type(error).__name__}")
                if isinstance(error, LivelockError):  # it would only do so again
                    return
            else:
                if not self.is_complete:
                    self._break_down("stopped")

    def finale(self, at_risk_until: float) -> Finale:
        """Return how the simulation stands."""
        stopped_at, alive = self._observer.load.stopped_at, self._engine.waits()
        # A worker that the load kept going, such as a subscriber, merely lacks that load now.
        is_idle = self._is_idle and not any(worker in alive for worker in self._advancing)
        time = self._engine.now if stopped_at is None else stopped_at
        return Finale(time, is_idle, self._was_moving, self.breakdown is not None, at_risk_until)

    def _course(self) -> Iterator[float]:
        """Yield the pauses between the looks at the work."""
        for fraction in _ROUNDS_WITH_LOAD:
            self._begin_round(fraction)
            yield from self._rest_of_round()
            if self._is_over():
                return
            if self._quiet_rank is not None or self._round.is_work_asleep(self._reach()):
                self._stop_load()
                break
        else:
            self._stop_load(is_wanted=True)
        for number in range(_ROUNDS):
            if number == _ROUNDS_WITH_LIGHT_LOAD:
                self._observer.load.stop_all()
            self._begin_round()
            yield from self._rest_of_round()
            if self._is_over():
                return
            has_sleeper = self._engine.has_wake_up(self._round.rank, self._horizon())
            if not (has_sleeper or self._round.has_moved_work()):
                self._is_idle = True
                return

    def _begin_round(self, fraction: float = 1) -> None:
        self._round = _Round(self._engine, self._observer, round(fraction * self._steps_per_round))

    def _reach(self) -> float:
        """Return the time until which the load could go on, at its pace so far."""
        spent = max(self._engine.steps() - self._first_step, 1)
        budget = sum(_ROUNDS_WITH_LOAD) * self._steps_per_round
        return self._until + (self._engine.now - self._until) * budget / spent

    def _rest_of_round(self) -> Iterator[float]:
        engine = self._engine
        last_time = engine.now + _LONGEST_WAIT * self._length / _ROUNDS  # if steps are sparse
        while not self._is_over() and engine.steps() < self._round.last_step:
            if passed(last_time, now=engine.now):
                return
            if self._round.passes_middle() and not self._is_long:
                self._is_long = True
                self._observer.prepare_for_long()
            usual = (engine.now - self._round.began) / _LOOKS_PER_DOUBLING
            yield max(usual, _FIRST_LOOK * self._length, engine.next_time() - engine.now)

    def _horizon(self) -> float:
        return self._engine.now + _LONGEST_WAIT * self._length

    def _is_over(self) -> bool:
        self._is_idle = passed(self._horizon(), now=self._engine.next_time())
        if self._is_idle:
            return True
        if self._engine.sim.end_of_run_checks.has_unawaited_tasks:
            return False
        if followers := self._observer.open_followers:
            return all(each.is_advancing for each in followers) and self._is_only_queued()
        return not self._observer.has_open_journeys

    def _is_only_queued(self) -> bool:
        """Return whether all work that needs no load has ended, so that the rest stays unknown."""
        if self._quiet_rank is None or any(map(_is_alive, self._observer.load.sleepers)):
            return False
        return not self._engine.has_wake_up(self._quiet_rank, self._horizon())

    def _stop_load(self, *, is_wanted: bool = False) -> None:
        """End the first phase. If the load `is_wanted` still, what it kept going is unknown."""
        if self._quiet_rank is not None:
            return
        load = self._observer.load
        if self.breakdown is None:
            load.stop_heavy()
        else:
            load.stop_all(has_ended=True)
        self._quiet_rank = self._engine.next_rank()
        self._observer.note_end_of_load()
        moved = list(self._round.moved_workers(lately=True))
        self._was_moving = bool(moved or load.sleepers) or self._round.has_deliveries
        if is_wanted and load.stopped_at is not None:
            self._round.note_advancing_followers()
            self._advancing = moved

    def _break_down(self, how: str) -> None:
        self.breakdown = self.breakdown or f"the model {how} after the end of the run"
        self._observer.has_broken |= self._quiet_rank is None
        for follower in self._observer.followers.values():
            follower.excuse_failures_at(self._engine.now)
        self._stop_load()

    def _look(self) -> None:
        pause = next(self._pauses, None)
        if pause is None:
            self.is_complete = True
            self._engine.stop()
        else:
            self._engine.set_alarm(pause, self._look)

    def _look_if_exhausted(self) -> None:
        """End a round early if the model is busier than before, or its clock only creeps."""
        if self._engine.steps() >= self._round.last_step:
            self._engine.set_alarm(0, self._look)


def _is_alive(worker: Any) -> bool:
    return bool(worker.is_alive) if hasattr(worker, "is_alive") else not worker.done()


def _is_of_the_model(error: BaseException) -> bool:
    """Return whether an exception is not one that ends the whole program or test."""
    return isinstance(error, Exception | SystemExit) or type(error).__name__ == "CancelledError"
