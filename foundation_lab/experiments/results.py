"""The results of an experiment: a row for each run, and estimates for each setting."""

from __future__ import annotations

import hashlib
import html
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.arguments import require_confidence
from foundation_lab.errors import EventsNotKept, InvalidRecording, UnknownName
from foundation_lab.experiments.intervals import Interval, holm, wilson
from foundation_lab.experiments.metrics import (
    Metric,
    metric_named,
    too_few_succeeded,
    usual_metrics,
)
from foundation_lab.experiments.outcome import LATENCY, RUN_COLUMNS, result_of
from foundation_lab.experiments.plot import estimates_chart
from foundation_lab.experiments.settings import column, labels
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.units import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    import plotly.graph_objects as go

    from foundation_lab.experiments.metrics import Limit
    from foundation_lab.experiments.outcome import Model, Outcome
    from foundation_lab.experiments.settings import Setting
    from foundation_lab.reporting.views import View

_SUMMARY: Final = {
    "metric": pl.String,
    **dict.fromkeys(("estimate", "low", "high"), pl.Float64),
    **dict.fromkeys(("runs", "failed", "met"), pl.Int64),
    **dict.fromkeys(("met_low", "met_high", "lowest", "highest"), pl.Float64),
    **dict.fromkeys(("difference", "difference_low", "difference_high", "p_value"), pl.Float64),
    "significant": pl.Boolean,
}
_WINDOWS: Final = {
    "seed": pl.Int64,
    "client": pl.String,
    **dict.fromkeys(("start", "end"), pl.Float64),
    **dict.fromkeys(("finished", "ok"), pl.Int64),
}


@dataclass(eq=False)
class Runs:
    """The runs of one setting.

    Attributes:
        setting: Its values.
        model: The model with these values.
        seeds: The seeds of the planned runs, in order.
        outcomes: The finished runs by seed.
    """

    setting: Setting
    model: Model
    seeds: list[int] = field(default_factory=list)
    outcomes: dict[int, Outcome] = field(default_factory=dict)

    @property
    def finished(self) -> list[Outcome]:
        """The outcomes in the order of the seeds, whichever run ended first."""
        return [self.outcomes[seed] for seed in self.seeds if seed in self.outcomes]

    def paired_with(self, other: Runs) -> list[tuple[Outcome, Outcome]]:
        """Return pairs of a run of this setting and the corresponding run of another."""
        return [
            (self.outcomes[own], other.outcomes[theirs])
            for own, theirs in zip(self.seeds, other.seeds, strict=False)
            if own in self.outcomes and theirs in other.outcomes
        ]


