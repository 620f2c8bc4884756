"""`lab.fault_sweep`: prepares the model, checks it without faults, and searches every cell."""

from __future__ import annotations

import math
import sys
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast

from foundation_lab._interface.suggestions import explains_options
from foundation_lab.errors import ignoring_warnings
from foundation_lab.experiments.experiment import Experiment, next_seeds
from foundation_lab.experiments.fault_sweep import baseline
from foundation_lab.experiments.fault_sweep.cells import STANDARD, Cell, Timing, cells_of, pairs_of
from foundation_lab.experiments.fault_sweep.criteria import Criteria
from foundation_lab.experiments.fault_sweep.regression import (
    GateCall,
    code_for_model,
    code_for_overrides,
)
from foundation_lab.experiments.fault_sweep.result import FaultSweep
from foundation_lab.experiments.fault_sweep.runner import Models, Runner
from foundation_lab.experiments.fault_sweep.search import TOLERATED, VERDICTS, Finding, Probe
from foundation_lab.experiments.gating.setting import changes_in, setting_of
from foundation_lab.experiments.metrics import limits_of, metric_named
from foundation_lab.experiments.models.function import FunctionSource
from foundation_lab.experiments.models.source import has_parameter_for_faults, with_faults
from foundation_lab.experiments.settings import VARIANT, listed
from foundation_lab.experiments.sweep import checked_seeds
from foundation_lab.faults import Crash
from foundation_lab.faults.as_code import as_code
from foundation_lab.faults.outside import listed_faults
from foundation_lab.prose import code
from foundation_lab.telemetry.events import fault as fault_events
from foundation_lab.units.formatting import count_text, first_few, printable
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import timedelta

    from foundation_lab.experiments.metrics import Limits
    from foundation_lab.experiments.models.source import Runnable, Source
    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Runs
    from foundation_lab.experiments.settings import Overrides
    from foundation_lab.faults.outside import Faults
    from foundation_lab.simulation.engine import Simulation

_LONG_SEARCH: Final = 100
"""A search that may take more runs than this says so first. Fewer usually take seconds."""

_MOST_LIMITS: Final = 6


@explains_options(Experiment)
def fault_sweep(
    model: Runnable,
    *,
    until: float | str | timedelta | None = None,
    at_most: Limits | None = None,
    at_least: Limits | None = None,
    faults: Faults = None,
    durations: Iterable[float | str | timedelta] | None = None,
    pairs: bool = False,
    seeds: int | Iterable[int] = 3,
    each: bool = False,
    variant: str | None = None,
    overrides: Overrides = (),
    inject: Faults = (),
    **options: Any,
) -> FaultSweep:
    """Try each fault on each component, and find how long it must last to break the model.

    The model's own faults are left out. Each fault starts after a sixth of the run, and bisection
    finds the shortest duration at which any seed misses a limit or violates an invariant. If a
    limit is still missed in the last quarter, a run of twice the length shows whether the system
    ever recovers.

    Args:
        model: A scenario, a recording, or a model function that returns its simulation without
            running it.
        until: Virtual time at which each run ends. Defaults to the scenario's horizon.
        at_most: Upper limits in addition to the model's objectives, as for `gate`. A limit or an
            objective without a stream's name applies to every stream that has none of its own.
        at_least: Lower limits. Those on volume, such as `throughput`, are not split by stream.
        faults: The faults to try. Defaults to `Crash`, `Pause`, ``SlowDown(factor=10)``,
            `Partition`, ``LoadStep(factor=3)`` and `CacheFlush`. A fault's own `service`, `start`
            or `duration` is kept, so ``Pause(service="db")`` tries only that target.
        durations: The durations to try. Defaults to 0.1, 0.2, 0.5, 1, 2, 5 s and so on, up to a
            quarter of the run.
        pairs: Whether to also crash every two components whose crashes were tolerated alone. If
            you pass `faults`, each of them is paired instead.
        seeds: Number of seeds, or the seeds themselves. Defaults to 3.
        each: Whether limits without a stream's name apply to each client end to end, as in `gate`.
        variant: Name of the scenario variant to run.
        overrides: Scenario values or function arguments to change in every run.
        inject: Faults that every run has, such as a replica that is down for good.
        **options: Passed to `sweep`, for example `workers`, `executor`, `out` or `progress`.

    Returns:
        A `FaultSweep` with one row per target and fault. If you press Ctrl-C, it has the rows
        that were complete.

    Raises:
        ValueError: If the model fails without any fault, nothing supports the faults, or a fault
            would last into the last quarter of the run.

    Examples:
        >>> from foundation_lab import Pause, lab
        >>> found = lab.fault_sweep(
        ...     "first_run", until=12, at_most={"p99": "1s"}, faults=[Pause()], seeds=1
        ... )
        >>> found.frame.select("target", "fault", "verdict", "breaks_at").rows()
        [('db', 'pause', 'limit missed', 2.0)]

    Notes:
        A stream without a limit on its failures may lose as much work as `gate` allows. More
        counts as a missed limit.

        Policies such as retries, timeouts and circuit breakers run inside their caller, and are
        crashed only if you name them. Links between agents must be named too.
    """
    tried = STANDARD if faults is None else listed_faults("faults", faults, "[Crash(), Pause()]")
    added = listed_faults("inject", inject, "[Crash(service='db', start=10)]")
    options |= {"journeys": True} if each else {}
    experiment = Experiment(model, overrides=overrides, until=until, inject=added, **options)
    experiment.expects_failures, experiment.with_ranges = True, False
    experiment.set_limits(at_most, at_least)

    source = _without_own_faults(experiment.source)
    sim, timing = _built(source, variant, experiment.warm_up)
    ladder = timing.durations(None if durations is None else listed("durations", durations))
    cells = cells_of(sim, tried, timing, ladder)
    setting = {} if variant is None else {VARIANT: variant}
    longer = source.changed((), timing.doubled, None, None)
    models = Models(*cast("Any", [one.model(setting) for one in (source, longer)]))

    first = experiment.add_model(setting, models.usual)
    chosen = checked_seeds(seeds, None)
    chosen = next_seeds(first, chosen) if isinstance(chosen, int) else chosen
    shared = {
        "faults": None if source.faults.keeps_own else "False",
        "seeds": repr(seeds if isinstance(seeds, int) else chosen),
        "variant": variant and repr(variant),
        "overrides": overrides and code_for_overrides(overrides),
        "warm_up": experiment.warm_up and as_code(timing.since),
        "measure": options.get("measure") and "measure",
    }
    written = {name: str(text) for name, text in shared.items() if text}
    call = GateCall(code_for_model(model, source), added, written, timing, ())

    findings: list[Finding] = []
    cautions: list[str] = []
    with experiment:
        _announce(experiment, cells, chosen)
        experiment.run({first: chosen[:1]})  # shows which streams and objectives there are
        (sample,) = first.finished
        baseline.require_complete(sample, chosen[0])
        _require_no_own_faults(source, sample)
        limits = limits_of(at_most, at_least, sample)
        runner = Runner(experiment, models, timing, Criteria.of(limits, sample, each=each))
        usual = runner.outcomes([Probe((), seed) for seed in chosen])
        by_seed = dict(zip(chosen, usual, strict=True))
        runner.criteria, cautions = baseline.calibrated(runner.criteria, limits, by_seed)
        call = replace(call, declared=runner.criteria.declared, has_rules=bool(sample.rules))

        findings += runner.findings(cells, chosen)
        if pairs:
            spare = [one.cell for one in _in_order(findings, cells) if one.verdict == TOLERATED]
            twos = pairs_of([one for one in spare if faults or isinstance(one.fault, Crash)])
            cells = [*cells, *twos]
            _announce(experiment, twos, chosen)
            findings += runner.findings(twos, chosen)

    return FaultSweep(
        experiment.name,
        sorted(_in_order(findings, cells), key=_gravity),
        models,
        call,
        seeds=chosen,
        runs=sum(len(runs.outcomes) for runs in experiment.results.runs),
        _unfinished=len(cells) - len(findings),
        _setting=_described(experiment, first, () if source.function else changes_in(overrides)),
        _cautions=cautions,
    )


