"""Finds how long one fault must last to break a model, by bisection over its durations.

Take durations of 1, 2, 5, 10 and 20 s, and seeds 1 to 3. Seed 2 misses a limit from 5 s on, and the
others from 10 s on. Seed 2 also recovers very late from 10 s, and never from 20 s. The search makes
these runs:

    duration  seeds    length   what it learns
    20 s      1, 2, 3  normal   the fault breaks the model; otherwise it would be tolerated
    5 s       1, 2, 3  normal   seed 2 breaks
    2 s       2, 1, 3  normal   all pass, so `breaks_at` is 5 s
    10 s      2        normal   it ends badly
    none      2        doubled  the baseline for the longer runs
    10 s      2        doubled  it recovers after all
    10 s      1, 3     normal   they end well
    20 s      2        doubled  it stays down, so `stays_down_at` is 20 s

That is 14 runs with the fault, where the full grid at both lengths has 30. Bisection assumes that a
longer fault is never milder, so 1 s is not tried. There are up to three thresholds to find, and
their bisections share their runs: the shortest duration that breaks the model, that is permanent,
and that exposes a *defect*, meaning an exception or a violated invariant.

A *cell* is one fault on one target or pair of targets. A *probe* asks for one run, and a *trial* is
the verdict on it. A run *ends badly* if it is broken and misses a limit in its last quarter. It
*stays down* if the misses continue to the end of a run of twice the length.

A search is a generator that yields the runs it needs and receives their verdicts. So `runner` can
advance many searches at once, and the runs of each do not depend on the number of workers. The
runner makes each run only once, so asking again costs nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias, TypeVar

from foundation_lab.experiments.fault_sweep.trial import misses_beyond
from foundation_lab.prose import Note

if TYPE_CHECKING:
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.experiments.fault_sweep.cells import FaultCell
    from foundation_lab.experiments.fault_sweep.criteria import Criteria
    from foundation_lab.experiments.fault_sweep.trial import Trial
    from foundation_lab.faults import Fault

TOLERATED: Final = "tolerated"
UNDECIDED: Final = "undecided"
MISSED: Final = "limit missed"
DOWN: Final = "not recovered"
DEFECT: Final = "defect"
VERDICTS: Final = (TOLERATED, UNDECIDED, MISSED, DOWN, DEFECT)
"""From the best to the worst. A fault gets the worst verdict that any duration has."""


class Probe(NamedTuple):
    """One run: its faults, its seed, and whether it has twice the length."""

    faults: tuple[Fault, ...]
    seed: int
    is_doubled: bool = False


class CellFinding(NamedTuple):
    """The result for one cell. The last four attributes describe the duration behind the verdict.

    Attributes:
        cell: The fault and its targets.
        verdict: One of `VERDICTS`.
        breaks_at, stays_down_at, defect_at: The shortest duration with each effect, if any has it.
        doubts: The reasons why the verdict may be misleading.
        met_no_work: Whether the work of every seed went exactly as without the fault.
        failed_seeds: The seeds that have the verdict.
        missed: The limits that they missed; for `DOWN`, those that stayed missed.
        probe, trial: A run that shows the verdict.
    """

    cell: FaultCell
    verdict: str
    breaks_at: float | None
    stays_down_at: float | None
    defect_at: float | None
    doubts: tuple[str, ...]
    met_no_work: bool
    failed_seeds: tuple[int, ...]
    missed: tuple[Limit, ...]
    probe: Probe
    trial: Trial

    @property
    def duration(self) -> float | None:
        """The shortest duration that has the verdict; ``None`` if the fault is tolerated."""
        return {DOWN: self.stays_down_at, DEFECT: self.defect_at}.get(self.verdict, self.breaks_at)


_T = TypeVar("_T")
Steps: TypeAlias = Generator[list[Probe], "list[Trial]", _T]

_Failed: TypeAlias = "dict[int, Sequence[Limit]]"
"""The seeds that fail, each with the limits that show it."""

_Test: TypeAlias = Callable[[float, Sequence[int]], Steps[_Failed]]
"""Returns which of some seeds fail with a duration."""

_UNCONFIRMED: Final = (
    "a limit was still missed at the end, but a run of twice the length cannot show whether that "
    "is permanent, because it fails or has no work even without the fault"
)

_IMPROVING: Final = Note(
    "the system improves with every quarter of the longer run, so it may recover later",
    "pass a later `until` to find out",
)


class CellSearch:
    """The search for one cell."""

    def __init__(self, cell: FaultCell, seeds: Sequence[int], criteria: Criteria) -> None:
        self._cell, self._seeds, self._criteria = cell, list(seeds), criteria
        self._trials: dict[tuple[float, int, bool], Trial] = {}
        self._suspect = seeds[0]
        self._is_unconfirmed = False

    def steps(self) -> Steps[CellFinding]:
        """Yield the runs to make, and return the finding."""
        durations = self._cell.durations
        broken = yield from self._breaks(durations[-1], self._seeds)
        if not broken:
            trials = yield from self._run(durations[-1], self._seeds)
            unknown: _Failed = {
                seed: one.undecided for seed, one in trials.items() if one.is_undecided
            }
            return self._finding(UNDECIDED if unknown else TOLERATED, durations[-1], unknown)
        breaks_at = yield from self._bisect(self._breaks, durations)
        # The worse verdicts imply a broken run, so only 5, 10 and 20 s remain. A defect outranks a
        # permanent failure, which makes the longer runs unnecessary once one is known.
        durations = durations[durations.index(breaks_at) :]
        down_at = None if self._defects() else (yield from self._shortest_permanent(durations))

        verdict, test, at = MISSED, self._breaks, breaks_at
        if self._defects():
            known = durations.index(min(self._defects()))
            verdict, test = DEFECT, self._has_defect
            at = yield from self._bisect(test, durations[: known + 1])
        elif down_at is not None:
            verdict, test, at = DOWN, self._stays_down, down_at
        # Bisection stops at the first seed that fails, but the finding lists all of them.
        failed = yield from test(at, self._seeds)
        if verdict != DEFECT and self._defects():  # one of these last runs has exposed it
            # The second pass knows of the defect, so there is never a third.
            return (yield from self.steps())
        return self._finding(verdict, at, failed)._replace(breaks_at=breaks_at)

    def _shortest_permanent(self, durations: Sequence[float]) -> Steps[float | None]:
        """Look for a run that ends badly, and only then pay for runs of twice the length."""
        # A run that stays down also ends badly, so the cheap test gives a lower bound: 10 s in the
        # example. If the longer run confirms it, we are done. Here it does not, and the costly test
        # searches 10 and 20 s.
        suspect = yield from self._shortest(self._ends_badly, durations)
        if suspect is None or (yield from self._fails(self._stays_down, suspect)):
            return suspect
        return (yield from self._shortest(self._stays_down, durations[durations.index(suspect) :]))

    def _shortest(self, test: _Test, durations: Sequence[float]) -> Steps[float | None]:
        is_enough = yield from self._fails(test, durations[-1])
        return (yield from self._bisect(test, durations)) if is_enough else None

    def _bisect(self, test: _Test, durations: Sequence[float]) -> Steps[float]:
        """Return the shortest duration that fails a test, given that the last one does."""
        low, high = 0, len(durations) - 1
        while low < high:
            middle = (low + high) // 2
            if (yield from self._fails(test, durations[middle])):
                high = middle
            else:
                low = middle + 1
        return durations[high]

    def _fails(self, test: _Test, duration: float) -> Steps[bool]:
        """Return whether any seed fails. The one that failed last often settles it alone."""
        # One seed can prove a failure, but a pass needs all of them. After failing at 5 s, seed 2
        # goes first, and shows in a single run that 10 s ends badly. The order does not change the
        # result of the test.
        failed = (yield from test(duration, [self._suspect])) or (
            yield from test(duration, self._seeds)
        )
        self._suspect = next(iter(failed), self._suspect)
        return bool(failed)

    # -- Tests ---------------------------------------------------------------------------------

    def _breaks(self, duration: float, seeds: Sequence[int]) -> Steps[_Failed]:
        trials = yield from self._run(duration, seeds)
        return {seed: list(each.missed) for seed, each in trials.items() if each.is_broken}

    def _has_defect(self, duration: float, seeds: Sequence[int]) -> Steps[_Failed]:
        yield from self._run(duration, seeds)
        return {seed: () for seed in seeds if seed in self._defects().get(duration, ())}

    def _ends_badly(self, duration: float, seeds: Sequence[int]) -> Steps[_Failed]:
        """Find the broken runs that miss a limit in their last quarter."""
        found: _Failed = {}
        for seed, trial in (yield from self._run(duration, seeds)).items():
            limits = dict.fromkeys(
                [*self._criteria.limits, *self._criteria.declared, *trial.missed]
            )
            late = [limit for limit in limits if any(trial.misses_by_period(limit))]
            found |= {seed: late} if late and trial.is_broken else {}
        return found

    def _stays_down(self, duration: float, seeds: Sequence[int]) -> Steps[_Failed]:
        """Find those that go on missing it in every later quarter of a run of twice the length.

        A slow recovery ends the series of misses. So does chance, if a metric is merely close to
        its limit. A quarter counts only if the same seed meets the limit there without the fault.
        """
        suspects = yield from self._ends_badly(duration, seeds)
        baselines = yield [Probe((), seed, is_doubled=True) for seed in suspects]
        usual = {
            seed: each for seed, each in zip(suspects, baselines, strict=True) if not each.defect
        }
        longer = yield from self._run(duration, list(usual), is_doubled=True)
        found: _Failed = {}
        for seed, limits in suspects.items():
            pair = longer.get(seed), usual.get(seed)
            misses = {each: misses_beyond(each, *pair) for each in limits}
            # Seed 2 has [True, False, False, False] after 10 s, and four times True after 20 s. An
            # empty list means that no quarter could be judged. `all` would accept it, but it is a
            # doubt and no evidence.
            if lasting := [limit for limit in limits if misses[limit] and all(misses[limit])]:
                found[seed] = lasting
            elif not any(misses.values()):
                self._is_unconfirmed = True
        return found

    # -- Runs ----------------------------------------------------------------------------------

    def _run(
        self, duration: float, seeds: Sequence[int], *, is_doubled: bool = False
    ) -> Steps[dict[int, Trial]]:
        trials = yield [Probe(self._cell.lasting(duration), seed, is_doubled) for seed in seeds]
        by_seed = dict(zip(seeds, trials, strict=True))
        self._trials |= {(duration, seed, is_doubled): each for seed, each in by_seed.items()}
        return by_seed

    def _defects(self) -> dict[float, set[int]]:
        """Return the seeds with a defect by duration, in runs of either length."""
        found: dict[float, set[int]] = {}
        for (duration, seed, _), trial in self._trials.items():
            if trial.defect:
                found.setdefault(duration, set()).add(seed)
        return found

    def _doubts_on(self, verdict: str, at: float, failed: _Failed) -> Iterator[str]:
        for (duration, _, _), trial in self._trials.items():
            if verdict == TOLERATED or (trial.is_undecided and duration <= at):
                yield from trial.doubts
        if verdict == MISSED and self._is_unconfirmed:
            yield _UNCONFIRMED
        longer = ((self._trials[at, seed, True], one) for seed in failed for one in failed[seed])
        if verdict == DOWN and all(trial.keeps_improving(limit) for trial, limit in longer):
            yield _IMPROVING

    def _finding(self, verdict: str, at: float, failed: _Failed) -> CellFinding:
        seed = next(iter(failed), self._seeds[0])
        is_doubled = verdict == DEFECT and not self._trials[at, seed, False].defect
        missed = {limit.metric: limit for limits in failed.values() for limit in limits}
        # A gap often only echoes a limit that was missed, as the queue behind a timeout does.
        written = {*self._criteria.limits, *self._criteria.declared}
        shown = [limit for limit in missed.values() if limit in written] or missed.values()
        return CellFinding(
            self._cell,
            verdict,
            breaks_at=None,
            stays_down_at=at if verdict == DOWN else None,
            defect_at=at if verdict == DEFECT else None,
            doubts=tuple(self._doubts_on(verdict, at, failed)),
            met_no_work=all(trial.met_no_work for trial in self._trials.values()),
            failed_seeds=tuple(failed),
            missed=tuple(shown),
            probe=Probe(self._cell.lasting(at), seed, is_doubled),
            trial=self._trials[at, seed, is_doubled],
        )
