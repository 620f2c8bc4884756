"""Whether a run met its objectives, however they were declared."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import ClassVar, Final

import msgspec
from msgspec.structs import replace

from foundation_lab.analytics.objectives.indicators.each_value import judged_objectives
from foundation_lab.analytics.objectives.indicators.readings import Meter, reading_of_aggregates
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable, stream_of
from foundation_lab.analytics.objectives.judge import RunFigure, judge
from foundation_lab.analytics.objectives.table import Check, Target, Unit
from foundation_lab.analytics.results.description import Description
from foundation_lab.analytics.streams.account import ONLY_SUCCESSFUL, Client
from foundation_lab.errors import UnknownName
from foundation_lab.prose import code
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import OF_JOURNEYS, Objective
from foundation_lab.recording.objectives.selections import selected_name, split_selection
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.work.kinds import LATENCY, OBSERVED, end_to_end_name
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import (
    duration_text,
    moment_text,
    number_text,
)
from foundation_lab.units.instants import passed, reached
from foundation_lab.units.values import Bounds, range_text

_UNITS: Final[dict[names.Unit | None, Unit]] = {"time": "seconds", "share": "share", "rate": "rate"}


class Verdict(msgspec.Struct, frozen=True):
    """An objective and whether it was met.

    Attributes:
        client: The stream or resource that is measured; empty for all of the main work.
        metric: A key of `recording.objectives.names`, such as ``success`` or ``p99``. With the
            prefix ``journeys.``, it is that of the client's journeys.
        at_least: The lower limit, or ``None``.
        at_most: The upper limit, or ``None``.
        observed: The observed value; ``None`` if it is undecided, or has only `bounds`.
        met: Whether the observed value is within the limits; false if there is none.
        start: The start of the objective's period in virtual seconds, or ``None``.
        until: The end of the period, or ``None``.
        undecided: The reason why it is undecided, or ``None``.
        in_model_time: True if times are in the unit of a SimPy model.
        declares_time_unit: Likewise, true if they were converted from that unit to seconds.
        bounds: The range of the value, if work of unknown outcome could change it visibly. JSON
            omits it otherwise, and has ``null`` for an infinite upper bound.
        quantity: The word for the duration, such as ``lifetime``. JSON omits it for a latency.
    """

    about: ClassVar = Description(
        "Objectives", "objective, observed = observed_text, verdict", note=ONLY_SUCCESSFUL
    )

    client: str
    metric: str
    at_least: float | None
    at_most: float | None
    observed: float | None
    met: bool
    start: float | None = None
    until: float | None = None
    undecided: str | None = None
    in_model_time: bool | msgspec.UnsetType = msgspec.UNSET
    bounds: Bounds | msgspec.UnsetType = msgspec.UNSET
    declares_time_unit: bool | msgspec.UnsetType = msgspec.UNSET
    quantity: str | msgspec.UnsetType = msgspec.UNSET

    @property
    def name(self) -> str:
        """The metric as the limits of a gate name it, such as ``journeys.web.p99``."""
        return Objective(self.client, self.metric).name

    @property
    def objective(self) -> str:
        """The objective as text."""
        limits = " and ".join(
            f"{word} {self._measure.text(limit)}"
            for word, limit in (("at least", self.at_least), ("at most", self.at_most))
            if limit is not None
        )
        text: Callable[[float], str]
        text = duration_text if self.declares_time_unit is True else moment_text
        text = number_text if self.in_model_time is True else text
        period = "".join(
            f" {word} {text(time)}"
            for word, time in (("from", self.start), ("until", self.until))
            if time is not None
        )
        whose = f" of {self.client}" if self.client else ""
        return f"{self.metric}{whose} {limits}{period}"

    @property
    def verdict(self) -> str:
        """The verdict as text: met, missed or undecided."""
        return "undecided" if self.undecided else "met" if self.met else "missed"

    @property
    def observed_text(self) -> str:
        """The observed value with a suitable unit, or the reason why there is none."""
        if self.bounds is not msgspec.UNSET:
            return range_text(*self.bounds, self._measure.text)
        return self.undecided or Check(self._measure, self.met, self.observed).figure

    @property
    def cell(self) -> str:
        """The observed value or its bounds, for a table that gives reasons elsewhere."""
        return number_text(None) if self.undecided and not self.bounds else self.observed_text

    @property
    def unit(self) -> Unit:
        """The unit of the metric, as if the run's times were seconds."""
        return _UNITS.get(names.unit_of(names.split(self.name)[1]), "number")

    @property
    def _measure(self) -> Target:
        """The metric with its limits and unit, but without words."""
        unit = "number" if self.in_model_time is True and self.unit != "share" else self.unit
        period, is_per_second = (self.start, self.until), self.declares_time_unit is not True
        limits = self.at_least, self.at_most
        return Target(
            "", self.name, *limits, *period, "", "", unit, unit == "rate" and is_per_second
        )


