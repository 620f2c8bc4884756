"""`lab.overview`, which reads its input as the analyses do, and assembles the result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.inputs.runs import RUN, Sweep
from foundation_lab.analytics.objectives.display import card_of as objectives_card
from foundation_lab.analytics.overview.card import card_of
from foundation_lab.analytics.overview.components import without_idle_balancers
from foundation_lab.analytics.overview.faults import without_bystanders
from foundation_lab.analytics.overview.kinds import RESOURCE, STREAM
from foundation_lab.analytics.overview.observing import observe_run, run_of
from foundation_lab.analytics.overview.result import Overview
from foundation_lab.analytics.overview.runs import Purpose, ShownRuns
from foundation_lab.analytics.run_names import MOST_WINDOWS, context_of, names_in
from foundation_lab.analytics.series.table import holds_series
from foundation_lab.analytics.streams.end_to_end import explored_streams
from foundation_lab.analytics.toolkit.dispatch import survey_of
from foundation_lab.analytics.toolkit.query import Query, as_names
from foundation_lab.analytics.toolkit.survey import Survey
from foundation_lab.analytics.toolkit.windows import Windows
from foundation_lab.charts.drawing.incidents import lanes_of_runs
from foundation_lab.charts.drawing.scales import round_step
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.work.kinds import LEADERLESS

if TYPE_CHECKING:
    from foundation_lab.analytics.toolkit.query import Data, Names
    from foundation_lab.analytics.toolkit.source import Source
    from foundation_lab.analytics.toolkit.windows import Length
    from foundation_lab.charts.names import NameStyles
    from foundation_lab.documents.blocks import Context
    from foundation_lab.units.clock import Moment


@explains_keywords
@opens_paths
def overview(
    data: Data,
    *,
    stream: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    window: Length | None = None,
) -> Overview:
    """Show every objective, stream and resource of a run, or of several runs or settings.

    The headline names each missed objective. Otherwise it states the highest p99 of any window,
    the faults of that time, and the failures. The timeline has the error rate, latency, load and
    work in flight of the streams, and a row for each resource, replica set, cache and circuit
    breaker. The table has each limit and its verdict in the cell that it limits. Nothing is tested
    or rerun, so a fault that the headline names need not be the cause.

    Args:
        data: A recording, the path of a saved run or a log, a dataframe of requests, a dict of
            these, or the results of `lab.sweep`. A sweep pools the work of each setting's seeds,
            and averages their resources.
        stream: Streams to include. Defaults to all streams.
        start: Include only work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``. Objectives are still judged over their own periods.
        end: Include only work that started before this time.
        window: Window size, such as ``"2s"``. By default, there are up to 60 windows. With dates
            and without `start`, windows of a given size count from midnight.

    Returns:
        A result with the usual members and three polars dataframes. Times are in seconds, and `run`
        is the dict's key, the setting, or else the run's name.

        - `frame`: `run`, `stream`, `count`, `failed`, `in_flight`, `error_rate`, `throughput`,
          `p50`, `p95` and `p99`, as in `percentiles`. `in_flight` is the work that was unfinished
          at the end of the period. It is null for a log, which has no rows for such work.
        - `resources`: `run`, `resource`, `utilisation`, `mean_wait` and `mean_queue`, as in
          `analytics.resource_usage`. A SimPy store also has `mean_item_wait`, its time in store,
          and `mean_level`. `min_capacity`, `mean_capacity` and `max_capacity` describe the slots
          that requests could get, of which a service that is down has none.
        - `series`: `run`, `kind`, `name`, `metric`, `start`, `end` and `value`. The metrics of
          each kind are:

          - ``stream``: `arrivals` per second, `throughput`, `error_rate`, `p50`, `p99` and the mean
            `in_flight`. Throughput belongs to the window in which work ended, and outcomes to that
            in which it started.
          - ``resource``: as above, without the lowest and the highest capacity
          - ``replica_set``: `mean_ready` and `mean_desired` replicas, and their `mean_capacity`
          - ``cache``: `hit_ratio`, and `lookups` per second
          - ``breaker``: the shares of time `open` and `half_open`, and calls `rejected` per second
          - ``balancer``: `mean_ejected` hosts, if it ever ejected one
          - ``rate_limiter``: the `mean_rate_limit` of a client, once it was throttled

        A figure that work of unknown outcome leaves open is null, and has its bounds in further
        columns, such as `p99_at_least` and `p99_at_most`.

    Raises:
        ValueError: If a name is unknown, the selection is empty, the data has no work with
            timestamps, or there would be more than 200,000 windows in total.

    Examples:
        >>> from foundation_lab import lab
        >>> run = lab.run("first_run", until=10)
        >>> lab.overview(run).frame["stream"].to_list()
        ['shop']
        >>> other = lab.replay(run, seed=2)
        >>> figure = lab.overview({"first": run, "second": other}, window="1s").plot()

    See Also:
        `impact` measures what each fault caused, and `compare` tests a difference between runs.
    """
    query = Query(as_names(stream), start=start, end=end, windows=Windows.of(window, None))
    return overview_of(data, query)


def overview_of_run(run: Events, purpose: Purpose = Purpose.REPORT) -> Overview | None:
    """Return the overview for a run's report, or ``None`` if the run has no work."""
    return overview_of(run, Query(), purpose) if _has_work(run) else None