def _without_own_faults(source: Source) -> Source:
    """Return a model that keeps its events. One with a parameter `faults` has its own switch."""
    source = source.changed((), None, None, None if source.function else "events")
    return source if has_parameter_for_faults(source) else with_faults(source, (), faults=False)


def _require_no_own_faults(source: Source, run: Outcome) -> None:
    has_faults = run.events.get(fault_events.Injected.event_name) and not source.faults.added
    if has_faults and source.faults.keeps_own:
        raise ValueError(
            f"A fault sweep starts from no faults, but {source.name} has its own parameter "
            "`faults`. Switch them off with it, as in overrides={'faults': False}."
        )


def _built(source: Source, variant: str | None, warm_up: Any) -> tuple[Simulation, Timing]:
    """Return the simulation, whose components are the targets, and the measured part of a run."""
    with ignoring_warnings():  # the runs repeat them
        sim = source.simulation(variant)
        sim._ending.abandon()
        scenario = source.declared_for({} if variant is None else {VARIANT: variant})
    until = cast("FunctionSource", source).until if scenario is None else scenario.horizon
    since = max(float(sim.now), seconds(warm_up, "warm_up") if warm_up else -math.inf)
    if until is None or not since < until < math.inf:
        raise ValueError(f"A fault sweep needs an end time after {since:g} s, as in until='2m'.")
    if sim.keep != "events":
        raise ValueError(f"A fault sweep needs events. Remove keep='aggregates' in {source.name}.")
    return sim, Timing(since, until)


def _described(experiment: Experiment, first: Runs, changes: Sequence[str]) -> list[str]:
    """Return clauses on the model, its setting, and its limits as the user wrote them."""
    texts = [verdict.objective for run in first.finished for verdict in run.verdicts]
    for run in first.finished:
        texts += [limit.text(metric_named(limit.metric, [run])) for limit in experiment.limits]
    limits = [f"limits: {first_few(texts, _MOST_LIMITS, '; ')}"] if texts else []
    return [f"model {code(experiment.name)}", *setting_of(first, changes), *limits]


def _announce(experiment: Experiment, cells: Sequence[Cell], seeds: Sequence[int]) -> None:
    """State the size of a long search. A broken cell takes about two bisections."""
    experiment.unplanned = fewest = len(cells) * len(seeds)
    most = len(seeds) * sum(1 + 2 * math.ceil(math.log2(len(one.durations))) for one in cells)
    if experiment.progress is True and most > _LONG_SEARCH:
        message = (
            f"{experiment.name}: trying {count_text(len(cells), 'fault')} with "
            f"{count_text(len(seeds), 'seed')} takes {fewest:,} runs if all are tolerated, and "
            f"up to about {most:,} if none is."
        )
        print(printable(message), file=sys.stderr)  # noqa: T201


def _in_order(findings: Sequence[Finding], cells: Sequence[Cell]) -> list[Finding]:
    """Return findings in the order of their cells, whichever search ended first."""
    by_cell = {id(finding.cell): finding for finding in findings}
    return [by_cell[id(cell)] for cell in cells if id(cell) in by_cell]


def _gravity(finding: Finding) -> tuple[int, float]:
    return -VERDICTS.index(finding.verdict), finding.duration or 0
