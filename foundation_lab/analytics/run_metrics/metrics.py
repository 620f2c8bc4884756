"""Metrics by name: their values in runs, and the interval that suits each."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final, Literal, NamedTuple

import numpy as np

from foundation_lab.analytics.objectives.indicators.readings import reading_of_totals
from foundation_lab.analytics.objectives.indicators.subjects import ambiguous, no_outcomes_in_simpy
from foundation_lab.analytics.objectives.indicators.waiters import NOT_GRANTED, too_few_granted
from foundation_lab.analytics.objectives.judge import (
    RunFigure,
)
from foundation_lab.analytics.objectives.verdicts import shown_stream
from foundation_lab.analytics.run_metrics import journeys
from foundation_lab.analytics.run_metrics.ceilings import ceiling_of
from foundation_lab.analytics.run_metrics.outcome import BUILT_IN, LATENCY, RESULT, Figure, Outcome
from foundation_lab.analytics.run_metrics.publishers import journeys_of_publishers
from foundation_lab.analytics.run_metrics.requested import REQUESTED
from foundation_lab.analytics.run_metrics.resources import OF_SERVICES, is_further
from foundation_lab.analytics.streams.account import Client
from foundation_lab.analytics.streams.latency import known_figures
from foundation_lab.analytics.streams.marking import USUAL, PairedTest, Thresholds, is_marked
from foundation_lab.analytics.streams.significance import latency_difference
from foundation_lab.errors import UnknownName, nearest
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.intervals import IntervalEstimate
from foundation_lab.recording.aggregates.tail_interval import reported_percentile
from foundation_lab.recording.objectives import names as vocabulary, parts
from foundation_lab.recording.work.declared.entities import HOW_TO_DECLARE
from foundation_lab.recording.work.kinds import (
    JOURNEYS,
    MESSAGES,
    OBSERVED,
    REQUESTS,
    end_to_end_name,
    no_journeys_in_simpy,
    only_publish,
)
from foundation_lab.stream_metrics import metrics as definitions
from foundation_lab.stream_metrics.measure import measure, measure_tally
from foundation_lab.stream_metrics.open_figures import bounds_of, gap_between, with_numbers
from foundation_lab.stream_metrics.study import Study
from foundation_lab.telemetry import catalogue
from foundation_lab.telemetry.events.queue import Published
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.telemetry.pattern import stored_names
from foundation_lab.units.formatting import (
    duration_text,
    natural_order,
    number_text,
    rate_text,
    share_text,
)
from foundation_lab.units.instants import equal
from foundation_lab.units.values import COUNT, OpenFigure

MET: Final = "met"
"""The name of the metric that says whether a run met its objectives and limits."""

SECONDS: Final = "s"
"""The unit of a length of time, which an axis may replace with a larger or smaller one."""

PER_SECOND: Final = "1/s"
"""The unit of a rate, which an axis may replace likewise."""

_UNITS: Final[dict[vocabulary.Unit | None, str]] = {"time": SECONDS, "rate": PER_SECOND}

_OBSERVED: Final = {kind.plural: quantity for kind, quantity in OBSERVED.items()}
"""The word for the duration of undeclared SimPy work, by its `RunFigure.plural`."""

_TITLES: Final = {
    "success": "success rate",
    "throughput": "throughput per second",
    "goodput": "goodput per second",
}
_UNTITLED: Final = ("started", "finished", "in_flight")
"""These keys are no nouns, so their metrics appear under their names."""

_ALWAYS_PERCENTILE: Final = re.compile(r"p(?:\d\d|99\d+)")
"""Other spellings give way to a user's event, such as ``tickets.p1`` for a priority."""

_SHARES: Final = ("success", "share", ".utilisation")
"""The endings of the names of metrics that are shares, if all their values are from 0 to 1."""
_ROUNDING: Final = 1e-9
"""The relative rounding error of a figure. A millisecond, measured after an hour, has 5e-10."""
_MOST_OTHER_KINDS: Final = 3
"""The further kinds of work that are shown by default; a run may have dozens of own events."""
_MOST_SPANS: Final = 6
"""Likewise, the spans or entities of a run that has no other work."""


