"""The cards of a sweep: which settings meet the objectives, and how their metrics differ."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives import display
from foundation_lab.analytics.run_figures.metrics import names_of_journeys
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import OutOf, Remarked
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.cautions.failed_runs import worst_problem
from foundation_lab.experiments.cautions.run_length import is_saturated, overloaded_work
from foundation_lab.experiments.cells import MOST_SETTINGS, Value, formatter_of, unit_of
from foundation_lab.experiments.comparison.objectives import on_close_calls, targets_on
from foundation_lab.experiments.comparison.parameters import are_alternatives, varied
from foundation_lab.experiments.comparison.skipped_work import on_skipped_work
from foundation_lab.experiments.comparison.trends import Trend
from foundation_lab.experiments.comparison.verdicts import (
    NEEDS_SEEDS,
    SAME_RUNS,
    is_large,
    needs_seeds,
    tentative_verdicts,
    title_of,
)
from foundation_lab.prose import Note, code, plain, sentence
from foundation_lab.recording.objectives.names import quantile_of, split
from foundation_lab.units.formatting import count_text, first_few, joined
from foundation_lab.units.values import COUNT, TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.run_figures.metrics import Metric
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.results import Results

MOST_COLUMNS: Final = 4
"""The metrics that fit side by side in a terminal."""

_MOST_NAMED: Final = 4
"""The names in a list, before the number of the others."""

BRACKETS: Final = "brackets show 95 % confidence intervals"

_ONLY_SUCCESSES: Final = "latency excludes failures"
_POOLED: Final = "estimates from all runs"
_MARKED: Final = "marked values differ significantly from the first row"
_TESTS: Final = "tests are paired by seed"
_POSSIBLY: Final = (
    "“possibly” marks a difference from the first row that is significant alone (p < 0.05), "
    "but not after correcting for all metrics and settings"
)

LEAST_FOR_A_CURVE: Final = 3
"""The settings that are described as a curve; two are better described as alternatives."""


def cards_of(
    results: Results,
    columns: Sequence[Judged],
    *,
    cli: bool = False,
    with_intervals: bool = False,
) -> list[Card]:
    """Return the table of objectives, if there are any, and the verdicts on some metrics.

    The first card has the cautions, and missing or broken runs take over its headline.
    """
    problem, finding = _problem(results), main_finding(results, columns)
    metrics = _card_of_metrics(results, columns, with_intervals=with_intervals, cli=cli)
    metrics = replace(metrics, advisories=results._advisories)
    table, skipped = results._objectives, on_skipped_work(results)
    if not table.targets:
        headline = sentence(problem or finding or _level(results, columns)) + _on_overload(results)
        unsaid = "" if skipped in finding else skipped
        further = [finding if problem else "", unsaid, *metrics.findings, results.shortfall]
        footer, findings = [results._scope, *metrics.footer], list(filter(None, further))
        card = replace(metrics, headline=headline, footer=footer, findings=findings)
        return [replace(card, cautions=results.cautions)]
    if table.contested and finding == _doubt(results, columns, list(map(code, _labels(results)))):
        finding = ""  # the verdicts are conclusive, and need no more seeds
    card = _card_of_objectives(results)
    finding = sentence(finding.removeprefix(skipped).lstrip("; "))
    if skipped:  # a setting may meet its objectives only because it does less
        card = replace(card, headline=f"{card.headline} {sentence(skipped)}")
    if problem:
        card = replace(card, headline=sentence(problem), details=[card.headline, *card.details])
    elif not table.contested and any(column.differs for column in columns):
        # The objectives do not tell the settings apart, so the metrics must.
        card, finding = replace(card, headline=f"{card.headline} {finding}".rstrip()), ""
    card = replace(card, headline=card.headline + _on_overload(results))
    footer = [clause for clause in metrics.footer if clause not in card.footer]
    if finding and len(results) > len(results.runs):
        footer.insert(0, _POOLED)
    return [card, replace(metrics, headline=finding or sentence(_POOLED), footer=footer)]


def is_trouble(results: Results, columns: Sequence[Judged]) -> bool:
    """Return whether runs are missing or broken, or no setting is good or an improvement."""
    table = results._objectives
    if table.targets and not any(map(table.meets_all, range(len(results.runs)))):
        return True
    ratings = [
        {column.verdicts[place] for column in columns} & {"better", "worse"}
        for place in range(len(results.runs))
    ]
    are_rated = are_alternatives(results.runs) and not _is_curve(results)
    is_only_worse = {"worse"} in ratings and {"better"} not in ratings
    return bool(_problem(results)) or (are_rated and is_only_worse)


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

    subject, farthest = _subject(column), column.farthest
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
        caveat = f", but {_subject(worse[0])} got worse"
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


def metric_words(metric: Metric) -> str:
    """Return a metric as the subject of a sentence, such as "`web` p99 latency"."""
    if whose := split(metric.name)[0] if metric.is_of_vocabulary else metric.whose:
        return f"{code(whose)} {metric.title.removesuffix(f' of {whose}')}"
    title = title_of(metric)
    return code(title) if title == metric.name else title


def _card_of_objectives(results: Results) -> Card:
    """Return the table of objectives, with all that qualifies its verdicts."""
    card = display.card_of(results._objectives)
    footer = [results._scope, *card.footer]
    keys = (split(target.metric)[1] for target in results._objectives.targets)
    if results.clients and any(quantile_of(key) is not None for key in keys):
        footer.append(_ONLY_SUCCESSES)
    remarks = [*card.findings, *on_close_calls(results), *filter(None, [results.shortfall])]
    return replace(card, footer=footer, cautions=results.cautions, findings=remarks)


def _card_of_metrics(
    results: Results, columns: Sequence[Judged], *, with_intervals: bool, cli: bool
) -> Card:
    """Return a table of the metrics that differ most, without a headline."""
    ranked = sorted(columns, key=lambda column: not column.differs)
    # Journeys were asked for, so their tail latency gets a column in any case.
    of_journeys = {f"{name}.p99" for name in names_of_journeys(results._outcomes)}
    pinned = [column for column in ranked if column.metric.name in of_journeys][:1]
    others = [column for column in ranked if column not in pinned]
    hidden = others[MOST_COLUMNS - len(pinned) :]
    shown = [column for column in ranked if column not in hidden]
    differing = [_subject(column) for column in hidden if column.differs]
    return Card(
        "",
        _table(results, shown, with_intervals=with_intervals) if shown else Table(),
        footer=[*_footer(results, shown, cli=cli), *[BRACKETS] * with_intervals],
        findings=[f"also different: {listed(differing)}"] if differing else [],
    )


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
        return f"no setting differs clearly from {baseline}"
    what = _subject(columns[0]) if len(columns) == 1 else "these metrics"
    return f"no clear difference in {what}, but {display.contest_text(table, table.contested[0])}"


def _doubt(results: Results, columns: Sequence[Judged], labels: Sequence[str]) -> str:
    """Return a headline on the first large difference that more seeds would probably confirm."""
    for column in columns:
        for place, row in enumerate(column.rows):
            if needs_seeds(column, place) and is_large(
                column.metric, row["difference"], column.estimates[0], results._thresholds
            ):
                return (
                    f"inconclusive: with {labels[place]}, {_subject(column)} went from "
                    f"{_value(column, 0)} to {_value(column, place)}, which {NEEDS_SEEDS}"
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
    return joined([f"{_subject(column)} was {_value(column, 0)}" for column in named[:2]])


def _table(results: Results, shown: Sequence[Judged], *, with_intervals: bool) -> Table:
    """Return a row for each setting. A workbook also has its values, and the other estimates."""
    labelled = Column("setting", results.labels, TEXT)
    values = results._varied_columns(list(range(len(results.runs))), ["setting"])
    columns = [labelled, *(Column(each.name, each, is_displayed=False) for each in values)]
    for column in shown:
        cells = _cells(results, column, with_intervals=with_intervals)
        heading = plain(_subject(column))
        columns.append(Column(column.metric.name, cells, unit_of(column.metric), heading))
    names = {column.metric.name for column in shown}
    for metric in (each for each in results.metrics() if each.name not in names):
        estimates = results.summary(metric.name)["estimate"]
        columns.append(Column(metric.name, estimates, unit_of(metric), is_displayed=False))
    # A function may return `met` itself, which the table of objectives does not show.
    returns_met = any("met" in run.figures and not run.verdicts for run in results._outcomes)
    if returns_met and shown[0].rows[0]["met"] is not None:
        counts = [OutOf(row["met"], row["runs"]) for row in shown[0].rows]
        columns.append(Column("limits met", counts, COUNT))
    return Table(columns, formatter_of(results._outcomes), name="sweep").head(MOST_SETTINGS)


def _cells(results: Results, column: Judged, *, with_intervals: bool) -> list[Value | Remarked]:
    """Return a column's values, with a mark for each difference, whichever its direction."""
    cells: list[Value | Remarked] = []
    for place, tentative in enumerate(tentative_verdicts(column, results)):
        metric, row = column.metric, column.rows[place]
        value = Value.of(metric, row) if with_intervals else Value(metric, row["estimate"])
        if place in column.marked:
            cells.append(Remarked(value, f" ({column.verdicts[place]})", is_strong=True))
        else:
            cells.append(Remarked(value, f" (possibly {tentative})") if tentative else value)
    return cells


