"""`lab.fault_sweep`: prepares the model, checks it without faults, and searches every cell."""

from __future__ import annotations

import math
import sys
from itertools import cycle, islice
from typing import TYPE_CHECKING, Any, Final, cast, overload

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab._interface.suggestions import explains_options
from foundation_lab.errors import ignoring_warnings
from foundation_lab.experiments.fault_sweep.cells import (
    STANDARD,
    FaultCell,
    MeasuredTime,
    cells_of,
    clock_jumps_for,
    fitted,
    pairs_of,
    require_fit,
)
from foundation_lab.experiments.fault_sweep.regression import (
    GateCall,
    argument_for_model,
    argument_for_overrides,
)
from foundation_lab.experiments.fault_sweep.result import FaultSweep
from foundation_lab.experiments.fault_sweep.runner import Models, most_runs
from foundation_lab.experiments.fault_sweep.schedules.habits import Dice
from foundation_lab.experiments.fault_sweep.schedules.menu import clocks_in, menu_of
from foundation_lab.experiments.fault_sweep.schedules.result import (
    FaultSchedules,
    cautions_on,
    rows_of,
)
from foundation_lab.experiments.fault_sweep.schedules.search import ScheduleSearch
from foundation_lab.experiments.fault_sweep.script import Name
from foundation_lab.experiments.fault_sweep.search import DEFECT, TOLERATED, VERDICTS, CellFinding
from foundation_lab.experiments.fault_sweep.session import SweepSession
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.models.parameters import changes_in
from foundation_lab.experiments.harness.models.source import has_parameter_for_faults, with_faults
from foundation_lab.experiments.harness.settings import VARIANT, listed, require_few_enough
from foundation_lab.experiments.sweep.api import checked_seeds
from foundation_lab.experiments.sweep.experiment import Experiment, next_seeds
from foundation_lab.faults import Crash
from foundation_lab.faults.outside import listed_faults
from foundation_lab.units.formatting import count_text, printable
from foundation_lab.units.quantities import seconds, whole

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence
    from datetime import timedelta

    from foundation_lab.experiments.harness.models.source import Runnable, Source
    from foundation_lab.experiments.harness.settings import Overrides
    from foundation_lab.faults.outside import Faults
    from foundation_lab.recording.objectives.declaring import Limits
    from foundation_lab.simulation.engine import Simulation

_LONG_SEARCH: Final = 100
"""A search that may take more runs than this says so first. Fewer usually take seconds."""

_SEEDS: Final = 3


