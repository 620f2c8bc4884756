"""The card of a sweep: a headline, a row for each setting, and a footer."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.experiments.cautions.failed_runs import worst_problem
from foundation_lab.experiments.cautions.missed_objectives import on_missed_objectives
from foundation_lab.experiments.comparison.parameters import are_alternatives, varied
from foundation_lab.experiments.comparison.trends import Trend
from foundation_lab.experiments.comparison.verdicts import (
    NEEDS_SEEDS,
    SAME_RUNS,
    is_large,
    may_be_worse,
    needs_seeds,
    title_of,
)
from foundation_lab.experiments.metrics import names_of_journeys
from foundation_lab.formatting import count_text, first_few, joined
from foundation_lab.presentation.card import Card
from foundation_lab.presentation.cells import MOST_ROWS
from foundation_lab.presentation.prose import Note, code, plain, sentence
from foundation_lab.presentation.table import Strong, TextTable
from foundation_lab.recording.objectives.names import split
from foundation_lab.summary.slos.table import label_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.results import Results, Runs

    _EstimateText = Callable[[Metric, dict[str, Any]], str]

MOST_COLUMNS: Final = 4
"""The metrics that fit side by side in a terminal."""

_MOST_NAMED: Final = 4
"""The names in a list, before the number of the others."""

LEAST_FOR_A_CURVE: Final = 3
"""The settings that are described as a curve; two are better described as alternatives."""


def card_of(
    results: Results,
    columns: Sequence[Judged],
    *,
    cli: bool = False,
    text: _EstimateText | None = None,
) -> Card:
    """Return the verdicts on some metrics. Missing or broken runs take over the headline.

    `text` formats a row of `Results.summary` for the table, in place of the bare estimate.
    """
    problem, finding = _problem(results), main_finding(results, columns)
    if not any(column.differs for column in columns):
        finding = _changed_verdict(results) or finding
    ranked = sorted(columns, key=lambda column: not column.differs)
    # Journeys were asked for, so their tail latency gets a column in any case.
    of_journeys = {f"{name}.p99" for name in names_of_journeys(results._outcomes)}
    pinned = [column for column in ranked if column.metric.name in of_journeys][:1]
    others = [column for column in ranked if column not in pinned]
    hidden = others[MOST_COLUMNS - len(pinned) :]
    shown = [column for column in ranked if column not in hidden]
    differing = [_subject(column) for column in hidden if column.differs]
    further = [
        finding if problem else "",
        f"also different: {listed(differing)}" if differing else "",
        *on_missed_objectives(results._by_label),
        results.shortfall,
    ]
    return Card(
        sentence(problem or finding or _level(results, columns)),
        _table(results, shown, text) if shown else TextTable(),
        footer=list(_footer(results, shown, cli=cli)),
        cautions=results.cautions,
        findings=list(filter(None, further)),
    )


def is_trouble(results: Results, columns: Sequence[Judged]) -> bool:
    """Return whether runs are missing or broken, or the alternatives only make things worse."""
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
        {seed: (run.digest, run.figures) for seed, run in runs.outcomes.items()}
        for runs in results.runs
    )
    return all(digest for digest, _ in first.values()) and all(each == first for each in others)


def main_finding(results: Results, columns: Sequence[Judged]) -> str:
    """Return a clause on the first metric that differs; empty if nothing was compared."""
    if not any(verdict for column in columns for verdict in column.verdicts):
        return ""
    labels = list(map(code, _labels(results)))
    column = next((column for column in columns if column.differs), None)
    if column is None and _are_identical(results):
        return "all settings produced identical runs, so the varied values had no effect"
    if column is None:
        return _doubt(columns, labels) or f"no setting differs clearly from {labels[0]}"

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
    if whose := split(metric.name)[0] if metric.is_read else metric.whose:
        return f"{code(whose)} {metric.title.removesuffix(f' of {whose}')}"
    title = title_of(metric)
    return code(title) if title == metric.name else title


def _problem(results: Results) -> str:
    if results.shortfall:
        return f"the sweep is incomplete: {completed_runs(results)} produced results"
    return worst_problem(results._outcomes)


def _changed_verdict(results: Results) -> str:
    """Return a headline on the first objective that a setting turns from missed to met, or back.

    An objective's metric need not be a column, so "no setting differs" could hide this.
    """
    verdicts = [_unanimous_verdicts(runs) for runs in results.runs]
    for label, own in zip(_labels(results), verdicts, strict=True):
        for objective, after in own.items():
            if {before := verdicts[0].get(objective), after} == {"met", "missed"}:
                change = f"went from {before} to {after} in every run"
                return f"with {code(label)}, an objective {change}: {objective}"
    return ""


def _unanimous_verdicts(runs: Runs) -> dict[str, str]:
    """Return the verdicts on which all runs of a setting agree, by objective."""
    finished = runs.finished
    counts = Counter((label_of(each), each.verdict) for run in finished for each in run.verdicts)
    return dict(pair for pair, count in counts.items() if count == len(finished))


def _doubt(columns: Sequence[Judged], labels: Sequence[str]) -> str:
    """Return a headline on the first large difference that more seeds would probably confirm."""
    for column in columns:
        for place, row in enumerate(column.rows):
            if needs_seeds(column, place) and is_large(
                column.metric, row["difference"], column.estimates[0]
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


def _table(results: Results, columns: Sequence[Judged], text: _EstimateText | None) -> TextTable:
    has_objectives = columns[0].rows[0]["met"] is not None
    metrics = [plain(_subject(column)) for column in columns] + ["limits met"] * has_objectives
    rows = []
    for place, label in enumerate(results.labels[:MOST_ROWS]):
        counts = columns[0].rows[place]
        met = [f"{counts['met']} of {counts['runs']}"] * has_objectives
        rows.append([label, *(_cell(column, place, text) for column in columns), *met])
    return TextTable(["setting", *metrics], rows)


def _cell(column: Judged, place: int, text: _EstimateText | None) -> str:
    value = text(column.metric, column.rows[place]) if text else _value(column, place)
    if place in column.marked:
        return Strong(f"{value} ({column.verdicts[place]})")
    return f"{value} (possibly worse)" if may_be_worse(column, place) else value


def _footer(results: Results, columns: Sequence[Judged], *, cli: bool) -> Iterator[str]:
    yield results._scope
    if len(results.runs) > MOST_ROWS:
        yield Note(
            f"the first {MOST_ROWS} settings are shown", "see `results.summary()` for the rest"
        )
    if all(runs.are_all_the_same for runs in results.runs):
        yield SAME_RUNS
    elif all(len(runs.outcomes) <= 1 for runs in results.runs):
        option = "--seeds 20" if cli else "seeds=20"
        yield Note("one seed, so differences may be noise", f"pass {code(option)}")
    elif any(column.differs for column in columns):
        yield "marked values differ significantly from the first row"
        yield from () if cli else _pointer_to_best(results, columns)
    if partial := [_subject(one) for one in columns if any(row["missing"] for row in one.rows)]:
        yield f"some runs have no value for {listed(partial)}"
    if any(column.metric.is_latency for column in columns):
        yield "latency excludes failures"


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