class RunMetric(NamedTuple):
    """A number that each run has.

    Attributes:
        name: Its name.
        kind: How it is estimated from several runs.
        source: The name of its figure, sample or event.
        q: The quantile, for a percentile.
        is_latency: Whether it is a latency of successful requests, in seconds.
        derived: Returns its value in a complete run, if outcomes do not store it.
        is_measured: Whether it comes from the user's function or `measure`.
        is_wait: Whether it is a wait for the slots of a service or for a leader, in seconds.
        stream: If it describes a stream, its prefix in `Outcome.streams`.
        declared_unit: `SECONDS` or `PER_SECOND` for a time or a rate of a SimPy model that declares
            its time unit. It changes only how the metric is shown.
        highest_rate: The highest value of such a rate, which chooses one unit for all its values.
        quantity: The word for the duration of its work, such as ``lifetime``.
        wording: Its `title`, if that does not follow from its name.
    """

    name: str
    kind: Literal["mean", "share", "flag", "percentile", "events"]
    source: str
    q: float = 0.0
    is_latency: bool = False
    derived: Callable[[Outcome], Any] | None = None
    is_measured: bool = False
    is_wait: bool = False
    stream: str | None = None
    declared_unit: str = ""
    highest_rate: float = 0.0
    quantity: str = LATENCY
    wording: str = ""

    @property
    def title(self) -> str:
        """Its name in a sentence or on an axis, such as ``mean latency of web``."""
        whose, key = vocabulary.split(self.name.removeprefix(BUILT_IN))
        if key in _TITLES and not self.is_measured:
            what = key if self.declared_unit else _TITLES[key]
        elif self.is_latency or (self.is_of_vocabulary and key not in _UNTITLED):
            what = vocabulary.title(key, self.quantity)
        else:
            return self.wording or self.name
        return f"{what} of {self.stream_name}" if whose else what

    @property
    def stream_name(self) -> str:
        """Its prefix as results write it: ``web (end to end)`` for ``journeys.web``."""
        whose = vocabulary.split(self.name.removeprefix(BUILT_IN))[0]
        return shown_stream(whose) if self.is_of_vocabulary else whose

    @property
    def is_of_vocabulary(self) -> bool:
        """Whether it is read as an objective would read it, and is no stored figure or event."""
        return self.stream is not None or self.source.startswith(REQUESTED)

    @property
    def has_outcomes(self) -> bool:
        """Whether its work may have a success rate, unlike the undeclared work of a SimPy model."""
        return self.quantity == LATENCY

    @property
    def whose(self) -> str | None:
        """The client or consumer of a latency or a success rate; empty if it is that of all work.

        It is ``None`` for all other metrics.
        """
        whose, key = vocabulary.split(self.name.removeprefix(BUILT_IN))
        return whose if self.is_latency or (key == "success" and not self.is_measured) else None

    @property
    def unit(self) -> str:
        """The unit in which it is shown: ``s``, ``1/s``, ``%``, or an empty text."""
        if self.is_latency or self.is_wait:
            return SECONDS
        return "%" if self.kind in {"share", "flag"} else self.declared_unit

    def value(self, outcome: Outcome) -> Any:
        """Return its `figure`, or ``None`` if that has only bounds."""
        figure = self.figure(outcome)
        return None if isinstance(figure, OpenFigure) else figure

    def figure(self, outcome: Outcome) -> Any:
        """Return its value in one run, an `OpenFigure` with its bounds, or ``None``."""
        if not self.is_of_vocabulary:
            return self._stored(outcome)
        # Tables ask for thousands of figures, and most are stored ones that need no `RunFigure`.
        work, key = self._work_in(outcome), _last_key(self.name)
        if work and not work.bounds and key in definitions.METRICS and not outcome.readings:
            return work.figure(key)
        reading = self.reading(outcome)
        if reading.value is None and reading.bounds is not None:
            return OpenFigure.between(*reading.bounds)
        return reading.value

    def reading(self, outcome: Outcome) -> RunFigure:
        """Return its value in one run, with the facts that a verdict on it needs."""
        own = None if self.is_measured else outcome.readings.get(self.name)
        if isinstance(own, str) and own and parts.selection_in(self.name):
            own = RunFigure(None, obstacle=own)  # this run lacks the value
        if isinstance(own, RunFigure):
            return own
        whose = vocabulary.split(self.name)[0] if self.stream is None else self.stream
        stream = outcome.stream(whose)
        work, plural = stream or (outcome.total, (outcome.work or REQUESTS).plural)
        reading = RunFigure(None, work, outcome.defects, plural)
        if not self.is_of_vocabulary:
            is_starved = too_few_granted(self.name, outcome.all_figures)
            obstacle = NOT_GRANTED if is_starved else None
            return reading._replace(value=self._stored(outcome), obstacle=obstacle)
        definition = self._definition
        if definition is None or work is None or stream is None:
            return reading
        if whose in outcome.doubts and vocabulary.is_of_outcomes(definition.name):
            return reading._replace(obstacle="; ".join(outcome.doubts[whose]))
        reading = reading_of_totals(definition.name, work)
        # One client's backlog must not be diluted by the quick journeys of the others.
        every = outcome.journeys
        included = every[1:] if every and work is every[0] else [work]
        may_pile_up = plural == JOURNEYS.plural or is_simpy_model(outcome.events)
        reading = reading._replace(
            defects=outcome.defects, plural=plural, journeys=included if may_pile_up else ()
        )
        if definition.name in definitions.METRICS:
            return reading
        # Further percentiles that were not named in time come from the sketch.
        measured = measure_tally(work.tally(outcome.samples.get(self.source)), [definition])
        value, bounds = known_figures(measured)[definition.name], measured.ranges
        return reading._replace(value=value, quantile=self.q, bounds=bounds.get(definition.name))

    def values(self, outcomes: Sequence[Outcome]) -> list[Any]:
        """Return its values in the runs that have one."""
        return [value for value in map(self.value, outcomes) if value is not None]

    def missing(self, outcomes: Sequence[Outcome]) -> int:
        """Return the number of complete runs without a `figure`, or with NaN in its list."""
        return sum(self._is_missing(each) for each in outcomes if each.error is None)

    def estimate(self, outcomes: Sequence[Outcome], confidence: float = 0.95) -> IntervalEstimate:
        """Return its estimate from several runs of one setting.

        If work of unknown outcome gives it bounds, there is no estimate, and the interval spans
        those of the lower and the upper bound. The interval of a latency ends at its timeout.
        """
        found = self._estimate(outcomes, confidence)
        if not self.is_latency or self.stream is None or found.estimate is None or not found.high:
            return found
        ceiling = max(ceiling_of(outcomes, self.stream), found.estimate)
        return found._replace(high=min(found.high, ceiling))

    def _estimate(self, outcomes: Sequence[Outcome], confidence: float) -> IntervalEstimate:
        if self.kind == "percentile" and len(outcomes) > 1 and not self._has_bounds(outcomes):
            samples = [run.samples[self.source] for run in outcomes if self.source in run.samples]
            return reported_percentile(samples, self.q, confidence)
        figures = [(run, self.figure(run)) for run in outcomes]
        known = [(run, figure) for run, figure in figures if figure is not None]
        counts = [self._count(run) for run, _ in known]
        lows = [figure for _, figure in known]
        highs = [bounds_of(each).high for each in lows]
        has_bounds = any(isinstance(each, OpenFigure) for each in lows)
        found = self._interval(lows, counts, confidence)
        if found.low is not None and not self.is_measured and _are_simulations(outcomes):
            found = found._replace(low=max(found.low, 0.0))  # it is a duration or a count
        upper = self._interval(highs, counts, confidence) if has_bounds else found
        pooled = self._pooled(outcomes) if len(outcomes) > 1 and known else None
        if pooled is None:
            if not has_bounds:
                return found
            pooled = OpenFigure.between(found.estimate or 0.0, upper.estimate or 0.0)
        if found.low is None and not has_bounds:
            return IntervalEstimate(pooled)
        ends = [pooled, bounds_of(pooled).high, found.low, upper.estimate, upper.high]
        low, high = (float(end(each for each in ends if each is not None)) for end in (min, max))
        return IntervalEstimate(None if isinstance(pooled, OpenFigure) else pooled, low, high)

    def difference(
        self,
        pairs: Sequence[tuple[Outcome, Outcome]],
        confidence: float,
        estimates: Sequence[float | None] = (),
    ) -> IntervalEstimate:
        """Return its change from the first to the second run of pairs with the same seed.

        Pass the `estimates` of all first and of all second runs, if they are at hand.
        """
        runs = [pair for pair in pairs if all(self.figure(run) is not None for run in pair)]
        figures = [(self.figure(first), self.figure(second)) for first, second in runs]
        if self.kind == "flag":
            return intervals.flag_difference(figures, confidence)
        has_bounds = self._has_bounds([run for pair in runs for run in pair])
        changes = [(gap_between if has_bounds else self.change)(*pair) for pair in figures]
        if not runs or (has_bounds and not any(changes)):
            return IntervalEstimate()
        if self.kind != "percentile" and not self.is_latency:
            return intervals.mean(changes, confidence)

        # A rise starts from the upper bound of the first figure, and a fall from the lower one.
        firsts = [
            bounds_of(first).high if change > 0 else first
            for (first, _), change in zip(figures, changes, strict=True)
        ]
        if not all(map(math.isfinite, [*firsts, *changes])):
            return intervals.mean(changes, confidence)
        seeds = np.array([firsts, np.add(firsts, changes)], dtype=float)
        before, after = seeds.mean(axis=1).tolist()
        if not has_bounds:
            if not estimates or len(runs) < len(pairs):
                estimates = [self.estimate(side).estimate for side in zip(*runs, strict=True)]
            before, after = (each or 0.0 for each in estimates)
            after = before + self.change(before, after)
        return latency_difference(seeds, before, after, confidence)

    def test_of(
        self, baseline: float, difference: float, p_value: float | None, thresholds: Thresholds
    ) -> PairedTest:
        """Return a `difference` as the input of `marks_of`."""
        least = thresholds.visible if self.is_latency or self.is_wait else thresholds.other
        name = "figure" if self.is_measured else _last_key(self.name)
        return PairedTest(name, baseline, baseline + difference, least, p_value)

    def is_negligible(self, difference: float, baseline: float | None) -> bool:
        """Return whether a time differs by so little that nobody would notice, however surely."""
        if not (self.is_latency or self.is_wait) or baseline is None:
            return False
        return not is_marked("time", baseline, baseline + difference, USUAL.visible)

    def change(self, first: float, second: float) -> float:
        """Return the second value minus the first; 0 if they differ only by rounding.

        A model that is not random has the same rounding error with each seed, which a test would
        take for an effect.
        """
        if isinstance(first, int) or not math.isfinite(first):
            return second - first
        is_same = math.isclose(first, second, rel_tol=_ROUNDING)
        return 0.0 if is_same or (self.is_latency and equal(first, second)) else second - first

    def text(self, value: float | None, *, signed: bool = False) -> str:
        """Return a value with its unit; a dash for ``None``."""
        if value is None:
            return number_text(None)
        if isinstance(value, OpenFigure):
            if math.isinf(value.bounds.high):
                return f"at least {self.text(float(value))}"
            return self.range_text(*value.bounds)
        if self.unit == SECONDS:
            size = duration_text(abs(value))
        elif self.unit == PER_SECOND:
            size = rate_text(abs(value), like=self.highest_rate)
        elif self.kind in {"share", "flag"}:
            size = share_text(abs(value))
            if size.startswith("<") and (signed or value < 0):  # a bound cannot take a sign
                size = f"{number_text(100 * abs(value))} %"
        else:
            size = number_text(abs(value))
        if value < 0:
            return f"-{size}"
        return f"+{size}" if signed and value > 0 else size

    def range_text(self, low: float | None, high: float | None) -> str:
        """Return two values, such as ``210 to 250 ms``; one if they read the same."""
        first, last = self.text(low), self.text(high)
        if first == last:
            return last
        _, _, unit = last.rpartition(" ")
        return f"{first.removesuffix(f' {unit}')} to {last}"

    def success_name(self, outcomes: Sequence[Outcome]) -> str:
        """Return the name of the success rate of the requests that a latency describes."""
        client, _ = vocabulary.split(self.name.removeprefix(BUILT_IN))
        name = vocabulary.join(client, "success")
        return BUILT_IN + name if _is_measured(name, outcomes) else name

    @property
    def _definition(self) -> definitions.Metric | None:
        """How `measure` computes it from the tally of its `stream`, if that is possible."""
        if self.stream is None:
            return None
        if self.kind == "percentile":
            return definitions.percentile(self.q)
        return definitions.METRICS.get(_last_key(self.name))

    def _stored(self, outcome: Outcome) -> Any:
        """Return a figure that is of no stream: the user's own, a resource's, a count or `met`."""
        if self.derived is not None:
            return None if outcome.error else self.derived(outcome)
        if self.kind == "events":
            tables = stored_names(self.source, outcome.events)
            return None if outcome.error else sum(outcome.events[name] for name in tables)
        if self.kind == "percentile" and self.name not in outcome.figures:
            sample = outcome.samples.get(self.source)
            return intervals.pooled_quantile([sample], self.q) if sample and sample.counts else None
        return outcome.figures.get(self.name, outcome.usage.get(self.name))

    def _work_in(self, outcome: Outcome) -> Client | None:
        stream = None if self.stream is None else outcome.stream(self.stream)
        return None if stream is None else stream[0]

    def _has_bounds(self, outcomes: Sequence[Outcome]) -> bool:
        """Return whether any run has only bounds for it."""
        open_runs = (run for run in outcomes if self._may_have_bounds(run))
        figures = map(self.figure, open_runs)
        return self.is_of_vocabulary and any(isinstance(each, OpenFigure) for each in figures)

    def _may_have_bounds(self, outcome: Outcome) -> bool:
        every = [self._work_in(outcome), *(work for work, _ in outcome.streams.values())]
        return any(work.bounds for work in every if work)

    def _pooled(self, outcomes: Sequence[Outcome]) -> float | None:
        """Return its figure for the work of some runs together, or ``None`` if it is an average.

        Counts and maxima would grow with the number of seeds, so they are averaged.
        """
        definition = self._definition
        if definition is None or definition.name == "max" or definition.unit == COUNT:
            return None
        study = Study([run.replicate(self.stream or "", self.source) for run in outcomes])
        rows = measure(study, metrics=[definition]).rows
        figure = with_numbers(rows[0]).values[definition.name] if rows else math.nan
        return None if math.isnan(figure) else figure

    def _interval(
        self, values: list[Any], counts: list[float], confidence: float
    ) -> IntervalEstimate:
        match self.kind:
            case "flag":
                return intervals.wilson(sum(values), len(values), confidence)
            case "share":
                return intervals.rate(list(map(float, values)), counts, confidence)
            case _:
                return intervals.weighted_mean(list(map(float, values)), counts, confidence)

    def _count(self, outcome: Outcome) -> float:
        """Return the number of items of which it is a share or the mean in a run, or else 0."""
        whose, key = vocabulary.split(self.name.removeprefix(BUILT_IN))
        if work := self._work_in(outcome):
            if key == "mean":
                return work.latency.count
            return work.count if self.kind == "share" else 0
        if not self.is_measured and (key == "granted_share" or vocabulary.deadline_of(key)):
            return float(outcome.all_figures.get(f"{whose}.requests") or 0)
        return 0

    def _is_missing(self, outcome: Outcome) -> bool:
        sample = outcome.samples.get(self.source)
        return self.figure(outcome) is None or (sample is not None and sample.left_out > 0)