def overview_of_runs(runs: Mapping[Any, Any]) -> Overview | None:
    """Return the overview for a report on some runs, if all have work and can share a time axis."""
    if all(map(_has_work, runs.values())) and len(set(map(has_unknown_unit, runs.values()))) == 1:
        return overview_of(runs, Query(), Purpose.REPORT)
    return None


def overview_of(data: Any, query: Query, purpose: Purpose = Purpose.NOTEBOOK) -> Overview:
    """Implement `overview`."""
    query = replace(query, optional=(LEADERLESS.name,))
    is_sweep = isinstance(data, Sweep)
    # All runs share their windows, so their periods must be known first.
    survey = survey_of("overview", data, query, partial(_with_work, keeps=not is_sweep))
    scopes = [variant.scope for variant in survey.variants]
    if len({scope.write.clock.start for scope in scopes}) > 1:  # each counts from its own start
        scopes = [replace(scope, calendar=None) for scope in scopes]
    origin = min(map(query.origin_in, scopes))
    length = max(scope.period[1] for scope in scopes) - origin
    if (windows := query.windows) is None:
        windows = Windows(width := round_step(length, MOST_WINDOWS), width)
    else:
        sizes = [size for one in survey.variants for run in one.replicates for size in run.sizes]
        windows.require_few(length, sizes)

    observe = partial(observe_run, origin=origin, windows=windows, purpose=purpose)
    if is_sweep:
        observed = survey_of("overview", data, query, partial(observe, runs=len(data)))
        every = [
            run_of(one.name or data.name, one.scope, one.replicates, origin, windows, is_sweep=True)
            for one in observed.variants
        ]
    else:
        each = [observe(variant.replicates[0].source) for variant in survey.variants]
        every = [
            run_of(label, seen.run.scope, [seen], origin, windows, is_sweep=False)
            for label, seen in zip(_labels(data, survey), each, strict=True)
        ]
    if isinstance(data, Events):
        every = [without_bystanders(run, data) for run in every]
    lanes = lanes_of_runs([(run.label, run.lanes) for run in every])
    for_report = purpose is Purpose.REPORT
    runs = ShownRuns(without_idle_balancers(every), lanes, origin, windows, is_sweep, for_report)
    runs = runs._replace(is_excerpt=(query.start, query.end) != (None, None))
    runs = runs._replace(names=_names(data, runs), has_chosen_streams=bool(query.streams))
    objectives = None
    if is_sweep and data._objectives is not None and data._objectives.targets:
        objectives = objectives_card(data._objectives)
    card = card_of(runs.without_copies(), survey, objectives)
    if isinstance(data, Events):
        card = replace(card, context=_context(data, runs, purpose))
    return Overview._of(runs, card, objectives)


def _context(run: Events, runs: ShownRuns, purpose: Purpose) -> Context:
    """Return the line above the verdict on a single run, with any period that was selected."""
    context, scope = (
        context_of(run, with_resources=purpose is not Purpose.SUMMARY),
        runs.every[0].scope,
    )
    if not runs.is_excerpt:
        return context
    return replace(context, facts=[*context.facts, f"showing {scope.write.span(*scope.period)}"])


def _names(data: Any, runs: ShownRuns) -> NameStyles | None:
    """Return the colours that all results of some recordings have, if these know all streams."""
    recordings = [*data.values()] if isinstance(data, Mapping) else [data]
    if not all(isinstance(each, Events) for each in recordings):
        return None
    names = names_in(*recordings, with_resources=bool(runs.by_name(RESOURCE)))
    return names if names.streams.issuperset(runs.by_name(STREAM)) else None


def _has_work(run: object) -> bool:
    return isinstance(run, Events) and not holds_series(run) and bool(explored_streams(run))


class _Checked(NamedTuple):
    """The amount of work in each stream of a run, and the run unless it is in a sweep's worker."""

    sizes: Sequence[int]
    source: Any


def _with_work(source: Source, *, keeps: bool) -> _Checked:
    source.require_times()
    if not all(subject.label.noun for subject in source.subjects):
        raise ValueError(
            "An overview needs requests or other work, but this data has only time series. Use "
            "lab.plot to draw them, or lab.read to import a log of requests."
        )
    return _Checked([len(one.work) for one in source.subjects], source if keeps else None)


def _labels(data: Any, survey: Survey[Any]) -> list[Any]:
    if isinstance(data, Mapping):
        return survey.settings[RUN].to_list()
    return [data.facts.name if isinstance(data, Events) else "dataframe"]
