"""The headline, table, caveats and footer of a ranking."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from itertools import islice
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Strong, Worded
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.harness.bounds import figure_in
from foundation_lab.experiments.harness.cells import (
    IN_UNIT_OF_METRIC,
    MOST_SETTINGS,
    DifferenceCell,
    Value,
    formatter_of,
    metric_words,
    unit_of,
    with_frame,
)
from foundation_lab.experiments.harness.context import context_of, runs_done
from foundation_lab.experiments.harness.settings import SEEDS
from foundation_lab.experiments.sweep.best.direction import is_duration
from foundation_lab.experiments.sweep.cautions import sample_size
from foundation_lab.experiments.sweep.display.conclusion import listed
from foundation_lab.experiments.sweep.display.skipped_work import on_skipped_work
from foundation_lab.prose import Note, code, plain, printable_note, sentence
from foundation_lab.units.formatting import count_text, share_text
from foundation_lab.units.values import SHARE, TEXT

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    import polars as pl

    from foundation_lab.experiments.sweep.best.ranking import Ranking
    from foundation_lab.experiments.sweep.results import Results

_MOST_EXPLAINED: Final = 5
"""The exclusions or beaten settings that get a sentence each. The frame has all exclusions."""


def card_of(ranking: Ranking, frame: pl.DataFrame) -> Card:
    """Return a ranking and its `Best.frame` in words."""
    return Card(
        sentence(_answer(ranking) + _qualification(ranking)),
        _table(ranking, frame),
        footer=list(_footer(ranking)),
        cautions=list(map(printable_note, filter(None, _cautions(ranking)))),
        findings=[*islice(_evidence(ranking), _MOST_EXPLAINED), *_next_steps(ranking)],
        advisories=ranking.results._advisories,
        context=context_of(ranking.results),
        figures=[*_figures(ranking), runs_done(ranking.results)],
    )


def _figures(ranking: Ranking) -> Iterator[KeyFigure]:
    """Yield the first and the last estimate, and how many settings are still in the race."""
    metric, ranked = ranking.metric, list(ranking.standings)
    ends = dict(zip(ranked[:1] + ranked[1:][-1:], ("best", "worst"), strict=False))
    for place, word in ends.items():
        value = metric.text(figure_in(ranking.estimates[place]))
        yield KeyFigure(f"{word} {metric_words(metric)}", value, f"with {_names(ranking, [place])}")
    settings = count_text(len(ranking.results.runs), "setting")
    yield KeyFigure("could be best", f"{len(ranking.candidates):,}", f"of {settings}")


def _answer(ranking: Ranking) -> str:
    metric, candidates, contenders = ranking.metric, ranking.candidates, ranking.contenders
    subject = metric_words(metric)
    if not candidates:
        return f"no setting can be ranked by {subject}"
    names = _names(ranking, candidates)
    best = f"the {'lowest' if ranking.direction == 'min' else 'highest'} {subject}"
    values = [ranking.estimates[place].estimate or 0 for place in candidates]
    value = metric.range_text(min(values), max(values))
    if len(ranking.standings) == 1:
        return f"{names} is the only eligible setting, with {subject} {value}"
    if not contenders:
        return f"{names} has {best} ({value})"
    if all(each.is_tied for each in contenders):
        return f"{names} tie for {best} ({value})"
    if all(each.difference.low is None for each in contenders):
        return f"there is too little data to tell which of {names} has {best} ({value})"
    return f"{names} could each have {best} ({value})"


def _qualification(ranking: Ranking) -> str:
    """Return what a reader of the headline alone must know about failures and exclusions."""
    text, eligibility = "", ranking.eligibility
    if failing := _failing(ranking):
        shares = sorted(1 - eligibility.success_rates[place] for place in failing)
        share = " to ".join(dict.fromkeys(map(share_text, (shares[0], shares[-1]))))
        whose = f"the work with {_names(ranking, failing)}" if ranking.contenders else "its work"
        text = f", but {share} of {whose} failed"
    if (excluded := eligibility.excluded) and ranking.candidates:
        which = f"{len(excluded):,} settings are" if len(excluded) > 1 else ""
        text += f"; {which or f'{_names(ranking, excluded)} is'} excluded"
    if eligibility.do_all_miss:
        text += "; no setting meets the objectives"
    if skipped := on_skipped_work(ranking.results, among=ranking.candidates):
        text += f"; {skipped}"
    return text


def _evidence(ranking: Ranking) -> Iterator[str]:
    """Yield why a setting is worse, unless its difference from the first row shows that."""
    metric = ranking.metric
    for place, standing in ranking.standings.items():
        if standing.beaten_by is None or standing.evidence in {(), (standing.difference,)}:
            continue
        loser, winner = (_names(ranking, [each]) for each in (place, standing.beaten_by))
        if len(standing.evidence) == 1:
            estimate, low, high, _ = standing.evidence[0]
            interval = "" if low == high else f" [{metric.range_text(low, high)}]"
            reason = f"their paired difference is {metric.text(estimate, signed=True)}{interval}"
        else:
            own, other = (metric.range_text(each.low, each.high) for each in standing.evidence)
            reason = f"their own confidence intervals do not overlap ({own}, against {other})"
        yield f"{loser} is worse than {winner} because {reason}"


def _next_steps(ranking: Ranking) -> Iterator[str]:
    """Yield what it would take to separate each candidate from the leader."""
    leader = _names(ranking, ranking.candidates[:1])
    seeds = max(len(runs.outcomes) for runs in ranking.results.runs)
    needed, tied, too_close = [], [], []
    for place, standing in zip(ranking.candidates[1:], ranking.contenders, strict=True):
        if standing.more_seeds is not None:
            needed.append(place)
        elif standing.is_tied:
            tied.append(place)
        elif standing.difference.low is not None:
            too_close.append(place)
    if more := ranking.more_seeds:
        yield Note(
            f"about {count_text(more, 'more seed')} would separate {leader} from "
            f"{_names(ranking, needed)}, if the estimates hold",
            f"rerun the sweep with `seeds={seeds + more}`",
        )
    if tied:
        yield f"{_names(ranking, tied)} matched {leader} with every seed"
    if too_close:
        yield (
            f"more seeds are unlikely to separate {leader} from {_names(ranking, too_close)}, "
            "unless the estimates move apart"
        )
    if seeds == 1 and ranking.contenders:
        yield Note(
            "confidence intervals need more than one seed", f"pass `seeds={SEEDS}` to the sweep"
        )


def _table(ranking: Ranking, frame: pl.DataFrame) -> Table:
    metric, results, rows = ranking.metric, ranking.results, frame.to_dicts()
    unit, heading = unit_of(metric), plain(metric_words(metric))
    rates = ranking.eligibility.success_rates
    shows_success = bool(rates) and ranking.eligibility.success != metric
    columns = [
        Column("setting", [results.labels[place] for place in ranking.rows], TEXT),
        Column("estimate", [Value(metric, row["estimate"]) for row in rows], unit, heading),
        Column("difference", [DifferenceCell(metric, row) for row in rows], unit),
        Column("success", frame["success"] if shows_success else (), SHARE, "success rate"),
        Column("verdict", [_verdict(ranking, place) for place in ranking.rows], TEXT),
    ]
    units = dict.fromkeys(IN_UNIT_OF_METRIC, unit) | {"success": SHARE}
    write = formatter_of(results._outcomes)
    table = with_frame(columns, frame, units, write=write, name="ranking", title="Ranking")
    return table.head(MOST_SETTINGS)


def _verdict(ranking: Ranking, place: int) -> Worded:
    words = verdict = ranking.verdict(place)
    rival = ranking.rows[place].beaten_by
    if rival is not None and rival != ranking.candidates[0]:
        words += f" than {ranking.results.labels[rival]}"
    return Worded(verdict, Strong(words) if place in ranking.candidates else words)


def _cautions(ranking: Ranking) -> Iterator[str]:
    results, metric, eligibility = ranking.results, ranking.metric, ranking.eligibility
    by_reason: dict[str, list[int]] = defaultdict(list)
    for place, reason in sorted(eligibility.excluded.items()):
        by_reason[reason].append(place)
    for reason, places in islice(by_reason.items(), _MOST_EXPLAINED):
        subject = "each of " * (len(places) > 1) + _names(ranking, places)
        yield f"{subject} is excluded because {reason}"
    if (failing := _failing(ranking)) and eligibility.success is not None:
        limit = code(f"at_least={ {eligibility.success.name: 0.99} }")
        yield Note(
            f"failures may make {_names(ranking, failing)} look better",
            f"pass a minimum success rate to `best`, such as {limit}",
        )
    yield from _on_limits(ranking)
    yield from results._on_interruption
    yield results.shortfall
    yield from _without_misses(ranking)._cautions_on_runs
    candidates = {results.labels[at]: results.runs[at].finished for at in ranking.candidates}
    yield from sample_size.on_missing_intervals(candidates, [metric])
    yield from sample_size.on_clustered_tails(candidates, [metric])
    if all(runs.are_all_the_same for runs in results.runs):
        yield "all seeds produced the same run, so the ranking does not account for randomness"
    else:
        yield from sample_size.on_few_seeds(candidates, metric)


def _without_misses(ranking: Ranking) -> Results:
    """Leave out the settings that merely miss a limit. That they are overloaded is no news."""
    results, missing = ranking.results, ranking.eligibility.missing
    kept = [runs for place, runs in enumerate(results.runs) if place not in missing]
    return replace(results, runs=kept) if missing and ranking.candidates else results


def _on_limits(ranking: Ranking) -> Iterator[str]:
    results = ranking.results
    for limit in ranking.limits:
        metric = results._metric(limit.metric)
        borderline = []
        for place, runs in enumerate(results.runs):
            _, low, high, _ = metric.estimate(runs.finished, ranking.confidence)
            if limit.allows(low) != limit.allows(high):
                borderline.append(place)
        if borderline:
            names = _names(ranking, borderline)
            yield f"the limit {limit.text(metric)} is undecided for {names}"
    met = {
        place: [results._met(run) for run in results.runs[place].complete.values()]
        for place in ranking.candidates
    }
    by_misses: dict[tuple[str, ...], list[int]] = defaultdict(list)
    for place, own in met.items() if results._has_objectives else ():
        if not all(own):
            cells = results._objectives.rows[place].values()
            labels = (cell.target.label for cell in cells if cell.runs_met < len(cell.checks))
            by_misses[tuple(labels)].append(place)
    for unmet, missing in by_misses.items():
        misses = [not each for place in missing for each in met[place]]
        which = f": {listed(unmet)}" if unmet else ""
        yield (
            f"{_names(ranking, missing)} missed the sweep's objectives or limits "
            f"in {sum(misses)} of {len(misses)} runs{which}"
        )


def _footer(ranking: Ranking) -> Iterator[str]:
    yield from ranking.results._remarks
    if len(ranking.results.runs) > MOST_SETTINGS:
        yield Note("", "`.frame` has all settings")
    if any(each.difference.low is not None for each in ranking.standings.values()):
        confidence = f"{100 * ranking.confidence:g} %"
        yield f"differences from the leader are paired by seed, at {confidence} joint confidence"
    if is_duration(ranking.metric) and ranking.eligibility.success_rates:
        yield "latency excludes failures"


def _failing(ranking: Ranking) -> list[int]:
    return [place for place in ranking.candidates if place in ranking.eligibility.failing]


def _names(ranking: Ranking, places: Iterable[int]) -> str:
    return listed([code(ranking.results.labels[place]) for place in places])
