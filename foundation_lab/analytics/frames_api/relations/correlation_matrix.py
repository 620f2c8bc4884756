"""Correlations of many series: which ones are compared, and the table of their pairs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any, Final, NamedTuple, cast

import polars as pl

from foundation_lab.analytics.analyses.correlations import compared_series, wording
from foundation_lab.analytics.analyses.correlations.all_pairs import (
    all_pairs,
    compare_all,
    lag_steps,
)
from foundation_lab.analytics.analyses.correlations.compared_series import Compared
from foundation_lab.analytics.analyses.correlations.dependencies import direct_pairs
from foundation_lab.analytics.analyses.correlations.evidence import Evidence, Series
from foundation_lab.analytics.analyses.correlations.origins import origins_of_streams
from foundation_lab.analytics.analyses.correlations.pooling import pooled
from foundation_lab.analytics.analyses.correlations.ranking import Finding, findings_of, in_order
from foundation_lab.analytics.analyses.correlations.stream_pairs import (
    IS_OF_A_STREAM,
    compare_streams,
    has_streams,
)
from foundation_lab.analytics.display import About
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.named_series.table import series_of
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.subjects import (
    are_named_series,
    lack_of_calls,
    note_on_overdue,
    require_calls,
    unmixed,
)
from foundation_lab.clock import Moment
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording

_MOST_TARGETS: Final = 24
"""The series of streams that get rows."""


@selects()
def correlations(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str | Sequence[str] | None = None,
    by: str | Sequence[str] | None = None,
    window: float | str | timedelta | None = None,
    *,
    max_lag: float | str | timedelta | None = None,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the correlation between every pair of series, at the lag where it is strongest.

    For a short summary of the findings, use `lab.correlations`.

    **Which series are compared.** A dataframe yields one series per value of `by`, or otherwise one
    per numeric column. Each series is averaged over time windows, starting with the window that
    contains the first row, and empty windows are ignored. For imported metrics and long dataframes,
    all pairs of series are compared.

    For calls and other work, the series are the mean durations of the services. If there is only
    one service, they are its request rate, its error rate and the mean duration of its successful
    calls. Clients and wrappers such as retries merely mirror the durations of what they call, so
    they are excluded if two other services remain, unless you pass both `by` and `window`.

    For a recording, further rows compare each stream's latency and error rate with the other series
    from `time_series`, such as each service's self time and queue length. The caption and the plot
    report these findings. If you pass a result of `time_series`, you get only these rows.

    **Significance.** The p-value is that of Pearson's correlation, using the effective sample size
    to account for autocorrelation (Bartlett, Journal of the Royal Statistical Society 98, 1935). It
    is Bonferroni-corrected for the number of lags and pairs tested, because even two random series
    correlate strongly at some lag. For skewed values and rare events, an approximate permutation
    test is used instead. A p-value below 0.05 is statistically significant.

    A one-off incident moves many series together, and may not reach significance. A strong
    correlation is then reported as inconclusive (see `conclusion`), unless the recording shows that
    the stream waited for that service.

    A sweep averages each pair over the seeds. It adds the interval `low` to `high`, `significant`,
    and `agreeing`, which counts the seeds with the same sign.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. Pass a dict of
            runs to analyse each one, with its key in a leading `run` column. Pass the result of
            `lab.sweep` to combine its replications.
        column: With `by`, the numeric column to average. If omitted, rows are counted when you pass
            `window`, and `value` or `duration` is averaged when you do not. Without `by`, the
            columns to compare, which default to all numeric and duration columns except
            identifiers.
        by: The columns whose values identify a series. If there are more than 500 series, those
            with the most rows are compared and a warning is issued.
        window: The window length and the step between lags, in seconds or as a string such as
            ``"5m"``. The default is the same as in `tumbling` or, when comparing columns, the
            typical interval between rows.
        max_lag: The largest lag, in the same form. Defaults to 60 windows, capped at a quarter of
            the series.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per pair, most significant first. In the rows for streams, `second` is the stream's
        series, and the pairs named in the caption come first.

        - `first`, `second`: the series names
        - `lag`: the number of seconds by which `second` follows `first` at the strongest
          correlation. In the rows for streams, it is 0 unless the lag is clear.
        - `correlation` (-1 to 1), `pairs` (of windows), `p_value`: the statistics at that lag. Like
          `lag`, they are null if a series is constant or too short.
        - `unshifted`: the correlation at lag 0
        - `is_lag_clear`: whether the lag is significant and fits clearly better than no lag
        - `is_repeat`: whether the two series are equal by construction, such as a client and the
          service it calls

    Raises:
        ValueError: If a column is missing or not numeric, `window` is not positive, or `max_lag` is
            negative.

    Examples:
        >>> import polars as pl
        >>> queue = [0, 5, 0, 1, 0, 7, 2, 0, 3, 0, 0, 6, 1, 4, 0, 2] * 4
        >>> load = pl.DataFrame({"time": range(64), "web": queue, "db": [0, 0, *queue[:-2]]})
        >>> correlations(load, max_lag=5).select("first", "second", "lag", "pairs").rows()
        [('web', 'db', 2.0, 62)]
    """
    del client, outcome, start, end  # applied by the decorator
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(correlations, frame, column, by, window, max_lag=max_lag, time=time)
        return cast("Frame", of_runs)
    comparison = compare(frame, column, by, window, max_lag=max_lag, time=time)
    evidence, timed = comparison.evidence, comparison.timed
    findings = findings_of([evidence], *pooled([[evidence]]))
    about = _about(comparison, findings[0])
    pairs = evidence.pairs
    if evidence.degradations:
        pairs = in_order(pairs, findings)
        # Stuck work is in none of these series, so all may seem well.
        cautions = (*note_on_overdue(frame), *about.cautions)
        about = replace(about, cautions=cautions, main_rows=IS_OF_A_STREAM)
        if isinstance(frame, Recording) and _has_rows_to_pair(frame):
            services = compared_series.without_groups(frame, None, window, time)
            pairs = pl.concat([all_pairs(services, max_lag), pairs])
    return cast("Frame", replace(timed, about=about).converted(pairs, seconds=["lag"]))


