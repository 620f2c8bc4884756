"""The objectives of a scenario, and whether a run met them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import Any, ClassVar, Final

import msgspec

from foundation_lab.formatting import duration_text, moment_text, number_text, share_text
from foundation_lab.instants import passed, reached
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.schema import Facts
from foundation_lab.recording.work.kinds import JOURNEYS, Work
from foundation_lab.summary.description import Description
from foundation_lab.summary.judge import Judgement, Reading, judge
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.requests import ONLY_SUCCESSFUL, Account, Client, clients, total_of

LATENCIES: Final = {"mean": 0, "p50": 0.5, "p95": 0.95, "p99": 0.99, "max": 1}
"""The metrics that are latencies of successful requests, each with its `Reading.quantile`."""

_OF_JOURNEYS: Final = f"{JOURNEYS.name}."


class Verdict(msgspec.Struct, frozen=True):
    """An objective and whether it was met.

    Attributes:
        client: The client whose requests are measured.
        metric: ``success`` (0 to 1), ``throughput`` or ``goodput`` (finished or successful requests
            per second), or one of `LATENCIES`. With the prefix ``journeys.``, it is that of the
            client's journeys.
        at_least: The lower limit, or ``None``.
        at_most: The upper limit, or ``None``.
        observed: The observed value; ``None`` if there is no verdict.
        met: Whether the observed value is within the limits; false if there is none.
        start: The start of the objective's period in virtual seconds, or ``None``.
        until: The end of the period, or ``None``.
        undecided: The reason why there is no verdict, or ``None``.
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

    @property
    def objective(self) -> str:
        """The objective as text."""
        limits = " and ".join(
            f"{word} {_text(self.metric, limit)}"
            for word, limit in (("at least", self.at_least), ("at most", self.at_most))
            if limit is not None
        )
        period = "".join(
            f" {word} {moment_text(time)}"
            for word, time in (("from", self.start), ("until", self.until))
            if time is not None
        )
        return f"{self.metric} of {self.client} {limits}{period}"

    @property
    def verdict(self) -> str:
        """The verdict as text: met, missed or no verdict."""
        return "no verdict" if self.undecided else "met" if self.met else "missed"

    @property
    def observed_text(self) -> str:
        """The observed value with a suitable unit, or the reason why there is none."""
        text = self.undecided or _text(self.metric, self.observed)
        for side, limit in (("under", self.at_least), ("over", self.at_most)):
            if self.met or limit is None or self.observed is None:
                continue
            is_beyond = self.observed < limit if side == "under" else self.observed > limit
            if is_beyond and text == _text(self.metric, limit):  # rounding would hide the miss
                return f"just {side} {text}"
        return text


def objectives(recording: Recording) -> tuple[Verdict, ...]:
    """Return for each objective of the scenario whether the recorded run met it."""
    requests, journeys = (cache(partial(work, recording)) for work in (clients, _journeys))
    return tuple(
        _in_period(objective, recording, journeys if _is_of_journeys(objective) else requests)
        for objective in _declared(recording.facts)
    )


def objectives_of_totals(facts: Facts, totals: Sequence[Client]) -> tuple[Verdict, ...]:
    """Return the verdicts of a run that kept aggregates only, without periods and journeys."""

    def judged(objective: Mapping[str, Any]) -> Judgement:
        if objective.get("from") is not None or objective.get("until") is not None:
            return Judgement(met=False, undecided="a period needs keep: events")
        if _is_of_journeys(objective):
            return Judgement(met=False, undecided="journeys need keep: events")
        return _judged(objective, totals, facts)

    return tuple(_verdict(objective, judged(objective)) for objective in _declared(facts))


def _is_of_journeys(objective: Mapping[str, Any]) -> bool:
    return str(objective["metric"]).startswith(_OF_JOURNEYS)


def _journeys(recording: Recording, start: float | None, end: float | None) -> Sequence[Client]:
    return Account(Work(JOURNEYS, recording), start, end).groups


def _declared(facts: Facts) -> list[Mapping[str, Any]]:
    return list((facts.scenario or {}).get("objectives", ()))


def _in_period(
    objective: Mapping[str, Any],
    recording: Recording,
    between: Callable[[float | None, float | None], Sequence[Client]],
) -> Verdict:
    begin, end = recording.horizon
    start, until = objective.get("from"), objective.get("until")
    if start is None and until is None:
        start = recording.facts.warm_up
    has_begun = passed(begin if start is None else start, now=end)
    if not (has_begun and reached(end if until is None else until, now=end)):
        reason = f"the run ended at {moment_text(end)}"
        return _verdict(objective, Judgement(met=False, undecided=reason))
    return _verdict(objective, _judged(objective, between(start, until), recording.facts))


def _judged(objective: Mapping[str, Any], every: Sequence[Client], facts: Facts) -> Judgement:
    metric = objective["metric"].removeprefix(_OF_JOURNEYS)
    idle = total_of((), Latency(), seconds=1)
    client = next((each for each in every if each.name == objective["client"]), idle)
    value = getattr(client.latency if metric in LATENCIES else client, metric)
    reading = Reading(
        value, client, facts.defects, is_success=metric == "success", quantile=LATENCIES.get(metric)
    )
    if _is_of_journeys(objective):
        reading = reading._replace(plural=JOURNEYS.plural, journeys=[client])
    if value is None and client.ok:
        return Judgement(met=False, undecided="not in these aggregates")
    return judge(reading, objective.get("at_least"), objective.get("at_most"))


def _verdict(objective: Mapping[str, Any], judgement: Judgement) -> Verdict:
    return Verdict(
        objective["client"],
        objective["metric"],
        objective.get("at_least"),
        objective.get("at_most"),
        start=objective.get("from"),
        until=objective.get("until"),
        **judgement._asdict(),
    )


def _text(metric: str, value: float | None) -> str:
    metric = metric.removeprefix(_OF_JOURNEYS)
    if metric in LATENCIES:
        return duration_text(value)
    return share_text(value) if metric == "success" else f"{number_text(value)}/s"
