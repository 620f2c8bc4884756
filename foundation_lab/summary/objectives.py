"""The objectives of a scenario, and whether a run met them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any, ClassVar, Final

import msgspec

from foundation_lab.formatting import duration_text, moment_text, number_text, share_text
from foundation_lab.instants import equal, passed, reached
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.schema import Facts
from foundation_lab.summary.description import Description
from foundation_lab.summary.requests import ONLY_SUCCESSFUL, Client, FinishedRequests

LATENCIES: Final = ("mean", "p50", "p95", "p99", "max")
"""The metrics that are latencies of successful requests, in seconds."""

LEAST_SUCCESS: Final = 0.1
"""The share of successful requests below which their latency gets no verdict."""


class Verdict(msgspec.Struct, frozen=True):
    """An objective and whether it was met.

    Attributes:
        client: The client whose requests are measured.
        metric: ``success`` (0 to 1), ``throughput`` or ``goodput`` (finished or successful requests
            per second), or one of `LATENCIES`.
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
        return self.undecided or _text(self.metric, self.observed)


def objectives(recording: Recording) -> tuple[Verdict, ...]:
    """Return for each objective of the scenario whether the recorded run met it."""
    between = cache(FinishedRequests(recording).between)
    return tuple(
        _in_period(objective, recording, between) for objective in _declared(recording.facts)
    )


def objectives_of_totals(facts: Facts, clients: Sequence[Client]) -> tuple[Verdict, ...]:
    """Return the verdicts of a run that kept aggregates only, which have no periods."""
    return tuple(
        _verdict(objective, _observed(objective, clients))
        if objective.get("from") is None and objective.get("until") is None
        else _verdict(objective, "a period needs keep: events")
        for objective in _declared(facts)
    )


def _declared(facts: Facts) -> list[Mapping[str, Any]]:
    return list((facts.scenario or {}).get("objectives", ()))


def _in_period(
    objective: Mapping[str, Any],
    recording: Recording,
    between: Callable[[float, float], Sequence[Client]],
) -> Verdict:
    begin, end = recording.horizon
    start = begin if objective.get("from") is None else objective["from"]
    until = end if objective.get("until") is None else objective["until"]
    if not (passed(start, now=end) and reached(until, now=end)):
        return _verdict(objective, f"the run ended at {moment_text(end)}")
    return _verdict(objective, _observed(objective, between(start, until)))


def _observed(objective: Mapping[str, Any], clients: Sequence[Client]) -> float | str:
    """Return the value of an objective's metric, or the reason why there is none."""
    metric = objective["metric"]
    client = next((each for each in clients if each.name == objective["client"]), None)
    if client is None or client.success is None or client.throughput is None:
        return 0.0 if metric in {"throughput", "goodput"} else "no request finished"
    if metric == "goodput":
        return client.throughput * client.success
    if metric in LATENCIES and client.success < LEAST_SUCCESS:
        return f"only {share_text(client.success)} succeeded" if client.ok else "none succeeded"
    value: float | None = getattr(client.latency if metric in LATENCIES else client, metric)
    return "not in these aggregates" if value is None else value


def _verdict(objective: Mapping[str, Any], observed: float | str) -> Verdict:
    low, high = objective.get("at_least"), objective.get("at_most")
    value = None if isinstance(observed, str) else observed
    return Verdict(
        objective["client"],
        objective["metric"],
        low,
        high,
        value,
        met=value is not None
        and (low is None or value >= low or equal(value, low))
        and (high is None or value <= high or equal(value, high)),
        start=objective.get("from"),
        until=objective.get("until"),
        undecided=observed if isinstance(observed, str) else None,
    )


def _text(metric: str, value: float | None) -> str:
    if metric in LATENCIES:
        return duration_text(value)
    return share_text(value) if metric == "success" else f"{number_text(value)}/s"