def names_in(metrics: Iterable[str | Iterable[str]]) -> list[str]:
    """Return the names among some arguments, each of which is a name or a list of names."""
    given = [name for each in metrics for name in ([each] if isinstance(each, str) else each)]
    for name in given:
        parts.require_selectable(name)
    return list(map(vocabulary.canonical, given))


def each_value_of(name: str, outcomes: Sequence[Outcome]) -> list[str]:
    """Return a metric's name, or in the place of a ``*`` one for each value that any run has.

    If no run has any, the name stays as it is, so that `metric_named` says why.
    """
    if not (parts.is_for_each(name) and _was_read(name, outcomes)):
        return [name]
    general, key = vocabulary.split(name)
    found = {
        vocabulary.join(part, key)
        for run in outcomes
        for part in run.parts
        if parts.covers(general, part) and vocabulary.join(part, key) in run.readings
    }
    return sorted(found, key=natural_order)


def _was_read(name: str, outcomes: Sequence[Outcome]) -> bool:
    return any(isinstance(run.readings.get(name), RunFigure) for run in outcomes)


def metric_named(name: str, outcomes: Sequence[Outcome]) -> RunMetric:
    """Return a metric of some runs.

    Raises:
        UnknownName: Runs completed, and none has such a metric, or a plain name is ambiguous.
    """
    name = _as_measured(name, outcomes)
    if _is_measured(name, outcomes):
        metric = _figure(name, outcomes)
    else:
        metric = _percentile(name, outcomes) or _figure(name, outcomes) or _event(name, outcomes)
        if metric and metric.kind == "events" and any(name in run.columns for run in outcomes):
            metric = None  # a client's column keeps its name
        metric = metric or _of_service(name, outcomes) or _of_vocabulary(name, outcomes)
    if metric is None:
        parts.require_valid(name)
        spans = dict.fromkeys(span for each in outcomes for span in each.declared)
        if len(spans) > 1 and journeys.is_plain(name):
            raise ambiguous(name, spans)
        error = _unobserved(name, outcomes) or _unmeasured(name, outcomes)
        raise error or _unknown_of_service(name, outcomes) or _unknown_metric(name, outcomes)
    return with_declared_unit(metric, outcomes)


