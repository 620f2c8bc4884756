"""The card of a sweep: which settings meet the objectives, and how their metrics differ."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives import display
from foundation_lab.analytics.run_metrics.metrics import names_of_journeys
from foundation_lab.analytics.run_metrics.publishers import journeys_of_publishers
from foundation_lab.documents.card import Card
from foundation_lab.experiments.harness.cells import MOST_SETTINGS
from foundation_lab.experiments.harness.context import context_of
from foundation_lab.experiments.sweep.cautions.failed_runs import worst_problem
from foundation_lab.experiments.sweep.cautions.run_length import is_saturated, overloaded_work
from foundation_lab.experiments.sweep.display.key_figures import figures_of
from foundation_lab.experiments.sweep.display.objectives import on_close_calls, targets_on
from foundation_lab.experiments.sweep.display.parameters import are_alternatives, varied
from foundation_lab.experiments.sweep.display.skipped_work import on_skipped_work
from foundation_lab.experiments.sweep.display.tables import is_tested
from foundation_lab.experiments.sweep.display.trends import Trend
from foundation_lab.experiments.sweep.display.verdicts import (
    SAME_RUNS,
    is_large,
    needs_seeds,
    tentative_verdicts,
)
from foundation_lab.prose import Note, code, sentence, sentences
from foundation_lab.recording.objectives.names import quantile_of, split
from foundation_lab.units.formatting import count_text, first_few, joined

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results

MOST_COLUMNS: Final = 4
"""The metrics that fit side by side in a terminal."""

_MOST_NAMED: Final = 4
"""The names in a list, before the number of the others."""

_ONLY_SUCCESSES: Final = "latency excludes failures"
_TESTS: Final = "differences from the first setting are tested in pairs of runs with the same seed"
_POSSIBLY: Final = (
    "“possibly” marks a difference that is significant alone (p < 0.05), but not after correcting "
    "for all metrics and settings"
)

LEAST_FOR_A_CURVE: Final = 3
"""The settings that are described as a curve; two are better described as alternatives."""


def card_of(results: Results, columns: Sequence[Judged], *, cli: bool = False) -> Card:
    """Return the verdict on some metrics. Its table is that of the objectives, if there are any.

    Missing or broken runs take over the headline.
    """
    finding, skipped = main_finding(results, columns), on_skipped_work(results)
    if results._objectives.targets:
        card = _card_of_objectives(results, columns, finding, skipped)
    else:
        unsaid = "" if skipped in finding else skipped
        card = Card(sentence(finding or _level(results, columns)), findings=[unsaid])
    if problem := _problem(results):
        has_verdict = finding or results._objectives.targets
        details = [card.headline if has_verdict else "", *card.details]
        card = replace(card, headline=sentence(problem), details=details)
    has_failures = any(outcome.error for outcome in results._outcomes)
    shown = tabulated(results, columns)
    others = [each.subject for each in columns if each.differs and each not in shown]
    findings = [*card.findings, f"also different: {listed(others)}" if others else ""]
    findings += _on_evidence(results, shown, cli=cli)
    return replace(
        card,
        context=context_of(results),
        headline=card.headline + _on_overload(results),
        cautions=[*results.cautions, *[results.shortfall] * has_failures],
        figures=figures_of(results, columns, _labels(results)),
        findings=list(filter(None, findings)),
        advisories=results._advisories,
        footer=list(
            dict.fromkeys([*results._remarks, *card.footer, *_method(results, shown, cli=cli)])
        ),
    )


def tabulated(results: Results, columns: Sequence[Judged]) -> list[Judged]:
    """Return the metrics that get a column beside the settings: those that differ come first."""
    asked = names_of_journeys(results._outcomes)
    publishers = [*journeys_of_publishers(results._outcomes).values()]
    # Publishers need the room more than success rates that are the same in every setting do.
    ranked = sorted(columns, key=lambda one: (not one.differs, bool(publishers) and not one.varies))
    # The tail latency of journeys gets a column in any case.
    of_journeys = [f"{name}.p99" for name in (*asked, *publishers)]
    tails = (column for column in ranked if column.metric.name in of_journeys)
    pinned = sorted(tails, key=lambda one: (not one.differs, one.metric.whose not in asked[:1]))[:1]
    others = [column for column in ranked if column not in pinned]
    hidden = others[MOST_COLUMNS - len(pinned) :]
    return [column for column in ranked if column not in hidden]


def _are_identical(results: Results) -> bool:
    """Return whether each seed had the same digest and metrics in every setting."""
    first, *others = (
        {seed: (run.digest, run.columns) for seed, run in runs.outcomes.items()}
        for runs in results.runs
    )
    return all(digest for digest, _ in first.values()) and all(each == first for each in others)


def main_finding(results: Results, columns: Sequence[Judged]) -> str:
    """Return a clause on skipped work or a metric that differs; empty if nothing was compared."""
    if not any(verdict for column in columns for verdict in column.verdicts):
        return ""
    finding = _on_metrics(results, columns)
    has_harm = any("worse" in column.verdicts for column in columns)
    if results.chosen or has_harm or not (skipped := on_skipped_work(results)):
        return finding
    # Journeys that skip a step have gained nothing, but another metric may have.
    of_journeys = names_of_journeys(results._outcomes)
    first = next((column for column in columns if column.differs), None)
    is_gain = first is not None and split(first.metric.name)[0] not in of_journeys
    return f"{skipped}; {finding}" if is_gain else skipped


def _on_metrics(results: Results, columns: Sequence[Judged]) -> str:
    labels = list(map(code, _labels(results)))
    column = next((column for column in columns if column.differs), None)
    if column is None and _are_identical(results):
        return "all settings produced identical runs, so the varied values had no effect"
    if column is None:
        doubt = _changed_verdict(results, columns) or _doubt(results, columns, labels)
        return doubt or _no_difference(results, columns, labels[0])

    def at(place: int) -> str:
        return f"{_value(column, place)} at {labels[place]}"

    def verb(start: int, end: int) -> str:
        return "rose" if column.estimates[end] > column.estimates[start] else "fell"

    subject, farthest = column.subject, column.farthest
    caveat = ", but many requests failed" if column.is_skewed_by_failures else ""
    if not are_alternatives(results.runs):
        low, high = (end(column.estimates, key=column.estimates.__getitem__) for end in (min, max))
        baseline = "" if 0 in {low, high} else f", against {at(0)}"
        return f"{subject} ranged from {at(low)} to {at(high)}{baseline}{caveat}"
    if _is_curve(results) and (legs := Trend(results, column, varied(results.runs)[0]).legs()):
        (start, end), *later = legs
        turns = "".join(f", then {verb(*leg)} to {at(leg[1])}" for leg in later)
        return f"{subject} {verb(start, end)} from {at(start)} to {at(end)}{turns}{caveat}"
    worse = [other for other in columns if other.verdicts[farthest] == "worse"]
    if worse and column.verdicts[farthest] != "worse":
        caveat = f", but {worse[0].subject} got worse"
    change = f"{verb(0, farthest)} from {_value(column, 0)} to {_value(column, farthest)}"
    return f"with {labels[farthest]}, {subject} {change}{caveat}"


def completed_runs(results: Results) -> str:
    """Return words such as ``7 of 10 runs``."""
    planned = sum(len(runs.seeds) for runs in results.runs)
    complete = sum(outcome.error is None for outcome in results._outcomes)
    return f"{complete:,} of {count_text(planned, 'run')}"


def listed(names: Sequence[str]) -> str:
    """Return some names, and the number of the others.

    >>> listed("ab"), listed("abcdef")
    ('a and b', 'a, b, c, d and 2 more')
    """
    return joined(names) if len(names) <= _MOST_NAMED + 1 else first_few(names, _MOST_NAMED)


def _card_of_objectives(
    results: Results, columns: Sequence[Judged], finding: str, skipped: str
) -> Card:
    """Return the table of objectives, with all that qualifies its verdicts."""
    table = results._objectives
    card = display.card_of(table)
    undecided = _doubt(results, columns, list(map(code, _labels(results))))
    if table.contested and finding == undecided:  # the verdicts need no more seeds
        finding = ""
    if len(table.targets) == 1 and finding == _changed_verdict(results, columns):
        finding = ""  # the headline says so
    finding = finding.removeprefix(skipped).lstrip("; ")
    # A setting may meet its objectives only because it does less, so skipped work is not a detail.
    headline = [*_on_passes_and_misses(results, card.headline), skipped]
    if not table.contested and any(column.differs for column in columns):
        # The objectives do not tell the settings apart, so the metrics must.
        headline, finding = [*headline, finding], ""
    keys = (split(target.metric)[1] for target in table.targets)
    has_latency = bool(results.clients) and any(quantile_of(key) is not None for key in keys)
    return replace(
        card,
        headline=sentences(headline),
        details=[*card.details, finding],
        table=replace(card.table, title="Objectives"),
        findings=[*card.findings, *on_close_calls(results)],
        footer=[*card.footer, *[_ONLY_SUCCESSES] * has_latency],
    )


def _on_passes_and_misses(results: Results, verdict: str) -> list[str]:
    """Add the settings that miss an objective to a `verdict` that names those that meet all."""
    table = results._objectives
    passing = sum(map(table.meets_all, range(len(table.rows))))
    misses = {
        code(label): cells
        for label, row in zip(_labels(results), table.rows, strict=True)
        if (cells := [cell for cell in row.values() if cell.verdict == "missed"])
    }
    if not (misses and passing):
        return [verdict]
    if len(misses) < _MOST_NAMED <= passing:  # the few exceptions say more than the first names
        verdict = f"{passing:,} of {len(table.rows):,} settings meet every objective"
    first, *others = (cell for cells in misses.values() for cell in cells)
    targets = list(dict.fromkeys(cell.target.label for cell in (first, *others)))
    who = listed(list(misses))
    if not others:
        return [verdict, f"{who} misses {targets[0]}, with {first.figure}"]
    if len(misses) == 1:
        return [verdict, f"{who} misses {listed(targets)}"]
    return [verdict, f"{who} miss {'at least one' if targets[1:] else targets[0]}"]


def _on_overload(results: Results) -> str:
    """Return a sentence to append, if some settings cannot keep up with their load."""
    overloaded, saturated = [], []
    for label, runs in zip(_labels(results), results.runs, strict=True):
        if overloaded_work(runs.finished):
            overloaded.append(code(label))
        elif is_saturated(runs.finished):
            saturated.append(code(label))
    where = "" if len(overloaded) == len(results.runs) else f" with {listed(overloaded)}"
    # Naming only some settings would clear the others, whose backlog a fault may have flushed.
    others = f", and near saturation with {listed(saturated)}" if saturated else ""
    return f" The system is overloaded{where}{others}." if overloaded else ""


def _problem(results: Results) -> str:
    if results.shortfall:
        return f"the sweep is incomplete: {completed_runs(results)} produced results"
    return worst_problem(results._outcomes)


def _changed_verdict(results: Results, columns: Sequence[Judged]) -> str:
    """Return a clause on the first of some metrics whose limit only some settings meet.

    A verdict needs no significance test, so it can differ although the estimates do not.
    """
    table = results._objectives
    targets = (target for column in columns for target in targets_on(column.metric, results))
    contested = next((target for target in targets if target in table.contested), None)
    return "" if contested is None else display.contest_text(table, contested)


def _no_difference(results: Results, columns: Sequence[Judged], baseline: str) -> str:
    """Return a clause for metrics that do not differ, which must not deny that verdicts do."""
    table = results._objectives
    if not table.contested:
        known = (column for column in columns if 0 in column.estimates)
        first = max(known, key=lambda column: column.varies, default=None)
        level = "" if first is None else f", where {first.subject} was {_value(first, 0)}"
        return f"no setting differs clearly from {baseline}{level}"
    what = columns[0].subject if len(columns) == 1 else "these metrics"
    return f"no clear difference in {what}, but {display.contest_text(table, table.contested[0])}"


def _doubt(results: Results, columns: Sequence[Judged], labels: Sequence[str]) -> str:
    """Return a headline on the first large difference that more seeds would probably confirm."""
    for column in columns:
        for place, row in enumerate(column.rows):
            if needs_seeds(column, place) and is_large(
                column.metric, row["difference"], column.estimates[0], results._thresholds
            ):
                return (
                    f"undecided: with {labels[place]}, {column.subject} went from "
                    f"{_value(column, 0)} to {_value(column, place)}, which may be chance"
                )
    return ""


def _level(results: Results, columns: Sequence[Judged]) -> str:
    """Return the headline of a sweep without comparisons: own metrics, or the worst values."""
    known = [column for column in columns if column.estimates]
    if len(results.runs) > 1 or not known:
        return "there are no values to compare"
    own = [column for column in known if column.metric.is_measured]
    of_work = [column for column in known if column.metric.whose is not None]
    of_work.sort(key=lambda column: column.estimates[0])
    lowest_success = [column for column in of_work if not column.metric.is_latency][:1]
    highest_latency = [column for column in of_work if column.metric.is_latency][-1:]
    named = own or [*lowest_success, *highest_latency] or known
    return joined([f"{column.subject} was {_value(column, 0)}" for column in named[:2]])


def _on_evidence(results: Results, columns: Sequence[Judged], *, cli: bool) -> Iterator[str]:
    """Yield what limits the estimates of this sweep. Unlike the method, it is never folded."""
    if all(runs.are_all_the_same for runs in results.runs):
        yield SAME_RUNS
    elif columns and max(len(runs.outcomes) for runs in results.runs) == 1:
        option = "--seeds 20" if cli else "seeds=20"
        yield Note("one seed, so differences may be noise", f"pass {code(option)}")
    if partial := [one.subject for one in columns if any(row["missing"] for row in one.rows)]:
        yield f"some runs have no value for {listed(partial)}"


def _method(results: Results, columns: Sequence[Judged], *, cli: bool) -> Iterator[str]:
    yield from filter(None, [results._thresholds.scope])
    if len(results.runs) > MOST_SETTINGS:
        yield Note("", "`results.summary()` has all settings")
    if len(results.runs) > 1 and is_tested(results):
        yield _TESTS
        if any(any(tentative_verdicts(column, results)) for column in columns):
            yield Note(_POSSIBLY, "more seeds would tell")
        yield from () if cli else _pointer_to_best(results, columns)
    if any(column.metric.is_latency for column in columns):
        yield _ONLY_SUCCESSES


def _pointer_to_best(results: Results, columns: Sequence[Judged]) -> list[str]:
    """Return advice if several settings beat the baseline, which does not say which is best."""
    names = [
        column.metric.name
        for column in columns
        if column.verdicts.count("better") > 1
        and not column.metric.is_measured
        and column.metric.name in results._figure_names
    ]
    calls = (code(f"results.best({name!r})") for name in names[-1:])
    return [Note("", f"{call} compares the settings with each other") for call in calls]


def _is_curve(results: Results) -> bool:
    are_numeric = [bool(parameter.numbers) for parameter in varied(results.runs)]
    return are_numeric == [True] and len(results.runs) >= LEAST_FOR_A_CURVE


def _labels(results: Results) -> list[str]:
    """Return the names of the settings, without fixed parameters if only one varies."""
    parameters = varied(results.runs)
    if len(parameters) == 1:
        return [parameters[0].label(place) for place in range(len(results.runs))]
    return results.labels


def _value(column: Judged, place: int) -> str:
    return column.metric.text(column.rows[place]["estimate"])