@dataclass(repr=False, eq=False)
class Results:
    """The finished runs of an experiment.

    Attributes:
        name: The name of the scenario or function.
        runs: The runs of each setting; the first setting is the baseline.
        limits: Limits that a run must meet, beside the objectives of the scenario.
        chosen: The metrics that were asked for.
        interrupted: Whether Ctrl-C ended the experiment early.
        resumed: The number of runs that were read from the folder `out`.
        precise: Whether the requested precision was reached; ``None`` if none was requested.
    """

    name: str
    runs: Sequence[Runs]
    limits: Sequence[Limit] = ()
    chosen: Sequence[str] = ()
    interrupted: bool = False
    resumed: int = 0
    precise: bool | None = None

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row for each setting and seed, in their order.

        The columns are the varied names, seed, status (``complete`` or ``failed``), error, digest,
        met (if there are objectives or limits) and the metrics. A varied name that is also the
        name of another column gets the prefix ``setting.``.
        """
        outcomes = self._outcomes
        names = dict.fromkeys(name for each in outcomes for name in each.figures)
        clients = self.clients
        repeated = {f"{client}.{name}" for client in clients for name in names}
        hidden = {"met"} if self._has_objectives else set()
        hidden |= repeated if len(clients) == 1 else set()
        rows = [
            (s, "failed" if o.error else "complete", o.error, o.digest) for _, s, o in self._rows
        ]
        schema = dict.fromkeys(RUN_COLUMNS, pl.String) | {"seed": pl.Int64}
        figures = [
            column(n, [o.figures.get(n) for o in outcomes]) for n in names if n not in hidden
        ]
        met = [column("met", list(map(self._met, outcomes)))] if self._has_objectives else []
        places = [place for place, _, _ in self._rows]
        return self._table(places, rows, schema).hstack([*met, *figures])

    @property
    def digest(self) -> str:
        """A SHA-256 of `frame`, which does not depend on where or in which order runs ended."""
        text = json.dumps([self.frame.columns, self.frame.rows()])
        return hashlib.sha256(text.encode()).hexdigest()

    @cached_property
    def labels(self) -> list[str]:
        """A short name for each setting."""
        return labels([each.setting for each in self.runs])

    @property
    def clients(self) -> list[str]:
        """The names of the clients that sent requests."""
        return list(dict.fromkeys(one.name for each in self._outcomes for one in each.clients))

    def metrics(self, *names: str) -> list[Metric]:
        """Return the metrics with these names, or the default ones."""
        limited = (limit.metric for limit in self.limits)
        wanted = names or self.chosen or (*usual_metrics(self._outcomes), *limited)
        return [metric_named(name, self._outcomes) for name in dict.fromkeys(wanted)]

    def summary(
        self, *metrics: str, baseline: int | Setting = 0, confidence: float = 0.95
    ) -> pl.DataFrame:
        """Return one row for each metric and setting, with intervals and paired differences.

        Means have Student's t interval over the runs. Shares (metrics whose names end in
        ``success`` or ``share``) have a t interval on their log odds. Boolean metrics have Wilson's
        interval. So does the share of runs that met all objectives; a failed run meets none.
        Percentiles come from the merged quantile sketches of all runs, accurate to 1.6 %, and have
        Woodruff's interval, widened for skewness. Differences are paired by seed. Their test is a
        jackknife for percentiles, McNemar's test for Boolean metrics, and a t-test otherwise. If
        the experiment's function returns ``None``, the value counts as missing.

        Args:
            *metrics: By default success, mean and p99 of requests, and all results of a function.
            baseline: The setting with which the others are compared: its values or its position.
            confidence: The confidence level of each interval, and of all marks together.

        Returns:
            The columns are: the varied parameters and the metric; the estimate with its interval
            (low, high); the counts of all runs, failed runs and runs that met all objectives; the
            interval for the share of runs that met them (met_low, met_high); the lowest and highest
            value of any run; the difference from the baseline, with difference_low, difference_high
            and p_value; and the flag `significant`. This flag uses Holm's correction over all rows;
            the intervals do not. Intervals are null if there is only one run.

        Raises:
            UnknownName: There is no such metric.
            ValueError: `baseline` does not select one setting, or `confidence` is out of range.
        """
        return self._summary(self.metrics(*metrics), baseline, confidence)

    def percentile(
        self,
        q: float = 0.99,
        of: str | None = None,
        *,
        baseline: int | Setting = 0,
        confidence: float = 0.95,
    ) -> pl.DataFrame:
        """Return a percentile over the successful requests of all runs, in the form of `summary`.

        Args:
            q: From 0 to 1.
            of: A client, or a list of numbers that the function returned; by default all requests
                or the only list.
            baseline: As for `summary`.
            confidence: As for `summary`.

        Raises:
            UnknownName: There is no such client or list.
            ValueError: `q` is out of range, or the runs returned single numbers only.
        """
        if not 0 <= q <= 1:
            raise ValueError(f"q={q!r} is outside 0 to 1; write the 99th percentile as 0.99")
        known = {n.removesuffix(f".{LATENCY}"): n for each in self._outcomes for n in each.samples}
        if not known:
            raise ValueError("no run has values for a percentile; return a simulation or a list")
        chosen = of or (next(iter(known)) if len(known) == 1 else LATENCY)
        if chosen not in known:
            raise UnknownName.among("client or list", chosen, known)
        name = ("" if chosen == LATENCY else f"{chosen}.") + f"p{100 * q:g}"
        return self._summary([Metric(name, "percentile", known[chosen], q)], baseline, confidence)

    def over_time(self) -> pl.DataFrame:
        """Return the requests of each run and client in 60 windows.

        Returns:
            The varied names, seed, client, start and end (virtual seconds), finished and ok.

        Raises:
            EventsNotKept: The runs kept aggregates only.
        """
        if any(each.clients and not each.windows for each in self._outcomes):
            raise EventsNotKept("requests over time need events; give the sweep keep='events'")
        rows = [
            (place, seed, client, *window)
            for place, seed, outcome in self._rows
            for client, windows in outcome.windows.items()
            for window in windows
        ]
        return self._table([row[0] for row in rows], [row[1:] for row in rows], _WINDOWS)

    def plot(self, *metrics: str, x: str | None = None, confidence: float = 0.95) -> go.Figure:
        """Return a figure with a panel for each metric: estimates, intervals and single runs.

        Args:
            *metrics: As for `summary`.
            x: The varied parameter on the horizontal axis; by default the first numeric one. Each
                combination of the other parameters gets its own line.
            confidence: As for `summary`.
        """
        chosen = self.metrics(*metrics)
        return estimates_chart(self, chosen, x, require_confidence(confidence)).figure()

    def view(self, *metrics: str, client: str | None = None) -> View:
        """Return which change helped, with a row for each setting; `save` writes it as a page.

        Runs that kept events also show a time series and their success rate in the last tenth of
        the run. Each value comes with its range over the seeds. "Better" and "worse" mark
        significant differences from the baseline, as in `summary`. A latency is labelled "lower" or
        "higher" instead if the faster of the two settings failed more than a tenth of its requests,
        because its latency then says little.

        Args:
            *metrics: By default success and p99, or the results of a function.
            client: The client whose requests count; all by default.

        Raises:
            UnknownName: There is no such metric or client.
        """
        from foundation_lab.experiments.comparison import comparison  # noqa: PLC0415  (slow)

        return comparison(self, metrics, client)

    def recording(self, row: int | Mapping[str, Any] | pl.DataFrame) -> Recording:
        """Repeat one run in this process, compare its digest, and return its recording.

        Args:
            row: The position of a row in `frame`, the row itself, or some of its values.

        Raises:
            ValueError: `row` does not select exactly one run.
            EventsNotKept: The function returns no recording.
            InvalidRecording: The digest differs, so the run depends on more than its seed.
            Exception: The exception of a failed run; `SimulationFailed` carries the recording.
        """
        if isinstance(row, pl.DataFrame):
            if row.height != 1:
                raise ValueError(f"the frame has {row.height} rows; give one")
            row = row.row(0, named=True)
        place, seed, outcome = self._rows[_position("row", row, self.frame.to_dicts())]
        again = result_of(self.runs[place].model.run(seed, events=True))
        if not isinstance(again, Recording):
            message = f"{self.name} returns no recording; return a simulation that keeps events"
            raise EventsNotKept(message)
        if (
            outcome.digest not in {None, again.digest}
            and outcome.digest != Aggregates.of(again).digest
        ):
            message = (
                f"the run of {self.labels[place]} with seed {seed} has another digest now: it was "
                "interrupted, or the model has changed or depends on more than its seed"
            )
            raise InvalidRecording(message)
        return again

    def __len__(self) -> int:
        return len(self._rows)

    def __repr__(self) -> str:
        parts = [f"{count_text(len(self), 'run')} of {count_text(len(self.runs), 'setting')}"]
        if errors := [each.error for each in self._outcomes if each.error]:
            parts.append(f"{len(errors)} failed, the first with {errors[0]}")
        parts += ["interrupted"] * self.interrupted
        parts += ["precision not reached"] * (self.precise is False)
        return f"Results of {self.name}: {'; '.join(parts)}"

    def _repr_html_(self) -> str:
        return f"<p>{html.escape(repr(self))}</p>{self.summary()._repr_html_()}"

    # -- Private -------------------------------------------------------------------------------

    @cached_property
    def _rows(self) -> list[tuple[int, int, Outcome]]:
        return [
            (place, seed, runs.outcomes[seed])
            for place, runs in enumerate(self.runs)
            for seed in runs.seeds
            if seed in runs.outcomes
        ]

    @cached_property
    def _outcomes(self) -> list[Outcome]:
        return [outcome for _, _, outcome in self._rows]

    @cached_property
    def _has_objectives(self) -> bool:
        judged = (isinstance(each.figures.get("met"), bool) for each in self._outcomes)
        return bool(self.limits) or any(judged)

    @cached_property
    def _limited(self) -> list[tuple[Limit, Metric]]:
        return [(limit, metric_named(limit.metric, self._outcomes)) for limit in self.limits]

    def _met(self, outcome: Outcome) -> bool:
        return bool(outcome.figures.get("met", not outcome.error)) and all(
            limit.allows(metric.value(outcome)) and not too_few_succeeded(metric, outcome)
            for limit, metric in self._limited
        )

    def _summary(
        self, metrics: Sequence[Metric], baseline: int | Setting, confidence: float
    ) -> pl.DataFrame:
        confidence = require_confidence(confidence)
        base = self.runs[_position("baseline", baseline, [each.setting for each in self.runs])]
        rows = [self._row(each, runs, base, confidence) for each in metrics for runs in self.runs]
        marks = holm([row[-1] for row in rows], confidence)
        marked = [(*row, mark) for row, mark in zip(rows, marks, strict=True)]
        return self._table(list(range(len(self.runs))) * len(metrics), marked, _SUMMARY)

    def _row(self, metric: Metric, runs: Runs, base: Runs, confidence: float) -> tuple[Any, ...]:
        outcomes = runs.finished
        values = list(map(float, metric.values(outcomes)))
        met = sum(map(self._met, outcomes)) if self._has_objectives else None
        return (
            metric.name,
            *metric.estimate(outcomes, confidence)[:3],
            len(outcomes),
            sum(each.error is not None for each in outcomes),
            met,
            *(Interval() if met is None else wilson(met, len(outcomes), confidence))[1:3],
            min(values, default=None),
            max(values, default=None),
            *metric.difference([] if runs is base else base.paired_with(runs), confidence),
        )

    def _table(
        self, places: list[int], rows: Sequence[Any], schema: Mapping[str, Any]
    ) -> pl.DataFrame:
        """Return rows with the values of their settings in front."""
        settings = [each.setting for each in self.runs]
        figures = (name for each in self._outcomes for name in each.figures)
        taken = {*RUN_COLUMNS, *_SUMMARY, *schema, *figures}
        varied = [
            column(f"setting.{name}" if name in taken else name, [s.get(name) for s in settings])
            for name in dict.fromkeys(name for setting in settings for name in setting)
        ]
        own = pl.DataFrame(rows, schema=schema, orient="row")
        return pl.DataFrame([*(each[pl.Series(places, dtype=pl.UInt32)] for each in varied), *own])


def _position(argument: str, wanted: int | Setting, rows: Sequence[Setting]) -> int:
    if isinstance(wanted, Mapping):
        found = [at for at, row in enumerate(rows) if wanted.items() <= row.items()]
    else:
        found = [at for at in range(len(rows)) if wanted in (at, at - len(rows))]
    if len(found) != 1:
        message = f"{argument}={wanted!r} selects {len(found)} of {len(rows)}"
        raise ValueError(
            f"{message}; give a position from 0, or a dict of values that only one has"
        )
    return found[0]
