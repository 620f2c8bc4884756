"""The result of `what_changed` in plain words."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.display import About
from foundation_lab.formatting import count_text, value_text

if TYPE_CHECKING:
    from foundation_lab.analytics.changes.result import Change, Changes, OfStreams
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
    if result.of_streams is not None:
        return _of_runs(result.of_streams, result.replay)
    shown = result.findings
    sentences = [_finding(each) for each in shown[:_NAMED]]
    if others := shown[_NAMED:]:
        sentences.append(f"The evidence has {count_text(len(others), 'further change')}.")
    doubt = "That came in a few bursts, so it may be chance."
    sentences += [f"{_finding(each)} {doubt}" for each in result.undecided[:_NAMED]]
    if sentences or any(each._is_gross for each in result._doubtful):
        sentences += [f"{_finding(each)} That may be chance." for each in result._doubtful]
        return " ".join(sentences)
    if not (figures := _overall_figures(result)):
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


def _of_runs(found: OfStreams, replay: Replay | None) -> str:
    """Return the verdict on two simulations; a trade-off always names both of its sides."""
    clauses = [(statement.text, statement.is_harm) for statement in found.statements]
    for change in found.slices:
        is_load = change.measure in {"traffic", "rate"}
        clauses.append((finding_clause(change), None if is_load else change.is_regression))
    side = next((is_harm for _, is_harm in clauses if is_harm is not None), None)
    own = [text for text, is_harm in clauses if is_harm is not None and is_harm == side]
    opposite = [text for text, is_harm in clauses if is_harm is not None and is_harm != side]
    of_load = [text for text, is_harm in clauses if is_harm is None]

    named = own[: _NAMED - bool(opposite)]
    named += [f"but {text}" for text in opposite[:1]] + opposite[1:] + of_load
    named = named[:_NAMED]
    further = len(clauses) - len(named)
    if found.undecided:
        named = [found.undecided, "to decide, compare sweeps over several seeds"]
    elif not named:
        is_same = replay is not None and not replay.differs
        named = ["all work went exactly as before" if is_same else "no difference stands out"]
    if replay is not None and replay.change:
        named[0] = f"with {replay.change}, {named[0]}"
    named += found.remarks
    named += [f"the details have {count_text(further, 'further change')}"] if further else []
    return About(lead=tuple(named)).caption


def finding_clause(change: Change) -> str:
    """Return a clause on a slice of two simulations; a geometric mean is left to the details."""
    text = _finding(change).removesuffix(".")
    text = text.rpartition(": ")[0] if change._hides_in_median else text
    return text[0].lower() + text[1:]


def _overall_figures(result: Changes) -> str:
    return "; ".join(_figures(each) for each in result.overall if len(set(_values(each))) > 1)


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
