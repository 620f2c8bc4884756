"""For each metric and setting: is it better or worse than the baseline?"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

import msgspec
import numpy as np

from foundation_lab.analytics.run_metrics.metrics import (
    metrics_of_journeys,
    metrics_of_other_kinds,
    names_of_journeys,
)
from foundation_lab.analytics.run_metrics.outcome import FINAL_WINDOWS
from foundation_lab.analytics.run_metrics.publishers import (
    journeys_of_publishers,
    repeats,
    waiting_clients,
)
from foundation_lab.analytics.streams.marking import USUAL, Thresholds, is_marked
from foundation_lab.documents.cells import movement
from foundation_lab.experiments.harness.bounds import rows_in
from foundation_lab.experiments.harness.cells import formatter_of, metric_words, unit_of
from foundation_lab.experiments.sweep.display.grid import grid_of
from foundation_lab.recording.objectives.names import higher_is_better, split
from foundation_lab.recording.work.kinds import MESSAGES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.documents.cells import Tone
    from foundation_lab.experiments.sweep.results import Results, SettingRuns
    from foundation_lab.recording.aggregates.sketch import Floats

Verdict: TypeAlias = Literal["better", "worse", "higher", "lower", "same"]
Direction: TypeAlias = Literal["min", "max"]
Row: TypeAlias = dict[str, Any]

FINAL_SUCCESS: Final = "final success"
"""The success rate at the end of a run, which shows whether a system has recovered."""

LEAST_POINTS: Final = 0.05
"""With one seed there is no test, and the seeds of one setting often differ by this share."""

TONES: Final[dict[Verdict | None, Tone]] = {"better": "good", "worse": "bad"}

SAME_RUNS: Final = "All seeds produced the same run, so significance cannot be tested."

_MOST_STREAMS: Final = 5
"""With more clients or queues, a test for each would leave little power for any of them."""

_WEIGHT_OF_LATENCY: Final = 0.25
"""However much a latency changes, it counts for less than failures of this share of the work."""

MOST_SUCCEED: Final = 0.9
"""The success rate below which a low latency is not better: slow requests may have failed."""

_HIGHER_IS_BETTER: Final = ("success", "goodput")
_NEUTRAL: Final[dict[Verdict | None, Verdict]] = {"better": "lower", "worse": "higher"}


class TimeSeries(NamedTuple):
    """One run's request counts over time; each array has an entry for each `Window`."""

    starts: Floats
    ends: Floats
    finished: Floats
    ok: Floats
    started: Floats
    failed: Floats

    @classmethod
    def of(cls, outcome: Outcome) -> TimeSeries:
        """Return the time series of all requests in a run that kept events."""
        tables = np.array(list(outcome.windows.values()), float)
        return cls(*tables[0, :, :2].T, *tables[:, :, 2:].sum(axis=0).T)

    @property
    def throughput(self) -> Floats:
        """The successful requests per second."""
        return self.ok / (self.ends - self.starts)


class Judged(NamedTuple):
    """A metric, with the row of `Results.summary` and the verdict for each setting.

    The verdict is ``None`` for the baseline, and where there is nothing to compare.
    """

    metric: RunMetric
    rows: list[Row]
    verdicts: list[Verdict | None]

    @property
    def differs(self) -> bool:
        """Whether a setting clearly differs from the baseline."""
        return bool(self.marked)

    @property
    def marked(self) -> list[int]:
        """The positions of the settings that clearly differ from the baseline."""
        return [at for at, verdict in enumerate(self.verdicts) if verdict not in {None, "same"}]

    @property
    def farthest(self) -> int:
        """The position of the marked setting that differs most."""
        return max(self.marked, key=lambda at: abs(self.rows[at]["difference"]))

    @property
    def estimates(self) -> dict[int, float]:
        """The estimate of each setting that has one, by position."""
        values = enumerate(row["estimate"] for row in self.rows)
        return {at: value for at, value in values if value is not None}

    @property
    def varies(self) -> bool:
        """Whether any two estimates differ, however little."""
        return len(set(self.estimates.values())) > 1

    @property
    def is_skewed_by_failures(self) -> bool:
        """Whether a latency differs, but is not rated because the faster setting failed often."""
        return self.metric.is_latency and not {"higher", "lower"}.isdisjoint(self.verdicts)

    @property
    def subject(self) -> str:
        """The metric as the subject of a sentence."""
        return metric_words(self.metric)

    def movement(self, place: int) -> str:
        """Return the direction and size of a setting's difference, if that is marked."""
        if self.verdicts[place] in {None, "same"}:
            return ""
        baseline, row = self.rows[0], self.rows[place]
        arrow = "▲" if row["difference"] > 0 else "▼"
        return movement(baseline["estimate"], row["estimate"], unit_of(self.metric)) or arrow


