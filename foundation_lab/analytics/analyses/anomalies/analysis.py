"""`lab.anomalies`, which finds the intervals in which a metric departed from its baseline."""

from __future__ import annotations

import math
from functools import partial
from itertools import groupby
from statistics import fmean
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.anomalies import wording
from foundation_lab.analytics.analyses.anomalies.findings import (
    ERROR_RATE,
    RISE,
    THROUGHPUT,
    Anomaly,
    Findings,
    Interval,
    mean_of,
)
from foundation_lab.analytics.analyses.anomalies.profiles import aligned, middles
from foundation_lab.analytics.analyses.anomalies.replicates import across_seeds
from foundation_lab.analytics.analyses.anomalies.series_anomalies import (
    is_low_normal,
    search_series,
)
from foundation_lab.analytics.analyses.anomalies.silences import silences_of
from foundation_lab.analytics.analyses.anomalies.stream_anomalies import (
    blocks_for,
    calls_of,
    search_work,
)
from foundation_lab.analytics.analyses.anomalies.unusual_periods import Calls
from foundation_lab.analytics.stats.decision import Conclusion, is_large_change_of_share
from foundation_lab.analytics.stats.excursions import FEWEST_AFFECTED, LASTING
from foundation_lab.analytics.streams.significance import is_far_less_work, mean_effect
from foundation_lab.analytics.toolkit import (
    COUNT,
    ROW_UNIT,
    SECONDS,
    TEXT,
    TIME,
    Analysis,
    Curve,
    Row,
    Survey,
    Variant,
)
from foundation_lab.documents.cells import Worded
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.frame_logs import is_simulated
from foundation_lab.recording.source_model import obstacle_to_other_seeds
from foundation_lab.recording.work.kinds import DURATIONS
from foundation_lab.stream_metrics.metrics import KEY_TAILS, UNITS

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit import Label, Leftover, Source, Subject

_COLUMNS: Final = {
    "metric": TEXT,
    "start": TIME,
    "end": TIME,
    "baseline": ROW_UNIT,
    "value": ROW_UNIT,
    "count": COUNT,
    "outcome": TEXT,
}

_CONFIDENCE: Final = 0.95
_NOTABLE_DRIFT: Final = math.log(1.5)
_SMALL_STREAM: Final = 2_000
_MOST_PANELS: Final = 12

_REGULAR: Final = 0.15
"""Anomalies count as periodic if most gaps between them are within this fraction of the median."""


class RunAnomalies(NamedTuple):
    """The findings for each subject, and for `pools` of all subjects with the same kind of work.

    Pooling reveals incidents that are spread too thinly across many small streams. `seeds` is
    the number of runs that decided the findings, and `can_rerun` is whether `seeds=` would work.
    `is_log` is whether silences were sought; the pauses of a simulated load are part of its model.
    """

    subjects: dict[Label, Findings]
    pools: dict[Label, Findings]
    can_rerun: bool = False
    seeds: int = 1
    is_log: bool = False


class Tested(NamedTuple):
    """One subject of one variant, with its findings in each seed."""

    variant: Variant[RunAnomalies]
    label: Label
    seeds: Sequence[Findings]

    @property
    def error_rate(self) -> float:
        """The error rate outside anomalies."""
        return mean_of([seed.baseline for seed in self.seeds], ERROR_RATE)

    @property
    def stuck(self) -> int:
        """The number of stuck work items outside anomalies."""
        return int(sum(seed.baseline.stuck for seed in self.seeds))

    @property
    def drift(self) -> float:
        """The mean of `Findings.drift` across seeds."""
        return fmean(seed.drift for seed in self.seeds)

    @property
    def has_backlog(self) -> bool:
        """Whether the subject, or the stream that it is a group of, has a growing backlog."""
        return any(
            work.is_growing and self.label.key[: len(label.key)] == label.key
            for label, work in self.variant.unfinished.items()
        )

    @property
    def summary(self) -> RunAnomalies:
        """The summary of the variant's first run."""
        return self.variant.replicates[0]

    def unit_of(self, metric: str) -> str:
        """Return the unit of one of the subject's metrics."""
        return UNITS[metric] if metric in {ERROR_RATE, THROUGHPUT} else self.label.unit


