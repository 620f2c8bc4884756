"""Comparison of a forecast with the observed values, and with assuming that nothing changes.

A model reproduces the latencies that it was learned from, so it looks accurate in any similar
period without predicting anything. The check therefore evaluates the change from the learned
period.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.streams.account import ONLY_SUCCESSFUL
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Worded
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.harness.cells import Range, Value, metric_words, unit_of, with_frame
from foundation_lab.experiments.harness.context import context_of, figure_of, named
from foundation_lab.experiments.harness.forecasts.ranges import meaning, range_of
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.units.formatting import count_text, share_text
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block
    from foundation_lab.experiments.sweep.results import Results

FIGURES: Final = ("p50", "p95", "success")

HOLDS: Final = "holds"
TOO_GOOD: Final = "too good"
TOO_BAD: Final = "too bad"
NO_CHANGE: Final = "no change"
TOO_FEW: Final = "too few"
THROTTLED: Final = "throttled"

_LEAST_REQUESTS: Final = 200
"""Fewer requests have under ten above their p95."""

_LATENCY_NOISE: Final = 0.15
"""The share by which the latencies of two like periods of a real system can differ."""

_SUCCESS_NOISE: Final = 0.05
"""The difference of two shares of successful requests that counts as none."""

_ERROR_OF_CHANGE: Final = 0.25
"""A forecast that misses the real change by this share of it holds, even outside its range."""

_NOTICEABLE_LOAD: Final = 0.01
"""The share of the requests that the model may lack without a caution."""

_SCHEMA: Final = {
    "workload": pl.String,
    "load": pl.Float64,
    "metric": pl.String,
    **dict.fromkeys(("unchanged", "forecast", "range_low", "range_high", "truth"), pl.Float64),
    "verdict": pl.String,
}


class PeriodFigures(NamedTuple):
    """The requests of a workload in a period: per second, in all, and their `FIGURES`."""

    rate: float
    requests: float
    figures: dict[str, float | None]


@dataclass(repr=False, eq=False)
class Checked(Result):
    """The result of `lab.check`. It is truthy if a forecast was tested and none was wrong.

    Attributes:
        results: The runs that used the other period's arrivals.
        before: Data from the learned period, by workload or consumer.
        truth: Data from the other period, by workload or consumer.
        unknown: Workloads in the other period that are missing from the model.
        is_throttled: Whether the replayed arrivals appear to come from a closed loop.
        users: Number of users that the model ran with, if it is closed-loop.
    """

    results: Results
    before: dict[str, PeriodFigures]
    truth: dict[str, PeriodFigures]
    unknown: dict[str, PeriodFigures]
    is_throttled: bool = False
    users: int | None = None

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row per metric for each workload or consumer, with latencies in seconds.

        `load` is the request rate relative to the learned period. `unchanged` is the value in the
        learned period, `forecast` is the model's prediction (from `range_low` to `range_high`), and
        `truth` is the observed value. The `verdict` is one of:

        - ``too few``: there are fewer than 200 requests, or no latency because all of them failed.
        - ``no change``: the observed value is within 15% of `unchanged` (5 percentage points for
          success), and the forecast is too, or its range contains the observed value.
        - ``holds``: the range contains the observed value, or the forecast change is within 25% of
          the real change.
        - ``throttled``: as for ``holds``, but the arrivals appear to come from a closed loop. They
          already depend on the real latency, so replaying them is not a real forecast.
        - ``too good``, ``too bad``: the forecast was too optimistic or too pessimistic.
        """
        outcomes = self.results.runs[0].finished
        measured = {*self.results.clients, *self.results.consumers}
        rows = []
        for name, truth in self.truth.items():
            if name not in measured or name not in self.before:
                continue
            before = self.before[name]
            for figure in FIGURES:
                (metric,) = self.results.metrics(f"{name}.{figure}")
                low, high = range_of(metric, outcomes)
                row = {
                    "workload": name,
                    "load": truth.rate / before.rate if before.rate else None,
                    "metric": figure,
                    "unchanged": before.figures[figure],
                    "forecast": metric.estimate(outcomes).estimate,
                    "range_low": low,
                    "range_high": high,
                    "truth": truth.figures[figure],
                }
                has_enough = truth.requests >= _LEAST_REQUESTS
                verdict = _verdict(row) if has_enough else TOO_FEW
                is_void = self.is_throttled and verdict == HOLDS
                rows.append(row | {"verdict": THROTTLED if is_void else verdict})
        return pl.DataFrame(rows, schema=_SCHEMA)

    @property
    def is_wrong(self) -> bool:
        """Whether any forecast was too optimistic or too pessimistic."""
        return not {TOO_GOOD, TOO_BAD}.isdisjoint(self.frame["verdict"])

    @property
    def headline(self) -> str:
        """A short summary of the verdict on the model."""
        if not self._is_complete:
            return f"Undecided. {self.results.shortfall or 'The runs were interrupted.'}"
        verdicts = set(self.frame["verdict"])
        if self.is_wrong:
            wrong = [self._cases(each) for each in (TOO_GOOD, TOO_BAD) if each in verdicts]
            return printable(
                f"The forecast is {'; '.join(wrong)}. Either the model lacks something, or more "
                "than the load has changed."
            )
        if THROTTLED in verdicts:
            return (
                "This period does not test the model: the traces look like a load test whose users "
                "wait for each response, so their arrivals had already slowed down with the "
                "system. Learn with the number of users (--users), and check again."
            )
        if HOLDS in verdicts:
            return printable(f"The forecast {self._cases(HOLDS)}.")
        if NO_CHANGE in verdicts:
            return (
                "This period does not test the model: its latency hardly differs from that of "
                "the learned period. Choose a busier one."
            )
        return f"There are too few requests to judge; a workload needs {_LEAST_REQUESTS}."

    @property
    def cautions(self) -> list[str]:
        """Caveats that apply to this forecast."""
        lacking = sum(each.requests for each in self.unknown.values())
        consumers = self.results.consumers
        played = sum(each.requests for name, each in self.truth.items() if name not in consumers)
        share = lacking / (lacking + played)
        cautions = []
        if self.is_wrong and self.users is not None:
            cautions.append(
                f"The model ran with {count_text(self.users, 'user')}. If that period had "
                "another number, give it: --users N, or users=N in Python."
            )
        if share >= _NOTICEABLE_LOAD:
            cautions.append(
                f"{share_text(round(share, 2))} of the requests were not simulated, "
                f"because the model lacks their workloads: {', '.join(self.unknown)}."
            )
        return [*map(printable, cautions), *self.results.cautions]

    def __bool__(self) -> bool:
        return self._is_complete and HOLDS in self.frame["verdict"] and not self.is_wrong

    @property
    def _title(self) -> str:
        return named(self.results.name, "forecast check")

    def _blocks(self) -> list[Block]:
        return self._card.blocks(figure_of(self._chart, self.results.name))

    @property
    def _card(self) -> Card:
        (trust,) = self.results.trusts
        findings = [f"the busiest resource in the model is: {trust.busiest_text}"]
        findings += [f"collapsed: {trust.collapsed_text}"] if trust.collapsed else []
        footer = [ONLY_SUCCESSFUL, meaning(self.results.runs[0].basis)]
        return Card(
            self.headline,
            self._table(),
            footer,
            self.cautions,
            findings=findings,
            context=context_of(self.results),
            figures=list(self._figures()) if self._is_complete else [],
        )

    def _figures(self) -> Iterator[KeyFigure]:
        """Yield how many forecasts hold, and then those that were tested, the wrong ones first."""
        tested = self.frame.filter(pl.col("verdict").is_in([HOLDS, TOO_GOOD, TOO_BAD]))
        holding = tested.filter(verdict=HOLDS).height
        yield KeyFigure("forecasts that hold", f"{holding:,}", f"of {tested.height:,} tested")
        for row in sorted(tested.to_dicts(), key=lambda each: each["verdict"] == HOLDS):
            metric = self._metric(row)
            observed = f"observed {metric.text(row['truth'])}"
            figure = KeyFigure(
                f"{metric_words(metric)} forecast", metric.text(row["forecast"]), observed
            )
            if row["verdict"] == HOLDS:
                yield figure._replace(tone="good", mark=f"✓ {HOLDS}:")
            else:
                yield figure._replace(tone="bad", mark=f"✗ {row['verdict']}:")

    def _metric(self, row: dict[str, Any]) -> RunMetric:
        return self.results._metric(f"{row['workload']}.{row['metric']}")

    def _table(self) -> Table:
        frame = self.frame
        metrics = list(map(self._metric, frame.to_dicts()))
        units = list(map(unit_of, metrics))
        workloads = [
            Worded(name, name if load is None else f"{name}, {load:.2g} times the load")
            for name, load in frame.select("workload", "load").rows()
        ]

        def values(name: str, label: str | None = None) -> Column:
            return Column(name, list(map(Value, metrics, frame[name])), units, label)

        ranges = list(map(Range, metrics, frame["range_low"], frame["range_high"]))
        columns = [
            Column("workload", workloads, TEXT),
            Column("metric", frame["metric"], TEXT),
            values("unchanged", "nothing changes"),
            values("forecast"),
            Column("range_low", ranges, units, "range"),
            values("truth"),
            Column("verdict", frame["verdict"], TEXT),
        ]
        options = {"name": "validation", "title": "Forecasts", "is_grouped": True}
        return with_frame(columns, frame, {"range_high": units}, **options)

    def _chart(self, *metrics: str, **options: Any) -> Chart:
        """Return the chart of `plot`: the `frame`, or with arguments as `Results.plot` has it."""
        from foundation_lab.experiments.harness.forecasts.plot import chart_of  # noqa: PLC0415  (slow)

        return self.results._chart(*metrics, **options) if metrics or options else chart_of(self)

    @property
    def _is_complete(self) -> bool:
        has_failed = any(each.error for each in self.results.runs[0].finished)
        return not (has_failed or self.results.interrupted)

    def _cases(self, verdict: str) -> str:
        """Return the forecasts with a verdict. The first has its numbers."""
        rows = self.frame.filter(verdict=verdict).to_dicts()
        cases = [f"{row['metric']} of {row['workload']}" for row in rows]
        forecast, truth = (
            self._metric(rows[0]).text(rows[0][key]) for key in ("forecast", "truth")
        )
        cases[0] += f" ({forecast}, observed {truth})"
        return f"{verdict} for {', '.join(cases)}"


def _verdict(row: dict[str, Any]) -> str:
    unchanged, forecast, truth = row["unchanged"], row["forecast"], row["truth"]
    if None in {unchanged, forecast, truth}:
        return TOO_FEW
    is_latency = row["metric"] != "success"
    noise = _LATENCY_NOISE * unchanged if is_latency else _SUCCESS_NOISE
    real_change = abs(truth - unchanged)
    is_in_range = row["range_low"] is not None and row["range_low"] <= truth <= row["range_high"]
    if real_change <= noise and (is_in_range or abs(forecast - unchanged) <= noise):
        return NO_CHANGE
    if is_in_range or abs(forecast - truth) <= _ERROR_OF_CHANGE * real_change:
        return HOLDS
    return TOO_GOOD if (forecast < truth) == is_latency else TOO_BAD