def require_one_meaning(name: str, outcomes: Iterable[Outcome]) -> None:
    """Raise `UnknownName` if a plain name is ambiguous in any run, as a rare span can make it."""
    if journeys.is_plain(name):
        for outcome in outcomes:
            if len(outcome.declared) > 1:
                metric_named(name, [outcome])


def with_declared_unit(metric: RunMetric, outcomes: Sequence[Outcome]) -> RunMetric:
    """Return a built-in metric with its unit, if a SimPy model declares one."""
    if metric.is_measured or metric.kind == "events" or not any(o.time_unit for o in outcomes):
        return metric
    unit = _UNITS.get(vocabulary.unit_of(_last_key(metric.name)), "")
    rates = metric.values(outcomes) if unit == PER_SECOND else []
    return metric._replace(declared_unit=unit, highest_rate=max(rates, default=0.0))


def _unknown_metric(name: str, outcomes: Sequence[Outcome]) -> UnknownName:
    """Return the error for a name that is no metric, with the way to make it one."""
    if remedy := _remedy_for_journeys(name, outcomes):
        return UnknownName(f"Unknown metric {name!r}. {remedy}")
    known = vocabulary.with_same_percentile(name, _known_names(outcomes))
    streams = dict.fromkeys(stream for each in outcomes for stream in each.streams)
    known += [vocabulary.join(stream, "error_rate") for stream in streams]
    error = UnknownName.among("metric", name, known)
    event, _, field = name.rpartition(".")
    while event and _event(event, outcomes) is None:  # as in EVENT.FIELD.p99
        event, _, field = event.rpartition(".")
    if event:
        return UnknownName(
            f"Unknown metric {name!r}: only a count is available for {event!r} events. To measure "
            "a field, run the experiment with measure=lambda run: "
            f"{{{field!r}: run.frame({event!r})[{field!r}].mean()}}"
        )
    if _are_simulations(outcomes) and (hint := vocabulary.suggestion_for(name)):
        return UnknownName(f"Unknown metric {name!r}. {hint}")
    if nearest(name, known) or not _are_simulations(outcomes):
        return error
    return UnknownName(
        f"{error}. Built-in metrics include 'p99', 'error_rate' and 'throughput'. In Python, pass "
        "measure= to add custom metrics."
    )


