"""The headline, labels and notes of the fault table, and the clauses on reactions to a fault."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.fault_effects.episodes import overlapping
from foundation_lab.analytics.fault_effects.reactions import FALLBACKS, OPENINGS
from foundation_lab.analytics.objectives.verdicts import label_of
from foundation_lab.analytics.streams.end_to_end import is_derived
from foundation_lab.analytics.toolkit.wording.phrases import (
    LATENCY_EXCLUDES_FAILURES,
    metric_name,
    moved,
)
from foundation_lab.charts.drawing.texts import LONGEST_NAME, start_of
from foundation_lab.documents.cells import Remarked, Strong
from foundation_lab.experiments.impact.ranking import leading_metric
from foundation_lab.prose import code, sentence
from foundation_lab.recording.faults.names import name_faults
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.work.kinds import KINDS
from foundation_lab.stream_metrics.metrics import UNITS
from foundation_lab.stream_metrics.open_figures import bounds_of
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.units.formatting import count_text, first_few, plural
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.fault_effects.counterfactual import EpisodeFinding
    from foundation_lab.analytics.fault_effects.episodes import Occurrence
    from foundation_lab.analytics.fault_effects.fault_table import FaultRow
    from foundation_lab.analytics.fault_effects.reactions import Reaction
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.experiments.impact.violations import Violation
    from foundation_lab.recording.work.kinds import Kind
    from foundation_lab.units.clock import WallClock
    from foundation_lab.units.values import Formatter

_METHODS: Final = {
    "no faults": "a fault's effect is measured from its start to recovery, "
    "against a rerun without faults",
    "other faults": "an effect “on top of the others” is measured against a rerun that lacks only "
    "that fault",
    "before": "a fault's effect is measured from its start to recovery, "
    "against the time before the first fault",
}

WITHOUT_RERUN: Final = "without a rerun, the fault may not be the cause"

_MOST_NAMED: Final = 2
"""With more kinds of fault than this, the headline only counts them and the table names them."""


def headline(row: FaultRow, findings: Sequence[EpisodeFinding], write: Formatter) -> str:
    """Summarise a row by its most important metric. Only a rerun can establish a cause."""
    fault = timed_name(row.faults, write)
    if not row.is_harmed:
        finding = next(each for each in findings if each.episode.faults == row.faults)
        return _harmless(row, finding, fault)
    ending = ", with no recovery" if row.outcome == "not recovered" else ""
    if not row.is_isolated:
        ending += "; no single fault accounts for this"
    elif row.compared_with != "before":
        return f"{fault} {_caused(row, write)}{ending}"
    when = "during and after" if row.end > max(each.end for each in row.faults) else "during"
    if all(each.start == each.end for each in row.faults):
        when = "after"
    return f"{_observed(row, write)} {when} the {fault}{ending}"


def on_action(row: FaultRow, actions: Sequence[tuple[float, str]], write: Formatter) -> str:
    """Return an ending for the headline, if an action could explain a harm as well as the fault.

    A rerun without the fault keeps the actions, so it tells them apart and needs no such words.
    """
    earlier = [(time, label) for time, label in actions if time < row.end]
    if not (earlier and row.is_harmed and row.compared_with == "before"):
        return ""
    time, label = next((each for each in earlier if each[0] >= row.start), earlier[-1])
    return f"; the action {code(start_of(label, LONGEST_NAME))} was taken at {write.time(time)}"


def on_publishers(lead: FaultRow, harms: Sequence[FaultRow]) -> list[str]:
    """Return a clause on the publishers that the faults of the headline spared, if they hit any."""
    harmed = {row.group for row in harms if row.is_of_publisher and row.faults == lead.faults}
    spared = [code(name) for name in lead.publishers if name not in harmed]
    if not (harmed and spared):
        return []
    are_parts = any(split_selection(name)[1] for name in lead.publishers)
    share = f"{len(harmed)} of {len(lead.publishers)} {'groups' if are_parts else 'publishers'}"
    return [f"harm was found for {share}, but not for {first_few(spared, 3)}"]


def on_violation(violation: Violation, write: Formatter) -> str:
    """Return a clause that names a rule, and the faults without which it holds."""
    rule, faults, needed = violation
    if needed == 1 or len({fault.plan for fault in faults}) == 1:
        return f"{timed_name(faults, write)} violated {rule}"
    if needed:
        return f"{needed} faults together violated {rule}: {timed_name(faults, write)}"
    return f"the faults violated {rule}, which holds without them; no single cause is known"


def on_new_miss(verdict: Verdict, clock: WallClock) -> str:
    """Return the headline for an objective that is missed only with the faults."""
    objective, value = label_of(verdict, clock), verdict.observed_text
    return sentence(
        f"the objective {objective} is met without faults, and missed with them ({value})"
    )


def fault_name(faults: Sequence[Occurrence]) -> str:
    """Return words such as "`ann` and `cy` crash"."""
    return name_faults((fault.kind, fault.target) for fault in faults)


def timed_name(faults: Sequence[Occurrence], write: Formatter) -> str:
    """Return words such as "`db` outage (20–30 s)"."""
    kinds = len({fault.kind for fault in faults})
    name = fault_name(faults) if kinds <= _MOST_NAMED else f"{kinds} kinds of fault"
    return f"{name} ({times_of(faults, write)})"


def without_work(findings: Sequence[EpisodeFinding], write: Formatter) -> str:
    """Return the headline for a table without rows."""
    if not findings:
        return "no fault was injected in this run"
    fault = timed_name(findings[0].episode.faults, write)
    return f"the run has no work that the {fault} could affect"


def label(row: FaultRow, write: Formatter) -> str:
    """Return the cell that names the faults of a row."""
    added = ", on top of the others" if row.compared_with == "other faults" else ""
    added += "" if row.is_isolated else ", no single cause"
    return f"{fault_name(row.faults)}, {times_of(row.faults, write)}{added}"


def recovery(row: FaultRow) -> str | float | Remarked:
    """Return the cell that shows how the degradation ended."""
    if row.outcome == "violation":
        return ""
    if row.outcome == "no harm" and row.compared_with == "before":
        return "no clear harm"
    if row.may_be_chance:
        return "undecided"
    if row.recovered_at is None:
        return Strong(row.outcome) if row.outcome == "not recovered" else row.outcome
    if row.outcome == "left stuck work":
        return Remarked(row.recovered_at, ", partly")
    return row.recovered_at


def method(rows: Sequence[FaultRow]) -> list[str]:
    """Return the clauses on how the rows were measured."""
    clauses = list(dict.fromkeys(_METHODS[row.compared_with] for row in rows))
    if any(row.start < row.faults[0].start for row in rows):
        clauses.append("work that a fault interrupted counts towards its effect")
    if any(row.outcome == "unknown" and row.compared_with == "before" for row in rows):
        clauses.append("where recovery is unknown, the effect is measured until the fault ends")
    return [*clauses, LATENCY_EXCLUDES_FAILURES]


def on_stuck_work(rows: Sequence[FaultRow]) -> str:
    """Return the caveat for rows whose error rate includes stuck work."""
    counts = Counter[str]()
    for row in rows:
        counts[noun_of(row.kind, row.group)] += int(bounds_of(row.metrics.stuck).low)
    texts = (count_text(count, noun) for noun, count in counts.items())
    return f"stuck work counts as failed: {first_few(texts, 3)}"


def on_new_streams(streams: Sequence[tuple[Kind, str, int]]) -> str:
    """Return the clause for streams that exist only with the faults."""
    texts = (count_text(count, noun_of(kind, group)) for kind, group, count in streams)
    return f"new with the faults: {first_few(texts, 3)}"


def noun_of(kind: Kind, group: str | None) -> str:
    """Return the words for one item of a stream, such as "`web` request"."""
    if kind.name not in KINDS and not is_derived(kind) and group in {None, kind.name}:
        return f"{code(kind.name)} event"
    is_unnamed = group in {None, kind.name, kind.noun, kind.plural}
    return kind.noun if is_unnamed else f"{code(group)} {kind.noun}"


def subject_of(row: FaultRow) -> str:
    """Return the words that precede a metric of a row, such as "`web`" or "request"."""
    return row.kind.noun if row.group is None else code(row.stream)


def reactions(finding: EpisodeFinding) -> list[str]:
    """Return a clause for each reaction to a harmful episode, such as its retries."""
    return [*map(_reaction, finding.reactions)] if finding.episode.harms else []


def times_of(faults: Sequence[Occurrence], write: Formatter) -> str:
    """Return words such as "20–30 s", "at 5 s" or "3 times in 10–40 s"."""
    start, end = min(fault.start for fault in faults), max(fault.end for fault in faults)
    if start == end:
        return f"at {write.time(start)}"
    if (times := len(overlapping(faults))) > 1:
        return f"{times:,} times in {write.span(start, end)}"
    is_open = any(fault.is_open for fault in faults)
    return f"from {write.time(start)}" if is_open else write.span(start, end)


def _caused(row: FaultRow, write: Formatter) -> str:
    noun, metrics = noun_of(row.kind, row.group), row.metrics
    if not row.degraded:
        left = row.unfinished.cut_off + row.unfinished.unknown
        return (
            f"left {count_text(left, noun)} unfinished" if left else f"degraded some {plural(noun)}"
        )
    metric = leading_metric(row)
    if metric == "error_rate" and not row.baseline.failed:
        hang = "look stuck" if isinstance(metrics.stuck, OpenFigure) else "hang"
        verb = {0: "fail", metrics.failed: hang}.get(metrics.stuck, f"fail or {hang}")
        return f"caused {count_text(int(metrics.failed), noun)} to {verb}"
    before, after = (
        write.value(getattr(side, metric), UNITS[metric]) for side in (row.baseline, metrics)
    )
    verb = "cut" if metric == "throughput" else "raised"
    return f"{verb} {_metric_of(row)} from {before} to {after}"


def _observed(row: FaultRow, write: Formatter) -> str:
    noun, metrics = noun_of(row.kind, row.group), row.metrics
    if not row.degraded:
        return f"some {noun}s degraded"
    metric = leading_metric(row)
    if metric == "error_rate" and not row.baseline.failed:
        hung = "looked stuck" if isinstance(metrics.stuck, OpenFigure) else "hung"
        verb = {0: "failed", metrics.failed: hung}.get(metrics.stuck, f"failed or {hung}")
        return f"{count_text(int(metrics.failed), noun)} {verb}"
    change = moved(getattr(row.baseline, metric), getattr(metrics, metric), UNITS[metric], write)
    return f"{_metric_of(row)} {change}"


def _metric_of(row: FaultRow) -> str:
    return f"{subject_of(row)} {metric_name(leading_metric(row))}"


def _harmless(row: FaultRow, finding: EpisodeFinding, fault: str) -> str:
    effects = finding.episode.effects
    fails_more = any(each.affected.is_failed.sum() > each.usual.is_failed.sum() for each in effects)
    for reaction in finding.reactions:
        if reaction.word == FALLBACKS and reaction.effective and not fails_more:
            return f"{fault} did no harm: {_reaction(reaction)}"
    if row.compared_with == "before":
        if row.outcome == "unknown":
            return f"no work precedes the {fault}, so only a rerun can show the effect"
        return f"this run alone shows no clear harm from the {fault}"
    if any(effect.is_clear for effect in (effects[0], *finding.episode.end_to_end)):
        return f"{fault} had a measurable effect, but none that counts as harm"
    if any(effect.pair.differs for effect in (*effects, *finding.episode.end_to_end)):
        return f"{fault} did no significant harm"
    return f"{fault} {_without_effect(finding)}"


def _without_effect(finding: EpisodeFinding) -> str:
    kinds = {traits_of(fault.kind) for fault in finding.episode.faults}
    if finding.has_struck or not all(kind.only_strikes for kind in kinds):
        return "had no effect"
    if finding.is_on_agent and all(kind.slows for kind in kinds):
        return "hit no calls; it slows an agent only in `think()`"
    return "hit no calls"


def _reaction(reaction: Reaction) -> str:
    times, effective = reaction.times, reaction.effective
    who = first_few(map(code, reaction.services), 3)
    baseline = f" (baseline {reaction.usual:,})" if reaction.usual else ""
    if reaction.word == OPENINGS:
        return f"{who} opened {'once' if times == 1 else f'{times:,} times'}{baseline}"
    if reaction.word == FALLBACKS:
        action, success = f"caught {count_text(times, 'failed call')}", "got a fallback result"
    else:
        action, success = f"made {times:,} {reaction.word}", "reached a server"
    result = "" if effective is None else f", of which {effective:,} {success}"
    return f"{who} {action}{baseline}{result}"
