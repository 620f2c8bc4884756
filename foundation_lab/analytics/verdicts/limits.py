"""The limits that a caller passes to a verb, beside the objectives that a model declares."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from foundation_lab.analytics.objectives.indicators.readings import UNKNOWN_UNIT
from foundation_lab.analytics.objectives.judge import (
    Judgement,
    RunFigure,
    is_within,
    judge,
    objection,
)
from foundation_lab.analytics.run_metrics.metrics import (
    RunMetric,
    each_value_of,
    is_custom,
    metric_named,
    names_a_share,
    names_of_kinds,
    note_on_work,
)
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.recording.objectives import names as vocabulary, parts
from foundation_lab.recording.objectives.declaring import (
    Limits,
    entries_of,
    invalid_limit,
    limit_in_seconds,
    limit_value,
    valid_limit,
)
from foundation_lab.recording.work.kinds import (
    REQUESTS,
)
from foundation_lab.units.model_time import (
    from_seconds,
    has_unit,
    to_seconds,
    warn_if_unit_is_unknown,
)
from foundation_lab.units.values import OpenFigure

NO_REQUESTS: Final = Judgement(met=True, undecided="no requests in some runs")


class Limit(NamedTuple):
    """An upper or lower limit on a metric."""

    metric: str
    value: float
    is_upper: bool

    def allows(self, value: float | None) -> bool:
        """Return whether there is a value, and it is within the limit, with both its bounds."""
        if isinstance(value, OpenFigure) and not is_within(value.bounds.high, *self._bounds):
            return False
        return value is not None and is_within(value, *self._bounds)

    def judge(self, metric: RunMetric, outcome: Outcome) -> Judgement:
        """Return whether a run meets the limit."""
        return judge(metric.reading(outcome), *self._bounds)

    def applies_to(self, outcome: Outcome) -> bool:  # noqa: ARG002  (see `ValueLimit`)
        """Return whether a run is held to the limit."""
        return True

    @property
    def _bounds(self) -> tuple[float | None, float | None]:
        return (None, self.value) if self.is_upper else (self.value, None)

    def text(self, metric: RunMetric) -> str:
        """Return the limit in words."""
        side = "at most" if self.is_upper else "at least"
        return f"{self.metric} {side} {metric.text(self.value)}"


class ValueLimit(Limit):
    """A limit with a ``*`` as it applies to one value, which need not occur in every run."""

    __slots__ = ()

    def applies_to(self, outcome: Outcome) -> bool:
        """Return whether a run has the value. One without any value cannot pass for that."""
        part = vocabulary.split(self.metric)[0]
        if (stream := outcome.stream(part)) and stream[0].started:
            return True
        read = (name for name, each in outcome.readings.items() if isinstance(each, RunFigure))
        general = (vocabulary.split(name)[0] for name in read if "*" in name)
        return not any(parts.covers(whose, part) for whose in general)

    def judge(self, metric: RunMetric, outcome: Outcome) -> Judgement:
        """Return whether a run meets the limit, which it does if it lacks the value."""
        return super().judge(metric, outcome) if self.applies_to(outcome) else NO_REQUESTS


def for_each_value(limits: Collection[Limit], outcomes: Sequence[Outcome]) -> list[Limit]:
    """Replace each limit with a ``*`` by one for each value that has no limit of its own."""
    upper = [limit.metric for limit in limits if limit.is_upper]
    lower = [limit.metric for limit in limits if not limit.is_upper]
    found: list[Limit] = []
    for limit in limits:
        for name in each_value_of(limit.metric, outcomes):
            if name == limit.metric:
                found.append(limit)
            elif not parts.is_overridden(
                limit.metric, name, is_upper=limit.is_upper, upper=upper, lower=lower
            ):
                found.append(ValueLimit(name, limit.value, limit.is_upper))
    return found


def limits_of(
    at_most: Limits | None, at_least: Limits | None, outcome: Outcome | None = None
) -> list[Limit]:
    """Return the limits in the arguments of these names, on the scale of a run's figures.

    A name is checked before its value, but only a run shows which names a model has. So an invalid
    value for an unfamiliar name is NaN here, and `require_values` rejects it after the first run.

    Raises:
        TypeError: An argument is not a mapping.
        ValueError: A limit for a known metric is not a number. With an `outcome`, which shows the
            user's own metrics, also if `valid_limit` refuses a limit on a built-in share.
    """
    limits = []
    for side, metric, limit in entries_of(at_most, at_least):
        unit = "share" if names_a_share(metric) else vocabulary.unit_of(vocabulary.split(metric)[1])
        value = limit_value(limit, unit)
        if value is None:  # a user's own measure may have the name of one of ours
            value = limit_value(limit, None)
        if value is None and unit is not None:
            raise invalid_limit(metric, limit, unit)
        if value is not None and outcome is not None:
            if vocabulary.is_share(vocabulary.split(metric)[1]) and not is_custom(metric, outcome):
                valid_limit(side, metric, limit, at_least or ())
            value = _on_scale_of(outcome, metric, value, has_unit=has_unit(limit))
        limits.append(Limit(metric, math.nan if value is None else value, side == "at_most"))
    return limits


def _on_scale_of(outcome: Outcome, metric: str, limit: float, *, has_unit: bool) -> float:
    """Convert a limit for a model that declares its time unit."""
    unit, time_unit = vocabulary.unit_of(vocabulary.split(metric)[1]), outcome.time_unit
    if time_unit is None:
        return limit
    if outcome.digest is None and has_unit:  # the function returned numbers from its own clock
        return to_seconds(limit, time_unit) if unit == "rate" else from_seconds(limit, time_unit)
    if has_unit or is_custom(metric, outcome):
        return limit
    return limit_in_seconds(limit, unit, time_unit)


def warn_of_units(at_most: Limits | None, at_least: Limits | None, outcome: Outcome) -> None:
    """Warn of each limit with a unit of time, if the model's own unit is unknown."""
    for side, name, given in entries_of(at_most, at_least):
        warn_if_unit_is_unknown(f"{side}[{name!r}]", given, outcome.unit_of_clock)


