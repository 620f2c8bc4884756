"""The sentence on the effect of a fault."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.series.drift import LEAST_CHANGE
from foundation_lab.formatting import duration_text
from foundation_lab.reporting.impact.amplifiers import is_clearly_more

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.clock import Clock
    from foundation_lab.reporting.impact.effect import Comparison, Effect


def sentence(effect: Effect, every: Sequence[Effect], clock: Clock) -> str:
    """Return what a fault did, what added to it, and when the system recovered."""
    fault, shown = effect.fault.text(clock), effect.shown
    plural = shown.kind.plural
    if not shown.excess.differs:
        clauses = [f"{fault} had no effect on {plural}"]
    elif not shown.excess.is_clear:
        drift = "the drift between the run and its repeat without this fault"
        clauses = [f"the effect of {fault} cannot be told from {drift}: {_figures(shown)}"]
    else:
        clauses = [
            f"because of {fault}, {_figures(shown)}",
            *effect.amplifiers,
            _recovery(effect, clock),
        ]
    if effect.other is not None:
        clauses.append(f"{effect.main.kind.plural} were not clearly worse")
    if beside := [
        each.fault.name for each in every if each is not effect and _overlap(each, effect)
    ]:
        others = beside[0] if len(beside) == 1 else f"{len(beside):,} other faults"
        clauses.append(f"this is only what it added to {others}")
        run, twin = shown.figures
        if run.failed and run.failed <= twin.failed:  # either fault is enough for these failures
            failed = f"{run.failed:,} of {shown.kind.counted(run.total)}"
            clauses.append(f"{failed} failed at that time, but would have failed without it, too")
    if not effect.is_deterministic:
        clauses.insert(0, "the model is not deterministic, so these figures include chance")
    text = "; ".join(clauses)
    return f"{text[0].upper()}{text[1:]}."


def _figures(compared: Comparison) -> str:
    """Return the figures that differ, each beside that of the twin."""
    (run, twin), kind = compared.figures, compared.kind
    facts = []
    if run.failed != twin.failed:
        of_twin = f" of {twin.total:,}" if twin.total != run.total else ""
        usual = (f"{twin.failed:,}" if twin.failed else "none") + of_twin
        facts.append(f"{run.failed:,} of {kind.counted(run.total)} failed instead of {usual}")
    elif run.total != twin.total:
        facts.append(f"{kind.counted(run.total)} began instead of {twin.total:,}")
    if _left_unfinished(compared):
        unfinished = f"{run.unfinished:,}" if facts else kind.counted(run.unfinished)
        usual = f"{twin.unfinished:,}" if twin.unfinished else "none"
        facts.append(f"{unfinished} remained unfinished instead of {usual}")
    if run.p95 is not None and twin.p95 is not None:
        subject = "p95 latency" if facts else f"the p95 latency of {kind.counted(run.total)}"
        p95, usual = duration_text(run.p95), duration_text(twin.p95)
        # Beside failures, a lower latency shows only that the few successes did not have to wait.
        is_alone = not facts and run.failed <= run.total / 2
        if p95 != usual and (is_alone or run.p95 > LEAST_CHANGE * twin.p95):
            facts.append(f"{subject} was {p95} instead of {usual}")
    return _joined(facts) if facts else _waiting(compared)


def _left_unfinished(compared: Comparison) -> bool:
    """Return whether more work remained unfinished than the end of the run cuts off anyway."""
    run, twin = (each.unfinished for each in compared.figures)
    return is_clearly_more(run, twin) or (run > 0 and not twin)


def _waiting(compared: Comparison) -> str:
    """Return the difference in total waiting, for an effect on too little work to move the p95."""
    extra = compared.extra_wait
    more = "longer" if extra > 0 else "less"
    return f"all {compared.kind.plural} together took {duration_text(abs(extra))} {more}"


def _recovery(effect: Effect, clock: Clock) -> str:
    """Return a clause on whether and when the system recovered."""
    fault, recovered = effect.fault, effect.shown.excess.recovered
    if recovered is None and fault.is_open:
        return "the fault and its effect lasted until the run ended"
    if recovered is None:
        return f"the system did not recover before the run ended at {clock.text(effect.shown.last)}"
    subject = "apart from these, the system" if _left_unfinished(effect.shown) else "the system"
    if fault.is_open:
        return f"{subject} recovered at {clock.text(recovered)}, while the fault was still on"
    if clock.text(recovered) == clock.text(fault.end):
        return f"{subject} recovered at once"
    later = duration_text(float(f"{recovered - fault.end:.2g}"))
    return f"{subject} recovered {later} after the fault, at about {clock.text(recovered)}"


def _overlap(effect: Effect, other: Effect) -> bool:
    """Return whether two faults, or their effects, were on at the same time."""
    return any(
        start < other_end and other_start < end
        for start, end in _active_periods(effect)
        for other_start, other_end in _active_periods(other)
    )


def _active_periods(effect: Effect) -> list[tuple[float, float]]:
    """Return the occurrences of a fault, the last of them extended to the end of its effect."""
    *earlier, (last_start, _) = effect.fault.spans
    return [*earlier, (last_start, effect.shown.last)]


def _joined(facts: list[str]) -> str:
    *others, last = facts
    return f"{', '.join(others)}, and {last}" if others else last
