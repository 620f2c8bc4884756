"""The result of `what_changed` in plain words."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.display import About
from foundation_lab.formatting import count_text, value_text

if TYPE_CHECKING:
    from foundation_lab.analytics.changes.result import Change, Changes
    from foundation_lab.analytics.changes.settings import Replay

_NAMED: Final = 3
"""The findings that the verdict describes, so that it stays short. The evidence has all of them."""

_VERBS: Final = {
    "latency": ("became faster", "became slower"),
    "tail": ("had fewer slow outliers", "had more slow outliers"),
    "errors": ("failed less often", "failed more often"),
    "traffic": ("became a smaller share of the traffic", "became a larger share of the traffic"),
    "rate": ("arrived less often", "arrived more often"),
    "unfinished": ("hung less often", "hung more often"),
    "wait": ("waited less", "waited longer"),
    "begun": ("began less often", "began more often"),
}
"""By measure: the words for a fall and for a rise."""


def verdict(result: Changes) -> str:
    """Return the main findings without factors and intervals."""
    if result.across_seeds is not None:
        return (
            f"{across_seeds(result)} {About(cautions=result.across_seeds.cautions).caption}".strip()
        )
    if not result.measures:
        return " ".join(["The two sides cannot be compared.", *result.notes])
    with_mean = {each.slice for each in result.findings if each.measure == "wait"}
    shown = [
        each for each in result.findings if not (each._hides_in_median and each.slice in with_mean)
    ]
    if result.replay is not None:  # a cure must not stand behind its small side effect
        shown.sort(key=lambda each: not each._is_gross)
    sentences = [_finding(each) for each in shown[:_NAMED]]
    if others := shown[_NAMED:]:
        sentences.append(f"The evidence has {count_text(len(others), 'further change')}.")
    if result.replay is not None:
        return _of_replay(result, result.replay, sentences)
    doubt = "That came in a few bursts, so it may be chance."
    sentences += [f"{_finding(each)} {doubt}" for each in result.undecided[:_NAMED]]
    if sentences or any(each._is_gross for each in result._doubtful):
        sentences += [f"{_finding(each)} That may be chance." for each in result._doubtful]
        return " ".join(sentences)
    if not (figures := _overall_figures(result, "; ")):
        return "Nothing changed clearly."
    return (
        f"Nothing changed clearly: {figures}. "
        f"The {result.noun}s vary as much over time, so this may be chance."
    )


def across_seeds(result: Changes) -> str:
    """Return the verdict on sweeps, without their cautions."""

    def clause(change: Change) -> str:
        setting = f"with {change.setting}, " if change.setting else ""
        verb = _VERBS[change.measure][change.ratio > 1]
        return f"{setting}the {change.slice} {verb} {change._in_seeds}: {_size(change)}"

    if not result.measures:
        return "The two sides cannot be compared."
    clauses = [clause(change) for change in result.findings[:_NAMED]]
    if others := result.findings[_NAMED:]:
        clauses.append(f"the evidence has {count_text(len(others), 'further change')}")
    clauses += [
        f"undecided: {clause(change)}, but that may be chance; to decide, give more seeds"
        for change in result.undecided[:_NAMED]
    ]
    return About(lead=tuple(clauses)).caption or "Nothing changed by more than it varies by seed."


def _of_replay(result: Changes, replay: Replay, findings: list[str]) -> str:
    """Return the verdict on two runs with the same seed, whose differences are facts of it."""
    if findings:
        text = " ".join(findings)
    elif not replay.differs:
        text = "All work went exactly as before."
    else:
        figures = _overall_figures(result, ", and ")
        text = f"No difference stands out{': ' if figures else ''}{figures}."
    if replay.change:
        text = f"With {replay.change}, {text[0].lower()}{text[1:]}"
    return f"{text} This holds for seed {replay.seed}; a sweep shows other seeds."


def _overall_figures(result: Changes, separator: str) -> str:
    return separator.join(_figures(each) for each in result.overall if len(set(_values(each))) > 1)


def _finding(change: Change) -> str:
    subject = change.slice.removeprefix("all ").capitalize()
    if change.conditions:
        subject = f"{change.noun.capitalize()}s with {change.slice}"
    return f"{subject} {_VERBS[change.measure][change.ratio > 1]}: {_size(change)}."


def _size(change: Change) -> str:
    if change._hides_in_median:
        digits = 3 if change.seeds else 2  # pairs of runs prove small changes
        return f"their geometric mean is {change.ratio:.{digits}g} times the earlier one"
    return _figures(change)


def _figures(change: Change) -> str:
    before, after = _values(change)
    if change.measure == "latency":
        return f"the median latency is {after} instead of {before}"
    words = {"errors": " failed", "unfinished": " never ended", "wait": " on average"}
    return f"{after}{words.get(change.measure, '')} instead of {before}"


def _values(change: Change) -> tuple[str, str]:
    if change.measure in {"rate", "begun"}:
        rates = change.before, change.after
        before, after = (value_text(each, is_seconds=False) for each in rates)
        return before, f"{after} per {'unit of model time' if change.in_model_time else 'second'}"
    return change._text(change.before), change._text(change.after)