def require_values(at_most: Limits | None, at_least: Limits | None, outcome: Outcome) -> None:
    """Raise `ValueError` if a limit does not suit its metric, which a run is known to have."""
    limits = limits_of(at_most, at_least, outcome)
    for limit, (side, name, given) in zip(limits, entries_of(at_most, at_least), strict=True):
        # Another run may be the first to have a tenant.
        is_built_in = parts.selection_in(name) or metric_named(name, [outcome]).is_of_vocabulary
        if math.isnan(limit.value):
            raise invalid_limit(name, given, None)
        if is_built_in:
            valid_limit(side, name, given, at_least or ())
            if has_unit(given) and outcome.has_unknown_unit:
                raise ValueError(f"{side}={{{name!r}: {given!r}}}: {UNKNOWN_UNIT}.")


def why_no_limit_is_met(
    metric: RunMetric, outcome: Outcome, limit: Limit | None = None
) -> str | None:
    """Return why a run does not support a metric, although its value may be within a limit."""
    at_least, at_most = (None, None) if limit is None else limit._bounds
    return objection(metric.reading(outcome), at_least, at_most)


def note_on_limits(limits: Sequence[Limit], outcomes: Sequence[Outcome]) -> str | None:
    """Return `note_on_work`, if it concerns one of the limited metrics."""
    whole = (limit for limit in limits if not parts.selection_in(limit.metric))
    metrics = [metric_named(limit.metric, outcomes) for limit in whole]
    of_jobs = {jobs.name for each in outcomes for jobs in each.consumers}
    of_jobs |= names_of_kinds(outcomes) - {REQUESTS.name}
    is_concerned = any(each.whose is not None and each.whose not in of_jobs for each in metrics)
    return note_on_work(outcomes) if is_concerned else None
