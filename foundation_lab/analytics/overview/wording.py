"""The verdict of an overview. It states what `facts` has counted, and claims no cause."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.many_values import MOST_VALUES
from foundation_lab.analytics.objectives.verdicts import period_of, subject_of
from foundation_lab.analytics.overview import facts
from foundation_lab.charts.drawing.texts import LONGEST_NAME, start_of
from foundation_lab.prose import code, of_stream, sentence, sentences
from foundation_lab.recording.faults.names import name_faults
from foundation_lab.recording.missing_data.cautions import IN_BRIEF, gaps_in
from foundation_lab.recording.work.kinds import LATENCY
from foundation_lab.stream_metrics.open_figures import bounds_of
from foundation_lab.units.formatting import count_text, first_few, joined, plural
from foundation_lab.units.values import COUNT, SECONDS, OpenFigure, is_number

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.analytics.overview.runs import ShownRun, ShownRuns
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.recording.manifest.schema import Facts

_DEFECTS: Final = {"violation": "an invariant was violated", "undecided": "a rule is undecided"}

_MOST_NAMED: Final = 2
"""The streams, faults or values that a clause lists. With more, it counts them."""

_MOST_RUNS: Final = 3


def problems_of(facts: Facts) -> list[str]:
    """Return a clause on each reason why the numbers of a run are not the whole story."""
    clauses = [_DEFECTS.get(defect.kind, "the model has a defect") for defect in facts.defects]
    clauses += ["the run ended with an error"] * (facts.status == "failed")
    clauses += map(IN_BRIEF.__getitem__, gaps_in(facts))
    return list(dict.fromkeys(clauses))


def verdict_on(runs: ShownRuns, objectives: str) -> list[str]:
    """Return the headline and its details, which have the `summary` if objectives leave no room.

    Only a sweep has a sentence on its `objectives`. Those of unchosen streams come last.
    """
    scope = "in the whole run, " * runs.is_excerpt

    def on_shown(run: ShownRun) -> str:
        own = _objectives(run, _shown_verdicts(runs, run))
        return "; ".join([*run.problems, *[scope + "; ".join(own)] * bool(own)])

    def on_others(run: ShownRun) -> str:
        shown = _shown_verdicts(runs, run)
        others = [each for each in run.verdicts if each not in shown]
        if all(each.met for each in others):
            return ""
        return f"elsewhere in the run, {'; '.join(_objectives(run, others))}"

    first, rest = sentences([objectives, *_for_each(runs, on_shown)]), _for_each(runs, on_others)
    period = ""
    if runs.is_excerpt and (objectives or any(run.verdicts for run in runs.every)):
        period = f"in {runs.every[0].scope.write.span(*runs.period)}, "
    if objectives or not all(each.met for run in runs.every for each in _shown_verdicts(runs, run)):
        return [first, summary(runs, period), *map(sentence, rest)]
    return [sentences([first, summary(runs, period)]), *map(sentence, rest)]


def summary(runs: ShownRuns, opening: str = "") -> str:
    """Return the stuck work, the highest p99 and the failures, after some `opening` words."""
    if clauses := [*filter(None, [*_for_each(runs, _stuck), _peaks(runs), _failures(runs)])]:
        return sentences([opening + clauses[0], *clauses[1:]])
    streams = [stream for run in runs.every for stream in facts.streams_in(run)]
    total = int(sum(stream.totals["count"] for stream in streams))
    return sentence(f"{count_text(total, streams[0].label.noun)}, without durations or outcomes")


def percentile_name(stream: Track, metric: str) -> str:
    """Return words such as "`web` p99" or "`patient` p99 lifetime"."""
    quantity = stream.label.quantity
    return f"{code(stream.name)} {metric} {'' if quantity == LATENCY else quantity}".rstrip()


def window_text(runs: ShownRuns, run: ShownRun, peak: facts.Peak) -> str:
    """Return the window of a peak, with as many decimals as the windows need."""
    return replace(run.scope.write, decimals=runs.windows.decimals).span(peak.start, peak.end)


def _for_each(runs: ShownRuns, clause_on: Callable[[ShownRun], str]) -> list[str]:
    """Return a clause on each run that has one. Runs share those that are the same."""
    names: dict[str, list[str]] = {}
    for run in runs.every:
        if clause := clause_on(run):
            names.setdefault(clause, []).append(code(run.label))
    if not runs.are_several:
        return list(names)
    return [f"{_runs_text(runs, own)}: {clause}" for clause, own in names.items()]


def _runs_text(runs: ShownRuns, names: Sequence[str]) -> str:
    if len(names) == len(runs.every):
        return "every setting" if runs.is_sweep else "every run"
    return first_few(names, _MOST_RUNS)


def _shown_verdicts(runs: ShownRuns, run: ShownRun) -> Sequence[Verdict]:
    """Return the verdicts on the chosen streams, or all if none were chosen."""
    if not runs.has_chosen_streams:
        return run.verdicts
    streams = facts.streams_in(run)
    judged = [limit.verdict for stream in streams for limit in stream.limits]
    names = {stream.name for stream in streams}
    return [one for one in run.verdicts if one in judged or (one.undecided and one.client in names)]


def _objectives(run: ShownRun, verdicts: Sequence[Verdict]) -> list[str]:
    """Count some objectives of a run, and list all that are not met."""
    if not verdicts:
        return []
    total, clock, clauses = count_text(len(verdicts), "objective"), run.scope.write.clock, []
    for word in ("missed", "undecided"):
        own = [each for each in verdicts if each.verdict == word]
        has_values = word == "missed" and len(own) <= _MOST_NAMED
        subjects = dict.fromkeys(
            subject_of(each) + f" was {each.observed_text}" * has_values + period_of(each, clock)
            for each in own
        )
        if own:
            clauses.append(f"{len(own)} of {total} {word}: {first_few(subjects, MOST_VALUES)}")
    return clauses or [f"{len(verdicts)} of {total} met"]


# -- Latency ---------------------------------------------------------------------------------------


def _peaks(runs: ShownRuns) -> str:
    found = sorted(facts.peaks_in(runs), key=lambda pair: -pair[1].value)
    if not found:
        return ""
    (run, peak), *others = found
    verb = "reached" if isinstance(peak.value, OpenFigure) else "peaked at"
    text = f"{percentile_name(peak.stream, 'p99')} {verb} {_duration(run, peak.value)}"
    if not runs.are_several:
        return text + _during_faults(run, peak)
    rest = (f", against {_duration(one, own.value)} in {code(one.label)}" for one, own in others)
    return f"{text} in {code(run.label)}{''.join(rest)}"


def _during_faults(run: ShownRun, peak: facts.Peak) -> str:
    """Return the faults at the time of a peak, and the p99 before the run's first fault."""
    faults = [(each.kind, each.target) for each in facts.faults_during(run, peak)]
    if not faults:
        return ""
    kinds = dict.fromkeys(kind for kind, _ in faults)
    names = [name_faults(each for each in faults if each[0] == kind) for kind in kinds]
    text = f" during {joined(names) if len(names) <= _MOST_NAMED else f'{len(set(faults))} faults'}"
    # Naming only the faults would suggest that nothing else had happened.
    actions = run.scope.backdrop.actions if run.scope.backdrop else ()
    if earlier := [label for time, label in actions if time < peak.end]:
        text += f" and after {code(start_of(earlier[-1], LONGEST_NAME))}"
    if is_number(usual := peak.stream.totals["p99_before_faults"]):
        text += f", up from {_duration(run, usual)}"
    return text


