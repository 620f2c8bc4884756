"""`lab.anomalies`, which can rerun a model so that other seeds judge a run's anomalies.

The search is in `analytics.analyses.anomalies`. With `seeds`, the result still describes the given
run. Only one rerun's events are needed at a time.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from numbers import Integral
from typing import TYPE_CHECKING, Any, Literal

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.analyses import referrals
from foundation_lab.analytics.analyses.anomalies import wording
from foundation_lab.analytics.analyses.anomalies.analysis import RunAnomalies, conclude, examine
from foundation_lab.analytics.analyses.anomalies.replicates import decided_by_seeds
from foundation_lab.analytics.analyses.anomalies.rotation import FEWEST_SEEDS
from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.analytics.toolkit.dispatch import survey_of
from foundation_lab.analytics.toolkit.query import Data, Failed, Names, Query, as_names
from foundation_lab.analytics.toolkit.result import Analysis
from foundation_lab.analytics.toolkit.source import Source
from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import obstacle_to_other_seeds
from foundation_lab.units.clock import Moment

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.anomalies.findings import Findings
    from foundation_lab.analytics.toolkit.subjects import Label
    from foundation_lab.analytics.toolkit.survey import Survey


@explains_keywords
@opens_paths
def anomalies(
    data: Data,
    *,
    stream: Names = None,
    series: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
    kind: Literal["requests", "series"] | None = None,
    failed: Failed = None,
    seeds: int | None = None,
) -> Analysis:
    """Find the intervals in which a stream or time series deviates from its baseline.

    Streams are checked for stalls and for increases in error rate, typical latency and tail
    latency. Stuck work counts as failed. A log is also checked for silences, which have the metric
    ``throughput``: gaps in its arrivals that nights, timetables and bursts do not explain. Time
    series are checked for lasting shifts, and for values unlike anything in their past, so a
    nightly job counts only the first time. Drops count unless it measures latency or errors.

    One run cannot always tell an incident from a backlog that formed by chance, and the outcome is
    then ``"undecided"``. Pass `seeds` or a sweep to decide by a randomisation test across seeds.
    More seeds also make smaller anomalies detectable.

    Args:
        data: A recording, a dict of recordings, the results of `lab.sweep`, the path of a saved run
            or a log, or a polars or pandas dataframe. A request log is read like its file, and a
            dataframe with a `duration` column as requests, where an `outcome` of ``ok`` marks a
            success. Otherwise, each numeric column is a time series.
        stream: Streams, services or series to include. Defaults to all streams.
        series: Event fields to analyse instead of a run's streams, such as ``"gpu.batch.size"``
            for ``emit("gpu.batch", size=n)``.
        by: Columns to group each stream by, such as ``route``. Pass ``"service"`` to analyse the
            calls that each service received instead.
        start: Include only work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Include only work that started before this time.
        column: Column to analyse, such as ``wait``. Defaults to `duration`.
        time: Name of the time column in a dataframe. By default, it is detected as in `lab.read`.
        kind: Pass ``"requests"`` if each row of a dataframe is a request although it has no status.
            `column` is then its latency, in the unit given by its name (``latency_ms``), its dtype
            or a known tool. Pass ``"series"`` to read a request log's numbers as time series.
        failed: Which rows are failed requests: a boolean column's name, Series or array, a polars
            expression, or a function of the dataframe. Implies ``kind="requests"``.
        seeds: Number of runs to decide by, including the given one. The minimum is 3, and 6 is
            usually enough. The model is rerun with the seeds that follow the run's own, but the
            rows still describe the given run.

    Returns:
        An `Analysis` whose frame has the columns `stream`, `metric` (the one that changed most),
        `start`, `end`, `baseline` (measured outside all anomalies), `value`, `count` and `outcome`,
        with the largest change first. Errors and latency get separate rows. A sweep adds `seeds`,
        the number of seeds averaged, and has null `start` and `end` if the timing varies by seed.

    Raises:
        ValueError: If a name is unknown, the selection is empty, or the data has no timestamps.
        TypeError: If `seeds` is passed with a dataframe or a sweep.
        InvalidRecording: If `seeds` is passed with a recording that cannot be rerun.

    Examples:
        >>> from foundation_lab import lab
        >>> found = lab.anomalies(lab.run("slow_payments"), stream="buyers")
        >>> found.outcome, round(found.frame["start"].min())
        ('found', 20)

    See Also:
        `investigate` looks for the root cause of an incident.

    Notes:
        The stream ``all requests`` stands for an incident that shows only when small streams are
        pooled, and the metric ``throughput`` for a blocked stream. A sweep averages `baseline` and
        `value` over its seeds, and sums `count`.

        An outlier in a time series has the values just before it as its `baseline`, and lasts
        until the series is halfway back. A healthy series that wanders or has cycles may have one
        such outlier in 1,000 values. A drop of less than tenfold in its first 5% is a warm-up.

        A silence of four hours or more is taken for a night, unless other days were busy then.
        Use `lab.trends` for a slow rise, and ``by="service"`` if most requests bypass a queue.
        Incidents at random times do not line up across seeds, so look for them in single runs.

        With `seeds`, an unconfirmed backlog becomes a caution, while a clear incident stays
        ``found``. The reruns are serial, and send no notifications.
    """
    query = Query(as_names(stream), as_names(by), start, end, column, time, series=as_names(series))
    query = replace(query, kind=kind, failed=failed)
    with_trend = partial(referrals.shown_by_trends, data, query)
    if seeds is not None:
        _require_reruns(data, seeds)
    survey = survey_of("anomalies", data, query, examine)
    if seeds is not None:
        survey = _with_other_seeds(survey, data, seeds)
    return conclude(survey, with_trend)


def _require_reruns(data: Any, seeds: object) -> None:
    """Raise an error unless `seeds` is valid, and every run in `data` can be rerun."""
    if isinstance(seeds, bool) or not isinstance(seeds, Integral):
        raise TypeError(f"seeds={seeds!r} is not an integer. Pass the number of runs, such as 6.")
    if int(seeds) < FEWEST_SEEDS:
        raise ValueError(f"seeds={seeds} is too few to compare runs. Pass at least {FEWEST_SEEDS}.")
    if isinstance(data, Sweep):
        raise TypeError(
            "seeds= does not apply to sweep results. Omit it, or pass it to lab.sweep instead."
        )
    for run in _runs_in(data):
        if not isinstance(run, Recording):
            raise TypeError(
                f"seeds={seeds} requires a model to rerun, got {type(run).__name__}. Omit seeds=, "
                "or pass the result of lab.run(model)."
            )
        if obstacle := obstacle_to_other_seeds(run):
            raise InvalidRecording(
                f"seeds={seeds} requires rerunning the model, but the recording "
                f"{run.facts.name!r} {obstacle}."
            )


@heeding_interrupts()
def _with_other_seeds(survey: Survey[RunAnomalies], data: Any, seeds: int) -> Survey[RunAnomalies]:
    """Return the survey of `data`, with each run's anomalies decided by `seeds` runs in total."""
    variants = []
    for variant, run in zip(survey.variants, _runs_in(data), strict=True):
        (summary,), scope = variant.replicates, variant.scope
        others, cautions = _examine_others(run, survey.query, seeds - 1)
        if 1 + len(others) >= FEWEST_SEEDS:
            summary = _decided(Source.of(run, survey.query), summary, others)
        else:
            summary = summary._replace(can_rerun=False)
        scope = replace(scope, cautions=(*scope.cautions, *cautions))
        variants.append(replace(variant, scope=scope, replicates=[summary]))
    return replace(survey, variants=variants)