def target_of(verdict: Verdict, clock: WallClock | None = None) -> Target:
    """Return the objective of a verdict, with its period on a clock."""
    scope = period_of(verdict, clock or WallClock())
    return verdict._measure._replace(
        name=verdict.objective, subject=subject_of(verdict), scope=scope
    )


def label_of(verdict: Verdict, clock: WallClock | None = None) -> str:
    """Return an objective as it reads in a sentence."""
    target = target_of(verdict, clock)
    return f"{target.subject} {target.condition_with('at least', 'at most')}"


def subject_of(verdict: Verdict) -> str:
    """Return the metric of an objective as it reads in a sentence."""
    whose, key = names.split(verdict.name)
    title = names.title(key, verdict.quantity or LATENCY)
    return f"{code(shown_stream(whose))} {title}" if whose else title


def shown_stream(whose: str) -> str:
    """Return the name that outputs use for the prefix of a metric.

    >>> shown_stream("journeys.web{tenant=gold}")
    'web (end to end){tenant=gold}'
    """
    whole, where = split_selection(whose)
    for prefix in (OF_JOURNEYS, f"work.{OF_JOURNEYS}"):  # see `run_metrics.journeys`
        if whole.startswith(prefix):
            whole = end_to_end_name(whole.removeprefix(prefix))
    return selected_name(whole, where)


def period_of(verdict: Verdict, clock: WallClock) -> str:
    """Return the words that follow the limits of an objective, with a leading space."""
    edges = ("from", verdict.start), ("until", verdict.until)
    text = number_text if verdict.in_model_time is True else clock.text
    return "".join(f" {word} {text(time)}" for word, time in edges if time is not None)


@once_per_run
def objectives(recording: Events) -> tuple[Verdict, ...]:
    """Return the verdict on each objective of a recording."""
    meter, (begin, end) = Meter(recording), recording.horizon

    def read(objective: Objective) -> RunFigure:
        start = objective.start if objective.has_period else recording.facts.warm_up
        has_begun = passed(begin if start is None else start, now=end)
        if not (
            has_begun and reached(end if objective.until is None else objective.until, now=end)
        ):
            text: Callable[[float], str]
            text = recording.clock.text if recording.facts.time_unit else moment_text
            text = number_text if has_unknown_unit(recording) else text
            raise Unmeasurable(f"the run ended at {text(end)}")
        return meter.read(objective)

    def verdict_on(objective: Objective) -> Verdict:
        verdict = _verdict(objective, read)
        if has_unknown_unit(recording):
            verdict = replace(verdict, in_model_time=True)
        elif recording.facts.time_unit:
            verdict = replace(verdict, declares_time_unit=True)
        return replace(verdict, quantity=_observed_quantity(recording, objective))

    return tuple(map(verdict_on, judged_objectives(recording)))


def objectives_of_totals(
    facts: Facts, clients: Sequence[Client], total: Client | None = None
) -> tuple[Verdict, ...]:
    """Return the verdicts of a run that kept only aggregates, given its requests."""
    read = partial(reading_of_aggregates, facts=facts, clients=clients, total=total)
    return tuple(_verdict(objective, read) for objective in objectives_in(facts))


def _observed_quantity(run: Events, objective: Objective) -> str | msgspec.UnsetType:
    """Return the word for the duration that an objective limits, unless that is a latency."""
    if run.facts.entities is not None and names.quantile_of(objective.key) is not None:
        with suppress(UnknownName, Unmeasurable):  # the verdict says so
            return OBSERVED.get(stream_of(run, objective).work.kind, msgspec.UNSET)
    return msgspec.UNSET


def _verdict(objective: Objective, read: Callable[[Objective], RunFigure]) -> Verdict:
    try:
        reading = read(objective)
    except (UnknownName, Unmeasurable) as error:
        reading = RunFigure(None, obstacle=str(error))
    bounds = reading.bounds if reading.value is None and not reading.obstacle else None
    return Verdict(
        objective.client,
        objective.metric,
        objective.at_least,
        objective.at_most,
        start=objective.start,
        until=objective.until,
        bounds=bounds or msgspec.UNSET,
        **judge(reading, objective.at_least, objective.at_most)._asdict(),
    )