def _unmeasured(name: str, outcomes: Sequence[Outcome]) -> UnknownName | None:
    """Return the error for a valid name that the runs did not or could not measure."""
    attempts = [each.readings[name] for each in outcomes if name in each.readings]
    if reason := next(filter(None, attempts), None):
        return UnknownName(f"Cannot measure {name!r}: {reason}")
    if not (needs_events([name]) and _are_simulations(outcomes)):
        return None
    if attempts:
        return UnknownName(f"The metric {name!r} needs individual events. Use keep='events'.")
    return _not_requested(name)


def _not_requested(name: str) -> UnknownName:
    return UnknownName(
        f"These runs did not measure {name!r}. Pass metrics=[{name!r}] to the sweep."
    )


def needs_events(metrics: Sequence[str]) -> bool:
    """Return whether any metric is measured only on request, and only from individual events."""
    keys = [*map(_last_key, metrics)]
    return any(map(parts.selection_in, metrics)) or any(
        vocabulary.deadline_of(key) or key in vocabulary.PARTICULAR for key in keys
    )


def extra_columns(wanted: Iterable[str], outcomes: Sequence[Outcome]) -> list[RunMetric]:
    """Return those of some metrics that a frame of runs shows in addition to the figures."""
    readable = [name for name in dict.fromkeys(wanted) if _of_vocabulary(name, outcomes)]
    metrics = (metric_named(name, outcomes) for name in readable)
    return [metric for metric in metrics if metric.is_of_vocabulary]


