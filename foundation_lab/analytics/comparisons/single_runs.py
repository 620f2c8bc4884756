"""`lab.compare` for two single runs.

`effects` finds the changes that last throughout the runs. An incident such as a short outage or a
hang covers too few sections for that test, so `fault_effects` detects it instead, as it does
for `impact`. The search by attributes adds the routes or customers that changed, but does not
affect the verdict on whole streams.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import filterfalse
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.comparisons.changed_metrics import ChangeTable, move_of
from foundation_lab.analytics.comparisons.common_period import Covered, common_period
from foundation_lab.analytics.comparisons.criteria import Criteria
from foundation_lab.analytics.comparisons.effects import (
    LATENCIES,
    PART_OF,
    TestedChange,
    confidence_of_sections,
    effects_of,
    least_change,
)
from foundation_lab.analytics.comparisons.findings import (
    ChangeIndex,
    counted_by,
    finding_of,
    without_copies,
    without_repeats,
)
from foundation_lab.analytics.comparisons.panels import panels_of
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.replicates import Contrast, Values, share_above, values_of
from foundation_lab.analytics.comparisons.result import Change, Changes
from foundation_lab.analytics.comparisons.search import LEAST_MOVE
from foundation_lab.analytics.comparisons.settings import changed_settings, is_same_model, replay_of
from foundation_lab.analytics.comparisons.skipped_steps import skips_in_runs
from foundation_lab.analytics.comparisons.stream_table import StreamTable, slice_of
from foundation_lab.analytics.fault_effects.arrivals import rate_noise
from foundation_lab.analytics.fault_effects.comparison import (
    DELAYS,
    MOST_GROUPS,
    WHOLE_RUN,
    Pair,
    compare,
)
from foundation_lab.analytics.fault_effects.degradation import DEVIATIONS, TOLERANCE, is_due_to_mix
from foundation_lab.analytics.fault_effects.end_to_end import pair_end_to_end
from foundation_lab.analytics.fault_effects.episodes import Occurrence
from foundation_lab.analytics.fault_effects.ignored_failures import clearly_more, failed_calls
from foundation_lab.analytics.fault_effects.shifts import Shift, are_equal_until, shifts_of
from foundation_lab.analytics.stats.autocorrelation import BATCHES
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.streams.end_to_end import is_derived, leading_streams
from foundation_lab.analytics.streams.stream_names import is_attribute
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.prose import Note, code, prefixed
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.events import Events
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.frames.dataframes import backdrop_of
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.reprs import cautions_on_run
from foundation_lab.stream_metrics.backlog import SMALLEST_BACKLOG
from foundation_lab.stream_metrics.open_figures import nearest, went
from foundation_lab.telemetry.events import cache, fallback, request
from foundation_lab.units.formatting import plural
from foundation_lab.units.values import Formatter, OpenFigure

_USUAL_CONFIDENCE: Final = 0.95

_SILENCE_FACTOR: Final = 5
"""Work has stopped if none begins for this many times the longest pause of the other run."""

_MARGIN_OF_JOURNEYS: Final = 2
"""Between seeds, a change of journeys needs this many times the usual deviations. A client sees too
few of a shared queue's waves to show their noise, and each client is another try. With the usual
deviations, journeys raised 8 false alarms in 160 pairs of seeds, and their queues 2."""


class TwoRuns:
    """Compares all work of two simulations. If `by` names attributes, each part gets a row.

    Attributes:
        pairs: The result of the comparison.
        shifts: The changes of the measures that were asked for.
        runs: The runs.
        period: Their `common_period`.
    """

    def __init__(
        self,
        before: Events,
        after: Events,
        criteria: Criteria,
        setting: str = "",
        by: Sequence[str] = (),
    ) -> None:
        measures, confidence, thresholds = criteria
        self.runs, self._measures, self._setting = (before, after), measures, setting
        self.period = common_period(before, after)
        self._covered = [Covered(before, after, self.period), Covered(after, before, self.period)]
        self._ledgers = [run.ledger for run in self._covered]
        self._in_model_time = has_unknown_unit(before)
        self._strictness = _critical_t(confidence) / _critical_t(_USUAL_CONFIDENCE)
        self._own_faults = [
            _faults_only_of(run, other, self.period) for run, other in (self.runs, self.runs[::-1])
        ]
        self.pairs = compare(self._ledgers[0], self._ledgers[1], thresholds)
        self._has_seeds = before.facts.is_simulated and after.facts.is_simulated
        self._is_replay = self._has_seeds and before.facts.seed == after.facts.seed
        streams = [*streams_of(before), *streams_of(after)]
        end_to_end = pair_end_to_end(self._covered[0].derived, self._covered[1].derived, thresholds)
        self._table = StreamTable(self.pairs, end_to_end, streams, self._covered, setting)
        are_attributes = (any(is_attribute(run, name, streams) for run in self.runs) for name in by)
        self._is_split = bool(by) and all(are_attributes)
        if self._is_split:
            self._table.split_by(by)
        self._confidence = confidence_of_sections(confidence, is_replay=self._is_replay)
        self._effects = self._tested(self._table.pairs)
        self._measured: dict[tuple[Pair, object], Values] = {}
        shifts = self._shifts_of(self.pairs)
        self._end_to_end = [stream.pair for stream in end_to_end if stream.pair.differs]
        self._has_end_to_end = bool(end_to_end)
        margin = 1 if self._is_replay else _MARGIN_OF_JOURNEYS
        for pair in self._end_to_end:  # journeys start with their requests, at the same rate
            shifts += [one for one in self._shifts_of([pair], margin) if one.measure != "rate"]
        shifts += self._shifts_of_parts(margin)
        self._delays = [shift for shift in shifts if shift.measure in DELAYS]
        self.shifts = [shift for shift in shifts if PART_OF[shift.measure] in measures]

    def _tested(self, streams: Mapping[Contrast, Pair]) -> list[TestedChange]:
        effects = effects_of(list(streams), self._measures, self._confidence)
        return [effect for effect in effects if not _is_of_mix(effect, streams[effect.stream])]

    def _shifts_of(self, pairs: Sequence[Pair], margin: float = 1) -> list[Shift]:
        (removed, added), strictness = self._own_faults, margin * self._strictness
        found = shifts_of(pairs, removed, added, is_replay=self._is_replay, strictness=strictness)
        rounded = (
            shift._replace(period=shift.period and _rounded_outwards(*shift.period))
            for shift in found
        )
        return list(dict.fromkeys(filter(None, map(self._confirmed, rounded))))

    def _shifts_of_parts(self, margin: float) -> list[Shift]:
        """Return the incidents of each tenant, unless so many would have some by chance."""
        parts = [pair for pair in self._table.pairs.values() if pair.where]
        if len({pair.where for pair in parts}) > MOST_GROUPS:
            return []
        return [shift for pair in parts for shift in self._shifts_of([pair], margin)]

    def _confirmed(self, shift: Shift) -> Shift | None:
        """Return a shift if the final outcomes bear it out, whatever the unknown ones are.

        `analytics.fault_effects` sees the work as it stood at the end of the run, when a backlog's
        successes were still missing from the error rate, and its failures seemed to be stuck.
        """
        values, rose = self._values(shift.pair, shift.period), shift.is_harm
        if shift.measure in {"latency", "tail"}:
            is_open = any(isinstance(each, OpenFigure) for each in values["mean"])
            holds = not is_open or any(went(*values[name], up=rose) for name in LATENCIES)
            return shift if holds else None
        if shift.measure == "rate":
            return shift
        for measure in (
            (shift.measure, "errors") if shift.measure == "unfinished" else [shift.measure]
        ):
            before, after = least_change(values, measure)
            if math.isnan(before + after) or went(before, after, up=rose):
                return shift._replace(measure=measure)
        return None

    def _values(self, pair: Pair, period: tuple[float, float] | None) -> Values:
        """Return the metrics of a pair, with its share of outliers as `Pair` defines them."""
        if (pair, period) not in self._measured:
            before, after = ([run.work(pair)] for run in self._covered)
            periods = period and [period]
            (values,) = values_of(before, after, periods)
            whole = self._values(pair, None) if period else values
            outliers = share_above(pair.outlier_factor * np.fmin(*whole["p99"]))
            (tail,) = values_of(before, after, periods, [outliers])
            self._measured[pair, period] = values | tail
        return self._measured[pair, period]

    @property
    def is_partial(self) -> bool:
        """Whether the comparison ends where a run was cut short."""
        return math.isfinite(self.period[1])

    @property
    def has_total_loss(self) -> bool:
        """Whether none of the main work ended in one run, which leaves nothing to search."""
        main_work = [next(iter(each.items.values()), None) for each in self._ledgers]
        if any(each is not None and each.is_open.all() for each in main_work):
            return True
        first, second = (list(each.kinds)[:1] for each in self._ledgers)
        return first != second and is_same_model(*(run.facts for run in self.runs))

    def result(self, searched: Changes, *, by_stream: bool) -> Changes:
        """Return the changes of all work, with the slices that a search of the main kind found.

        If the clients chose another mix of routes, only the search can judge latency, because it
        compares each route with itself. But a mix that the system caused excuses no delay.
        """
        has_other_mix = _has_other_mix(searched) and not self._diverts(searched)
        slices = [
            change
            for change in searched.findings
            if has_other_mix
            or self._adds_to_streams(change, searched, by_stream=by_stream)
            or self._is_tail_of(change, self._delays)
            if not self._is_due_to_backlog(change)
        ]
        shifts, of_mix = [], []
        for shift in self.shifts:
            if not shift.is_of_faults and self._is_mix_of_streams(shift):
                continue  # the table has the figures of each stream
            is_main = shift.pair.group is None and shift.pair.kind.noun == searched.noun
            may_be_due_to_mix = has_other_mix and is_main and shift.measure in {*DELAYS, "rate"}
            if may_be_due_to_mix and not shift.is_of_faults:
                of_mix.append(shift)
            else:
                shifts.append(shift)
        has_other_routes = has_other_mix and any(
            change.measure == "traffic" and not self._is_stream(change) for change in slices
        )
        lasting = self._lasting_effects(searched.noun if has_other_routes else None)
        further = [
            finding_of(effect, in_model_time=self._in_model_time, is_tolerated=is_tolerated)
            for effect, is_tolerated in lasting
        ]
        of_parts = [self._change(shift) for shift in shifts if shift.pair.where]
        of_parts += further if self._is_split else []
        of_streams = self._findings(
            [one for one in shifts if not one.pair.where], by_stream=by_stream
        )
        findings = merged(list(of_streams), [*slices, *without_repeats(of_parts, slices)])

        notes = []
        if not any(change.measure in DELAYS for change in findings):
            delays = [self._change(shift) for shift in of_mix if shift.measure in DELAYS]
            notes += [f"The other mix changed the durations of {change}" for change in delays[:1]]
        findings += tuple(without_repeats(further, findings))
        overview = self._overview(shifts, lasting)
        can_be_compared = {"latency", "errors"} & {*searched.measures} or not findings
        ranked = sorted(findings, key=lambda one: (not one.is_regression, self._comes_last(one)))
        differs = any(pair.differs for pair in (*self.pairs, *self._end_to_end))
        overview = replace(overview, has_regression=any(one.is_regression for one in findings))
        is_worse = overview.has_regression or any(change.measure == "errors" for change in findings)
        if self._has_end_to_end and "errors" in self._measures and not is_worse:
            usual, failed = (failed_calls(run, *self.period) for run in self.runs)
            overview = replace(overview, ignored_failures=clearly_more(failed, usual))
        drawn = [change for change in slices if not self._repeats(change, shifts)]
        drawn = list(filterfalse(ChangeIndex(of_parts).covers, drawn))
        overview = replace(overview, slices=drawn)
        return replace(
            searched,
            findings=without_copies(ranked),
            undecided=(),
            measures=searched.measures if can_be_compared else tuple(self._measures),
            notes=(*notes, *searched.notes),
            replay=replay_of(*self.runs, differs=differs),
            _overview=replace(overview, panels=panels_of(overview, self._table.course)),
        )

    def _is_due_to_backlog(self, change: Change) -> bool:
        """Return whether a slice's error rate moved no further than a backlog explains.

        The search sees only the requests that ended in the run, and failures may end sooner.
        """
        if change.measure != "errors" or not self.pairs:
            return False
        if max(run.is_cut_off.sum() for run in self.pairs[0].runs) < SMALLEST_BACKLOG:
            return False
        known = [1 - run.is_cut_off.mean() for run in self.pairs[0].runs]
        sides = sorted(zip((change.before, change.after), known, strict=True))
        low, high = (rate * share for rate, share in sides)
        return bool(high < (1 + TOLERANCE) * low)

    def _comes_last(self, change: Change) -> bool:
        """Return whether a finding is about an end-to-end, new or vanished stream."""
        one_sided = (pair for pair in self.pairs if pair.group and not pair.shares_streams)
        if change.measure == "rate":
            return any(slice_of(pair)[0] == change.slice for pair in one_sided)
        return any(pair.kind.noun == change.noun for pair in self._end_to_end)

    def _lasting_effects(self, remixed: str | None) -> list[tuple[TestedChange, bool]]:
        """Return each significant effect and whether it is tolerated; those that are come last.

        Neither the latency of the `remixed` kind of work, whose clients chose other routes, nor the
        effect of added faults is judged here: the search and the rule of `impact` do that.
        """
        onset = min((fault.start for faults in self._own_faults for fault in faults), default=0)
        is_of_faults = (
            self._is_replay
            and onset > 0
            and are_equal_until([*self.pairs, *self._end_to_end], onset)
        )

        def is_tolerated(effect: TestedChange) -> bool:
            return (
                not effect.exceeds_tolerance
                or (effect.stream.noun == remixed and effect.metric in LATENCIES)
                or (is_of_faults and bool(self._own_faults[effect.rose]))
            )

        found = [effect for effect in self._effects if effect.outcome is Conclusion.FOUND]
        return [(effect, is_tolerated(effect)) for effect in sorted(found, key=is_tolerated)]

    def _overview(
        self, shifts: Sequence[Shift], lasting: Sequence[tuple[TestedChange, bool]]
    ) -> ChangeTable:
        rows = self._table.rows
        moves = [
            replace(move, is_lost_work=self._has_lost_work(shift))
            for shift in shifts
            if shift.pair.group is not None or shift.pair.where or len(_alike(shifts, shift)) == 1
            for move in self._table.moves(shift)
        ]
        moves += [replace(move_of(effect, rows), is_tolerated=flag) for effect, flag in lasting]
        # A change of the whole run needs no further row for one of its periods.
        overall = {move.gist for move in moves if not (move.row.period or move.is_tolerated)}
        moves = [move for move in moves if not (move.row.period and move.gist in overall)]
        write = Formatter(self.runs[1].clock, self._in_model_time)
        declared = {stream.name for run in self.runs for stream in leading_streams(run)}
        first, second = (run.facts.seed for run in self.runs)
        seeds = f"seed {first}" if self._is_replay else f"seeds {first} and {second}"
        skips = skips_in_runs(*self.runs, self._setting) if moves else []
        return replace(
            ChangeTable.of(rows, self._effects, moves, write, declared, skips=skips),
            edits=changed_settings(*self.runs) if self._is_replay and not self._setting else "",
            scope=", ".join(filter(None, [seeds * self._has_seeds, self._span(write)])),
            backdrops=tuple(filter(None, map(backdrop_of, self.runs))),
            run_cautions=self._run_cautions(),
        )

    def _span(self, write: Formatter) -> str:
        """Return the period that was compared, unless it is all of both runs."""
        if self.is_partial:
            return f"only {write.span(*self.period)}, which both runs cover"
        has_warm_up = self.period[0] > self.runs[0].horizon[0]
        return f"from {write.time(self.period[0])}" if has_warm_up else ""

    def _run_cautions(self) -> tuple[str, ...]:
        """Return the cautions of both runs, naming the side if only one has a caution."""
        before, after = sides = [
            (*cautions_on_run(run.facts), *cautions_on_failures(run)) for run in self.runs
        ]
        names = ("baseline", code(self._setting)) if self._setting else NAMES
        named = (
            text if text in before and text in after else prefixed(f"{name}: ", text)
            for name, texts in zip(names, sides, strict=True)
            for text in texts
        )
        return (*dict.fromkeys(named), *self._on_lengths())

    def _on_lengths(self) -> list[str]:
        """Warn of unequal lengths: a 10 s outage is 20 % of a 50 s run, but 10 % of a 100 s run."""
        before, after = self.runs
        is_as_long = self.is_partial or before.horizon == after.horizon
        if is_as_long or not all(len(fault_spans(run)) for run in self.runs):
            return []
        statement = "the runs differ in length, so faults may cover different fractions of them"
        return [Note(statement, "run both with the same `until`")]

    def _adds_to_streams(self, change: Change, searched: Changes, *, by_stream: bool) -> bool:
        """Return whether a finding of the search is about other work than a kind or a stream."""
        if change.measure == "traffic":
            return True
        if not change.conditions:  # "the other requests" need the slices that they leave out
            return change.measure != "rate" and any(
                other.conditions and self._adds_to_streams(other, searched, by_stream=by_stream)
                for other in searched.findings
                if other.measure == change.measure
            )
        return not (by_stream and self._is_stream(change))

    def _is_stream(self, change: Change) -> bool:
        """Return whether a finding of the search is about exactly one client, queue or protocol."""
        streams = {
            f"{pair.kind.group} = {pair.group}"
            for pair in self.pairs
            if pair.kind.noun == change.noun and pair.group is not None
        }
        return not streams.isdisjoint([change.slice, *change.same_as])

    def _is_tail_of(self, change: Change, shifts: Sequence[Shift]) -> bool:
        """Return whether a finding of the search is the tail of a delay that the rule has found.

        Such a finding is kept, so that its figures mean the same as for real telemetry.
        """
        is_whole = change.slice == f"all {plural(change.noun)}" or self._is_stream(change)
        return (
            change.measure == "tail"
            and is_whole
            and any(
                shift.measure in DELAYS
                and (shift.pair.kind.noun, shift.is_harm) == (change.noun, change.is_regression)
                for shift in shifts
            )
        )

    def _repeats(self, change: Change, shifts: Sequence[Shift]) -> bool:
        """Return whether the statements on streams say already what the search has found."""
        own = [shift for shift in shifts if shift.pair.kind.noun == change.noun]
        if change.measure == "traffic":  # the table has the throughput of each stream
            return bool(own) and self._is_stream(change)
        if self._is_tail_of(change, shifts):
            return True
        is_of_all = change.slice == f"all {plural(change.noun)}"
        return is_of_all and any(
            PART_OF[shift.measure] == change.measure and shift.is_harm == change.is_regression
            for shift in own
        )

    def _groups_of(self, whole: Pair) -> list[Pair]:
        return [pair for pair in self.pairs if pair.kind == whole.kind and pair.group is not None]

    def _is_mix_of_streams(self, shift: Shift) -> bool:
        """Return whether a total may have changed only with the mix of fast and slow streams."""
        is_pooled = shift.pair.group is None and not shift.pair.where
        if not is_pooled or shift.measure in {"rate", "unfinished"}:
            return False
        groups = self._groups_of(shift.pair)
        if shift.measure == "errors" and any(one.is_new and shift.shows_in(one) for one in groups):
            return False  # a new stream has no error rate to compare with, but its failures count
        groups = [group for group in groups if group.shares_streams]
        if groups and not any(map(shift.shows_in, groups)):  # a few long jobs can move a mean
            return True
        changed = sum(other.pair in groups for other in _alike(self.shifts, shift))
        return changed < len(groups) and not _has_same_mix(shift.pair, groups)

    def _findings(self, shifts: Sequence[Shift], *, by_stream: bool) -> Iterator[Change]:
        """Yield the changes of each kind of work, or else those of its clients or queues."""
        order = list(PART_OF)
        for shift in sorted(shifts, key=lambda shift: order.index(shift.measure)):
            has_total = any(other.pair.group is None for other in _alike(shifts, shift))
            is_wanted = by_stream or is_derived(shift.pair.kind)
            if shift.pair.group is None or (is_wanted and not has_total):
                yield self._change(shift)

    def _diverts(self, searched: Changes) -> bool:
        """Return whether the system, and not its clients, has changed the mix of routes."""
        shares = [each for each in searched.findings if each.measure == "traffic"]
        has_other_faults = any(map(_breaks_something, self._own_faults))
        if has_other_faults and any(0 in {each.before, each.after} for each in shares):
            return True
        before, after = map(_diverted_share, self.runs)
        return bool(shares) and abs(after - before) >= LEAST_MOVE["traffic"]

    def _has_lost_work(self, shift: Shift) -> bool:
        """Return whether a run has a lower rate because it lost work, and not less load."""
        if shift.measure != "rate":
            return False
        own, other = self._own_faults[shift.is_harm], self._own_faults[not shift.is_harm]
        has_more_faults = _breaks_something(own) and not _breaks_something(other)
        return has_more_faults or _falls_silent(shift.pair)

    def _change(self, shift: Shift) -> Change:
        """Return the finding for a shift, with its ratio and the confidence interval of that."""
        pair, measure = shift.pair, shift.measure
        start, end = shift.period or (-math.inf, math.inf)
        found = pair.within(measure, np.array([start]), np.array([end]))
        noise = np.where(np.isnan(found.noise), pair.overall(measure).noise, found.noise).item()
        if measure == "rate" and not found.is_clear(DEVIATIONS).item():
            noise = min(noise, rate_noise(pair if shift.is_harm else pair.swapped, start, end))
        margins = self._strictness * DEVIATIONS * np.nan_to_num(noise) * np.array([-1, 0, 1])
        metric = "p50" if measure == "latency" else measure
        values, whole = self._values(pair, shift.period), self._values(pair, None)
        shown = values[metric]
        if measure == "latency":  # the tested levels are means of logarithms
            levels = np.where(np.isnan(found), np.nan_to_num(pair.overall(measure)), found)
            ratios = np.exp((levels[1] - levels[0]).item() + margins)
        else:  # the lower value has the margins, so that swapping the runs inverts the ratios
            old, new = map(_or_usual, shown, whole[metric])
            shown = old, new
            before, after = nearest(*shown)
            lower, higher = sorted([before, after])
            bases = np.maximum(lower - margins, 0)
            if not lower:  # a continuity correction of half an event
                events = counted_by(metric, values, is_later=after > before)
                if measure not in {"wait", "rate"}:
                    events = round(events * higher)
                bases[:2] += higher / max(events, 1) / 2
            with np.errstate(divide="ignore", invalid="ignore"):
                ratios = higher / bases if after > before else bases[::-1] / higher
        low, ratio, high = ratios.tolist()
        label, conditions = slice_of(pair)
        return Change(
            measure="begun" if self._has_lost_work(shift) else measure,
            slice=label,
            conditions=conditions,
            before=shown[0],
            after=shown[1],
            ratio=ratio,
            low=low,
            high=high,
            requests=counted_by(metric, values),
            noun=pair.kind.noun,
            in_model_time=self._in_model_time,
            period=shift.period,
        )


def merged(of_streams: Sequence[Change], slices: Sequence[Change]) -> tuple[Change, ...]:
    """Combine the findings on whole streams with those of the search, the worst first.

    A slice is more specific, so it replaces a finding that says the same of all the main work.
    """
    findings = list(slices)
    for change in of_streams:
        wider = [each for each in findings if each.conditions in ({}, change.conditions)]
        if not any(_already_covers(each, change) for each in (*slices, *wider)):
            findings.append(change)
    return tuple(sorted(findings, key=lambda each: (not each.is_regression, -_size(each))))


def _is_of_mix(effect: TestedChange, pair: Pair) -> bool:
    """Return whether the latency of pooled streams changed only with their mix."""
    if effect.metric not in LATENCIES:
        return False
    return bool(is_due_to_mix(pair if effect.rose else pair.swapped, "wait", *WHOLE_RUN).item())


def _alike(shifts: Sequence[Shift], shift: Shift) -> list[Shift]:
    """Return the shifts of the same kind of work, measure and direction as one of them."""
    key = shift.pair.kind, shift.measure, shift.is_harm
    return [other for other in shifts if (other.pair.kind, other.measure, other.is_harm) == key]


def _critical_t(confidence: float) -> float:
    from scipy import special  # noqa: PLC0415  (heavy)

    return -float(special.stdtrit(BATCHES - 1, (1 - confidence) / 2))


def _faults_only_of(run: Events, other: Events, period: tuple[float, float]) -> list[Occurrence]:
    """Return a run's faults that start in a period, unless the other run has them as long."""
    own, others = fault_spans(run), fault_spans(other)
    same_time = pl.min_horizontal("end", run.horizon[1], other.horizon[1], period[1])
    keys = ["kind", "service", "start", "parameters"]
    ends = others.group_by(keys).agg(other_end=pl.col("end").max())
    joined = own.join(ends, on=keys, how="left", maintain_order="left", nulls_equal=True)
    extra = joined.filter(
        (same_time > pl.col("other_end")).fill_null(value=True),
        pl.col("start") <= other.horizon[1],
        pl.col("start").is_between(*period),
    ).with_columns(
        pl.col("end").clip(upper_bound=period[1]), pl.col("open") | (pl.col("end") > period[1])
    )
    columns = "plan", "kind", "service", "start", "end", "open"
    return [Occurrence(*row) for row in extra.select(columns).iter_rows()]