class SubjectAnomaly(NamedTuple):
    """An anomaly and its subject."""

    subject: Tested
    anomaly: Anomaly


class PooledFindings(NamedTuple):
    """The combined findings of a survey.

    Attributes:
        subjects: Every subject that was examined.
        entries: Significant anomalies followed by undecided ones, largest first.
        dismissed: Large changes that ordinary queueing can explain, or that too few seeds show.
        failing: Subjects with a high error rate outside anomalies, highest first.
        stuck: Subjects with stuck work outside anomalies.
        drifting: Subjects that have no anomalies but change gradually.
        untested: Subjects with too little data to test.
        has_data: Whether anything could be tested.
        backlogs: The streams with a growing backlog.
        is_drift_confirmed: Whether `lab.trends` is known to agree on the `drifting` subjects.
        is_sweep: Whether the runs come from a sweep.
    """

    subjects: Sequence[Tested]
    entries: Sequence[SubjectAnomaly]
    dismissed: Sequence[SubjectAnomaly]
    failing: Sequence[Tested]
    stuck: Sequence[Tested]
    drifting: Sequence[Tested]
    untested: Sequence[Tested]
    has_data: bool
    backlogs: Sequence[Leftover] = ()
    is_drift_confirmed: bool = False
    is_sweep: bool = False

    @property
    def main(self) -> SubjectAnomaly | None:
        """The anomaly for the headline: usually the first row, or else an undecided backlog."""
        if self.entries:
            return _leading(self.entries)
        backlogs = [each for each in self.dismissed if each.anomaly.outcome is Conclusion.UNDECIDED]
        return next(iter(backlogs), None)

    @property
    def overloads(self) -> list[Leftover]:
        """The growing backlogs of a sweep, unless they consist of stuck work."""
        return [one for one in self.backlogs if self.is_sweep and not one.work.is_mostly_stuck]

    @property
    def is_only_overload(self) -> bool:
        """Whether the `overloads` leave no other anomaly for the headline.

        The test across seeds removes gradual change, so it sees only scraps of an overload.
        """
        if not self.overloads or self.main is None:
            return bool(self.overloads)
        subject, anomaly = self.main
        is_scrap = anomaly.outcome is not Conclusion.FOUND or math.isnan(anomaly.start)
        return is_scrap and anomaly.kind == RISE and subject.has_backlog

    @property
    def outcome(self) -> Conclusion:
        """The outcome of the whole result."""
        if self.main:
            return self.main.anomaly.outcome
        return Conclusion.of(is_significant=False, is_large=bool(self.stuck) or not self.has_data)

    @property
    def with_pools(self) -> list[Tested]:
        """The subjects, followed by the pools that have an anomaly."""
        every = (*self.subjects, *(entry.subject for entry in self.entries))
        return list({(own.variant, own.label): own for own in every}.values())

    @property
    def recurrence(self) -> tuple[int, float | None]:
        """How often the main anomaly occurs in total, and its period if it recurs regularly."""
        subject, first = _leading(self.entries)
        starts = [
            each.start
            for own, each in self.entries
            if own is subject and (each.kind, each.outcome) == (first.kind, first.outcome)
            if not math.isnan(each.start)
        ]
        gaps = np.diff(sorted(starts))
        if len(gaps) <= 1:
            return len(starts), None
        gap = float(np.median(gaps))
        return len(starts), gap if np.quantile(np.abs(gaps - gap), 0.75) <= _REGULAR * gap else None


