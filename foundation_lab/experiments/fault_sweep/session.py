"""What the bisection and the search for schedules share: an experiment, and its first runs."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.judging.limits import limits_of
from foundation_lab.analytics.run_figures.metrics import metric_named
from foundation_lab.experiments.display import context_of
from foundation_lab.experiments.fault_sweep import baseline
from foundation_lab.experiments.fault_sweep.criteria import Criteria
from foundation_lab.experiments.fault_sweep.meter import Meter
from foundation_lab.experiments.fault_sweep.runner import Runner
from foundation_lab.experiments.fault_sweep.search import Probe
from foundation_lab.output.progress import Progress
from foundation_lab.telemetry.events import fault as fault_events
from foundation_lab.units.formatting import count_text, first_few

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.judging.limits import Limit
    from foundation_lab.analytics.run_figures.outcome import Outcome
    from foundation_lab.documents.blocks import Context
    from foundation_lab.experiments.experiment import Experiment
    from foundation_lab.experiments.fault_sweep.regression import GateCall
    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.results import Runs
    from foundation_lab.recording.objectives.declaring import Limits

_MOST_LIMITS: Final = 6


@dataclass
class Session:
    """One call of `lab.fault_sweep`.

    Attributes:
        experiment: Makes all runs.
        models: The model without its own faults.
        first: The run that shows which streams and objectives there are.
        call: Writes the tests.
        seeds: Those with which the model must pass without a fault.
        limits: The arguments `at_most` and `at_least`.
        each: The argument of that name.
        changes: The overrides of a scenario, in words.
        cautions: What the runs without a fault have shown.
    """

    experiment: Experiment
    models: Models
    first: Runs
    call: GateCall
    seeds: Sequence[int]
    limits: tuple[Limits | None, Limits | None]
    each: bool
    changes: Sequence[str]
    cautions: Sequence[str] = ()

    def __post_init__(self) -> None:
        progress = self.experiment.progress
        self.has_bar = progress is True
        self._bar = Progress(self.experiment.name, "runs", delay=0)
        self._meter = Meter(self._bar, progress if callable(progress) else None)
        self.experiment.progress = self._meter

    @contextmanager
    def running(self, most_runs: int) -> Iterator[None]:
        """Open the experiment for a search with at most so many runs. Ctrl-C ends the block."""
        checking = "checking the model without faults"
        self._meter.expect(1 + len(self.seeds) + most_runs, checking)
        with self.experiment, ExitStack() as stack:
            if self.has_bar:
                stack.enter_context(self._bar).show(checking)
            yield
            self._meter.finish()
        self.models = replace(self.models, hash_seed=self.experiment.hash_seed)

    def calibrated_runner(self, *, counts_lost_work: bool) -> Runner:
        """Check the model without faults, and return the runner for those with faults."""
        self.experiment.run({self.first: self.seeds[:1]})
        sample = self.first.outcomes[self.seeds[0]]
        baseline.require_complete(sample, self.seeds[0])
        self._require_no_own_faults(sample)
        limits = limits_of(*self.limits, sample)
        criteria = Criteria.of(limits, sample, each=self.each)
        runner = Runner(self.experiment, self.models, self.call.timing, criteria, self._meter)
        usual = runner.outcomes([Probe((), seed) for seed in self.seeds])
        by_seed = dict(zip(self.seeds, usual, strict=True))
        runner.criteria, self.cautions = baseline.calibrated(
            criteria, limits, by_seed, counts_lost_work=counts_lost_work
        )
        self.call = replace(self.call, declared=criteria.declared, has_rules=bool(sample.rules))
        return runner

    def context(self, seeds: Sequence[int]) -> Context:
        """Return the model, its setting, the runs so far, and the limits as the user wrote them."""
        experiment = self.experiment
        sample = replace(experiment.results, runs=[self.first])
        labels = [target.label for target in sample._objectives.targets]
        return context_of(
            sample,
            self.changes,
            runs=experiment.finished_runs,
            seeds=count_text(len(set(seeds)), "seed"),
            limits=[first_few(labels, _MOST_LIMITS)],
        )

    def limit_text(self, limit: Limit) -> str:
        """Return a limit in words, such as ``web.p99 at most 1 s``."""
        return limit.text(metric_named(limit.metric, self.experiment.results._outcomes))

    def _require_no_own_faults(self, run: Outcome) -> None:
        changes = self.models.usual.faults
        if (
            run.events.get(fault_events.Injected.event_name)
            and changes.keeps_own
            and not changes.added
        ):
            raise ValueError(
                f"A fault sweep starts from no faults, but {self.experiment.name} has its own "
                "parameter `faults`. Switch them off with it, as in overrides={'faults': False}."
            )