def _runs_in(data: Any) -> list[Any]:
    return list(data.values()) if isinstance(data, Mapping) else [data]


def _examine_others(
    run: Recording, query: Query, count: int
) -> tuple[list[RunAnomalies], list[str]]:
    """Return the summaries of the usable reruns, and caveats on the others."""
    from foundation_lab.experiments.anomalies.other_seeds import with_other_seeds  # noqa: PLC0415  (slow to load)

    summaries, errors = [], []
    for other in with_other_seeds(run, count):
        # Copies of one run would confirm each of its chance backlogs.
        if other.counts == run.counts and other.digest == run.digest:
            return [], [wording.SEED_HAS_NO_EFFECT]
        try:
            summaries.append(examine(Source.of(other, query)))
        except (ValueError, LookupError) as error:  # a rare stream may be missing from a seed
            errors.append(str(error))
        del other  # or it would stay in memory during the next rerun
    return summaries, [wording.on_skipped_seeds(errors)] if errors else []


def _decided(source: Source, own: RunAnomalies, others: Sequence[RunAnomalies]) -> RunAnomalies:
    work = {subject.label: source.replicate_with([subject]) for subject in source.subjects}

    def decide(first: dict[Label, Findings], *rest: dict[Label, Findings]) -> dict[Label, Findings]:
        return {
            label: decided_by_seeds(
                findings,
                [seed[label] for seed in rest if label in seed],
                work[label] if label in work else findings.profile.restored(),
                len(own.subjects),
            )
            for label, findings in first.items()
        }

    runs = [own, *others]
    return own._replace(
        subjects=decide(*(run.subjects for run in runs)),
        pools=decide(*(run.pools for run in runs)),
        seeds=len(runs),
    )