def examine(source: Source, only: str | None = None) -> RunAnomalies:
    """Search each subject in one run for anomalies, or `only` one, but just as strictly."""
    source.require_times()
    horizon, backdrop, count = source.scope.period, source.scope.backdrop, len(source.subjects)
    is_log = any(each.label.noun for each in source.subjects) and not is_simulated(source.data)
    # A connection is dated by its end, so it is no sign that anything still arrives.
    timed = [subject for subject in source.subjects if not subject.label.is_untimed]
    every = _arrivals(timed) if is_log and timed else None

    def silent(group: Sequence[Subject]) -> list[Interval]:
        if every is None or group[0].label.is_untimed:
            return []
        return silences_of(_arrivals(group), every, horizon)

    found: dict[Label, Findings] = {}
    pools: dict[Label, list[tuple[Subject, Calls]]] = {}
    for route, subject in enumerate(source.subjects):
        label = subject.label
        if only not in {None, label.name}:
            continue
        if not label.noun or not (
            label.quantity in DURATIONS or is_low_normal(label.quantity, label.unit)
        ):
            found[label] = search_series(
                subject.work,
                horizon,
                count,
                only_rises=is_low_normal(label.quantity or label.name, label.unit),
                are_events=bool(label.noun or source.query.series),
            )
            continue
        has_ends = label.unit == SECONDS or source.scope.write.in_model_time
        calls = calls_of(subject.work, route, has_ends=has_ends)
        whole = source.replicate_with([subject])
        silences = silent([subject])
        found[label] = search_work(
            calls,
            horizon,
            count,
            blocks_for(count),
            backdrop=backdrop,
            whole=whole,
            silences=silences,
        )
        if source.scope.keys == ("stream",):
            pool = label._replace(key=(wording.pool_name(label.noun),))
            pools.setdefault(pool, []).append((subject, calls))
    pooled = {}
    for label, members in pools.items():
        subjects, parts = zip(*members, strict=True)
        if sum(len(part) < _SMALL_STREAM for part in parts) > 1:
            calls, whole = Calls.joined(parts), source.replicate_with(subjects)
            silences = silent(subjects)
            pooled[label] = search_work(
                calls, horizon, count, backdrop=backdrop, whole=whole, silences=silences
            )
    seed = source.scope.seed
    can_rerun = isinstance(source.data, Events) and not obstacle_to_other_seeds(source.data)
    found = {label: own._replace(seed=seed) for label, own in found.items()}
    return RunAnomalies(found, pooled, can_rerun, is_log=is_log)


def conclude(
    survey: Survey[RunAnomalies], with_trend: Callable[[Sequence[Tested]], list[Tested]]
) -> Analysis:
    """Return a row for each anomaly, largest first.

    `with_trend` selects the drifting subjects for which `lab.trends` agrees.
    """
    verdict = judge(survey)
    verdict = verdict._replace(drifting=with_trend(verdict.drifting), is_drift_confirmed=True)
    return survey.result(
        "anomalies",
        wording.headline(verdict),
        _COLUMNS | ({"seeds": COUNT} if survey.is_sweep else {}),
        [_row(*entry) for entry in verdict.entries],
        outcome=verdict.outcome,
        footer=wording.footer(verdict),
        findings=wording.referrals(verdict),
        cautions=wording.cautions(verdict),
        curves=_curves(verdict),
    )


def judge(survey: Survey[RunAnomalies]) -> PooledFindings:
    """Combine the seeds of each subject, and rank the anomalies."""
    subjects = [Tested(*each) for each in survey.by_subject(lambda run: run.subjects)]
    pools = [Tested(*each) for each in survey.by_subject(lambda run: run.pools)]
    of_subjects, of_pools = (
        [
            SubjectAnomaly(own, each)
            for own in group
            for each in across_seeds(own.seeds, len(subjects))
        ]
        for group in (subjects, pools)
    )
    entries = [*(each for each in of_pools if _adds_to(of_subjects, *each)), *of_subjects]
    entries = _ranked(entries)
    shown = [each for each in entries if _has_row(each)]
    dismissed = [each for each in entries if not _has_row(each)]
    failing = [
        own
        for own in subjects
        if is_large_change_of_share(0.0, own.error_rate)
        and sum(seed.baseline.failed for seed in own.seeds) >= FEWEST_AFFECTED
    ]
    drifting = [own for own in subjects if abs(own.drift) >= _NOTABLE_DRIFT]
    return PooledFindings(
        subjects,
        shown,
        dismissed=[each for each in dismissed if each.anomaly.is_large],
        failing=sorted(failing, key=lambda own: -own.error_rate),
        stuck=[own for own in subjects if own.stuck],
        drifting=[own for own in drifting if not any(each.subject is own for each in shown)],
        untested=[own for own in subjects if not any(seed.is_testable for seed in own.seeds)],
        has_data=any(seed.is_testable for own in (*subjects, *pools) for seed in own.seeds),
        backlogs=[one for one in survey.leftovers if one.work.is_growing],
        is_sweep=survey.is_sweep,
    )