def findings(results: Results, names: Sequence[str] = ()) -> list[Judged]:
    """Return the verdicts on which the cell and the plot of an experiment rest."""
    is_grid = grid_of([runs.setting for runs in results.runs]) is not None
    if names:
        return judge(results, names)
    return by_stream(results, judge(results, (), with_table=is_grid))


def by_stream(results: Results, columns: list[Judged]) -> list[Judged]:
    """Return default verdicts in which the clients and queues that differ replace their totals.

    If the orders of a shop fail, the success rate of all its requests understates that.
    """
    if results.chosen:
        return columns
    clients = results.clients if len(results.clients) > 1 else []
    streams_of = dict.fromkeys(("success", "mean", "p99"), clients)
    streams_of[f"{MESSAGES.name}.success"] = results.consumers
    if len(of_clients := names_of_journeys(results._outcomes)[1:]) > 1:
        streams_of |= dict.fromkeys(metrics_of_journeys(results._outcomes), of_clients)
    publishers = list(journeys_of_publishers(results._outcomes).values())
    streams_of |= {f"{queue}.success": publishers for queue in results.consumers}
    usual = [metric.name for metric in results.metrics()]
    chosen: dict[RunMetric, Judged] = {}
    for total in (_under_publisher(column, results, publishers) for column in columns):
        streams = [] if total.metric.is_measured else streams_of.get(total.metric.name, [])
        names = [f"{stream}.{total.metric.name.rpartition('.')[2]}" for stream in streams]
        names = [name for name in names if name in results._figure_names]
        differing = []
        if 0 < len(names) <= _MOST_STREAMS:
            # Once a total differs, only the choice of its streams needs a correction. But a stream
            # that has rows in `Results.summary` must get its marks from there.
            is_apart = total.differs and set(names).isdisjoint(usual)
            own = judge(results, names, tabulated=names if is_apart else usual)
            differing = [column for column in own if column.differs]
        chosen |= {column.metric: column for column in differing or [total]}
    return _by_change(list(chosen.values()))


def judge(
    results: Results,
    names: Sequence[str],
    tabulated: Sequence[str] = (),
    *,
    with_table: bool = False,
) -> list[Judged]:
    """Return the verdicts on some metrics.

    Holm's correction depends on all tests that are made together. So that page and table of an
    experiment agree, a metric of the table takes its mark from there.

    Args:
        results: The experiment.
        names: The metrics; by default those that say most about requests.
        tabulated: The metrics of the table; by default those of ``results.metrics(*names)``.
        with_table: Whether to judge all metrics of the table, too.
    """
    in_table = [metric.name for metric in results.metrics(*(tabulated or names))]
    shown = list(names) or _usual_names(results) or in_table
    if with_table:
        shown = [*in_table, *shown]
    if not (names or results.chosen):
        shown = [*(each.name for each in results.metrics() if each.is_measured), *shown]
    table = results.summary(*in_table)
    extended = results._with_final_success
    whole = extended.summary(*in_table, *shown)

    judged, metrics = [], extended.metrics(*shown)
    for metric in metrics if names or results.chosen else in_order(metrics, extended):
        summary = table if metric.name in in_table else whole
        judged.append(judged_rows(metric, rows_in(summary.filter(metric=metric.name)), results))
    return judged


def judged_rows(metric: RunMetric, rows: list[Row], results: Results) -> Judged:
    """Return the verdicts on a metric, given its rows of `Results.summary`."""
    verdicts = [_verdict(metric, row, rows[0], results._thresholds) for row in rows]
    if metric.is_latency:
        verdicts = _allowing_for_failures(verdicts, metric, results)
    return Judged(metric, rows, verdicts)


def has_mark(metric: RunMetric, row: Row, baseline: Row, thresholds: Thresholds = USUAL) -> bool:
    """Return whether a row of `Results.summary` gets a mark, in tables and on pages alike."""
    if row["difference"] is None or metric.is_negligible(row["difference"], baseline["estimate"]):
        return False
    is_repeated = (
        row["p_value"] is None
        and row["lowest"] == row["highest"]
        and not (row["failed"] or row["missing"])
    )
    if row["runs"] > 1 and not is_repeated:
        return bool(row["significant"])
    return is_large(metric, row["difference"], baseline["estimate"], thresholds)