def _on_marks(results: Results, columns: Sequence[Judged]) -> list[str]:
    """Return the meaning of each kind of mark that the table has."""
    is_marked = any(column.differs for column in columns)
    if not any(any(tentative_verdicts(column, results)[:MOST_SETTINGS]) for column in columns):
        return [_MARKED] * is_marked
    return [
        _POSSIBLY,
        *["the other marks are significant after that correction"] * is_marked,
    ]


def _footer(results: Results, columns: Sequence[Judged], *, cli: bool) -> Iterator[str]:
    yield from filter(None, [results._thresholds.scope])
    if len(results.runs) > MOST_SETTINGS:
        yield Note("", "`results.summary()` has all settings")
    if all(runs.are_all_the_same for runs in results.runs):
        yield SAME_RUNS
    elif all(len(runs.outcomes) <= 1 for runs in results.runs):
        option = "--seeds 20" if cli else "seeds=20"
        yield Note("one seed, so differences may be noise", f"pass {code(option)}")
    else:
        yield from _on_marks(results, columns)
        yield from [_TESTS] * (len(results.runs) > 1)
        yield from () if cli else _pointer_to_best(results, columns)
    if partial := [_subject(one) for one in columns if any(row["missing"] for row in one.rows)]:
        yield f"some runs have no value for {listed(partial)}"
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


def _subject(column: Judged) -> str:
    return metric_words(column.metric)


def _value(column: Judged, place: int) -> str:
    return column.metric.text(column.rows[place]["estimate"])