def curve_of(subject: Tested, metric: str) -> Curve:
    """Return a metric over time. For several seeds, return the mean and confidence interval."""
    timelines = [seed.timeline for seed in subject.seeds]
    edges, seeds = aligned([(own.edges, own.metrics[metric]) for own in timelines])
    values, band = seeds[0], None
    if len(seeds) > 1:
        values, low, high = np.array(
            [mean_effect(own, _CONFIDENCE)[:3] for own in seeds.T], float
        ).T
        low = low if np.any(seeds < 0) else low.clip(0)
        band = low, high.clip(max=1) if metric == ERROR_RATE else high
    panel = wording.subject_metric(subject.label, metric)
    curve = Curve(
        panel, subject.variant.name, subject.unit_of(metric), middles(edges), values, band
    )
    return curve._replace(subject=subject.label.name)


def _arrivals(subjects: Sequence[Subject]) -> Numbers:
    """Return all starts in order. Those outside the selected period also show what is usual."""
    return np.sort(np.concatenate([each.all_work.start for each in subjects]))


def _has_row(entry: SubjectAnomaly) -> bool:
    """Return whether to list an anomaly. A healthy queue's chance delays leave its table empty."""
    subject, anomaly = entry
    is_one_run = len(subject.seeds) == subject.summary.seeds == 1
    if is_one_run and anomaly.kind == RISE and anomaly.may_be_backlog:
        return anomaly.outcome is Conclusion.FOUND
    return anomaly.outcome is not Conclusion.NOT_FOUND


def _ranked(entries: Sequence[SubjectAnomaly]) -> list[SubjectAnomaly]:
    """Sort by outcome and then by size, but move blips behind the main anomaly."""
    by_size = sorted(entries, key=lambda each: (_tier(each), -each.anomaly.size))
    ranked = []
    for _, group in groupby(by_size, _tier):
        tier = list(group)
        main = max((each.anomaly for each in tier), key=_weight)
        place = next(place for place, each in enumerate(tier, 1) if each.anomaly is main)
        tier = [*sorted(tier[:place], key=partial(_is_blip, beside=main)), *tier[place:]]
        ranked += _with_overload_first(tier)
    return ranked


def _with_overload_first(entries: list[SubjectAnomaly]) -> list[SubjectAnomaly]:
    """Put the period with far more failures first, if the first row is part of the same overload.

    A separate outage keeps its row, as programs read rows by position.
    """
    subject, first = entries[0]
    if first.kind != ERROR_RATE:
        return entries
    most = _with_most_failures(entries)
    if not all(seed.timeline.is_one_overload(first, most.anomaly) for seed in subject.seeds):
        return entries
    return [most, *(each for each in entries if each is not most)]


def _leading(entries: Sequence[SubjectAnomaly]) -> SubjectAnomaly:
    """Return the anomaly for the headline, which need not have the first row."""
    tier = [each for each in entries if _tier(each) == _tier(entries[0])]
    is_of_errors = tier[0].anomaly.kind == ERROR_RATE
    return _with_most_failures(tier) if is_of_errors else _past_cold_start(tier)


def _with_most_failures(entries: Sequence[SubjectAnomaly]) -> SubjectAnomaly:
    """Return the first anomaly, unless another of its stream has far more failures.

    An overload's error rate is highest for a few seconds of it, but 63 % of 113 requests must not
    hide 48 % of 860.
    """
    subject = entries[0].subject
    own = [each for each in entries if each.subject is subject and each.anomaly.kind == ERROR_RATE]
    most = max(0, *(each.anomaly.extra_failures for each in own))
    rivals = (each for each in own if not is_far_less_work(each.anomaly.extra_failures, most))
    return next(rivals, entries[0])


def _tier(entry: SubjectAnomaly) -> tuple[int, bool]:
    subject, anomaly = entry
    return list(Conclusion).index(anomaly.outcome), not subject.variant.scope.leads(subject.label)


