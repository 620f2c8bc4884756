"""The findings of `what_changed` for two simulations, from the comparison of all their work."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Sequence
from itertools import groupby
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.autocorrelation import BATCHES
from foundation_lab.analytics.changes.cells import BLOCKS, FEWEST
from foundation_lab.analytics.changes.populations import NAMES
from foundation_lab.analytics.changes.result import Change, Changes
from foundation_lab.analytics.changes.search import LEAST_MOVE, LEAST_RATIO
from foundation_lab.analytics.changes.settings import is_same_model
from foundation_lab.analytics.replays.comparison import Measure, Pair, compare
from foundation_lab.analytics.replays.ledger import Pieces, ledger_of
from foundation_lab.analytics.replays.reactions import is_clearly_more
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.events import cache, fallback, fault, request
from foundation_lab.telemetry.events.simpy import is_simpy_model

_PART_OF: Final[dict[Measure, str]] = {
    "unfinished": "errors",
    "errors": "errors",
    "latency": "latency",
    "wait": "latency",
    "rate": "traffic",
}
"""The measure of `what_changed` that includes each measure of the comparison."""

_ALPHA_DIVISOR: Final = 100
"""The significance level is divided by this number. That allows for the multiple comparisons across
measures and kinds of work, and for the calmer run's underestimate of the noise. docs/evidence.md
has the resulting rate of false alarms."""

_FEW_FAILURES: Final = 0.01
"""If the failure rate changes by less than this, the numbers of failures must differ clearly,
too."""

_MANY_FAILURES: Final = 0.05
"""If the failure rate changes by more than this, the change counts whatever its odds ratio is."""

_EXTRA_MARGINS: Final[dict[Measure, float]] = {"latency": 1.5, "wait": 4, "errors": 4}
"""If both runs have the same faults, the critical value is multiplied by these factors. A single
slow period changes these measures a lot, and the calmer run may have had none. Without the factors,
a quarter of the busy queues seemed to change when only the seed did."""

_SILENCE_FACTOR: Final = 5
"""Work has stopped if none begins for this many times the longest pause of the other run."""


class TwoRuns:
    """Compares all work of two simulations.

    Attributes:
        pairs: The result of the comparison.
    """

    def __init__(self, before: Recording, after: Recording, confidence: float) -> None:
        from scipy import special  # noqa: PLC0415  (heavy)

        self._ledgers = ledger_of(before), ledger_of(after)
        self.pairs = compare(*self._ledgers)
        alpha = (1 - confidence) / _ALPHA_DIVISOR
        self._critical_t = -float(special.stdtrit(BATCHES - 1, alpha / 2))
        self._is_same_model = is_same_model(before.facts, after.facts)
        self._in_model_time = is_simpy_model(before.counts)
        self._time_under_faults = _time_under_faults(before), _time_under_faults(after)
        self._diversion = abs(_diverted_share(after) - _diverted_share(before))

    def findings(self, measures: Collection[str], *, by_group: bool) -> Iterator[Change]:
        """Yield the changes of each kind of work, or else those of its clients or queues."""
        for _, (whole, *groups) in groupby(self.pairs, lambda each: each.kind):
            for measure in (each for each, part in _PART_OF.items() if part in measures):
                changed = [each for each in groups if self._has_changed(each, measure)]
                # The total can change merely because the mix of fast and slow clients did.
                concerns_all_groups = (
                    measure in {"rate", "unfinished"}
                    or len(changed) == len(groups)
                    or _has_same_mix(whole, groups)
                )
                if concerns_all_groups and self._has_changed(whole, measure):
                    yield self._change(whole, measure)
                elif by_group:
                    yield from (self._change(each, measure) for each in changed)

    @property
    def _has_other_faults(self) -> bool:
        """Whether the runs spent different times under faults."""
        return len(set(self._time_under_faults)) > 1

    @property
    def has_total_loss(self) -> bool:
        """Whether none of the main work ended in one run, which leaves nothing to search."""
        main_work = [next(iter(each.pieces.values()), None) for each in self._ledgers]
        if any(each is not None and each.is_open.all() for each in main_work):
            return True
        first, second = (list(each.kinds)[:1] for each in self._ledgers)
        return first != second and self._is_same_model

    def diverts(self, searched: Changes) -> bool:
        """Return whether the system, and not its clients, has changed the mix of routes."""
        shares = [each for each in searched.findings if each.measure == "traffic"]
        if self._has_other_faults and any(0 in {each.before, each.after} for each in shares):
            return True
        return bool(shares) and self._diversion >= LEAST_MOVE["traffic"]

    def note_on_other_work(self, noun: str) -> list[str]:
        """Return a note that lists the other kinds of work; `noun` names the main kind."""
        others = dict.fromkeys(each.kind.plural for each in self.pairs if each.kind.noun != noun)
        return [f"Other work was compared, too: {', '.join(others)}."] if others else []

    def _has_changed(self, pair: Pair, measure: Measure) -> bool:
        """Return whether a measure changed by more than noise, and by enough to be reported."""
        found = pair.overall(measure)
        low, high = sorted([found.before.item(), found.after.item()])
        sides = pair.before, pair.after
        is_large_error_change = measure == "errors" and high - low > _MANY_FAILURES
        needs_no_margin = self._has_other_faults or is_large_error_change
        margin = 1 if needs_no_margin else _EXTRA_MARGINS.get(measure, 1)
        is_clear = found.is_clear(margin * self._critical_t).item()
        match measure:
            case "rate" if self._has_lost_work(pair):
                is_clear = is_clear or _falls_silent(pair)
                is_large = high > LEAST_RATIO["latency"] * low
            case "rate":
                is_large = high > LEAST_RATIO["traffic"] * low
            case "errors" | "unfinished":  # an odds ratio also shows a rise from 70 % to 95 %
                fewer, more = sorted(int(each.is_failed.sum()) for each in sides)
                has_other_odds = high * (1 - low) > LEAST_RATIO["errors"] * low * (1 - high)
                is_large = has_other_odds or high - low > _MANY_FAILURES
                if measure == "errors" and high - low < _FEW_FAILURES:
                    is_large = is_large and is_clearly_more(more, fewer)
            case "latency":
                has_enough = min(each.is_ok.sum() for each in sides) >= FEWEST
                is_large = has_enough and high - low > math.log(LEAST_RATIO["latency"])
            case "wait":
                has_enough = min(map(len, sides)) >= FEWEST
                is_large = has_enough and (
                    high > LEAST_RATIO["latency"] * low or _tails_differ(pair)
                )
        return bool(is_clear and is_large)

    def _has_lost_work(self, pair: Pair) -> bool:
        """Return whether the run with the lower rate lost work, rather than having less load."""
        rates = pair.overall("rate")
        quieter = int(rates.after.item() < rates.before.item())
        has_more_faults = self._time_under_faults[quieter] > self._time_under_faults[1 - quieter]
        return has_more_faults or _falls_silent(pair)

    def _change(self, pair: Pair, measure: Measure) -> Change:
        """Return the finding for a measure, with its ratio and the confidence interval of that."""
        before, after, noise = (each.item() for each in pair.overall(measure))
        margins = self._critical_t * noise * np.array([-1, 0, 1])
        if measure == "latency":
            ratios = np.exp(after - before + margins)
            before, after = _median(pair.before), _median(pair.after)
        else:  # the lower value has the margins, so that swapping the runs inverts the ratios
            lower, higher = sorted([before, after])
            bases = np.maximum(lower - margins, 0)
            if not lower:  # a continuity correction of half an event
                bases[:2] += higher / _events(pair, measure) / 2
            with np.errstate(divide="ignore"):
                ratios = higher / bases if after > before else bases[::-1] / higher
        low, ratio, high = ratios.tolist()
        conditions = {} if pair.group is None else {pair.kind.group_noun: pair.group}
        label = (
            f"{pair.kind.group_noun} = {pair.group}" if conditions else f"all {pair.kind.plural}"
        )
        return Change(
            measure="begun" if measure == "rate" and self._has_lost_work(pair) else measure,
            slice=label,
            conditions=conditions,
            before=before,
            after=after,
            ratio=ratio,
            low=low,
            high=high,
            requests=len(pair.values(measure, pair.after)[0]),
            blocks=_blocks(pair, measure),
            noun=pair.kind.noun,
            in_model_time=self._in_model_time,
        )


def merged(
    of_runs: Sequence[Change], searched: Changes, *, is_diverted: bool = False
) -> tuple[Change, ...]:
    """Combine the findings on whole runs with those of the search by attributes, the worst first.

    The search is more specific, so its finding replaces one that says the same of all the main
    work. If the mix of routes changed, only the search can judge latency, because it compares each
    route with itself. But a mix that the system caused by diverting requests excuses no delay, and
    the rates of its routes are not those at which requests arrive.
    """
    has_other_mix = _has_other_mix(searched) and not is_diverted
    main_slice = f"all {searched.noun}s"
    has_stopped = any(each.measure == "begun" and each.slice == main_slice for each in of_runs)
    omits_rates = has_stopped or is_diverted
    exact = [each for each in searched.findings if not (omits_rates and each.measure == "rate")]
    findings = list(exact)
    for change in of_runs:
        may_be_due_to_mix = (
            has_other_mix
            and change.slice == main_slice
            and change.measure in {"latency", "wait", "rate"}
        )
        wider = [each for each in findings if each.conditions in ({}, change.conditions)]
        if not may_be_due_to_mix and not any(
            _already_covers(each, change) for each in (*exact, *wider)
        ):
            findings.append(change)
    return tuple(sorted(findings, key=lambda each: (not each.is_regression, -_size(each))))


def note_on_mix(of_runs: Sequence[Change], result: Changes) -> list[str]:
    """Return a note if the main work became slower or faster, but `merged` has no such finding."""
    delays = {"latency", "wait"}
    if not _has_other_mix(result) or any(each.measure in delays for each in result.findings):
        return []
    return [
        f"The other mix changed the durations of {each}"
        for each in of_runs
        if each.measure in delays and each.slice == f"all {result.noun}s"
    ][:1]


def _has_other_mix(searched: Changes) -> bool:
    return any(each.measure == "traffic" for each in searched.findings)


def _diverted_share(run: Recording) -> float:
    """Return how many calls a cache or a fallback answered for each request."""
    hits, fallbacks, requests = (
        run.counts.get(each.event_name, 0) for each in (cache.Hit, fallback.Used, request.Started)
    )
    return (hits + fallbacks) / max(requests, 1)


def _already_covers(finding: Change, change: Change) -> bool:
    """Return whether a finding says already what a further change would say."""
    if finding.noun != change.noun or finding.is_regression != change.is_regression:
        return False
    explains_wait = (
        finding.measure in {"latency", "tail", "unfinished"} and not finding._hides_in_median
    )
    return finding.measure == change.measure or (change.measure == "wait" and explains_wait)


def _size(change: Change) -> float:
    """Return a rough share of the work that a change concerns; a delay counts half as much."""
    if change.measure in {"errors", "unfinished"}:
        return abs(change.after - change.before)
    if change.measure in {"tail", "traffic"}:
        return abs(change.after - change.before) / 2
    return (1 - min(change.ratio, 1 / change.ratio)) / 2


def _events(pair: Pair, measure: Measure) -> int:
    """Return the number of pieces in both runs that add to a measure."""
    return sum(
        int(np.count_nonzero(pair.values(measure, each)[1])) for each in (pair.before, pair.after)
    )


def _time_under_faults(run: Recording) -> float:
    """Return the total duration of all faults, except those that only change the load."""
    begun, ended = (
        run.horizon[1]
        - run.frame(each, ["time", "kind"]).filter(pl.col("kind") != "load_step")["time"]
        for each in (fault.Injected, fault.Cleared)
    )
    return round(float(begun.sum()) - float(ended.sum()), 6)


def _falls_silent(pair: Pair) -> bool:
    """Return whether one run has a pause that is far too long, even for a lower rate."""
    fewer, more = sorted(
        zip((pair.before, pair.after), pair.horizons, strict=True), key=lambda side: len(side[0])
    )
    gaps, usual = (np.diff([start, *each.start, end]) for each, (start, end) in (fewer, more))
    if not len(fewer[0]):  # the model has no such work any more
        return False
    second, longest = np.sort(gaps)[-2:]
    return bool(longest > _SILENCE_FACTOR * max(usual.max(), second))


def _tails_differ(pair: Pair) -> bool:
    low, high = sorted(np.quantile(each.wait, 0.95) for each in (pair.before, pair.after))
    return bool(high > LEAST_RATIO["tail"] * low)


def _has_same_mix(whole: Pair, groups: Sequence[Pair]) -> bool:
    """Return whether each group has about the same share of the work in both runs."""
    moves = (
        len(each.after) / len(whole.after) - len(each.before) / len(whole.before) for each in groups
    )
    return all(abs(each) < LEAST_MOVE["traffic"] for each in moves)


def _median(pieces: Pieces) -> float:
    return float(np.median(pieces.wait[pieces.is_ok])) if pieces.is_ok.any() else math.nan


def _blocks(pair: Pair, measure: Measure) -> pl.DataFrame:
    """Return the measure over time, as `Change.blocks` describes it."""
    frames = []
    for side, pieces in enumerate((pair.before, pair.after)):
        edges = np.linspace(*pair.horizons[side], BLOCKS + 1)
        values = pair.within(measure, edges[:-1], edges[1:])[side]
        if measure == "latency":
            block = np.searchsorted(edges[1:-1], pieces.start, "right")
            values = np.array([_median(pieces[block == each]) for each in range(BLOCKS)])
        columns = {"side": NAMES[side], "block": side * BLOCKS + np.arange(BLOCKS), "slice": values}
        frames.append(
            pl.DataFrame(columns | {"others": math.nan, "time": (edges[:-1] + edges[1:]) / 2})
        )
    return pl.concat(frames).fill_nan(None)