def _remedy_for_journeys(name: str, outcomes: Sequence[Outcome]) -> str | None:
    """Return how to get a metric of journeys, if the name seems to be meant as one."""
    if not journeys.is_of_work(name):
        return None
    if measured := names_of_journeys(outcomes):
        prefixed = f"{measured[0]}.{name}"
        is_known = vocabulary.split(prefixed)[0] in measured
        return f"For the end-to-end metric, use {prefixed!r}." if is_known else None
    if journeys.wanted_for([name], is_asked=False):
        return (
            f"These runs did not measure journeys. Pass {journeys.OPTION}, and make sure the model "
            "keeps its events."
        )
    return None


def _unobserved(name: str, outcomes: Sequence[Outcome]) -> UnknownName | None:
    """Return the error for a metric of a SimPy model that needs a declaration or a request."""
    if not (journeys.is_of_work(name) and any(is_simpy_model(each.events) for each in outcomes)):
        return None
    whose, key = vocabulary.split(name)
    declared = dict.fromkeys(entity for each in outcomes for entity in each.declared)
    if journeys.uses_name([whose]):
        return UnknownName(f"Cannot measure {name!r}: {no_journeys_in_simpy(declared)}.")
    is_known = _is_in_use(whose, outcomes)
    if vocabulary.is_of_outcomes(key) and (is_known or not declared):
        return UnknownName(f"Cannot measure {name!r}: {no_outcomes_in_simpy(declared)}.")
    if is_known:
        return _not_requested(name)
    if whose or declared:
        return None
    return UnknownName(
        f"Unknown metric {name!r}. Name a process function, as in 'customer.{key}', or "
        f"{HOW_TO_DECLARE}."
    )


def _is_in_use(whose: str, outcomes: Sequence[Outcome]) -> bool:
    """Return whether a prefix is that of a SimPy resource or process function."""
    signs = f"{whose}.still_waiting", f"{whose}.exceptions"
    return any(sign in each.all_figures for each in outcomes for sign in signs)


def names_a_share(name: str) -> bool:
    """Return whether the name of a metric is that of a share, such as `success`."""
    return name.endswith(_SHARES)


def usual_metrics(outcomes: Sequence[Outcome]) -> list[str]:
    """Return the metrics that are shown by default."""
    names = _numeric_names(run.figures for run in outcomes)
    if not _are_simulations(outcomes):
        return names
    if any(is_simpy_model(each.events) and not each.is_observed for each in outcomes):
        # `earlier_outcomes` has left the guessed figures without values.
        names = [n for n in names if any(each.figures.get(n) is not None for each in outcomes)]
    known = set(names)

    def is_shown(name: str) -> bool:
        if name.startswith(BUILT_IN):
            return False
        is_hidden = name == MET or is_further(name, known) or journeys.is_of_work(name)
        return not is_hidden or _is_measured(name, outcomes)

    measured = list(filter(is_shown, names))
    if queues := queues_behind_publishers(outcomes):
        of_queues = [f"{queue}.{name}" for queue in queues for name in ("success", "mean", "p99")]
        return list(dict.fromkeys(["success", *of_queues, *measured]))
    is_ambiguous = any(each.declared[1:] for each in outcomes)
    if not is_ambiguous and any(each.clients or each.work for each in outcomes):
        return list(dict.fromkeys(["success", "mean", "p99", *measured]))
    spans = list(dict.fromkeys(name for each in outcomes for name in each.declared))[:_MOST_SPANS]
    measured = [f"{name}.{figure}" for name in spans for figure in journeys.SHOWN] + measured
    events = {name.removeprefix("foundation.") for each in outcomes for name in each.events}
    return measured or sorted(events)


def names_of_kinds(outcomes: Sequence[Outcome]) -> set[str]:
    """Return the names with which the metrics of whole kinds of work begin, such as `sessions`."""
    names = {work.name for each in outcomes for _, work in each.kinds}
    names.update(names_of_journeys(outcomes))
    if any(each.clients for each in outcomes):
        names.add(REQUESTS.name)
    return names - {one.name for each in outcomes for one in each.clients + each.consumers}


