"""`impact`: repeat a run without each of its faults, and compare."""

from __future__ import annotations

from collections.abc import Iterator

import polars as pl

from foundation_lab._guesses import explains_keywords
from foundation_lab.errors import warn
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    KINDS,
    Work,
    main_work,
    work_named,
    work_of,
)
from foundation_lab.recording.work.own_events import own_work_of
from foundation_lab.reporting.impact.amplifiers import amplifiers
from foundation_lab.reporting.impact.effect import Comparison, Effect
from foundation_lab.reporting.impact.excess import are_equal, excess_of, rows_of
from foundation_lab.reporting.impact.faults import InjectedFault, fault_of
from foundation_lab.reporting.impact.result import Impact
from foundation_lab.reporting.impact.twins import model_for_twins, twin_without
from foundation_lab.summary.spans import fault_spans


@explains_keywords
def impact(run: Recording, *, work: str | None = None) -> Impact:
    """Measure what each fault did, by repeating a run without it.

    The repeat, or *twin*, has the same model, values and seed, and all the other faults. So the
    effect of faults that overlap is what each one added to the others. A fault that recurs, or has
    several targets, is left out as a whole. Each fault costs one simulation.

    A fault changes the order of random draws, so the twins may drift apart. If an effect is no
    larger than this drift, its sentence says so; a sweep over seeds then tells more.

    Args:
        run: A result of `run` for a scenario or a model function, or a stored run of a scenario.
        work: The kind of work to measure, as in `Recording.work`; by default the main one.

    Raises:
        InvalidRecording: The run cannot be repeated without a fault; the message has a remedy.
        SimulationFailed: The model fails without a fault.
        ValueError: The run has faults, but no work.

    Warns:
        UserWarning: A twin differs before its fault, so the model is not deterministic.

    Examples:
        >>> from foundation_lab import Backend, Outage, Simulation, Window, Workload
        >>> from foundation_lab import constant_rate, inject, lab
        >>> def shop(seed=1):
        ...     sim = Simulation(seed)
        ...     db = Backend(sim, "db", service_time=0.1)
        ...     Workload(sim, "web", constant_rate(2), db.request)
        ...     inject(sim, db, Outage(), when=Window(start=20, duration=10))
        ...     return sim
        >>> effects = lab.impact(lab.run(shop, until=60))
        >>> effects.frame.select("kind", "service", "recovered", "extra_failures").row(0)
        ('outage', 'db', 30.0, 20)
    """
    if not isinstance(run, Recording):
        raise TypeError(
            f"impact measures the faults of a run, not of a {type(run).__name__}; "
            "give lab.impact(lab.run(...))"
        )
    measured = main_work(run) if work is None else work_named(run, work)
    found = Impact(run, tuple(effects_on(run, measured)))
    if any(not each.is_deterministic for each in found.effects):
        warn(
            f"{run.facts.name} is not deterministic: its repeat differs before the fault begins. "
            "Draw random numbers from sim.stream(name), and create all state in the function",
            UserWarning,
        )
    return found


def effects_on(run: Recording, work: Work | None) -> Iterator[Effect]:
    """Yield the effect of each fault in the order of their starts; see `impact` for errors."""
    model, spans, until = model_for_twins(run), fault_spans(run), run.horizon[1]
    if spans.is_empty():
        return
    if work is None:
        raise ValueError(
            f"{run.facts.name} has no requests, messages or sessions on which a fault could show; "
            "add a Workload, or emit an event of your own with a duration"
        )
    rows, measured = rows_of(work, until), set[str]()
    for plan in spans["plan"].unique(maintain_order=True):
        if plan in measured:
            continue
        twin, left_out = twin_without(model, plan)
        measured.update(left_out)
        fault = fault_of(spans, left_out)
        main = _compare(work, rows, twin, fault)
        before = pl.col("end") < fault.start
        other = None if main.excess.is_harm else _harm_to_other_work(work, twin, fault)
        reactions = amplifiers(run, twin, fault.start, main.last) if main.excess.is_clear else ()
        yield Effect(
            fault,
            main,
            other=other,
            amplifiers=reactions,
            is_deterministic=are_equal(rows.filter(before), main.twin.filter(before)),
        )


def _compare(work: Work, rows: pl.DataFrame, twin: Recording, fault: InjectedFault) -> Comparison:
    """Compare the `rows` of one kind of work in a run with the same kind in its twin."""
    until = work.recording.horizon[1]
    # Without its fault, a run may have none of the user's events that make a kind of work.
    has_kind = work.kind.name in KINDS or work.kind.name in own_work_of(twin)
    others = rows_of(Work(work.kind, twin), until) if has_kind else rows.clear()
    excess = excess_of(rows, others, fault, until)
    last = until if excess.recovered is None else max(excess.recovered, fault.end)
    return Comparison(work.kind, rows, others, excess, fault.start, last)


def _harm_to_other_work(work: Work, twin: Recording, fault: InjectedFault) -> Comparison | None:
    """Return the first other kind of work that a fault harmed, such as votes beside requests."""
    run = work.recording
    for other in work_of(run):
        if other.kind not in {work.kind, AGENT_MESSAGES}:  # only sessions wait for agents' messages
            compared = _compare(other, rows_of(other, run.horizon[1]), twin, fault)
            if compared.excess.is_harm:
                return compared
    return None