def excludes_zero(row: Row) -> bool:
    """Return whether a difference would be significant if it were the only one."""
    low, high = row["difference_low"], row["difference_high"]
    return low is not None and (low > 0 or high < 0)


def needs_seeds(column: Judged, place: int) -> bool:
    """Return whether a setting's difference is significant alone, but not among all tests."""
    row = column.rows[place]
    is_doubtful = (column.verdicts[place] or "same") == "same" and excludes_zero(row)
    return is_doubtful and row["significant"] is False


def marks_in(column: Judged, results: Results) -> list[str]:
    """Return the words for each setting's difference, which all tables and charts share.

    They are a verdict, a tentative one such as ``possibly worse`` if it `needs_seeds`, or empty.
    """
    marks = [f"possibly {each}" if each else "" for each in tentative_verdicts(column, results)]
    for place in column.marked:
        marks[place] = str(column.verdicts[place])
    return marks


def tentative_verdicts(column: Judged, results: Results) -> list[Verdict | None]:
    """Return the verdict that each difference that `needs_seeds` would get if it were confirmed."""
    metric, baseline = column.metric, column.rows[0]["estimate"]

    def is_visible(row: Row) -> bool:
        test = metric.test_of(baseline or 0.0, row["difference"], None, results._thresholds)
        return bool(is_marked(test.metric, test.before, test.after, test.least))

    verdicts = [
        _rating(metric, row["difference"])
        if needs_seeds(column, place) and is_visible(row)
        else None
        for place, row in enumerate(column.rows)
    ]
    return _allowing_for_failures(verdicts, metric, results) if metric.is_latency else verdicts


def rated_direction(metric: RunMetric) -> Direction | None:
    """Return the good direction of a metric whose changes are marked as better or worse."""
    if metric.is_latency:
        return "min"
    if metric.name.endswith(_HIGHER_IS_BETTER):
        return "max"
    is_maximised = higher_is_better(split(metric.name)[1])
    if is_maximised is None or not metric.is_of_vocabulary:
        return None
    return "max" if is_maximised else "min"


def is_large(
    metric: RunMetric, difference: float, baseline: float, thresholds: Thresholds = USUAL
) -> bool:
    """Return whether a difference between two single runs counts."""
    name, before, after, *_ = metric.test_of(baseline, difference, None, thresholds)
    if metric.kind != "share":
        return bool(is_marked(name, before, after, thresholds.harm))
    is_clear = abs(difference) > LEAST_POINTS
    return bool(is_marked(name, before, after, thresholds.visible, is_clear=is_clear))


def in_order(metrics: Sequence[RunMetric], results: Results) -> list[RunMetric]:
    """Return the user's own metrics first, and then those of the work that changed most."""
    if len({metric.whose or "" for metric in metrics}) <= 1:
        return _sorted(metrics, {})
    of_work = (metric for metric in metrics if metric.whose is not None)
    return _sorted(metrics, {metric: rows_in(results.summary(metric.name)) for metric in of_work})


def _by_change(columns: list[Judged]) -> list[Judged]:
    """Return verdicts in the order of `in_order`."""
    column_of = {column.metric: column for column in columns}
    tables = {column.metric: column.rows for column in columns if column.metric.whose is not None}
    return [column_of[metric] for metric in _sorted(list(column_of), tables)]


def _sorted(metrics: Sequence[RunMetric], tables: dict[RunMetric, list[Row]]) -> list[RunMetric]:
    changes = {metric.whose or "": 0.0 for metric in metrics}
    for metric, rows in tables.items():
        changes[metric.whose or ""] = max(changes[metric.whose or ""], _change(metric, rows))
    return sorted(metrics, key=lambda each: (not each.is_measured, -changes[each.whose or ""]))


def _change(metric: RunMetric, rows: list[Row]) -> float:
    """Return the largest clear change of a success rate or a latency, from 0 to 1."""
    baseline, *others = rows
    marked = [row["estimate"] for row in others if has_mark(metric, row, baseline)]
    if not marked:
        return 0
    low, high = (float(extreme(baseline["estimate"], *marked)) for extreme in (min, max))
    return _WEIGHT_OF_LATENCY * (1 - low / high) if metric.is_latency and high else high - low