@overload
def fault_sweep(model: Runnable, *, schedules: None = None, **options: Any) -> FaultSweep: ...
@overload
def fault_sweep(model: Runnable, *, schedules: int, **options: Any) -> FaultSchedules: ...
@explains_options(Experiment)
@heeding_interrupts()
def fault_sweep(
    model: Runnable,
    *,
    until: float | str | timedelta | None = None,
    at_most: Limits | None = None,
    at_least: Limits | None = None,
    schedules: int | None = None,
    clock_jumps: bool = True,
    targets: Iterable[str] | None = None,
    faults: Faults = None,
    durations: Iterable[float | str | timedelta] | None = None,
    pairs: bool = False,
    seeds: int | Iterable[int] | None = None,
    each: bool = False,
    variant: str | None = None,
    overrides: Overrides = (),
    inject: Faults = (),
    **options: Any,
) -> FaultSweep | FaultSchedules:
    """Try each fault on each component, and find how long it must last to break the model.

    The model's own faults are left out. Each fault starts after a sixth of the run, and bisection
    finds the shortest duration at which any seed misses a limit or violates an invariant. If a
    limit is still missed in the last quarter, a run of twice the length shows whether the system
    recovers by then.

    With `schedules`, also try random sequences of faults. The result then has each invariant that
    is violated, each exception, and each limit that stays missed, with the fewest faults that were
    found for it. No other lost work counts.

    Args:
        model: A scenario, a recording, or a model function that returns its simulation without
            running it.
        until: Virtual time at which each run ends. Defaults to the scenario's horizon.
        at_most: Upper limits in addition to the model's objectives, as for `gate`. A limit or an
            objective without a stream's name applies to every stream that has none of its own.
            One on latency also applies to the journeys of each client that only publishes.
        at_least: Lower limits. Those on volume, such as `throughput`, are not split by stream.
        schedules: The number of random schedules to try, such as 200. Agents get up to a few
            hundred faults per run, including splits of the network and delayed or duplicated
            messages. Services get a few. The last quarter of a run has none, or the last 40 % if
            there are limits.
        clock_jumps: Whether the default faults with `schedules` include jumps of each `NodeClock`,
            forward and backward by up to the length of the run.
        targets: Names of the components, agents or links to strike, for example to spare the
            agents that act as clients. Defaults to all components and agents.
        faults: The faults to try. Defaults to `Crash`, `Pause`, ``SlowDown(factor=10)``,
            `Partition`, ``LoadStep(factor=3)`` and `CacheFlush`. A fault's own `service`, `start`
            or `duration` is kept, so ``Pause(service="db")`` tries only that target.
        durations: The durations to try. Defaults to 0.1, 0.2, 0.5, 1, 2, 5 s and so on, up to a
            quarter of the run.
        pairs: Whether to also crash every two components whose crashes were tolerated alone. If
            you pass `faults`, each of them is paired instead.
        seeds: Number of seeds, or the seeds themselves. Defaults to 3. Each single fault is tried
            with all. Schedules take them in turn, but by default each has a seed of its own.
        each: Whether limits without a stream's name apply to each client end to end, as in `gate`.
        variant: Name of the scenario variant to run.
        overrides: Scenario values or function arguments to change in every run.
        inject: Faults that every run has, such as a replica that is down for good.
        **options: Passed to `sweep`, for example `workers`, `executor`, `out` or `progress`.
            `out` only keeps runs for resuming, and none of a schedule. The total that a `progress`
            callback receives is an upper bound, which falls as the search goes on.

    Returns:
        A `FaultSweep` with one row per target and fault, or `FaultSchedules` with one row per
        broken rule. If you press Ctrl-C, it has what was found until then.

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
        counts as a missed limit. Closed-loop users send nothing while they wait, so they miss a
        limit on p99 if over 1% of their time is spent beyond it, or if they are held up for long.
        A fault is ``undecided`` if its work in flight could not be followed, and a limit lies
        within the bounds at the longest duration.

        Policies such as retries, timeouts and circuit breakers run inside their caller, and are
        crashed only if you name them. Links between agents must be named too, unless you
        pass `schedules`.
    """
    given = None if faults is None else listed_faults("faults", faults, "[Crash(), Pause()]")
    added = listed_faults("inject", inject, "[Crash(service='db', start=10)]")
    names = None if targets is None else _checked_targets(targets)
    if schedules is not None and pairs:
        raise ValueError("Schedules combine faults anyway. Omit pairs=True or schedules=.")
    options |= {"journeys": True} if each else {}
    experiment = Experiment(model, overrides=overrides, until=until, inject=added, **options)
    experiment.expects_failures, experiment.with_ranges = True, False
    experiment.saves_results = False  # `lab.load` would judge the runs as those of a plain sweep
    experiment.set_limits(at_most, at_least)

    source = _without_own_faults(experiment.source)
    sim, timing = _built(source, variant, experiment.warm_up)
    ladder = timing.durations(None if durations is None else listed("durations", durations))
    setting = {} if variant is None else {VARIANT: variant}
    longer = source.changed((), timing.doubled, None, None)
    warm_up = timing.since if experiment.warm_up else None
    models = Models(source.model(setting), longer.model(setting), warm_up)
    first = experiment.add_model(setting, models.usual)
    wanted = checked_seeds(_SEEDS if seeds is None else seeds, None)
    require_few_enough(1, wanted if isinstance(wanted, int) else len(wanted))
    chosen = next_seeds(first, wanted) if isinstance(wanted, int) else wanted

    shared: dict[str, object] = {} if source.faults.keeps_own else {"faults": False}
    shared["seeds"] = wanted
    if variant:
        shared["variant"] = variant
    if overrides:
        shared["overrides"] = argument_for_overrides(overrides)
    if warm_up is not None:
        shared["warm_up"] = warm_up
    if experiment.measure:
        shared["measure"] = Name("measure")
    call = GateCall(argument_for_model(model), added, shared, timing)
    changes = () if source.function else changes_in(overrides)
    session = SweepSession(
        experiment, models, first, call, chosen, (at_most, at_least), each, changes
    )

    singles = STANDARD if given is None else given
    if schedules is None:
        cells = cells_of(sim, singles, names, timing, ladder)
        require_fit(cells, timing)
        return _bisected(session, cells, pairs=pairs, pairs_any_fault=given is not None)
    count = whole("schedules", schedules)
    require_few_enough(1, count)
    jumps = clock_jumps_for(timing) if clock_jumps and given is None else []
    allowed = None if durations is None else ladder
    search = ScheduleSearch(
        Dice(menu_of(sim, given, names, jumps), timing, timing.last_quarter, allowed),
        next_seeds(first, count) if seeds is None else list(islice(cycle(chosen), count)),
        list(fitted(cells_of(sim, [*singles, *jumps], names, timing, ladder), timing)),
        chosen,
    )
    own = {
        "schedules": count,
        "targets": names,
        "durations": allowed,
        "seeds": None if seeds is None else wanted,
        "at_most": at_most or None,
        "at_least": at_least or None,
        "each": each or None,
    }
    return _scheduled(session, search, clocks_in(sim) if jumps else None, own)


