"""`lab.compare`, which compares runs or sweeps."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from foundation_lab._interface.garbage import RareCollections
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.comparisons.comparison import as_side, changes_among
from foundation_lab.analytics.comparisons.criteria import MEASURES, Criteria
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.result import Changes
from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.recording.inputs.opening import opened_result
from foundation_lab.recording.time_arguments import require_comparable


@explains_keywords
def compare(
    before: Any,
    after: Any = None,
    *others: Any,
    by: str | Sequence[str] | None = None,
    measures: str | Sequence[str] = MEASURES,
    confidence: float = 0.95,
    min_change: float | str | None = None,
) -> Changes:
    """Compare runs or sweeps, and find the changes in latency, error rate and throughput.

    Use it to check a deployment, a canary or a configuration change for regressions. The result
    narrows each change down to a *slice* of requests, defined by up to three conditions such as
    ``route = GET /cart and version = 2.4``. It tells you which requests are affected, while
    `investigate` looks for the cause.

    Args:
        before: The baseline: a recording, sweep results, the path of a saved run or a log, or a
            polars or pandas dataframe with one row per request. Also accepts a dict of runs, with
            the baseline first. A request log is imported as by `read`. A dataframe that has
            `duration` (in seconds) or `outcome` may lack `time`, and then uses row order. Routes
            come from `route`, or else from a column such as `operation`, `endpoint` or `path`.
            Filtered rows of `Recording.with_attributes` work, as does `Recording.sessions`, which
            is used for a recording without requests.
        after: The data to compare with it, such as a later period, a canary or the slow requests.
            Omit it for a dict, or to compare each setting of a sweep with the first.
        *others: Further runs, each of which is also compared with `before`. A dict gives them
            better names than ``run 2`` and ``run 3``.
        by: Columns to slice by. Defaults to the route and all label columns, except those with
            numbers, unique ids or results such as a status, and those whose names suggest client
            addresses, cookies or credentials. A label that only failures lack gets the slice
            ``(none)`` only if you name it. For simulations, attributes such as ``tenant`` also
            split each stream, including queues and journeys, into rows like ``jobs{tenant=gold}``.
        measures: Any of ``latency``, ``tail``, ``errors`` and ``traffic``. Defaults to all four.
        confidence: Minimum probability of reporting nothing when nothing changed.
        min_change: The smallest change in latency or error rate that counts, such as ``0.1`` or
            ``"10%"``. A significant change that exceeds it is a finding, and a regression if it is
            for the worse. It is relative to the lower value, and for an error rate above 50% to the
            success rate. It replaces the thresholds in the notes, but excuses no missed objective,
            and no work that gets stuck or stops.

    Returns:
        A `Changes` object. Its `frame` has the displayed values, `findings` the changes,
        `regressions` those for the worse, and `undecided` the undecided ones. To gate a
        deployment, check the last two, because traffic varies with the time of day.

    Raises:
        ValueError: If a dict has fewer than two entries, a side has no work, or a name is unknown.
        TypeError: If a side has an unsupported type, or only one side is a sweep.

    Examples:
        >>> from foundation_lab import lab
        >>> run = lab.run("first_run", until=10)
        >>> smaller = lab.replay(run, overrides={"services.db.concurrency": 1})
        >>> lab.compare(run, smaller).frame.columns
        ['stream', 'metric', 'before', 'after', 'significant']

        >>> import polars as pl
        >>> before = pl.DataFrame({"route": ["/cart", "/pay"] * 100, "duration": [0.01, 0.1] * 100})
        >>> after = before.with_columns(duration=pl.Series([0.01, 0.3] * 100))
        >>> print(lab.compare(before, after).findings[0])
        route = /pay: latency ×3, median 300 ms instead of 100 ms in 100 requests.

    Notes:
        A change must exceed the variation among 12 time blocks on each side, and these thresholds:

        | Measure | Compares | Threshold |
        |---|---|---|
        | `latency` | Geometric mean latency of successful requests | ×1.2 |
        | `tail` | Fraction slower than 1.5 × the baseline p95 | Lower bound ×2, and 1 point |
        | `errors` | Fraction whose outcome is not ``ok`` | ×1.5 |
        | `traffic` | Fraction of all requests, and request rate | ×1.5 and 5 points |

        Points are percentage points. `tail` covers only requests for which `latency` finds no
        change. A few bursts of failed or slow requests may be random, so they are reported as
        `undecided` if the baseline has nothing similar. Doubled latency is usually detected in a
        slice of 700 requests, and often missed in a slice of 100.

        Each request is compared with its own route, so a shift in the route mix is not a
        regression. A new value, such as a new version, is compared with the baseline requests that
        match the slice's other conditions.

        If the runs have **objectives**, a table of their verdicts comes first, and a changed
        verdict is the headline. A newly missed objective is a regression however small the change,
        as is a newly violated rule. In sweeps, so is an objective that significantly more runs
        miss. One that loses its verdict is `undecided`, as is a rare miss in a sweep that has more
        seeds than the baseline.

        **Two simulations** are displayed as a headline and a table with one row per stream. Error
        rate and p50, mean and p99 latency are tested over 12 sections of the runs, and incidents
        such as a short outage are detected as in `lab.impact`. Any significant change of at least
        1% is a finding, and a degradation of at least 20% is a regression. No metric is
        `undecided`, because seeds often differ widely. A warm-up is skipped, and if a run was
        interrupted, both are compared only up to that time. A figure that work of unknown outcome
        leaves open is shown as its bounds, and has changed only if they do not overlap.

        An end-to-end stream gets a row if it shows a change that the other streams do not. A stream
        that only one run has is marked as new or gone, and its latency is not compared.

        Work does not count as faster if its slow part failed instead. A slower route mix is a
        regression if a cache, fallback or fault diverted the requests. A change in p99 is reported
        as `tail`, with a different outlier threshold if the one above misses it. Simulations can
        also have these findings:

        | Finding | Measure | Compares |
        |---|---|---|
        | `unfinished` | `errors` | Fraction of work that is stuck at the end |
        | `wait` | `latency` | Mean wait, counting in-flight work at its current age |
        | `begun` | `traffic` | Rate of work that stopped, or that a fault held back |

        **Sweeps** are compared stream by stream, pairing the runs that have the same seed and
        applying the same test across seeds. With a single sweep, each setting is compared with the
        first. Every significant degradation is a regression, and a large one that is not
        significant is `undecided`. Sweeps with only one seed are compared like their runs.
    """
    criteria = Criteria.of(measures, confidence, min_change)
    runs = {name: opened_result(side) for name, side in _named(before, after, others).items()}
    runs = {name: as_side(side) for name, side in runs.items()}
    sweeps = [side for side in runs.values() if isinstance(side, Sweep)]
    if len(sweeps) == len(runs) <= len(NAMES):
        from foundation_lab.experiments.sweep.display.changes import changes_in_sweeps  # noqa: PLC0415  (slow)

        first, second, *_ = *runs.values(), None
        require_comparable(first, second)
        found = changes_in_sweeps(first, second, by, criteria)
    elif sweeps or len(runs) == 1:
        raise TypeError(
            "A comparison requires two or more recordings or dataframes, two sweeps, or one sweep "
            "with several settings. To get a single run from a sweep, use results.recording(0)."
        )
    else:
        with RareCollections():
            found = changes_among(runs, by, criteria)
    return found._of(runs)


def _named(before: Any, after: Any, others: Sequence[Any]) -> dict[str, Any]:
    if isinstance(before, Mapping) and after is None:
        if len(before) < len(NAMES):
            raise ValueError(f"Expected a dict of two or more runs, got {len(before)}.")
        runs = {str(name): run for name, run in before.items()}
        if len(runs) == len(before):
            return runs
        before, after, *others = before.values()
    if others:
        return {f"run {number}": run for number, run in enumerate([before, after, *others], 1)}
    return {"before": before} if after is None else {"before": before, "after": after}