def _usual_names(results: Results) -> list[str]:
    if results.chosen or not results.clients:
        return []
    names = ["success", *(f"{stream}.p99".lstrip(".") for stream in _timed_streams(results))]
    names += [name for name in metrics_of_journeys(results._outcomes) if not name.endswith(".mean")]
    names += metrics_of_other_kinds(results._outcomes)
    has_windows = any(outcome.windows for outcome in results._outcomes)
    return [FINAL_SUCCESS, *names] if has_windows else names


def _under_publisher(column: Judged, results: Results, publishers: Sequence[str]) -> Judged:
    """Return a queue's metric under the name of the one publisher whose journeys it repeats."""
    queue, key = split(column.metric.name)
    if queue in results.consumers and not column.metric.is_measured:
        for prefix in publishers:
            if all(repeats(queue, prefix, run) for run in results._outcomes):
                return column._replace(metric=results._metric(f"{prefix}.{key}"))
    return column


def _timed_streams(results: Results) -> list[str]:
    """Return all requests, unless these only publish, then the publishers and the queues."""
    outcomes = results._outcomes
    journeys = journeys_of_publishers(outcomes)
    only_publish = set(results.clients) <= journeys.keys() - set(waiting_clients(outcomes))
    return [*([] if only_publish else [""]), *journeys.values(), *results.consumers]


def with_final_success(results: Results) -> Results:
    """Return results that also have the metric `FINAL_SUCCESS`, if their runs kept events."""

    def of_outcome(outcome: Outcome) -> Outcome:
        if not outcome.windows:
            return outcome
        figures = outcome.figures | {FINAL_SUCCESS: final_success(outcome)}
        ends = tuple(map(of_outcome, outcome.ends))
        return msgspec.structs.replace(outcome, figures=figures, ends=ends)

    def of_runs(runs: SettingRuns) -> SettingRuns:
        outcomes = {seed: of_outcome(outcome) for seed, outcome in runs.outcomes.items()}
        return replace(runs, outcomes=outcomes)

    return replace(results, runs=[of_runs(runs) for runs in results.runs])


def title_of_final_success(outcomes: Sequence[Outcome]) -> str:
    """Return the words for `FINAL_SUCCESS`, with its period if that is the same in all runs."""
    series = (windows for run in outcomes for windows in run.windows.values())
    periods = {(each[-FINAL_WINDOWS:][0].start, each[-1].end) for each in series}
    period = formatter_of(outcomes).span(*periods.pop()) if len(periods) == 1 else "last tenth"
    return f"success rate at the end ({period})"


def final_success(outcome: Outcome) -> float | None:
    """Return the success rate of the requests that started in the last windows, if it is known."""
    series = TimeSeries.of(outcome)
    started, failed = (each[-FINAL_WINDOWS:].sum() for each in (series.started, series.failed))
    if started:
        return None if np.isnan(failed) else float(1 - failed / started)
    # Users who hang begin no more requests, but are not served either.
    return 0.0 if any(each.standstill is not None for each in outcome.clients) else None


def _verdict(metric: RunMetric, row: Row, baseline: Row, thresholds: Thresholds) -> Verdict | None:
    if row["difference"] is None:
        return None
    return (
        _rating(metric, row["difference"])
        if has_mark(metric, row, baseline, thresholds)
        else "same"
    )


def _rating(metric: RunMetric, difference: float) -> Verdict:
    is_higher = difference > 0
    if direction := rated_direction(metric):
        return "better" if is_higher == (direction == "max") else "worse"
    return "higher" if is_higher else "lower"


def _allowing_for_failures(
    verdicts: list[Verdict | None], latency: RunMetric, results: Results
) -> list[Verdict | None]:
    """Return the verdicts on a latency, neutral where the faster setting failed many requests."""
    if not latency.has_outcomes:
        return verdicts
    success = results._metric(latency.success_name(results._outcomes))
    baseline = results.runs[0]
    allowed = []
    for verdict, runs in zip(verdicts, results.runs, strict=True):
        faster = baseline if verdict == "worse" else runs
        lowest_success = min(success.values(faster.finished), default=0)
        totals = (each.total for each in faster.finished if each.total is not None)
        stood_still = any(each.standstill is not None for each in totals)
        is_telling = lowest_success >= MOST_SUCCEED and not stood_still
        allowed.append(verdict if is_telling else _NEUTRAL.get(verdict, verdict))
    return allowed