def _bisected(
    session: SweepSession, cells: list[FaultCell], *, pairs: bool, pairs_any_fault: bool
) -> FaultSweep:
    """Search each cell, and then each pair of tolerated ones."""
    seeds = session.seeds
    pairable = [one for one in cells if pairs and (pairs_any_fault or isinstance(one.fault, Crash))]
    for_pairs = most_runs(pairs_of(pairable), seeds)
    findings: list[CellFinding] = []
    with session.running(most_runs(cells, seeds) + for_pairs):
        _announce(session, cells)
        runner = session.calibrated_runner(reports_lost_work=True)
        findings += runner.findings(cells, seeds, for_pairs)
        spare = {id(one.cell) for one in findings if one.verdict == TOLERATED}
        if twos := pairs_of([one for one in pairable if id(one) in spare]):
            cells = [*cells, *twos]
            _announce(session, twos)
            findings += runner.findings(twos, seeds)

    defects = [(one.probe, one.trial.digest) for one in findings if one.verdict == DEFECT]
    session.pin_hash_seed(defects)
    by_cell = {id(finding.cell): finding for finding in findings}
    return FaultSweep(
        session.experiment.name,
        sorted((by_cell[id(cell)] for cell in cells if id(cell) in by_cell), key=_gravity),
        session.models,
        session.call,
        seeds=seeds,
        runs=session.experiment.finished_runs,
        interrupted=session.experiment.results.interrupted,
        _undecided=[cell for cell in cells if id(cell) not in by_cell],
        _context=session.context(seeds),
        _cautions=session.cautions,
    )


def _scheduled(
    session: SweepSession,
    search: ScheduleSearch,
    clocks: Collection[str] | None,
    arguments: Mapping[str, object],
) -> FaultSchedules:
    """Make a search, given the `clocks` of the built model if they are to jump."""
    with session.running(search.most_runs):
        search.run(session.calibrated_runner(reports_lost_work=False), session.own_limits)
    hits = [hit for hit in search.best.values() if hit.text and hit.digest is not None]
    session.pin_hash_seed([(hit.probe, hit.digest) for hit in hits])
    rows = rows_of(search, session.call, session.limit_text)
    without_jumps = None
    if search.has_clock_jumps:
        without_jumps = session.call.sweeping({**arguments, "clock_jumps": False})
    return FaultSchedules(
        session.experiment.name,
        rows,
        session.models,
        session.call,
        runs=session.experiment.finished_runs,
        interrupted=session.experiment.results.interrupted,
        _coverage=search.coverage,
        _context=session.context([*session.seeds, *search.seeds[: search.coverage.schedules]]),
        _cautions=[*session.cautions, *cautions_on(search, rows, clocks)],
        _without_jumps=without_jumps,
    )


def _checked_targets(targets: Iterable[str]) -> list[str]:
    names = [targets] if isinstance(targets, str) else listed("targets", targets)
    for name in names:
        if not isinstance(name, str):
            raise TypeError(f"{name!r} is not a name. Pass names, as in targets=['n0', 'n1'].")
    return names


def _without_own_faults(source: Source) -> Source:
    """Return a model that keeps its events. One with a parameter `faults` has its own switch."""
    source = source.changed((), None, None, None if source.function else "events")
    return source if has_parameter_for_faults(source) else with_faults(source, (), faults=False)


def _built(source: Source, variant: str | None, warm_up: Any) -> tuple[Simulation, MeasuredTime]:
    """Return the simulation, whose components are the targets, and the measured part of a run."""
    with ignoring_warnings():  # the runs repeat them
        sim = source.simulation(variant)
        sim.end_of_run_checks.abandon()
        scenario = source.declared_for({} if variant is None else {VARIANT: variant})
    until = cast("FunctionSource", source).until if scenario is None else scenario.horizon
    since = max(float(sim.now), seconds(warm_up, "warm_up") if warm_up else -math.inf)
    if until is None or not since < until < math.inf:
        raise ValueError(f"A fault sweep needs an end time after {since:g} s, as in until='2m'.")
    if sim.keep != "events":
        raise ValueError(f"A fault sweep needs events. Remove keep='aggregates' in {source.name}.")
    return sim, MeasuredTime(since, until)


def _announce(session: SweepSession, cells: Sequence[FaultCell]) -> None:
    """State the size of a long search. A broken cell takes about two bisections."""
    seeds = len(session.seeds)
    most = seeds * sum(1 + 2 * math.ceil(math.log2(len(one.durations))) for one in cells)
    if session.has_bar and most > _LONG_SEARCH:
        message = (
            f"{session.experiment.name}: trying {count_text(len(cells), 'fault')} with "
            f"{count_text(seeds, 'seed')} takes {len(cells) * seeds:,} runs if all are tolerated, "
            f"and up to about {most:,} if none is."
        )
        print(printable(message), file=sys.stderr)  # noqa: T201


def _gravity(finding: CellFinding) -> tuple[int, float]:
    return -VERDICTS.index(finding.verdict), finding.duration or 0