def _duration(run: ShownRun, value: float) -> str:
    write = run.scope.write
    return write.value(value, SECONDS) + " time units" * write.in_model_time


# -- Failures --------------------------------------------------------------------------------------


def _stuck(run: ShownRun) -> str:
    stuck = [each for each in facts.tallies_of(run, "stuck") if each.affected]
    return f"{_counted(stuck)} never finished" if stuck else ""


def _failures(runs: ShownRuns) -> str:
    """Return the failures of the run that has most, beside those of the run with the fewest."""
    found = sorted(
        facts.failures_in(runs), key=lambda pair: (-pair[1].affected, not pair[1].streams)
    )
    if not found:
        return ""
    worst = found[0][0]
    tallies = facts.tallies_of(worst, "failed")
    if not any(each.streams for each in tallies):
        return _no_failures(runs, tallies)
    where = f" in {code(worst.label)}" * runs.are_several
    if not (failed := [each for each in tallies if each.affected]):
        return f"no known failures, but the outcome of {_counted(tallies[:1])} is unknown{where}"
    text = f"{_counted(failed)} failed{where}"
    for run, tally in found[1:]:
        text += f", against {run.scope.write.value(tally.affected, COUNT)} in {code(run.label)}"
    if runs.are_several:
        return text
    if stuck := sum(each.affected for each in facts.tallies_of(worst, "stuck")):
        return "" if stuck == sum(each.affected for each in failed) else f"in all, {text}"
    return text


def _no_failures(runs: ShownRuns, tallies: Sequence[facts.BadWork]) -> str:
    """Name the work that did not fail, since a call may well have, if its caller handled that."""
    streams = (stream for run in runs.every for stream in facts.streams_in(run))
    if not (tallies and all(one.label.has_outcomes for one in streams)):
        return "no recorded failures"  # a stream without outcomes may have failed unnoticed
    return f"no {joined([plural(each.noun) for each in tallies], ' or ')} failed"


def _counted(tallies: Sequence[facts.BadWork]) -> str:
    """Return words such as "176 `orders` requests and 3 messages in 2 streams"."""
    texts = []
    for noun, affected, _, streams in tallies:
        low, high = map(int, bounds_of(affected))
        if len(streams) == 1:  # the noun of a custom event includes its name
            text = count_text(
                low or high, of_stream(streams[0], noun.removeprefix(f"{streams[0]} "))
            )
        elif len(streams) <= _MOST_NAMED:
            text = f"{count_text(low or high, noun)} of {joined([*map(code, streams)])}"
        else:
            text = f"{count_text(low or high, noun)} in {len(streams)} streams"
        texts.append("at least " * (0 < low < high) + text)
    return joined(texts) if len(texts) <= _MOST_RUNS else first_few(texts, _MOST_RUNS)
