"""Computes the per-run summaries of one analysis of a sweep, and caches them."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias
from weakref import WeakKeyDictionary

from foundation_lab.analytics.run_metrics.ceilings import ceiling_of
from foundation_lab.analytics.toolkit.query import Query, Scope
from foundation_lab.analytics.toolkit.source import Source
from foundation_lab.analytics.toolkit.survey import Survey, Variant
from foundation_lab.analytics.toolkit.windows import TooManyWindows
from foundation_lab.experiments.sweep.cautions.sample_size import on_clustered_tails
from foundation_lab.experiments.sweep.reruns import Run, repeat
from foundation_lab.prose import code, printable_note
from foundation_lab.recording.frames.dataframes import backdrop_of_seeds
from foundation_lab.stream_metrics.study import Replicate
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.analytics.toolkit.survey import Summary
    from foundation_lab.experiments.sweep.results import Results


class _Examined(NamedTuple):
    """One run: its scope, and the examiner's summary or error."""

    scope: Scope
    summary: Any


_Examiner: TypeAlias = Callable[[Source], Any]
_Studies: TypeAlias = dict[tuple[Query, Hashable], Survey[_Examined]]

_STUDIES: Final[WeakKeyDictionary[Results, _Studies]] = WeakKeyDictionary()


def survey_of_sweep(
    results: Results, query: Query, examine: Callable[[Source], Summary]
) -> Survey[Summary]:
    """Return the summaries for one analysis. Runs that it rejects are skipped, with a caveat."""
    studies = _STUDIES.setdefault(results, {})
    key = (query, _identity(examine))
    if key not in studies:
        studies[key] = _rerun(results, query, examine)
        if _has_work(studies[key]):  # unlike summaries, it is too large to keep for every query
            for other in [each for each in studies if each != key and _has_work(studies[each])]:
                del studies[other]
    whole: Survey[Any] = studies[key]
    variants, errors = [], []
    for variant in whole.variants:
        runs = zip(variant.seeds, variant.replicates, strict=True)
        summaries = {seed: run.summary for seed, run in runs}
        errors += [each for each in summaries.values() if isinstance(each, ValueError)]
        valid = {seed: each for seed, each in summaries.items() if not isinstance(each, ValueError)}
        if valid:
            variants.append(replace(variant, replicates=list(valid.values()), seeds=list(valid)))
    if not variants:
        raise errors[0]
    skipped = [f"{count_text(len(errors), 'run')} could not be analysed: {e}" for e in errors[:1]]
    return replace(whole, variants=variants, cautions=[*whole.cautions, *skipped])


def _has_work(survey: Survey[_Examined]) -> bool:
    """Return whether the summaries are tables of work, or have them as their `work`."""
    summaries = (run.summary for variant in survey.variants for run in variant.replicates)
    return any(isinstance(getattr(each, "work", each), Replicate) for each in summaries)


def _identity(examine: _Examiner) -> Hashable:
    """Return a cache key for a function. Two partials are never equal, so compare their parts."""
    if isinstance(examine, partial):
        return examine.func, examine.args, *examine.keywords.items()
    return examine


def _rerun(results: Results, query: Query, examine: _Examiner) -> Survey[_Examined]:
    # Each worker sees one run, but all must show a publisher's requests if any does.
    of_runs = replace(query, optional=(*query.optional, *results._waiting_clients()))
    repeats = repeat(results, partial(_examine, query=of_runs, examine=examine))
    variants = []
    for index, by_seed in enumerate(repeats.by_setting):
        if runs := list(by_seed.values()):
            name = repeats.labels[index]
            omits = any(run.scope.omits_stuck_work for run in runs)
            # The sweep already has the caveats of all its runs.
            doubts = tuple(doubt for run in runs for doubt in run.scope.doubts)
            unfinished = tuple(pair for run in runs for pair in run.scope.unfinished)
            firsts, lasts = zip(*(run.scope.period for run in runs), strict=True)
            scope = replace(
                runs[0].scope,
                period=(min(firsts), max(lasts)),
                backdrop=backdrop_of_seeds([run.scope.backdrop for run in runs]),
                cautions=(),
                omits_stuck_work=omits,
                doubts=doubts,
                copies=frozenset.intersection(*(run.scope.copies for run in runs)),
                unfinished=unfinished,
                advisories=tuple(text for run in runs for text in run.scope.advisories),
            )
            phrase = name and f"with {code(name)}"
            outcomes = results.runs[index].finished
            clients = () if query.by else results.clients  # a group may have a client's name
            ceilings = {client: ceiling_of(outcomes, client) for client in clients}
            variants.append(Variant(index, name, phrase, scope, runs, list(by_seed), ceilings))
    cautions = list(repeats.cautions)
    if query.has_intervals:
        # The table has an interval for the tail of each selected stream.
        streams = {"", *query.streams}
        shown = [each for each in results.metrics() if not query.streams or each.whose in streams]
        cautions += map(printable_note, on_clustered_tails(results._by_label, shown))
    return Survey(query, variants, repeats.settings, is_sweep=True, cautions=cautions)


def _examine(run: Run, query: Query, examine: _Examiner) -> _Examined:
    source = Source.of(run, query)
    try:
        return _Examined(source.scope, examine(source))
    except TooManyWindows:
        raise
    except ValueError as error:  # lists without times have percentiles, but no trend
        return _Examined(source.scope, ValueError(str(error)))
