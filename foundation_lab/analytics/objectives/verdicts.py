"""Whether a run met its objectives, however they were declared."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import ClassVar

import msgspec
from msgspec.structs import replace

from foundation_lab.analytics.description import Description
from foundation_lab.analytics.objectives.indicators.readings import Meter, reading_of_aggregates
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable, stream_of
from foundation_lab.analytics.objectives.judge import Reading, judge
from foundation_lab.analytics.streams.account import ONLY_SUCCESSFUL, Client
from foundation_lab.errors import UnknownName
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.remembered import once_per_run
from foundation_lab.recording.schema import Facts
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.units.formatting import (
    duration_text,
    moment_text,
    number_text,
    rate_text,
    share_text,
)
from foundation_lab.units.instants import passed, reached
from foundation_lab.units.values import Bounds, range_text


class Verdict(msgspec.Struct, frozen=True):
    """An objective and whether it was met.

    Attributes:
        client: The stream or resource that is measured; empty for all of the main work.
        metric: A key of `recording.objectives.names`, such as ``success`` or ``p99``. With the
            prefix ``journeys.``, it is that of the client's journeys.
        at_least: The lower limit, or ``None``.
        at_most: The upper limit, or ``None``.
        observed: The observed value; ``None`` if there is no verdict, or only `bounds`.
        met: Whether the observed value is within the limits; false if there is none.
        start: The start of the objective's period in virtual seconds, or ``None``.
        until: The end of the period, or ``None``.
        undecided: The reason why there is no verdict, or ``None``.
        in_model_time: True if times are in the unit of a SimPy model. JSON omits it otherwise.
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
            f"{word} {self.text_of(limit)}"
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
        """The verdict as text: met, missed or no verdict."""
        return "no verdict" if self.undecided else "met" if self.met else "missed"

    @property
    def observed_text(self) -> str:
        """The observed value with a suitable unit, or the reason why there is none."""
        if self.bounds is not msgspec.UNSET:
            return range_text(*self.bounds, self.text_of)
        text = self.undecided or self.text_of(self.observed)
        for side, limit in (("under", self.at_least), ("over", self.at_most)):
            if self.met or limit is None or self.observed is None:
                continue
            is_beyond = self.observed < limit if side == "under" else self.observed > limit
            if is_beyond and text == self.text_of(limit):  # rounding would hide the miss
                return f"just {side} {text}"
        return text

    @property
    def cell(self) -> str:
        """The observed value or its bounds, for a table that gives reasons elsewhere."""
        return number_text(None) if self.undecided and not self.bounds else self.observed_text

    def text_of(self, value: float | None) -> str:
        """Return a value of the metric with its unit."""
        unit = names.unit_of(names.split(self.name)[1])
        if unit == "share":
            return share_text(value)
        if unit == "number" or self.in_model_time is True:
            return number_text(value)
        if unit == "time":
            return duration_text(value)
        is_converted = self.declares_time_unit is True or value is None
        return rate_text(value) if is_converted else f"{number_text(value)}/s"


@once_per_run
def objectives(recording: Recording) -> tuple[Verdict, ...]:
    """Return the verdict on each objective of a recording."""
    meter, (begin, end) = Meter(recording), recording.horizon

    def read(objective: Objective) -> Reading:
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

    return tuple(map(verdict_on, objectives_in(recording.facts)))


def objectives_of_totals(
    facts: Facts, clients: Sequence[Client], total: Client | None = None
) -> tuple[Verdict, ...]:
    """Return the verdicts of a run that kept only aggregates, given its requests."""
    read = partial(reading_of_aggregates, facts=facts, clients=clients, total=total)
    return tuple(_verdict(objective, read) for objective in objectives_in(facts))


def _observed_quantity(run: Recording, objective: Objective) -> str | msgspec.UnsetType:
    """Return the word for the duration that an objective limits, unless that is a latency."""
    if run.facts.entities is not None and names.quantile_of(objective.key) is not None:
        with suppress(UnknownName, Unmeasurable):  # the verdict says so
            return OBSERVED.get(stream_of(run, objective).work.kind, msgspec.UNSET)
    return msgspec.UNSET


def _verdict(objective: Objective, read: Callable[[Objective], Reading]) -> Verdict:
    try:
        reading = read(objective)
    except (UnknownName, Unmeasurable) as error:
        reading = Reading(None, obstacle=str(error))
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
