"""The verdict on the settings of an experiment, in a few plain sentences."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.experiments.cautions.broken import bad_news
from foundation_lab.experiments.comparison.parameters import are_alternatives, varied
from foundation_lab.experiments.comparison.trends import Trend
from foundation_lab.experiments.comparison.verdicts import SAME_RUNS, may_be_worse
from foundation_lab.experiments.settings import printable
from foundation_lab.formatting import count_text, first_few, joined

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.comparison.parameters import Parameter
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.results import Results

_MOST_FIGURES: Final = 2
"""The metrics that a sentence gives for a setting, in each direction."""

_MOST_METRICS: Final = 3
"""The metrics that get a sentence of their own; the tables have all of them."""

_MOST_NAMED: Final = 4
"""The names in a list, before the number of the others."""

LEAST_FOR_A_CURVE: Final = 3
"""The settings that are described as a curve; two are better described as alternatives."""

_KINDS: Final = ("better", "partly better and partly worse", "worse")
"""How a setting can be rated against the baseline, in the order of the sentences."""

_DIRECTIONS: Final = ({"better"}, {"worse"}, {"higher", "lower"})


class Conclusion(NamedTuple):
    """The sentences of a verdict, and whether they are bad news."""

    text: str
    is_trouble: bool


def conclusion(results: Results, columns: Sequence[Judged]) -> Conclusion:
    """Return which runs are missing, and the verdict.

    The user's own measures are always mentioned, and the other metrics only if they differ.
    """
    sentences, is_only_worse = [], False
    if are_alternatives(results.runs):
        parameters = varied(results.runs)
        if len(results.runs) == 1:
            sentences = _of_one_setting(columns)
        elif not any(verdict for column in columns for verdict in column.verdicts):
            sentences = [] if results.shortfall else ["The settings have no values to compare."]
        elif len(parameters) == 1 and parameters[0].numbers and _is_a_curve(results):
            sentences = _of_a_curve(results, columns, parameters[0])
        else:
            sentences = _of_alternatives(results, columns)
            kinds = {_kind(columns, place) for place in range(len(results.runs))}
            is_only_worse = "worse" in kinds and "better" not in kinds
    elif any(verdict for column in columns for verdict in column.verdicts):
        differing = [column for column in columns if column.differs]
        sentences = [_of_extremes(results, column) for column in differing[:_MOST_FIGURES]]
        sentences = sentences or [f"No setting differs clearly from {_labels(results)[0]}."]
        sentences += _on_seeds(results, has_difference=bool(differing))
    broken = bad_news(results._by_label)
    if sentences and len(results.cautions) > len(broken):
        sentences.append("Mind the cautions below.")
    opening = list(filter(None, [results.shortfall, *broken]))
    text = " ".join([*map(printable, opening), *sentences])
    return Conclusion(text, bool(opening) or is_only_worse)


def main_finding(results: Results, columns: Sequence[Judged]) -> str:
    """Return the first clear difference as the title of a chart; empty if nothing was compared."""
    parameters = varied(results.runs)
    if len(parameters) == 1 and parameters[0].numbers and _is_a_curve(results):
        trends = ((column, Trend(results, column, parameters[0]).text()) for column in columns)
        text = next(
            (_sentence(f"{_subject(column)} {trend}") for column, trend in trends if trend), ""
        )
    elif (column := next((column for column in columns if column.differs), None)) is None:
        text = ""
    elif are_alternatives(results.runs):
        labels = _labels(results)
        farthest = max(range(len(labels)), key=lambda place: _distance([column], place))
        text = _sentence(
            f"{_subject(column)} is {_value(column, farthest)} with {labels[farthest]}, "
            f"and {_value(column, 0)} with {labels[0]}"
        )
    else:
        text = _of_extremes(results, column)
    if not text and any(verdict for column in columns for verdict in column.verdicts):
        return f"No setting differs clearly from {_labels(results)[0]}"
    return text.removesuffix(".")


def listed(names: Sequence[str]) -> str:
    """Return some names, and the number of the others.

    >>> listed("ab"), listed("abcdef")
    ('a and b', 'a, b, c, d and 2 more')
    """
    return joined(names) if len(names) <= _MOST_NAMED + 1 else first_few(names, _MOST_NAMED)


def _is_a_curve(results: Results) -> bool:
    return len(results.runs) >= LEAST_FOR_A_CURVE


def _of_one_setting(columns: Sequence[Judged]) -> list[str]:
    figures = [
        f"{_subject(column)} is {_value(column, 0)}"
        for column in columns
        if column.rows[0]["estimate"] is not None
    ]
    return [_sentence("; ".join(figures[:_MOST_NAMED]))] if figures else []


def _of_a_curve(results: Results, columns: Sequence[Judged], parameter: Parameter) -> list[str]:
    """Return how each metric changes with a numeric parameter."""
    sentences, has_change = [], False
    for column in columns:
        if trend := Trend(results, column, parameter).text():
            has_change = True
            sentences.append(_sentence(f"{_subject(column)} {trend}"))
        elif column.metric.is_measured and any(column.verdicts):
            estimates = [row["estimate"] for row in column.rows if row["estimate"] is not None]
            level = column.metric.range_text(min(estimates), max(estimates))
            steady = f"does not change clearly with {parameter.short_name} ({level})"
            sentences.append(_sentence(f"{_subject(column)} {steady}"))
    sentences = sentences[:_MOST_METRICS]
    if any(column.metric.is_latency and _is_neutral(column) for column in columns):
        sentences.append("Many requests failed, and the latencies leave them out.")
    if not sentences:
        sentences.append(f"No metric changes clearly with {parameter.short_name}.")
    return sentences + _on_seeds(results, has_difference=has_change)


def _of_extremes(results: Results, column: Judged) -> str:
    """Return the settings of a grid with the lowest and the highest value of a metric."""
    labels = _labels(results)
    known = [place for place, row in enumerate(column.rows) if row["estimate"] is not None]
    ends = (
        extreme(known, key=lambda place: column.rows[place]["estimate"]) for extreme in (min, max)
    )
    low, high = (f"{_value(column, place)} with {labels[place]}" for place in ends)
    return _sentence(f"{_subject(column)} ranges from {low} to {high}")


def _labels(results: Results) -> list[str]:
    """Return the settings as sentences name them."""
    parameters = varied(results.runs)
    if len(parameters) == 1:
        return [parameters[0].label(place) for place in range(len(results.runs))]
    return [f"({label})" if ", " in label else label for label in results.labels]


def _of_alternatives(results: Results, columns: Sequence[Judged]) -> list[str]:
    """Return how the settings differ from the first."""
    labels = _labels(results)
    baseline, *others = labels
    own = [column for column in columns if column.metric.is_measured and any(column.verdicts)]
    usual = [column for column in columns if not column.metric.is_measured]
    ratings = list(_ratings(usual, labels))
    unrated = [] if ratings else [column for column in usual if _is_neutral(column)]
    described = [*own, *unrated][:_MOST_METRICS]
    sentences = [_of_a_metric(column, labels) for column in described] + ratings
    if not sentences:
        subject = f"{others[0]} does not differ" if len(others) == 1 else "No setting differs"
        sentences.append(f"{subject} clearly from {baseline}.")
    has_difference = any(column.differs for column in columns)
    return sentences + _on_seeds(results, has_difference=has_difference)


def _of_a_metric(column: Judged, labels: list[str]) -> str:
    """Return the value of a metric at the baseline, and where it is clearly higher or lower."""
    marked = [place for place, each in enumerate(column.verdicts) if each not in {None, "same"}]
    marked.sort(key=lambda place: -abs(column.rows[place]["difference"]))
    clauses = []
    for word, is_higher in (("higher", True), ("lower", False)):
        named = [
            f"{labels[place]} ({_value(column, place)})"
            for place in marked
            if (column.rows[place]["difference"] > 0) == is_higher
        ]
        clauses += [f"{word} with {listed(named)}"] if named else []
    others = labels[1] if len(labels[1:]) == 1 else "the others"
    rest = ", but ".join(clauses) or f"not clearly different with {others}"
    return _sentence(f"{_subject(column)} is {_value(column, 0)} with {labels[0]}, and {rest}")


def _ratings(columns: Sequence[Judged], labels: list[str]) -> Iterator[str]:
    """Yield the settings that are better or worse than the first, with the clearest example."""
    for kind in _KINDS:
        if places := [place for place in range(len(labels)) if _kind(columns, place) == kind]:
            first = max(places, key=lambda place: _distance(columns, place))
            yield f"{labels[first]} is {kind} than {labels[0]}: {_differences(columns, first)}."
            doubtful = [each for each in columns if may_be_worse(each, first)][:_MOST_FIGURES]
            if kind == "better" and doubtful:
                figures = "; ".join(_difference(each, first) for each in doubtful)
                yield f"But {figures}, which may be chance; more seeds can tell."
            leading = next(each for each in columns if each.verdicts[first] in {"better", "worse"})
            others = [place for place in places if place != first]
            alike = [at for at in others if leading.verdicts[at] == leading.verdicts[first]]
            if alike:
                yield f"So {'are' if alike[1:] else 'is'} {listed([labels[at] for at in alike])}."
            if rest := [labels[place] for place in others if place not in alike]:
                verb = "are" if rest[1:] else "is"
                yield f"{listed(rest)} {verb} {kind} only in other respects."


def _on_seeds(results: Results, *, has_difference: bool) -> list[str]:
    seeds = max(len(runs.outcomes) for runs in results.runs)
    if all(runs.are_all_the_same for runs in results.runs):
        return [SAME_RUNS]
    if not has_difference:
        return [f"More than {count_text(seeds, 'seed')} may show a smaller difference."]
    return ["With one seed, this may be chance."] if seeds == 1 else []


def _is_neutral(column: Judged) -> bool:
    """Return whether a metric differs somewhere without being better or worse."""
    return bool({"higher", "lower"} & set(column.verdicts))


def _kind(columns: Sequence[Judged], place: int) -> str | None:
    verdicts = {column.verdicts[place] for column in columns}
    better, mixed, worse = _KINDS
    if "better" in verdicts:
        return mixed if "worse" in verdicts else better
    return worse if "worse" in verdicts else None


def _distance(columns: Sequence[Judged], place: int) -> list[float]:
    """Return how far a setting is from the baseline in each metric in which it clearly differs."""
    return [
        0 if column.verdicts[place] in {None, "same"} else abs(column.rows[place]["difference"])
        for column in columns
    ]


def _differences(columns: Sequence[Judged], place: int) -> str:
    """Return the reasons for a rating, and in brackets the differences that are not rated."""
    better, worse, unrated = (
        [column for column in columns if column.verdicts[place] in direction][:_MOST_FIGURES]
        for direction in _DIRECTIONS
    )
    reasons = "; ".join(_difference(column, place) for column in better + worse)
    if not unrated:
        return reasons
    scope = "among the successes, " if all(each.metric.is_latency for each in unrated) else ""
    return f"{reasons} ({scope}{'; '.join(_difference(column, place) for column in unrated)})"


def _difference(column: Judged, place: int) -> str:
    return f"{_subject(column)} is {_value(column, place)} instead of {_value(column, 0)}"


def _subject(column: Judged) -> str:
    """Return a metric as the subject of a clause; the user's own names stay as they are."""
    return column.title if column.title == column.metric.name else f"the {column.title}"


def _value(column: Judged, place: int) -> str:
    return column.metric.text(column.rows[place]["estimate"])


def _sentence(clause: str) -> str:
    return f"The {clause.removeprefix('the ')}." if clause.startswith("the ") else f"{clause}."