def _weight(anomaly: Anomaly) -> float:
    """Weight a large anomaly's size by the square root of its duration, as the search does.

    A tenfold latency for 100 s (2.3 * 10) outweighs a twentyfold one for 4 s (3.0 * 2).
    """
    duration = anomaly.end - anomaly.start
    return anomaly.size * math.sqrt(duration) if anomaly.is_large and duration > 0 else 0.0


def _past_cold_start(entries: Sequence[SubjectAnomaly]) -> SubjectAnomaly:
    """Return the first anomaly, unless it is a cold start and a large one lasts longer."""
    first = entries[0]
    length = first.anomaly.end - first.anomaly.start
    incidents = (
        each
        for each in entries
        if each.anomaly.is_large and not _is_cold_start(each)
        if each.anomaly.end - each.anomaly.start > length
    )
    return next(incidents, first) if _is_cold_start(first) else first


def _is_cold_start(entry: SubjectAnomaly) -> bool:
    """Return whether latency is briefly high as the run begins, as with an empty cache.

    A miss may take a hundred times as long as a hit, so by size this would outrank any incident.
    """
    subject, anomaly = entry
    edges = subject.seeds[0].profile.edges
    is_opening = anomaly.start < edges[1] and anomaly.end - edges[0] < LASTING * np.ptp(edges)
    return bool(is_opening) and anomaly.kind == RISE and not anomaly.is_of_series


def _is_blip(entry: SubjectAnomaly, beside: Anomaly) -> bool:
    anomaly = entry.anomaly
    is_brief = anomaly.end - anomaly.start < LASTING * (beside.end - beside.start)
    # Errors during the main anomaly belong to the same incident, and keep their rank by size.
    is_during = beside.start < anomaly.end and anomaly.start < beside.end
    return is_brief and not anomaly.is_of_series and not (is_during and anomaly.kind == ERROR_RATE)


def _adds_to(entries: Sequence[SubjectAnomaly], pool: Tested, anomaly: Anomaly) -> bool:
    """Return whether a pool's anomaly is significant and mostly missed by its single streams."""
    known = [
        each
        for own, each in entries
        if (own.variant, own.label.noun) == (pool.variant, pool.label.noun)
        if each.outcome is Conclusion.FOUND and each.overlaps(anomaly)
    ]
    is_wider = anomaly.kind == ERROR_RATE and anomaly.extra_failures > 2 * sum(
        each.extra_failures for each in known
    )
    return anomaly.outcome is Conclusion.FOUND and (is_wider or not known)


def _row(subject: Tested, anomaly: Anomaly) -> Row:
    baseline, value = anomaly.levels
    values = {
        "metric": anomaly.metric if subject.label.noun else "value",
        "start": anomaly.start,
        "end": anomaly.end,
        "baseline": baseline,
        "value": value,
        "count": sum(seed.count for seed in anomaly.inside),
        "outcome": anomaly.outcome.value,
        "seeds": len(anomaly.inside),
    }
    label = subject.label
    if anomaly.is_silence:  # its throughput is only that of a stray request or two
        values["value"] = Worded(value, "silent")
        if wording.is_unnamed(label):
            label = label._replace(key=(wording.pool_name(label.noun),))
    return Row(subject.variant, label, values, subject.unit_of(anomaly.metric))


def _curves(verdict: PooledFindings) -> list[Curve]:
    """Return each variant's curves for the changed metrics, or the main ones if none changed."""
    panels = [(own.label, each.metric) for own, each in verdict.entries]
    panels += [(own.label, ERROR_RATE) for own in (*verdict.failing, *verdict.stuck)]
    if not verdict.entries:
        labels = [own.label for own in (*verdict.drifting, *verdict.subjects)]
        panels += [(label, "p50") for label in labels]
        panels += [(label, tail) for tail in KEY_TAILS for label in labels if label.noun]
    curves = []
    for label, metric in list(dict.fromkeys(panels))[:_MOST_PANELS]:
        for subject in (own for own in verdict.with_pools if own.label == label):
            anomalies = [each for own, each in verdict.entries if own is subject]
            kinds = {each.kind for each in anomalies if each.metric == metric}
            spans = [
                (each.start, each.end)
                for each in anomalies
                if each.kind in kinds and not math.isnan(each.start)
            ]
            curves.append(curve_of(subject, metric)._replace(spans=spans))
    return curves
