"""The verdicts on all settings of an experiment, in a few plain sentences."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.reporting.answer import listed
from foundation_lab.reporting.units import count_text

if TYPE_CHECKING:
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.results import Results

_MOST_FIGURES: Final = 2
"""The metrics that a sentence gives for a setting, in each direction."""

_KINDS: Final = ("better", "partly better and partly worse", "worse", "different")
"""How a setting can differ from the baseline, in the order of the sentences."""

_DIRECTIONS: Final = ({"better"}, {"worse"}, {"higher", "lower"})


def conclusion(results: Results, columns: list[Judged], headings: list[str]) -> tuple[str, bool]:
    """Return how the settings differ from the first, and whether that is bad news."""
    headings = [each.replace(" of successes", " latency") for each in headings]
    labels = [f"({each})" if ", " in each else each for each in results.labels]
    baseline, *others = labels
    kinds = {place: _kind(columns, place) for place in range(1, len(results.runs))}
    sentences = []
    for kind in _KINDS:
        if places := [place for place in kinds if kinds[place] == kind]:
            first = max(places, key=lambda place: _distance(columns, place))
            relation = "from" if kind == "different" else "than"
            sentences.append(
                f"{labels[first]} is {kind} {relation} {baseline}: "
                f"{_differences(columns, headings, first)}."
            )
            if alike := [labels[place] for place in places if place != first]:
                sentences.append(f"So {'are' if alike[1:] else 'is'} {listed(alike, ', ')}.")

    seeds = max((len(runs.outcomes) for runs in results.runs), default=0)
    if not others:
        figures = [
            f"{heading} is {column.metric.text(column.rows[0]['estimate'])}"
            for column, heading in zip(columns, headings, strict=True)
        ]
        sentences.append(
            f"There is one setting, and none to compare it with. {'; '.join(figures)}."
        )
    elif not any(verdict for column in columns for verdict in column.verdicts):
        sentences.append("The settings have no values to compare.")
    elif not sentences:
        subject = f"{others[0]} does not differ" if len(others) == 1 else "No setting differs"
        sentences.append(f"{subject} clearly from {baseline}.")
        sentences.append(f"More than {count_text(seeds, 'seed')} may show a smaller difference.")
    elif seeds == 1:
        sentences.append("With one seed, this may be chance.")

    failed = sum(bool(each.error) for runs in results.runs for each in runs.outcomes.values())
    if failed:
        sentences.append(f"{failed:,} of {count_text(len(results), 'run')} ended with an error.")
    if results.cautions:
        sentences.append("Mind the cautions below.")
    is_only_worse = "worse" in kinds.values() and "better" not in kinds.values()
    return " ".join(sentences), bool(failed) or is_only_worse


def _kind(columns: list[Judged], place: int) -> str | None:
    verdicts = {column.verdicts[place] for column in columns}
    better, mixed, worse, different = _KINDS
    if "better" in verdicts:
        return mixed if "worse" in verdicts else better
    if "worse" in verdicts:
        return worse
    return different if verdicts & {"higher", "lower"} else None


def _distance(columns: list[Judged], place: int) -> list[float]:
    """Return how far a setting is from the baseline in each metric in which it clearly differs."""
    return [
        0 if column.verdicts[place] in {None, "same"} else abs(column.rows[place]["difference"])
        for column in columns
    ]


def _differences(columns: list[Judged], headings: list[str], place: int) -> str:
    texts = []
    for direction in _DIRECTIONS:
        differing = [
            f"{heading} is {column.metric.text(column.rows[place]['estimate'])} "
            f"instead of {column.metric.text(column.rows[0]['estimate'])}"
            for column, heading in zip(columns, headings, strict=True)
            if column.verdicts[place] in direction
        ]
        texts += differing[:_MOST_FIGURES]
    return "; ".join(texts)
