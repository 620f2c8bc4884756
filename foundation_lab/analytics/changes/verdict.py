"""The result of the search by attributes in plain words."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.changes.search import least_change
from foundation_lab.recording.work.kinds import quantity_of
from foundation_lab.units.formatting import (
    count_text,
    plural,
)

if TYPE_CHECKING:
    from foundation_lab.analytics.changes.result import Change, Changes

_NAMED: Final = 3
"""The findings that the verdict describes, so that it stays short. The evidence has all of them."""

_VERBS: Final = {
    "latency": ("became faster", "became slower"),
    "tail": ("had fewer slow outliers", "had more slow outliers"),
    "errors": ("failed less often", "failed more often"),
    "traffic": ("became a smaller share of the traffic", "became a larger share of the traffic"),
    "rate": ("arrived less often", "arrived more often"),
}
"""By measure: the words for a fall and for a rise."""


def verdict(result: Changes) -> str:
    """Return the main findings without factors and intervals."""
    if not result.measures:
        return " ".join(["The two sides cannot be compared.", *result.notes])
    shown = result.findings
    sentences = [_finding(each) for each in shown[:_NAMED]]
    if others := shown[_NAMED:]:
        sentences.append(f"The evidence has {count_text(len(others), 'further change')}.")
    doubt = "That came in a few bursts, so it may be chance."
    sentences += [f"{_finding(each)} {doubt}" for each in result.undecided[:_NAMED]]
    sentences += [_slight(each, result) for each in result._unstated if each._is_clear]
    if sentences or any(each._is_gross for each in result._doubtful):
        sentences += [f"{_finding(each)} That may be chance." for each in result._doubtful]
        return " ".join(sentences)
    if not (figures := _overall_figures(result)):
        return "Nothing changed clearly."
    return (
        f"Nothing changed clearly: {figures}. "
        f"The {plural(result.noun)} vary as much over time, so this may be chance."
    )


def _overall_figures(result: Changes) -> str:
    return "; ".join(_figures(each) for each in result.overall if len(set(_values(each))) > 1)


def _finding(change: Change) -> str:
    subject = change.slice.removeprefix("all ").capitalize()
    if change.conditions:
        subject = f"{change.noun.capitalize()}s with {change.slice}"
    if change.setting:
        subject += f" in {change.setting}"
    return f"{subject} {_VERBS[change.measure][change.ratio > 1]}: {_size(change)}."


def _slight(change: Change, result: Changes) -> str:
    least = 1 + least_change(change.measure, result._thresholds)
    reason = f"a finding needs a factor of {least:g} within the same routes"
    return f"{_finding(change)} That is significant, but {reason}."


def _size(change: Change) -> str:
    if change._hides_in_median:
        return f"their geometric mean is {change.ratio:.2g} times the earlier one"
    return _figures(change)


def _figures(change: Change) -> str:
    before, after = _values(change)
    if change.measure == "latency":
        return f"the median {quantity_of(change.noun)} is {after} instead of {before}"
    return f"{after}{' failed' * (change.measure == 'errors')} instead of {before}"


def _values(change: Change) -> tuple[str, str]:
    return change._text(change.before), change._text(change.after)
