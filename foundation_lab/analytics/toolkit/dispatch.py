"""Reads the input of an analysis: a run, a dict of runs, a sweep or a dataframe.

`study_of` gathers their work, for an analysis that only measures it. A search, such as that for
anomalies, needs a run's events, so `survey_of` applies it to each run and gathers its results.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.inputs.runs import RUN, Sweep, key_column, require_runs
from foundation_lab.analytics.run_names import names_in, simulated
from foundation_lab.analytics.streams.end_to_end import waiting_publishers
from foundation_lab.analytics.toolkit.query import STREAM, Query, Scope
from foundation_lab.analytics.toolkit.replicates import replicate_of
from foundation_lab.analytics.toolkit.source import Source
from foundation_lab.analytics.toolkit.survey import Survey, Variant
from foundation_lab.analytics.toolkit.user_call import UserCall
from foundation_lab.analytics.toolkit.wording.scope import system_of
from foundation_lab.prose import code
from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.events import Events
from foundation_lab.stream_metrics.study import Replicate, Study

if TYPE_CHECKING:
    from foundation_lab.analytics.toolkit.survey import Summary

_REMEMBERED: Final = {"trends", "correlations", "anomalies"}
"""These analyses are costly, their summaries are small, and reports and referrals repeat them."""


def study_of(analysis: str, data: Any, query: Query) -> tuple[Study, Survey[Replicate]]:
    """Return the work that a query selects, and the survey that describes it and builds results.

    In the study, a stream's key is its `Label`, and a setting is its `Variant`. A very large sweep
    has only tallies of the selected period and of the query's windows.

    >>> from foundation_lab import lab
    >>> from foundation_lab.stream_metrics.measure import measure
    >>> runs = {seed: lab.run("first_run", seed=seed, until=1) for seed in (1, 2)}
    >>> study, _ = study_of("percentiles", runs, Query())
    >>> [(run.name, label.name) for run, label in measure(study, "setting", "stream").keys]
    [('1', 'shop'), ('2', 'shop')]
    """
    runs = len(data) if isinstance(data, Sweep) else 1
    survey = survey_of(analysis, data, query, partial(replicate_of, runs=runs))
    every = [
        replace(run, setting=variant, seed=variant.seeds[place] if survey.is_sweep else run.seed)
        for variant in survey.variants
        for place, run in enumerate(variant.replicates)
    ]
    return Study(every), survey


def survey_of(
    analysis: str, data: Any, query: Query, examine: Callable[[Source], Summary]
) -> Survey[Summary]:
    """Apply `examine` to each run in `data`, and return the summaries as a survey.

    `analysis` is the name of the function in `lab`, for messages that suggest a corrected call.
    """
    _require_valid_kind(data, query)
    if isinstance(data, Sweep):
        survey: Survey[Summary] = data._survey(query, examine)
        return replace(survey, system=data.name)
    query = replace(query, call=UserCall(analysis, data, query.windows is not None))
    if not isinstance(data, Mapping):
        source = Source.of(data, query)
        return _of_one(source, query, _examined(analysis, source, examine))

    require_runs(data)
    recordings = (run for run in data.values() if isinstance(run, Events))
    query = replace(query, optional=(*query.optional, *waiting_publishers(recordings)))
    variants = []
    for index, (name, run) in enumerate(data.items()):
        try:
            source = Source.of(run, query)
            summary = _examined(analysis, source, examine)
        except (ValueError, LookupError) as error:
            error.add_note(f"Raised while analysing the run {name!r}.")
            raise
        variants.append(Variant(index, str(name), f"in run {code(name)}", source.scope, [summary]))
    _require_alike([variant.scope for variant in variants])
    settings = key_column(list(data)).alias(RUN).to_frame()
    return Survey(query, variants, settings, system=system_of(data.values()))


def sources_of(data: Any, query: Query) -> Survey[Source]:
    """Return what a query, already known to be valid, selects from anything but a sweep."""
    return survey_of("", data, query, lambda source: source)


def _of_one(source: Source, query: Query, summary: Summary) -> Survey[Summary]:
    run, scope = source.data, source.scope
    survey = Survey(query, [Variant(0, "", "", scope, [summary])], pl.DataFrame())
    if not isinstance(run, Events):
        return replace(survey, system="dataframe")
    if run.facts.is_simulated and scope.period == run.horizon:
        survey = replace(survey, length=simulated(run))
    if STREAM in scope.keys:
        survey = replace(survey, names=names_in(run, with_resources=False))
    return replace(survey, system=system_of([run]))


def _examined(analysis: str, source: Source, examine: Callable[[Source], Summary]) -> Summary:
    # A dataframe can be changed in place. So can `run.calls` and the frames of events, from which
    # groups, columns and series are read.
    query = source.query
    reads_frames = query.groups or query.column or query.series or query.offered
    if analysis not in _REMEMBERED or not isinstance(source.data, Events) or reads_frames:
        return examine(source)
    # The period stands for `start` and `end`: in the hour that repeats when summer time ends, two
    # datetimes are equal although they are an hour apart.
    arguments = repr(replace(query, start=None, end=None))
    is_open = query.start is None, query.end is None
    key = examine, arguments, source.scope.period, is_open
    return remembered(source.data, key, partial(examine, source))


def _require_valid_kind(data: Any, query: Query) -> None:
    if query.kind is None and query.failed is None:
        return
    if query.kind not in {None, "requests", "series"}:
        raise ValueError(f'Unknown kind {query.kind!r}. Pass kind="requests" or kind="series".')
    if query.kind == "series" and query.failed is not None:
        raise ValueError('failed= applies only to requests. Omit it, or omit kind="series".')
    runs = data.values() if isinstance(data, Mapping) else [data]
    if any(isinstance(run, Events | Sweep) for run in runs):
        raise TypeError(
            "kind= and failed= apply only to dataframes, because a run already records its "
            "requests and outcomes. Omit them, or pass a dataframe such as run.requests."
        )
    is_rule = isinstance(query.failed, str | pl.Expr | None) or callable(query.failed)
    if len(runs) > 1 and not is_rule:
        raise TypeError(
            "A single failed= mask cannot be applied to several dataframes. Pass a column name, a "
            'polars expression or a function, such as failed=lambda df: df["status"] >= 500'
        )


def _require_alike(scopes: list[Scope]) -> None:
    kinds = {(scope.keys, scope.write.in_model_time, scope.origin is None) for scope in scopes}
    if len(kinds) > 1:
        raise ValueError(
            "These runs have different columns or time units. Analyse each one separately."
        )