def _breaks_something(faults: Sequence[Occurrence]) -> bool:
    return any(fault.kind != "load_step" for fault in faults)


def _rounded_outwards(start: float, end: float) -> tuple[float, float]:
    """Return a period whose ends are round, so that a sentence can state them exactly."""
    decimals = 1 - math.floor(math.log10(end - start)) if end > start else 0
    scale = 10.0 ** max(decimals, 0)
    return math.floor(round(start * scale, 6)) / scale, math.ceil(round(end * scale, 6)) / scale


def _has_other_mix(searched: Changes) -> bool:
    return any(each.measure == "traffic" for each in searched.findings)


def _diverted_share(run: Events) -> float:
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
    explains_tail = finding.measure == "latency"
    explains = {"wait": explains_wait, "tail": explains_tail}.get(change.measure, False)
    return finding.measure == change.measure or explains


def _size(change: Change) -> float:
    """Return a rough share of the work that a change concerns; a delay counts half as much."""
    if change.measure in {"errors", "unfinished"}:
        return abs(change.after - change.before)
    if change.measure in {"tail", "traffic"}:
        return abs(change.after - change.before) / 2
    return (1 - min(change.ratio, 1 / change.ratio)) / 2


def _or_usual(value: float, usual: float) -> float:
    """Where a run has no such work in a period, its usual value stands in, as in the rule."""
    if not math.isnan(value):
        return value
    return 0.0 if math.isnan(usual) else usual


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


def _has_same_mix(whole: Pair, groups: Sequence[Pair]) -> bool:
    """Return whether each group has about the same share of the work in both runs."""
    if not (len(whole.before) and len(whole.after)):
        return True
    moves = (
        len(each.after) / len(whole.after) - len(each.before) / len(whole.before) for each in groups
    )
    return all(abs(each) < LEAST_MOVE["traffic"] for each in moves)
