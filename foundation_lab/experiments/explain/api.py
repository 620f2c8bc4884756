"""`lab.explain`, which replays a run to tell how it came to violate a rule."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast
from weakref import WeakKeyDictionary

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.run_names import context_of
from foundation_lab.documents.blocks import Context
from foundation_lab.errors import InvalidRecording, SimulationFailed
from foundation_lab.experiments.explain.causes import agents_around, leading_to
from foundation_lab.experiments.explain.contents import keys_mentioned_by
from foundation_lab.experiments.explain.history import CHANGE_OF_LIFE, Act, Observed, turns_of
from foundation_lab.experiments.explain.operations import conflict_of
from foundation_lab.experiments.explain.problem import Problem, problem_named, problems_in
from foundation_lab.experiments.explain.replay import Watcher, needed_faults, rerun
from foundation_lab.experiments.explain.result import Explanation
from foundation_lab.experiments.explain.wording import lines_of
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.models.source import (
    ModelFunction,
    model_to_repeat,
    obstacle_to_unasked_rerun,
    where_it_ran,
    with_function,
)
from foundation_lab.experiments.harness.rerun_progress import RerunProgress
from foundation_lab.experiments.harness.shrinking import BUDGET, Shrunk
from foundation_lab.prose import Note, code
from foundation_lab.recording.difference import EARLIER_PAUSES, has_earlier_pauses
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.manifest.schema import UNDECIDED
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.replay import records
from foundation_lab.recording.reprs import fault_changes_text
from foundation_lab.recording.source_model import model_of
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from foundation_lab.experiments.explain.history import AgentTurn
    from foundation_lab.recording.source_model import Repeatable

_MOST_EVENTS: Final = 100_000
"""The events before a violation that are searched for its causes, which takes a few seconds."""

_MOST_AGENTS: Final = 20
"""Of more agents, only those are watched that the recorded messages link to the violation."""

_MOST_FAULTS: Final = 8
"""The last faults that are shown if it is not known which are needed."""

_ASKED: Final[WeakKeyDictionary[Recording, dict[str, _Found]]] = WeakKeyDictionary()
"""What the reruns of `explain` have shown for each recording, by rule."""


@explains_keywords
def explain(
    run: Recording | SimulationFailed | str | Path,
    model: ModelFunction | None = None,
    *,
    rule: str | None = None,
) -> Explanation:
    """Tell how a run came to violate a monitored rule, or to end with an exception.

    The run is replayed to see each change of an agent's `ram` and `disk`, which no recording holds.
    Further reruns, at most 300, leave out faults to find those that the violation needs. Of all
    that happened, the result shows the steps that led to the violating events: where each of their
    values was first written, which agents got, missed or lost it, what each needed fault did, and
    the nearest other causes. Steps that concern only other keys of a map or a log are left out.

    Values are masked as a model's arguments are. A value that equals the current time is taken for
    a time stamp and omitted, and a message shows at most its first 80 characters.

    If the model cannot be rerun exactly, the result has only what was recorded, and a caution.

    Args:
        run: A recording, the directory where it is saved, or the `SimulationFailed` of a run.
        model: The model function that produced a saved recording. See `lab.load`.
        rule: The name of the rule to explain. Defaults to the one that was violated first.

    Returns:
        An `Explanation`. If nothing went wrong, its headline says so and its `frame` is empty.

    Raises:
        UnknownName: If the run violated other rules, but not `rule`.

    Examples:
        >>> import warnings
        >>> from foundation_lab import Crash, Simulation, lab, telemetry, testing
        >>> from foundation_lab.agents import AgentRegistry
        >>> UNIQUE = telemetry.Invariant("unique", "ticket.issued", lambda a, b: True, by="number")
        >>> def issue(agent):
        ...     while True:
        ...         yield 1
        ...         agent.ram["last"] = agent.ram.get("last", 0) + 100
        ...         telemetry.emit("ticket.issued", number=agent.ram["last"])
        >>> def tickets(seed=1):
        ...     sim = Simulation(seed)
        ...     AgentRegistry(sim).register("desk", main=issue)
        ...     testing.monitor(sim, UNIQUE).attach()
        ...     return sim
        >>> with warnings.catch_warnings(action="ignore"):
        ...     run = lab.run(tickets, until=5, inject=Crash(service="desk", start=1.5, duration=1))
        >>> explanation = lab.explain(run)
        >>> explanation.headline
        '`desk` crashing at 1.5 s breaks `unique` at 3.500 s. Without the crash, it holds.'
        >>> explanation.frame.filter(event="crashes")["detail"].item()
        'ram.last lost (was 100)'
    """
    given: Any = run.recording if isinstance(run, SimulationFailed) else run
    recording = opened(given) if model is None else with_function(given, model)
    if not isinstance(recording, Recording):
        raise TypeError(
            f"explain() expects a recording, got {type(recording).__name__}. Use "
            "lab.explain(lab.run(...)), or lab.explain(found.recording(0)) after a fault sweep."
        )
    return explanation_of(recording, rule, is_asked=True)


@heeding_interrupts()
def explanation_of(
    run: Recording,
    rule: str | None = None,
    *,
    reruns: int = BUDGET,
    essential: Collection[str] = (),
    is_asked: bool = False,
) -> Explanation:
    """Implement `explain`.

    Args:
        run: The run.
        rule: The rule.
        reruns: The most calls of the model. With none, the result has only what was recorded.
        essential: The plans of faults without which the rule is already known to hold.
        is_asked: Whether the user asked for the reruns. Otherwise those of an earlier `explain` are
            used, and the model is rerun only if it may be.
    """
    run = cast("Recording", whole_run(run))
    problem = problem_named(run.facts, rule)
    if problem is None:
        is_undecided = any(each.kind == UNDECIDED for each in run.facts.defects)
        needed = None if is_undecided else Shrunk((), is_minimal=True)
        return Explanation(run.facts, context_of(run), _needed=needed)
    found: _Found | str | None = None if is_asked else _ASKED.get(run, {}).get(problem.rule)
    if found is None and reruns and not is_asked:
        found = obstacle_to_unasked_rerun(run)
    if found is None:
        replay = partial(_replayed, problem=problem, reruns=reruns, essential=essential)
        found = where_it_ran(run, replay)
    if is_asked and isinstance(found, _Found):
        _ASKED.setdefault(run, {})[problem.rule] = found
    if isinstance(found, str):
        found = _Found(problem, doubts=[_only_recorded(run, found)])
    problem, period = found.problem, _period_of(run, found.problem)
    turns = turns_of(run, period, found.observed, problem.events)
    faults = _last_faults(turns) if found.fault_events is None else found.fault_events

    are_needed = found.needed is not None and found.needed.is_minimal
    story = leading_to(problem, turns, found.observed.bodies, faults, are_needed=are_needed)

    ended = fault_spans(run).filter(open=False)
    source = model_of(run)
    redacted = source.redacted if isinstance(source, FunctionSource) else str
    lines = partial(
        lines_of,
        history=turns,
        problem=problem,
        bodies=found.observed.bodies,
        lengths=dict(ended.select("fault_id", "duration").iter_rows()),
        redacted=redacted,
    )
    doubts = list(found.doubts)
    if period.start:
        doubts.append(f"only the last {_MOST_EVENTS:,} events were searched for causes")
    if not problem.has_steps:
        doubts.append("the run does not record when the task died, so its steps are not shown")
    rules = dict.fromkeys(each.rule for each in problems_in(run.facts))
    return Explanation(
        run.facts,
        _without_fault_arguments(context_of(run), run),
        problem,
        _others=[each for each in rules if each != problem.rule],
        _lines=lines(story),
        _all_lines=partial(lines, turns),
        _needed=found.needed,
        _fault_count=found.fault_count,
        _doubts=doubts,
        _conflict=conflict_of(run, problem, redacted),
    )


def _without_fault_arguments(context: Context, run: Recording) -> Context:
    """Return a context without `inject=`, since an explanation lists the faults that matter."""
    arguments = fault_changes_text(run.facts)
    return replace(context, facts=[fact for fact in context.facts if fact not in arguments])


class _Found(NamedTuple):
    """What reruns have added to a recording. `fault_events` are those of the `needed` faults."""

    problem: Problem
    observed: Observed = Observed([], {}, {})
    needed: Shrunk | None = None
    fault_events: Sequence[int] | None = None
    fault_count: int = 0
    doubts: Sequence[str] = ()


def _replayed(
    run: Recording, problem: Problem, reruns: int, essential: Collection[str]
) -> _Found | str:
    """Return what reruns show, or a clause that says why there are none."""
    model = _model_of(run) if reruns else Note("the model was not rerun", "use `lab.explain(run)`")
    if isinstance(model, str):
        return model
    added = cast("FunctionSource", model).faults.added  # a scenario has them too
    keys = keys_mentioned_by(next(records(run, since=n, before=n + 1)) for n in problem.events)
    watcher = Watcher(_period_of(run, problem), _agents_to_watch(run, problem), added, keys)
    with RerunProgress(run, 1) as bar:
        repeat = rerun(model, watcher.attach, bar)
    again = [each for each in problems_in(repeat.facts) if each.rule == problem.rule]
    # The repeat of an interrupted run goes a little further.
    if not again or (repeat.digest != run.digest and run.facts.status != "interrupted"):
        if has_earlier_pauses(run):
            return Note(EARLIER_PAUSES, "run the model again")
        advice = "draw random numbers from `sim.stream(name)`, and create all state in the function"
        return Note("its rerun has other events", advice)
    if not problem.events:  # up to 0.10.0, a recording did not name them
        # The rerun's own text is not taken, since it still has the model's secrets.
        problem = problem._replace(time=again[0].time, events=again[0].events)

    faults, needed = list(watcher.faults.values()), None
    if not watcher.has_missed_faults:
        needed = needed_faults(run, model, problem, faults, reruns=reruns - 1, essential=essential)
    doubts = list(_doubts_on(watcher, needed))
    if needed is None:
        return _Found(problem, watcher.observed, doubts=doubts)
    kept = [each for each in faults if any(each.fault is fault for fault in needed.faults)]
    events = [occurrence.sequence for each in kept for occurrence in each.occurrences]
    shown = events if needed.is_minimal else events[-_MOST_FAULTS:]
    return _Found(problem, watcher.observed, needed, shown, len(faults), doubts)


def _model_of(run: Recording) -> Repeatable | str:
    try:
        model = model_to_repeat(run)
    except InvalidRecording:
        if run.facts.function is not None:
            argument = code(f"model={run.facts.function.identifier}")
            return Note("it was saved without its function", f"pass {argument} to `lab.explain`")
        return Note("it has no model function", "pass `lab.run` a function that builds the model")
    if model.obstacle is not None:
        return Note(model.obstacle, "return the simulation without running it")
    if edits := model.edits():
        return Note(f"{', '.join(edits)} changed after the run", "run the model again")
    if (run.facts.error or "").startswith("LivelockError"):
        return "time would stand still in a rerun too"
    return model


def _period_of(run: Recording, problem: Problem) -> range:
    """Return the sequence numbers of the events up to a problem."""
    times = run.events["time"]
    end = int(times.search_sorted(problem.time, side="right"))
    if problem.events and times[problem.events[-1]] >= problem.time:
        end = problem.events[-1] + 1
    elif end == len(times):
        end += 1  # for the changes after the last event
    return range(max(end - _MOST_EVENTS, 0), end)


def _agents_to_watch(run: Recording, problem: Problem) -> set[str] | None:
    if CHANGE_OF_LIFE not in run.counts:
        return None
    if run.frame(StoredName(CHANGE_OF_LIFE))["agent_id"].n_unique() <= _MOST_AGENTS:
        return None
    turns = turns_of(run, _period_of(run, problem), Observed([], {}, {}), problem.events)
    return agents_around(problem, turns, _last_faults(turns), _MOST_AGENTS)


def _last_faults(turns: Sequence[AgentTurn]) -> list[int]:
    firsts = (turn.entries[0] for turn in turns)
    return [int(each.place) for each in firsts if each.act is Act.FAULT][-_MOST_FAULTS:]


def _doubts_on(watcher: Watcher, needed: Shrunk | None) -> Iterator[str]:
    if watcher.has_missed_faults:
        yield "it is unknown which faults are needed, because one began before the simulation ran"
    elif needed is None:
        yield "the reruns were used up before they showed which faults are needed"
    elif not needed.is_minimal:
        yield "the reruns were used up, so some of these faults may not be needed"
    large = [f"{name}.{store}" for name, each in watcher.states.items() for store in each.skipped]
    if large:
        yield f"{first_few(map(code, large), 3)}: large values were watched whole only near the end"


def _only_recorded(run: Recording, reason: str) -> str:
    note = reason if isinstance(reason, Note) else Note(reason)
    unknown = "the needed faults"
    if CHANGE_OF_LIFE in run.counts:
        unknown = f"the agents' state and {unknown}"
    return Note(f"{unknown} are unknown, because {note.statement}", note.advice)