class Comparison(NamedTuple):
    """The `evidence` in one input, that input, and the start of each window."""

    evidence: Evidence
    timed: Timed[Any]
    times: pl.Series


def compare(
    frame: Any,
    column: str | Sequence[str] | None,
    by: str | Sequence[str] | None,
    window: float | str | timedelta | None,
    *,
    max_lag: float | str | timedelta | None,
    time: str,
    is_replicate: bool = False,
) -> Comparison:
    """Compare the series that the arguments of `correlations` select.

    A run that `is_replicate` in a sweep has the default windows of `time_series`.
    """
    if by is not None or column is not None:
        return _of_all(_as_named(frame, column, by, window, time), max_lag)
    has_rows = _has_rows_to_pair(frame)
    if has_rows and not isinstance(frame, Recording):
        compared = compared_series.without_groups(frame, None, window, time)
        if compared.series.columns != ["value"]:  # which a long frame has
            return _of_all(compared, max_lag)
    table = series_of(frame, window, time=time, for_pairs=has_rows and not is_replicate)
    if not has_streams(table.rows):
        return _of_all(compared_series.of_table(table), max_lag)

    table = table.aligned()
    times = table.rows["time"].unique().sort()
    steps = lag_steps(max_lag, table.window, len(times))
    evidence = compare_streams(table.rows, table.window, most=_MOST_TARGETS, steps=steps)
    streams = {evidence.series[name].subject for name in evidence.degradations}
    origins = origins_of_streams(frame, streams, times[0])
    evidence = replace(evidence, origins=origins, direct=direct_pairs(frame, evidence))
    return Comparison(evidence, table.used_by("correlations", "Correlations of streams"), times)


def _of_all(compared: Compared[Any], max_lag: float | str | timedelta | None) -> Comparison:
    return Comparison(compare_all(compared, max_lag), compared.timed, compared.times)


def _as_named(
    frame: Rows[Frame],
    column: str | Sequence[str] | None,
    by: str | Sequence[str] | None,
    window: float | str | timedelta | None,
    time: str,
) -> Compared[Frame]:
    """Return the series that `column` and `by` name."""
    require_calls(frame)
    if by is None:
        return compared_series.without_groups(frame, column, window, time)
    if not (column is None or isinstance(column, str)):
        raise ValueError(
            f"column={column!r} is invalid. Pass a single column name when using `by`."
        )
    source = unmixed(frame, by) if window is None else frame
    return compared_series.of_groups(source, column, by, window, time, keeps_all=window is not None)


def _has_rows_to_pair(source: Rows[Frame]) -> bool:
    """Return whether a source has calls, other work or columns, whose pairs begin the result."""
    if isinstance(source, Recording):
        return not lack_of_calls(source)
    require_calls(source)
    return not dataframes.is_frame(source) or not are_named_series(source)


def _about(comparison: Comparison, finding: Finding) -> About:
    """Return the description of a result, with the series of its first finding for the plot."""
    evidence, timed, times = comparison
    cautions = [wording.on_omitted(evidence.omitted)] if evidence.omitted else []
    if finding.outcome == Outcome.UNDECIDED:
        cautions.append(wording.on_doubt(is_sweep=False))
    plotted = [
        pl.DataFrame({"time": times.cast(pl.Float64), "series": one.name})
        .with_columns(unit=pl.lit(one.unit, pl.String), value=one.values)
        .fill_nan(None)
        for one in _plotted(finding, evidence)
    ]
    return replace(
        timed.about,
        lead=(wording.caption(finding, in_model_time=timed.about.in_model_time),),
        outcome=finding.outcome,
        cautions=tuple(cautions),
        series=timed.with_given_times(pl.concat(plotted), "time") if plotted else None,
    )


def _plotted(finding: Finding, evidence: Evidence) -> list[Series]:
    """Return the series to draw over time; without any, the plot shows all pairs."""
    if finding.target is None or not finding.target.varies:
        return []
    repeats = evidence.pairs.filter("is_repeat", second=finding.target.name)["first"]
    related = [one for one in finding.related[:1] if one.name not in repeats]
    is_shown = evidence.degradations or (related and finding.outcome != Outcome.NOT_FOUND)
    return [finding.target, *related] if is_shown else []
