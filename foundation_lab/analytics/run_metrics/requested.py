"""The metrics that an experiment names, but that an outcome does not have by default.

Examples are ``web.success_within_200ms``, the latency of one protocol and ``db.rejected``, and
whatever selects by attribute. They are measured while the recording still exists, by the same code
as objectives.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.indicators.doubts import doubt_on
from foundation_lab.analytics.objectives.indicators.each_value import for_each_value
from foundation_lab.analytics.objectives.indicators.readings import Meter, reading_of_totals
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable
from foundation_lab.analytics.objectives.judge import RunFigure
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.run_metrics.resources import OF_SERVICES
from foundation_lab.errors import UnknownName
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.recording.objectives import names, parts
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import JOURNEYS, LEADERLESS
from foundation_lab.stream_metrics.metrics import METRICS
from foundation_lab.telemetry import catalogue

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Mapping

    from foundation_lab.recording.events import Events

REQUESTED: Final = "requested:"
"""The prefix of the sample behind a requested percentile."""


def is_only_in_events(metric: str, protocols: Container[str], servers: Container[str]) -> bool:
    """Return whether the aggregates of a scenario may lack a metric.

    `servers` are those that it calls in the background, whose durations include failures there.
    """
    whose, key = names.split(metric)
    if parts.selection_in(metric):
        return True
    if names.is_of_resources(key):
        return key not in OF_SERVICES
    if whose.removesuffix(".jobs") in servers and names.quantile_of(key) is not None:
        return True
    is_qualified = whose.endswith(")")  # as in "web (end to end)"
    is_particular = bool(names.deadline_of(key)) or key in names.PARTICULAR
    return is_particular or is_qualified or whose in protocols or whose == LEADERLESS.name


def unmeasured(metrics: Iterable[str], outcome: Outcome) -> list[str]:
    """Return the metrics of the vocabulary for which an outcome has no data."""

    def is_missing(name: str) -> bool:
        whose, key = names.split(name)
        if not names.unit_of(key) or name in outcome.all_figures or name in outcome.readings:
            return False
        if name in outcome.events or catalogue.get(name):
            return False
        if names.deadline_of(key) or not names.is_of_work(key):
            return True
        return whose not in outcome.streams and whose not in outcome.measured

    return list(filter(is_missing, metrics)) if outcome.digest else []


def add_requested(outcome: Outcome, result: object, metrics: Iterable[str]) -> None:
    """Add the `Outcome.readings`, and the doubts on them and on the objectives of the run."""
    metrics = _with_each_client(list(metrics), outcome)
    metrics += [each.name for each in outcome.verdicts]
    if isinstance(result, Recording):
        metrics = _with_parts(
            result, [*metrics, *(one.name for one in objectives_in(result.facts))]
        )
    wanted = {name: Objective.named(name) for name in unmeasured(metrics, outcome)}
    if not isinstance(result, Recording):
        outcome.readings |= dict.fromkeys(wanted, "")
        return
    meter = Meter(result)
    _add_readings(outcome, meter, wanted)
    _add_closer_readings(outcome, result, meter, [name for name in metrics if name not in wanted])
    for objective in (*objectives_in(result.facts), *wanted.values()):
        if doubt := doubt_on(result, objective):
            whose = names.split(objective.name)[0]
            outcome.doubts.setdefault(whose, (doubt.statement, doubt.advice))


def parts_of(
    metrics: list[str], run: Events
) -> tuple[dict[str, RunFigure | str], dict[str, Sample]]:
    """Return the readings and samples that an outcome lacks for some metrics with attributes."""
    outcome = Outcome()
    wanted = {name: Objective.named(name) for name in _with_parts(run, metrics)}
    _add_readings(outcome, Meter(run), wanted)
    return outcome.readings, outcome.samples


def _add_readings(outcome: Outcome, meter: Meter, wanted: Mapping[str, Objective]) -> None:
    for name, objective in wanted.items():
        try:
            reading = meter.read(objective)
        except Unmeasurable as error:
            outcome.readings[name] = str(error)
        except UnknownName as error:  # another setting may have it
            is_telling = names.deadline_of(objective.key) or parts.selection_in(name)
            outcome.readings[name] = str(error) if is_telling else ""
        else:
            outcome.readings[name] = reading
            if parts.is_for_each(name):
                continue
            if parts.selection_in(name) and reading.work:  # see `Outcome.stream`
                count = reading_of_totals("count", reading.work)._replace(plural=reading.plural)
                outcome.readings.setdefault(names.join(names.split(name)[0], "count"), count)
            if names.percentile_of(objective.key) is not None:
                outcome.samples[REQUESTED + name] = Sample.of(meter.latencies(objective))


def _add_closer_readings(
    outcome: Outcome, run: Recording, meter: Meter, metrics: list[str]
) -> None:
    """Read a metric as an objective does, wherever the outcome's totals tell less than the events.

    Totals do not know of missing data, of doubtful outcomes or of work that still waits at a
    resource or in a store. A further percentile would come from a sketch, and be up to 1 % off.
    """
    has_doubts = bool(gaps_in(run.facts) or cautions_on_failures(run))
    for name in dict.fromkeys(metrics):
        whose, key = names.split(name)
        if name in outcome.measured or (whose or "value") in outcome.measured:
            continue
        if names.is_of_resources(key) and name in outcome.all_figures:
            with suppress(Unmeasurable, UnknownName):
                outcome.readings[name] = meter.read(Objective.named(name))
        elif whose in outcome.streams and names.is_of_work(key) and name not in outcome.figures:
            is_further = key not in METRICS and names.percentile_of(key) is not None
            may_be_in_stores = run.facts.stores and names.quantile_of(key) is not None
            if not (has_doubts or is_further or may_be_in_stores):
                continue
            try:
                outcome.readings[name] = meter.read(Objective.named(name))
            except Unmeasurable as error:
                work, plural = outcome.streams[whose]
                outcome.readings[name] = RunFigure(None, work, plural=plural, obstacle=str(error))
            except UnknownName:  # only outcomes have a server's background jobs
                continue


def _with_parts(run: Events, metrics: list[str]) -> list[str]:
    """Add the metric for each value of a ``*``."""
    selected = dict.fromkeys(filter(parts.selection_in, metrics))
    for name in list(filter(parts.is_for_each, selected)):
        with suppress(UnknownName, Unmeasurable):  # its own reading says why
            selected |= dict.fromkeys(
                one.name for one in for_each_value(run, Objective.named(name))
            )
    return [*metrics, *selected]


def _with_each_client(metrics: list[str], outcome: Outcome) -> list[str]:
    """Add every client's version of a deadline on all journeys, for ``gate(..., each=True)``."""
    parts = map(names.split, metrics)
    keys = [key for whose, key in parts if whose == JOURNEYS.name and names.deadline_of(key)]
    streams = [
        "",
        *outcome.declared,
        *(each.name for each in (*outcome.clients, *outcome.journeys)),
    ]
    return [*metrics, *(names.join(whose, key) for key in keys for whose in streams)]