def names_of_journeys(outcomes: Sequence[Outcome]) -> list[str]:
    """Return the prefix of the metrics of all journeys, and then that for each client."""
    return list(dict.fromkeys(work.name for each in outcomes for work in each.journeys))


def metrics_of_journeys(outcomes: Sequence[Outcome]) -> list[str]:
    """Return the metrics of all journeys that are shown by default, if they were measured."""
    totals = dict.fromkeys(each.journeys[0].name for each in outcomes if each.journeys)
    return [f"{total}.{figure}" for total in totals for figure in journeys.SHOWN]


def metrics_of_other_kinds(outcomes: Sequence[Outcome]) -> list[str]:
    """Return the metrics that are shown by default for the work beside the main one."""
    shown: dict[str, set[str]] = {}
    has_main_queues = bool(queues_behind_publishers(outcomes))
    for outcome in outcomes:
        if is_simpy_model(outcome.events):
            continue  # its resources and its declared entities have the default metrics
        for kind, work in outcome.other_kinds:
            has_queues = kind == MESSAGES and bool(outcome.consumers)  # each has its own p99
            figures = shown.setdefault(work.name, set())
            if work.success is not None and not (has_queues and has_main_queues):
                figures.add("success")
            if work.latency.p99 is not None and not has_queues:
                figures.add("p99")
    return [
        f"{name}.{figure}"
        for name in list(shown)[:_MOST_OTHER_KINDS]
        for figure in ("success", "p99")
        if figure in shown[name]
    ]


def queues_behind_publishers(outcomes: Sequence[Outcome]) -> list[str]:
    """Return the queues whose messages are the main work, because requests only publish them."""

    def only_publishes(run: Outcome) -> bool:
        served = [each for each in run.clients if each.ok]
        fastest = (run.samples[f"{each.name}.{LATENCY}"].low for each in served)
        published = run.events.get(Published.event_name, 0)
        return only_publish(fastest, sum(each.ok for each in served), published)

    if not any(run.consumers for run in outcomes):
        return []
    runs = [run for run in outcomes if any(client.ok for client in run.clients)]
    if not all(map(only_publishes, runs)):
        return []
    return list(dict.fromkeys(queue.name for run in runs for queue in run.consumers))


def is_custom(metric: str, outcome: Outcome) -> bool:
    """Return whether a name is that of the user's own measure or event."""
    if metric not in outcome.columns and _event(metric, [outcome]):
        return True
    return not {metric, vocabulary.split(metric)[0]}.isdisjoint(outcome.measured)


def note_on_work(outcomes: Sequence[Outcome]) -> str | None:
    """Return which work the metrics describe, unless that is the requests that users wait for."""
    if (queues := queues_behind_publishers(outcomes)) and not journeys_of_publishers(outcomes):
        return (
            "the requests only publish messages; for processing latency, see metrics such as "
            f"{queues[0]}.p99"
        )
    kinds = dict.fromkeys(each.work for each in outcomes if each.work)
    described = " or ".join(f"{kind.plural}, timed {kind.timed}" for kind in kinds)
    return f"the metrics describe {described}" if kinds else None


def percentile_of_sample(
    name: str, sample: str, q: float, outcomes: Sequence[Outcome]
) -> RunMetric:
    """Return any percentile of one of the `Outcome.samples`."""
    metric = RunMetric(name, "percentile", sample, q)
    whose, key = vocabulary.split(sample)
    if key != LATENCY:  # it is a list that the model returned
        return metric
    stream = whose if any(whose in run.streams for run in outcomes) else None
    metric = metric._replace(is_latency=_are_in_seconds(outcomes), stream=stream)
    return with_declared_unit(metric, outcomes)


def _as_measured(name: str, outcomes: Sequence[Outcome]) -> str:
    """Return ``journeys.web.p99`` for ``web (end to end).p99``, if only that was measured."""
    whose, key = vocabulary.split(name)
    client = whose.removesuffix(end_to_end_name(""))
    if client == whose or any(name in run.readings for run in outcomes):
        return name
    prefix = f"{JOURNEYS.name}.{client}"
    return f"{prefix}.{key}" if any(prefix in run.streams for run in outcomes) else name


def _percentile(name: str, outcomes: Sequence[Outcome]) -> RunMetric | None:
    whose, key = vocabulary.split(name.removeprefix(BUILT_IN))
    q = vocabulary.percentile_of(key)
    if q is None or (not _ALWAYS_PERCENTILE.fullmatch(key) and _event(name, outcomes)):
        return None
    latencies = vocabulary.join(whose, LATENCY)
    if any(latencies in each.samples for each in outcomes):
        return percentile_of_sample(name, latencies, q, outcomes)
    returned_list = whose or "value"
    for sample in (RESULT + returned_list, returned_list):
        if any(sample in each.samples for each in outcomes):
            is_measured = _is_measured(returned_list, outcomes)
            return RunMetric(name, "percentile", sample, q, is_measured=is_measured)
    return None


