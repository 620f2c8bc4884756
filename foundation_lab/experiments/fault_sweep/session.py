"""What the bisection and the search for schedules share: an experiment, and its first runs."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.run_metrics.metrics import metric_named
from foundation_lab.analytics.verdicts.limits import limits_of
from foundation_lab.experiments.fault_sweep import baseline
from foundation_lab.experiments.fault_sweep.criteria import Criteria
from foundation_lab.experiments.fault_sweep.hash_seeds import DEPENDS_ON_HASHES, needed_hash_seed
from foundation_lab.experiments.fault_sweep.meter import Meter
from foundation_lab.experiments.fault_sweep.runner import Runner
from foundation_lab.experiments.fault_sweep.search import Probe
from foundation_lab.experiments.harness.context import context_of
from foundation_lab.output.progress import Progress
from foundation_lab.telemetry.events import fault as fault_events
from foundation_lab.units.formatting import count_text, first_few

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.documents.blocks import Context
    from foundation_lab.experiments.fault_sweep.regression import GateCall
    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.sweep.experiment import Experiment
    from foundation_lab.experiments.sweep.results import SettingRuns
    from foundation_lab.recording.objectives.declaring import Limits

_MOST_LIMITS: Final = 6


@dataclass
class SweepSession:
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
        own_limits: The limits that the user or the model has set, as those runs meet them.
    """

    experiment: Experiment
    models: Models
    first: SettingRuns
    call: GateCall
    seeds: Sequence[int]
    limits: tuple[Limits | None, Limits | None]
    each: bool
    changes: Sequence[str]
    cautions: Sequence[str] = ()
    own_limits: Sequence[Limit] = ()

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

    def calibrated_runner(self, *, reports_lost_work: bool) -> Runner:
        """Check the model without faults, and return the runner for those with faults.

        The runner counts lost work in any case, since it shows which faults need a closer look.
        """
        self.experiment.run({self.first: self.seeds[:1]})
        sample = self.first.outcomes[self.seeds[0]]
        baseline.require_complete(sample, self.seeds[0])
        self._require_no_own_faults(sample)
        limits = limits_of(*self.limits, sample)
        criteria = Criteria.of(limits, sample, each=self.each)
        runner = Runner(self.experiment, self.models, self.call.timing, criteria, self._meter)
        usual = runner.outcomes([Probe((), seed) for seed in self.seeds])
        by_seed = dict(zip(self.seeds, usual, strict=True))
        criteria, self.cautions = baseline.calibrated(criteria, limits, by_seed)
        self.own_limits = list(dict.fromkeys([*criteria.limits, *criteria.declared]))
        runner.criteria, on_losses = baseline.allowing_usual_losses(criteria, by_seed)
        if reports_lost_work:
            for seed, run in by_seed.items():
                baseline.require_pass(seed, runner.criteria.judge(run))
            self.cautions += on_losses
            if not (limits or criteria.declared):
                self.cautions.append(baseline.NO_LIMITS)
        else:  # a target that some seed lacks must not end a search for schedules
            self.experiment.ends_on_refusal = False
        self.call = replace(self.call, declared=criteria.declared, has_rules=bool(sample.rules))
        return runner

    def pin_hash_seed(self, defects: Sequence[tuple[Probe, str | None]]) -> None:
        """Give the tests a hash seed if some runs with defects, each with any digest, need one."""
        if self.experiment.results.interrupted:
            return
        if (hash_seed := needed_hash_seed(self.models, defects)) is not None:
            self.call = replace(self.call, hash_seed=hash_seed)
            self.cautions = [*self.cautions, DEPENDS_ON_HASHES]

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
