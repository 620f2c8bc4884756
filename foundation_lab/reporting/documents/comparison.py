"""The result of `analytics.what_changed` as a view that begins with a verdict in plain words."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.changes.private import for_pages
from foundation_lab.reporting.of_results.change_plots import changes
from foundation_lab.reporting.picture.page import picture
from foundation_lab.reporting.tables import table_of
from foundation_lab.reporting.units import count_text, duration_text, number_text, share_text
from foundation_lab.reporting.views.view import Opening, View

if TYPE_CHECKING:
    from foundation_lab.analytics.changes.result import Change, Changes

_NAMED: Final = 3
"""The findings that the verdict describes; the evidence below it has all of them."""

_VERBS: Final = {
    "latency": ("became faster", "became slower"),
    "tail": ("had fewer slow outliers", "had more slow outliers"),
    "errors": ("failed less often", "failed more often"),
    "traffic": ("became a smaller share of the traffic", "became a larger share of the traffic"),
    "rate": ("arrived less often", "arrived more often"),
}
"""By measure: the words for a fall and for a rise."""


def comparison(result: Changes, title: str = "What changed?") -> View:
    """Return the verdict, the sentences of the result as its evidence, and the figure."""
    result = for_pages(result)
    chart = changes(result)
    evidence = [("Evidence", "\n".join(result.sentences))] if result.measures else []
    opening = Opening(
        _verdict(result),
        is_trouble=bool(result.regressions or result.undecided),
        reasons=evidence,
        tables=[table_of(result.table, "changes")],
    )
    figure = f'<div class="figure">{picture(chart)}</div>' if chart.marks else ""
    return View(title, figure, chart.height, opening=opening)


def _verdict(result: Changes) -> str:
    if not result.measures:
        return " ".join(["The two sides cannot be compared.", *result.notes])
    sentences = [_finding(each) for each in result.findings[:_NAMED]]
    if others := result.findings[_NAMED:]:
        sentences.append(f"The evidence has {count_text(len(others), 'further change')}.")
    doubt = "That came in a few bursts, so it may be chance."
    sentences += [f"{_finding(each)} {doubt}" for each in result.undecided[:_NAMED]]
    if sentences:
        sentences += [f"{_finding(each)} That may be chance." for each in result._doubtful]
        return " ".join(sentences)
    differing = [each for each in result.overall if len(set(_values(each))) > 1]
    if not differing:
        return "Nothing changed clearly."
    figures = "; ".join(map(_figures, differing))
    return (
        f"Nothing changed clearly: {figures}. "
        f"The {result.noun}s vary as much over time, so this may be chance."
    )


def _finding(change: Change) -> str:
    subject = change.slice.removeprefix("all ").capitalize()
    if change.conditions:
        subject = f"{change.noun.capitalize()}s with {change.slice}"
    return f"{subject} {_VERBS[change.measure][change.ratio > 1]}: {_figures(change)}."


def _figures(change: Change) -> str:
    before, after = _values(change)
    if change.measure == "latency":
        return f"the median latency is {after} instead of {before}"
    return f"{after}{' failed' * (change.measure == 'errors')} instead of {before}"


def _values(change: Change) -> tuple[str, str]:
    if change.measure == "rate":
        return number_text(change.before), f"{number_text(change.after)} per second"
    text = duration_text if change.measure == "latency" else share_text
    return text(change.before), text(change.after)