def _figure(name: str, outcomes: Sequence[Outcome]) -> RunMetric | None:
    figures: list[Any] = [each.figures[name] for each in outcomes if name in each.figures]
    values = [each for each in figures if each is not None]
    kinds = set(map(type, values))
    is_measured = _is_measured(name, outcomes)
    if kinds == {bool}:
        return RunMetric(name, "flag", name, is_measured=is_measured)
    is_numeric = bool(figures) and str not in kinds
    have_all_failed = all(each.error for each in outcomes)  # then any name may be right
    if not (is_numeric or have_all_failed):
        return None
    are_from_0_to_1 = all(0 <= value <= 1 for value in values)
    is_share = names_a_share(name) and are_from_0_to_1
    is_latency = (
        not is_measured and _are_in_seconds(outcomes) and _last_key(name) in definitions.LATENCIES
    )
    kind: Final = "share" if is_share else "mean"
    return RunMetric(name, kind, name, is_latency=is_latency, is_measured=is_measured)


def _of_service(name: str, outcomes: Sequence[Outcome]) -> RunMetric | None:
    """Return a figure of a service with slots; ``None`` if the name is not meant as one."""
    if any(name in each.usage for each in outcomes):
        return RunMetric(
            name, "share" if names_a_share(name) else "mean", name, is_wait=name.endswith("_wait")
        )
    return None


def _of_vocabulary(name: str, outcomes: Sequence[Outcome]) -> RunMetric | None:
    """Return a metric of a stream, such as ``web.error_rate``, or one measured on request."""
    whose, key = vocabulary.split(name.removeprefix(BUILT_IN))
    q = vocabulary.percentile_of(key)
    requested = (each for run in outcomes if isinstance(each := run.readings.get(name), RunFigure))
    if reading := next(requested, None):
        source, plural = REQUESTED + name, reading.plural
    elif key in definitions.METRICS and (q is None or any(whose in o.streams for o in outcomes)):
        plurals = [stream[1] for run in outcomes if (stream := run.stream(whose))]
        if not plurals or (plurals[0] in _OBSERVED and vocabulary.is_of_outcomes(key)):
            return None
        source, plural = vocabulary.join(whose, LATENCY), plurals[0]
    else:
        return None
    is_time = vocabulary.unit_of(key) == "time" and _are_in_seconds(outcomes)
    metric = RunMetric(
        name,
        "share" if vocabulary.is_share(key) else "mean",
        source,
        is_latency=is_time and vocabulary.is_of_work(key),
        is_wait=is_time and not vocabulary.is_of_work(key),
        stream=whose if vocabulary.is_of_work(key) else None,
        quantity=_OBSERVED.get(plural, LATENCY),
    )
    return metric if q is None else metric._replace(kind="percentile", q=q)


def _unknown_of_service(name: str, outcomes: Sequence[Outcome]) -> UnknownName | None:
    known = list(dict.fromkeys(metric for each in outcomes for metric in each.usage))
    resource, figure = vocabulary.split(name)
    of_resource = [each for each in known if each.rpartition(".")[0] == resource]
    if of_resource and figure in OF_SERVICES:
        return UnknownName(f"The metric {name!r} needs individual events. Use keep='events'.")
    if vocabulary.suggestion_for(name):
        return None
    if similar := of_resource or [each for each in known if _last_key(each) == figure]:
        known = vocabulary.with_same_percentile(name, [*similar, *_known_names(outcomes)])
        return UnknownName.among("metric", name, known)
    return None


def _event(name: str, outcomes: Sequence[Outcome]) -> RunMetric | None:
    if not _are_simulations(outcomes):
        return None
    if known := catalogue.get(name):
        return RunMetric(name, "events", known.event_name)
    if any(name in each.events for each in outcomes):
        return RunMetric(name, "events", name)
    return None


def _is_measured(name: str, outcomes: Sequence[Outcome]) -> bool:
    return any(name in each.measured for each in outcomes)


def _are_simulations(outcomes: Sequence[Outcome]) -> bool:
    return any(each.digest for each in outcomes)


def _are_in_seconds(outcomes: Sequence[Outcome]) -> bool:
    return any(each.digest and not is_simpy_model(each.events) for each in outcomes)


@lru_cache(maxsize=1024)
def _last_key(name: str) -> str:
    return vocabulary.split(name)[1]


def _known_names(outcomes: Sequence[Outcome]) -> list[str]:
    return _numeric_names(run.columns for run in outcomes)


def _numeric_names(runs: Iterable[Mapping[str, Figure]]) -> list[str]:
    """Return the names of all figures but texts, in the order of the run that has most."""
    names: dict[str, None] = {}
    texts = set()
    for figures in sorted(runs, key=len, reverse=True):
        names |= dict.fromkeys(figures)
        texts |= {name for name, value in figures.items() if isinstance(value, str)}
    return [name for name in names if name not in texts]
