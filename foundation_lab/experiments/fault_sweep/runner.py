"""Makes the runs of a fault sweep as one `Experiment`, and advances its searches in rounds."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.fault_sweep.search import Finding, Probe, Search, Steps
from foundation_lab.experiments.models.function import FunctionModel
from foundation_lab.faults.as_code import as_code
from foundation_lab.recording.texts.secrets import without_secrets

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.experiment import Experiment
    from foundation_lab.experiments.fault_sweep.cells import Cell, Timing
    from foundation_lab.experiments.fault_sweep.criteria import Criteria
    from foundation_lab.experiments.fault_sweep.trial import Trial
    from foundation_lab.experiments.models.scenario import ScenarioModel
    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Runs
    from foundation_lab.recording.objectives.declaring import Objective

_AT_ONCE: Final = 4
"""The searches in progress for each worker. More would leave fewer complete after Ctrl-C."""

_USUAL_WORKERS: Final = 8

_NO_FAULT: Final = Probe((), seed=0)


@dataclass(frozen=True)
class Models:
    """A model without its own faults, for the usual length and for twice that."""

    usual: FunctionModel | ScenarioModel
    doubled: FunctionModel | ScenarioModel

    def of(self, probe: Probe, objectives: Sequence[Objective]) -> FunctionModel | ScenarioModel:
        """Return the model with the faults of a run, and with further objectives."""
        model = self.doubled if probe.is_doubled else self.usual
        faults = model.faults.updated(probe.faults, None)
        if isinstance(model, FunctionModel):
            applied = (*model.source.objectives, *objectives)
            return replace(model, source=replace(model.source, faults=faults, objectives=applied))
        return replace(model, faults=faults, objectives=(*model.objectives, *objectives))


class Runner:
    """Makes and judges each run once. The `outcomes` without a fault must come first."""

    def __init__(
        self, experiment: Experiment, models: Models, timing: Timing, criteria: Criteria
    ) -> None:
        self._experiment, self._models, self._timing = experiment, models, timing
        self.criteria = criteria
        self._settings: dict[tuple[str, bool], Runs] = {}
        self._trials: dict[tuple[Runs, int], Trial] = {}
        experiment.metrics = [limit.metric for limit in criteria.limits]

    def outcomes(self, probes: Sequence[Probe]) -> list[Outcome]:
        """Make those of some runs that are new, in parallel."""
        keys = [(self._runs_of(probe), probe.seed) for probe in probes]
        plan: dict[Runs, list[int]] = {}
        for runs, seed in dict.fromkeys(keys):
            if seed not in runs.seeds:
                plan.setdefault(runs, []).append(seed)
        self._experiment.run(plan)
        return [runs.outcomes[seed] for runs, seed in keys]

    def findings(self, cells: Sequence[Cell], seeds: Sequence[int]) -> Iterator[Finding]:
        """Yield the finding for each cell as soon as its search has ended."""
        experiment, waiting = self._experiment, deque(cells)
        most = (
            len(cells) if experiment.executor else _AT_ONCE * (experiment.workers or _USUAL_WORKERS)
        )
        asking: dict[Steps[Finding], list[Probe]] = {}
        while waiting or asking:
            while waiting and len(asking) < most:
                steps = Search(waiting.popleft(), seeds, self.criteria).steps()
                asking[steps] = next(steps)
            experiment.unplanned = len(waiting) * len(seeds)
            self._judge([probe for probes in asking.values() for probe in probes])
            for steps in list(asking):
                try:
                    while (trials := self._known(asking[steps])) is not None:
                        asking[steps] = steps.send(trials)
                except StopIteration as end:
                    del asking[steps]
                    yield end.value

    def _judge(self, probes: Sequence[Probe]) -> None:
        new = [probe for probe in probes if self._known([probe]) is None]
        for probe, outcome in zip(new, self.outcomes(new), strict=True):
            usual = None if probe.is_doubled else self._runs_of(_NO_FAULT).outcomes[probe.seed]
            self._trials[self._runs_of(probe), probe.seed] = self.criteria.judge(outcome, usual)

    def _known(self, probes: Sequence[Probe]) -> list[Trial] | None:
        keys = [(self._runs_of(probe), probe.seed) for probe in probes]
        return [self._trials[key] for key in keys] if self._trials.keys() >= {*keys} else None

    def _runs_of(self, probe: Probe) -> Runs:
        key = text, is_doubled = ", ".join(map(as_code, probe.faults)), probe.is_doubled
        if key not in self._settings:
            first, *later = self._timing.periods
            objectives = self.criteria.objectives(later if is_doubled else [first])
            until = self._timing.doubled if is_doubled else self._timing.until
            setting = {"inject": without_secrets(text), "until": until}
            model = self._models.of(probe, objectives)
            self._settings[key] = self._experiment.add_model(setting, model)
        return self._settings[key]
