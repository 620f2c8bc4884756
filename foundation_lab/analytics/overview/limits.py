"""Assigns the objectives of a run to the streams and resources that they limit."""

from __future__ import annotations

import math
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.objectives.indicators.subjects import stream_of
from foundation_lab.analytics.verdicts.single_run import verdicts_of
from foundation_lab.errors import UnknownName
from foundation_lab.recording.events import Events
from foundation_lab.recording.objectives import names, parts
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.metrics import QUANTILES, success_within
from foundation_lab.stream_metrics.open_figures import column_of
from foundation_lab.stream_metrics.study import Study
from foundation_lab.units.values import SHARE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.analytics.toolkit.source import Source
    from foundation_lab.analytics.toolkit.subjects import Subject
    from foundation_lab.units.values import Formatter

_SYNONYMS: Final = {"success": "error_rate", "goodput": "throughput"}


class TrackLimit(NamedTuple):
    """An objective in the overview's terms, where a success rate of 99 % is an error rate of 1 %.

    Attributes:
        verdict: The objective and its verdict.
        metric: The column that it limits.
        observed: The value that was judged.
        at_least: The lower limit.
        at_most: The upper limit.
        in_time: For a latency, the share of all work that succeeded within `at_most`.
    """

    verdict: Verdict
    metric: str
    observed: float | None
    at_least: float | None
    at_most: float | None
    in_time: float | None = None

    @classmethod
    def of(cls, verdict: Verdict, work: Study | None = None) -> TrackLimit:
        """Translate a verdict. `work` is that of its stream."""
        key = names.split(verdict.name)[1]
        same = (name for name in QUANTILES if names.is_same_key(key, name))
        metric = next(same, _SYNONYMS.get(key, key))
        values = verdict.observed, verdict.at_least, verdict.at_most
        if key == "success":
            observed, at_most, at_least = (None if each is None else 1 - each for each in values)
            return cls(verdict, metric, observed, at_least, at_most)
        limit = cls(verdict, metric, *values)
        is_latency = limit.is_of_latency and not (limit.has_own_period or verdict.quantity)
        if work is None or not is_latency or limit.at_most is None:
            return limit
        in_time = success_within("in_time", limit.at_most + ROUNDING)
        (share,) = column_of(measure(work, metrics=[in_time]), in_time.name)
        return limit if math.isnan(share) else limit._replace(in_time=share)

    @property
    def is_of_latency(self) -> bool:
        """Whether it limits a percentile, the mean or the maximum."""
        return names.quantile_of(self.metric) is not None

    @property
    def has_own_period(self) -> bool:
        """Whether it holds for only a part of the run."""
        return (self.verdict.start, self.verdict.until) != (None, None)

    def text(self, unit: str, write: Formatter) -> str:
        """Return the limits, such as ``≤ 1 s``. A share is not rounded: 0.001 % is not 0.01 %."""
        sides = (("≥", self.at_least), ("≤", self.at_most))
        return " ".join(
            f"{side} {100 * value:.6g} %" if unit == SHARE else f"{side} {write.value(value, unit)}"
            for side, value in sides
            if value is not None
        )

    def is_about(self, totals: Mapping[str, float | None]) -> bool:
        """Return whether the verdict is on the very number that a table shows.

        It is not if the objective has its own period, or the overview shows only a part of the run.
        """
        value = totals.get(self.metric)
        if value is None or self.observed is None or self.has_own_period:
            return False
        return math.isclose(value, self.observed, abs_tol=ROUNDING)


class Limits:
    """The `verdicts` of a run. A dataframe has none."""

    def __init__(self, source: Source) -> None:
        self._source, data = source, source.data
        self._run = data if isinstance(data, Events) and objectives_in(data.facts) else None
        self.verdicts = () if self._run is None else verdicts_of(self._run)

    def of_stream(self, subject: Subject) -> list[TrackLimit]:
        """Return the limits of a stream."""
        if (stream := subject.stream) is None:
            return []
        work = Study([self._source.replicate_with([subject])])
        verdicts = self._by_stream.get((stream.kind.name, stream.group), [])
        return [TrackLimit.of(verdict, work) for verdict in verdicts]

    def of_resource(self, name: str) -> list[TrackLimit]:
        """Return the limits of a resource."""
        own = (verdict for verdict in self.verdicts if verdict.client == name)
        return [TrackLimit.of(verdict) for verdict in own if _is_of_resource(verdict)]

    @cached_property
    def _by_stream(self) -> dict[tuple[str, str], list[Verdict]]:
        found: dict[tuple[str, str], list[Verdict]] = {}
        for verdict in self.verdicts:
            is_of_stream = not (_is_of_resource(verdict) or verdict.metric in names.OF_PROCESSES)
            is_of_stream = is_of_stream and not parts.selection_in(verdict.name)
            if self._run is not None and not verdict.undecided and is_of_stream:
                try:
                    work, group = stream_of(self._run, Objective(verdict.client, verdict.metric))
                except UnknownName:  # a server's background jobs can be lost, but are no stream
                    continue
                groups = work.groups if group is None else [group]
                if len(groups) == 1:  # a limit on several streams together holds for none of them
                    found.setdefault((work.kind.name, groups[0]), []).append(verdict)
        return found


def _is_of_resource(verdict: Verdict) -> bool:
    return names.is_of_resources(names.split(verdict.name)[1])
