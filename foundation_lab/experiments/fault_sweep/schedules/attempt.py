"""Makes one run of a search for schedules, and returns what it broke.

A search makes hundreds of runs and needs none of their metrics, so it does not measure them.
"""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec.structs import replace

from foundation_lab.errors import SimulationFailed
from foundation_lab.experiments.failures import error_text, line_of
from foundation_lab.experiments.fault_sweep.schedules.habits import MOST_FAULTS
from foundation_lab.experiments.fault_sweep.search import Probe
from foundation_lab.experiments.models.function import FunctionModel
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.faults import Fault
from foundation_lab.faults.injection import schedule_faults
from foundation_lab.faults.targets import targets_named
from foundation_lab.simulation.ending.ending import Breach, as_defects
from foundation_lab.telemetry.events.coordination import MessageSent

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.fault_sweep.schedules.habits import Dice, Habit
    from foundation_lab.recording.schema import Defect
    from foundation_lab.simulation.engine import Simulation


class Attempt(Outcome, omit_defaults=True):
    """The `defects` and `rules` of a run, its `schedule`, and the messages `sent` by type."""

    schedule: tuple[Fault, ...] = ()
    sent: dict[str, int] = {}  # noqa: RUF012  (msgspec copies it)


class Plan(NamedTuple):
    """What decides a run: its habits, the `key` of its random faults, and the model's seed."""

    habits: Sequence[Habit]
    key: str
    seed: int


def replayed(models: Models, faults: tuple[Fault, ...], seed: int) -> Outcome:
    """Run a model with some faults, as `inject=` does."""
    model = models.of(Probe(faults, seed), ())
    return _judged(models, lambda: model.run(seed), faults, Counter())


def drawn(models: Models, dice: Dice, plan: Plan, until: float | None, seed: int) -> Outcome:
    """Run a model with the faults of a plan, some of which depend on its messages.

    A model function runs only `until` a time, if there is one.
    """
    model, striker = models.usual, _Striker(dice, plan.habits, Random(plan.key))  # noqa: S311

    def run() -> Any:
        if not isinstance(model, FunctionModel):
            return model.run(seed, prepare=striker.prepare)
        with model.undrained(seed, striker.prepare, until) as (sim, result):
            if not sim._ending.has_unawaited_tasks:
                return result
        # Only draining shows whether the model would still have handled a task's exception.
        return models.of(Probe(tuple(striker.faults), seed), ()).run(seed)

    return _judged(models, run, striker.faults, striker.sent)


def _judged(
    models: Models, run: Callable[[], Any], faults: Sequence[Fault], sent: Counter[str]
) -> Outcome:
    raised: tuple[Defect, ...] = ()
    try:
        result = run()
    except SimulationFailed as error:
        result, cause = error.recording, error.__cause__ or error
        rule = f"{type(cause).__name__} ({line_of(error) or 'unhandled'})"
        raised = tuple(as_defects("bug", [Breach(f"{error}", rule, result.facts.until)]))
    except Exception as error:  # noqa: BLE001  (the user's function may raise anything)
        return _without_secrets(models, Outcome(error_text(error)))
    defects = (*result.facts.defects, *raised)
    attempt = Attempt(
        digest=result.digest if defects else None,
        defects=defects,
        rules=result.facts._rules,
        schedule=tuple(sorted(faults, key=lambda fault: fault.start)),
        sent=dict(sent),
    )
    return _without_secrets(models, attempt)


def _without_secrets(models: Models, outcome: Outcome) -> Outcome:
    if isinstance(models.usual, FunctionModel):
        return models.usual.source.redacted(outcome)
    return outcome


@dataclass
class _Striker:
    """Schedules the faults of one run. Each is a plain timed fault, which `inject=` can repeat."""

    dice: Dice
    habits: Sequence[Habit]
    rng: Random

    def __post_init__(self) -> None:
        self.faults: list[Fault] = []
        self.sent: Counter[str] = Counter()
        self._struck: Counter[int] = Counter()
        self._busy_until: dict[tuple[int, str], float] = {}

    def prepare(self, sim: Simulation) -> None:
        """Schedule the blind faults, and watch the messages for the aimed ones."""
        for habit in self.habits:
            if habit.aim is None:
                for fault in self.dice.blind_faults(self.rng, habit):
                    self._schedule(sim, fault)
        sim.telemetry.attach(
            "fault_sweep",
            MessageSent,
            lambda record: self._aim(sim, record.event),
            on_error="raise",
        )

    def _aim(self, sim: Simulation, message: Any) -> None:
        self.sent[message.type] += 1
        for number, habit in enumerate(self.habits):
            aim = habit.aim
            if aim is None or aim.message != message.type or self._struck[number] >= MOST_FAULTS:
                continue
            victim, peer = message.to, message.from_
            if victim not in habit.kind.victims or (aim.at_sender and peer in habit.kind.victims):
                victim, peer = peer, victim
            is_free = self._busy_until.get((number, victim), 0) < sim.now
            if victim in habit.kind.victims and is_free and self.rng.random() < aim.chance:
                # A fault that began at this very instant would, in a replay, precede the message.
                start = sim.now + self.dice.tick + self.rng.uniform(0, aim.lag)
                if fault := self.dice.fault(self.rng, habit, start, victim, peer):
                    self._schedule(sim, fault)
                    self._struck[number] += 1
                    self._busy_until[number, victim] = start + habit.lasts

    def _schedule(self, sim: Simulation, fault: Fault) -> None:
        with suppress(ValueError):  # the target has left, or does not exist with this seed
            first, *others = targets = targets_named(sim, fault.service, fault)
            schedule_faults(sim, targets if others else first, replace(fault, service=""))
            self.faults.append(fault)
