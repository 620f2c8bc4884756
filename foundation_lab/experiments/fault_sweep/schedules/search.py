"""Tries random schedules of faults, and shrinks one for each rule that they break.

A *rule* is an invariant, an exception that the model must not raise, or a limit. A *hit* is a
schedule that breaks one. For each rule, the search

1. takes the hit with the fewest faults,
2. *lightens* it: the same habits, with other seeds, often break the rule earlier and so with fewer
   faults, which no dropping of faults could find, and
3. drops faults until each is needed; see `shrinking`.

Nearly every schedule misses a limit while its faults last. So a limit counts as broken only if it
is still missed long after them, by the test that `search.Search` has for "not recovered".

The runs are made in rounds of fixed sizes, and their results are read in a fixed order. The result
is therefore the same on any number of workers.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from dataclasses import replace
from functools import partial
from itertools import count, islice
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.analytics.judging.limits import Limit
from foundation_lab.experiments.fault_sweep.schedules.attempt import Attempt, Plan, drawn, replayed
from foundation_lab.experiments.fault_sweep.schedules.habits import Cue, Dice, Habit, multiplies
from foundation_lab.experiments.fault_sweep.search import Probe
from foundation_lab.experiments.fault_sweep.trial import misses_beyond
from foundation_lab.experiments.shrinking import BUDGET, broken_at, without_spare_faults
from foundation_lab.faults.as_code import as_code
from foundation_lab.simulation.streams import Streams
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.run_figures.outcome import Outcome
    from foundation_lab.experiments.fault_sweep.cells import Timing
    from foundation_lab.experiments.fault_sweep.runner import Runner
    from foundation_lab.experiments.fault_sweep.schedules.menu import Kind
    from foundation_lab.faults import Fault

Rule: TypeAlias = str | Limit

_SURVEYS: Final = (1, 8, 32)
"""After so many schedules, the aims are updated, because some cues come only after a fault."""

_BEFORE_LIMITS: Final = 0.6
"""The share of a run in which there are faults, if limits are judged in its last quarter. Without
limits they end with the third quarter, so that replicas can converge before the final checks."""

_LIGHT: Final = 3
"""A hit with so few faults is not lightened."""

_LIGHTENING: Final = (10, 10, 20, 20, 40)
"""The runs of each round. Each round only has to last as long as the best hit so far."""

_SHRINKING_RUNS: Final = 4 * (BUDGET + sum(_LIGHTENING))
"""The runs for shrinking, of which each rule gets an equal share if there are more than four."""

_RUNS_PER_LIMIT_CHECK: Final = 5
"""Runs of the usual and of twice the length, with the faults and without, and one replay."""

_LIMIT_BUDGET: Final = 40
"""The lists that are tried for a limit. A run that does not recover is slow."""

_MOST_REPLAYS: Final = 3
"""The hits of a rule that are replayed before the model counts as not deterministic."""


class Hit(NamedTuple):
    """A run that breaks a rule.

    Attributes:
        rule: The rule.
        probe: Its faults and its seed.
        text: What went wrong; for a limit, nothing.
        time: When it did, or infinity.
        habits: What the faults were drawn from.
        digest: That of the run, if a replay has confirmed it.
        is_minimal: Whether each fault is known to be needed.
    """

    rule: Rule
    probe: Probe
    text: str = ""
    time: float = math.inf
    habits: Sequence[Habit] = ()
    digest: str | None = None
    is_minimal: bool = False


class ScheduleSearch:
    """The search. Its attributes are valid at any moment, since Ctrl-C may end it.

    Attributes:
        most_runs: An upper bound on the runs of the search.
        limits: The limits that count as rules.
        tried: The number of schedules that were judged.
        best: The lightest hit of each rule.
        hits: The hits of each rule, before any shrinking.
        tested: How many events tested each monitored rule; ``None`` if it forbids events.
        slow: The schedules that missed a limit in the last quarter, but not for good.
        errors: Why some schedules could not be judged.
        unrepeatable: The rules whose hits did not replay.
    """

    def __init__(
        self,
        menu: Sequence[Kind],
        timing: Timing,
        durations: Sequence[float] | None,
        seeds: Sequence[int],
    ) -> None:
        self._seeds = seeds
        self._dice = Dice(menu, timing, timing.periods[0][0], durations)
        self.most_runs = len(seeds) * (1 + _RUNS_PER_LIMIT_CHECK) + _SHRINKING_RUNS
        self.limits: list[Limit] = []
        self._cues: dict[Cue, list[int]] = defaultdict(list)
        self.tried = 0
        self.best: dict[Rule, Hit] = {}
        self.hits: dict[Rule, list[Hit]] = defaultdict(list)
        self.tested: dict[str, int | None] = {}
        self.slow: Counter[Limit] = Counter()
        self.errors: list[str] = []
        self.on_failed_tasks: list[str] = []
        self.unrepeatable: list[Rule] = []

    def run(self, runner: Runner) -> None:
        """Try a schedule with each seed, and shrink the hits."""
        self._runner = runner
        self.limits = [*dict.fromkeys([*runner.criteria.limits, *runner.criteria.declared])]
        if self.limits:
            since, until = self._dice.timing
            self._dice = replace(self._dice, end=since + _BEFORE_LIMITS * (until - since))
        self._dice.require_room()
        total = len(self._seeds)
        self._show_search()
        ends = sorted({min(each, total) for each in (*_SURVEYS, total)})
        for first, end in zip([0, *ends], ends, strict=False):
            self._try(range(first, end))

        runs = _SHRINKING_RUNS // max(len(self.best), 1)
        for done, rule in enumerate(list(self.best)):
            text = f"shrinking the faults for rule {done + 1} of {len(self.best)}"
            self._runner.meter.expect(runs * (len(self.best) - done), text)
            self._shrink(rule, runs)

    # -- Searching -----------------------------------------------------------------------------

    def _try(self, numbers: range) -> None:
        cues = {cue: sum(counts) / len(counts) for cue, counts in sorted(self._cues.items())}
        plans = []
        for number in numbers:
            seed = self._seeds[number]
            rng = Streams(seed).new(f"fault habits {number}")
            plans.append(Plan(self._dice.habits(rng, cues), f"fault schedule {number}", seed))
        # Limits need further runs, and Ctrl-C should find few schedules half judged.
        size = self._runner.at_once if self.limits else len(plans)
        late: list[Hit] = []
        for first in range(0, len(plans), size):
            for probe, missed in self._unbroken(plans[first : first + size]):
                if missed and (hits := self._late_hits(probe)):
                    late += hits
                else:
                    self.slow.update(limit for limit in missed if not missed[limit])
                    for limit in filter(missed.get, missed):
                        self._note(self._limit_hit(limit, probe))
                self._count()
        for hit in late:  # last, so that the order of the hits does not depend on `size`
            self._note(hit)

    def _unbroken(self, plans: Sequence[Plan]) -> Iterator[tuple[Probe, dict[Limit, bool]]]:
        """Run some plans. Return those that only limits can still break, each with `_missed`."""
        probes = []
        for plan, outcome in self._drawn(plans, None):
            if not isinstance(outcome, Attempt):
                self.errors.append(f"seed {plan.seed}: {outcome.error}")
                continue
            self._learn_from(outcome)
            probe = Probe(outcome.schedule, plan.seed)
            for hit in _hits_in(outcome, probe, plan.habits):
                self._note(hit)
            if self.limits and not outcome.defects:
                probes.append(probe)
            else:
                self._count()
        return zip(probes, self._missed(probes), strict=True)

    def _late_hits(self, probe: Probe) -> list[Hit]:
        """Return the defects of the longer run that was to show a recovery, such as an overflow."""
        longer = probe._replace(is_doubled=True)
        (trial,) = self._runner.trials([longer])
        return [*_hits_in(self._replayed(longer), longer)] if trial.defect else []

    def _replayed(self, probe: Probe) -> Outcome:
        call = partial(replayed, self._runner.models, probe)
        (outcome,) = self._runner.unmeasured([(call, probe.seed)])
        return outcome

    def _drawn(self, plans: Sequence[Plan], until: float | None) -> Iterator[tuple[Plan, Outcome]]:
        run = partial(drawn, self._runner.models, self._dice)
        calls = [(partial(run, plan, until), plan.seed) for plan in plans]
        return zip(plans, self._runner.unmeasured(calls), strict=True)

    def _missed(self, probes: Sequence[Probe]) -> list[dict[Limit, bool]]:
        """Return the limits that each run misses at its end, and whether that is for good."""
        trials = dict(enumerate(self._runner.trials(probes)))
        late = {
            place: [limit for limit in self.limits if trial.misses_at_the_end(limit)]
            for place, trial in trials.items()
        }
        suspects = [place for place in late if late[place]]
        doubled = [probes[place]._replace(is_doubled=True) for place in suspects]
        without = [probe._replace(faults=()) for probe in doubled]
        longer = self._runner.trials([*doubled, *without])
        found: list[dict[Limit, bool]] = [{} for _ in probes]
        for place, trial, usual in zip(suspects, longer, longer[len(suspects) :], strict=False):
            for limit in late[place]:
                if trials[place].has_periods(limit):
                    misses = misses_beyond(limit, trial, usual)
                    found[place][limit] = bool(misses) and all(misses)
                else:  # such as the number of some event, which no later period can undo
                    found[place][limit] = True
        return found

    def _limit_hit(self, limit: Limit, probe: Probe) -> Hit:
        """Return the run that shows a broken limit: the longer one, if it shows no recovery."""
        (trial,) = self._runner.trials([probe])
        if trial.has_periods(limit):
            probe = probe._replace(is_doubled=True)
            (trial,) = self._runner.trials([probe])
        return Hit(limit, probe, digest=trial.digest)

    def _learn_from(self, attempt: Attempt) -> None:
        self.on_failed_tasks += [caution.note for caution in attempt.cautions]
        for cue, times in attempt.cues.items():
            self._cues[cue].append(times)
        for name, events in attempt.rules.items():
            self.tested[name] = None if events is None else events + (self.tested.get(name) or 0)

    def _note(self, hit: Hit) -> None:
        self.hits[hit.rule].append(hit)
        self.best[hit.rule] = min(self.hits[hit.rule], key=_weight)

    def _count(self) -> None:
        self.tried += 1
        self._show_search()

    def _show_search(self) -> None:
        total = len(self._seeds)
        runs = (total - self.tried) * (1 + _RUNS_PER_LIMIT_CHECK * bool(self.limits))
        text = f"{self.tried:,} of {count_text(total, 'schedule')}"
        if self.best:
            text += f", {count_text(len(self.best), 'rule')} broken"
        self._runner.meter.expect(runs + _SHRINKING_RUNS, text, self.tried / total)

    # -- Shrinking -----------------------------------------------------------------------------

    def _shrink(self, rule: Rule, runs: int) -> None:
        """Shrink the lightest hit that replays, within a number of runs."""
        hits = sorted(self.hits[rule], key=_weight)
        if isinstance(rule, Limit):
            budget = min(_LIMIT_BUDGET, runs // _RUNS_PER_LIMIT_CHECK)
        else:
            if hits[0].habits and runs >= BUDGET + sum(_LIGHTENING):
                hits[:1] = self._lightened(hits[0])
            budget = min(BUDGET, runs) - _MOST_REPLAYS
        for hit in hits[:_MOST_REPLAYS]:
            found: dict[str, Hit] = {}
            breaks = partial(self._breaks, hit, found)
            shrunk = without_spare_faults(
                hit.probe.faults, breaks, budget=budget, rounds_times=True
            )
            if shrunk is not None:
                best = found[as_code(shrunk.faults)]
                self.best[rule] = best._replace(is_minimal=shrunk.is_minimal)
                return
        self.unrepeatable.append(rule)

    def _lightened(self, hit: Hit) -> list[Hit]:
        """Return a lighter hit if there is one, and then the given one."""
        best, numbers = hit, count()
        for size in _LIGHTENING:
            if _weight(best) <= _LIGHT:
                break
            plans = [
                Plan(hit.habits, f"lighter faults {number}", self._seeds[number % len(self._seeds)])
                for number in islice(numbers, size)
            ]
            until = best.time if self._dice.timing.since < best.time < math.inf else None
            again = [
                other
                for plan, outcome in self._drawn(plans, until)
                if isinstance(outcome, Attempt)
                for other in _hits_in(outcome, Probe(outcome.schedule, plan.seed), plan.habits)
                if other.rule == hit.rule
            ]
            best = min([best, *again], key=_weight)
        if best is hit:
            return [hit]
        # Its run was cut short, so its later faults have not been tried.
        early = tuple(fault for fault in best.probe.faults if fault.start <= best.time)
        return [best._replace(probe=Probe(early, best.probe.seed)), hit]

    def _breaks(self, hit: Hit, found: dict[str, Hit], faults: Sequence[Fault]) -> float | None:
        """Make a run for `without_spare_faults`, and add it to `found` if it breaks the rule."""
        for place, fault in enumerate(faults):  # rounding may have moved one
            if not self._dice.allows(fault) or multiplies(fault, faults[:place]):
                return None
        probe = hit.probe._replace(faults=tuple(faults))
        if isinstance(hit.rule, Limit):
            probe = probe._replace(is_doubled=False)
            if not self._missed([probe])[0].get(hit.rule):
                return None
            again = self._limit_hit(hit.rule, probe)
        else:
            outcome = self._replayed(probe)
            if (time := broken_at(outcome.defects, hit.rule)) is None:
                return None
            text = next(each.text for each in outcome.defects if each.rule == hit.rule)
            again = Hit(hit.rule, probe, text, time, digest=outcome.digest)
        found[as_code(probe.faults)] = again
        if len(probe.faults) <= len(self.best[hit.rule].probe.faults):
            self.best[hit.rule] = again
        return again.time


def _hits_in(outcome: Outcome, probe: Probe, habits: Sequence[Habit] = ()) -> Iterator[Hit]:
    for rule, defect in {each.rule: each for each in reversed(outcome.defects)}.items():
        time = math.inf if defect.time is None else defect.time
        yield Hit(rule, probe, defect.text, time, habits)


def _weight(hit: Hit) -> int:
    """Return the number of faults before the rule broke."""
    return sum(fault.start <= hit.time for fault in hit.probe.faults)
