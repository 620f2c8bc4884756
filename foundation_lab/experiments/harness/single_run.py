"""Makes one run of an experiment, and returns its outcome even if the model raises an exception."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Protocol
from zlib import crc32

from foundation_lab.analytics.run_metrics.consumers import consumer_name
from foundation_lab.analytics.run_metrics.journeys import Wanted
from foundation_lab.analytics.run_metrics.measuring import NoJourneys, outcome_of
from foundation_lab.analytics.run_metrics.outcome import (
    LATENCY,
    Outcome,
)
from foundation_lab.analytics.streams.account import idle
from foundation_lab.errors import SimulationFailed
from foundation_lab.experiments.harness.chance import sources_of_chance
from foundation_lab.experiments.harness.failures import UnusableModel, WithDefects, line_of
from foundation_lab.experiments.harness.warm_up import with_warm_up
from foundation_lab.faults.outside import FaultChanges, FaultRefused
from foundation_lab.output.reservation import whole_or_interrupted
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import (
    KINDS,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.masking import message_of
from foundation_lab.units.model_time import in_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.experiments.harness.forecasts.basis import Basis
    from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout


class BoundModel(Protocol):
    """A scenario or a function with the values of one setting.

    Attributes:
        first_seed: The seed of the first run, if only a number of seeds is given.
        layout: Its services.
        basis: The source data and assumptions, if it was learned from traces.
    """

    first_seed: int
    layout: ScenarioLayout
    basis: Basis | None

    @property
    def volume(self) -> float:
        """The estimated number of requests in a run; infinite if it is unknown."""

    @property
    def takes_seed(self) -> bool:
        """Whether the model is told its seed."""

    @property
    def values(self) -> object:
        """All that decides a run, beside the seed and the user's code."""

    @property
    def faults(self) -> FaultChanges:
        """The changes to its faults."""

    def run(self, seed: int, *, events: bool = False) -> Any:
        """Return the result of a run; with `events`, a scenario keeps them in any case."""


def run_once(
    model: BoundModel,
    measure: Callable[[Any], Any] | None,
    seed: int,
    warm_up: float | str | timedelta | None = None,
    journeys: Wanted = None,
    *,
    metrics: Sequence[str] = (),
    keep: Callable[[int, Any], object] = lambda _seed, _result: None,
    run: Callable[[Any, int], Any] = lambda model, seed: model.run(seed),
) -> Outcome:
    """Run a model and return its outcome, also if it raises an exception.

    `keep` is called with the seed and the model's result, before `measure` can change that. `run`
    makes the run, given the model and the seed.

    Raises:
        KeyboardInterrupt: Ctrl-C was pressed, even if the model continued with a partial run.
    """
    try:
        with whole_or_interrupted():
            with sources_of_chance() as sources:
                result = run(model, seed)
            keep(seed, result)
            is_run = isinstance(result, Recording | Aggregates)
            time_unit = result.facts.time_unit if is_run else getattr(model, "time_unit", None)
            if warm_up is not None:
                result = with_warm_up(result, in_seconds(warm_up, "warm_up", time_unit))
            if isinstance(result, WithDefects):
                outcome = outcome_of(result.result, measure, journeys, metrics)
                _, outcome.defects, outcome.cautions, outcome.rules = result
            else:
                outcome = outcome_of(result, measure, journeys, metrics)
            outcome.chance = crc32(repr(sources).encode()) if sources else None
            outcome.time_unit = time_unit
    except SimulationFailed as error:
        outcome = Outcome(str(error), line=line_of(error))
    except (UnusableModel, NoJourneys, FaultRefused) as error:
        outcome = Outcome(str(error), is_refusal=True)
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # noqa: BLE001  (isolates other runs, also from a cancellation)
        outcome = failure(error)
        outcome.line = line_of(error)
    return outcome


def failure(error: BaseException) -> Outcome:
    """Return the outcome of a run that raised an exception."""
    text = f"{type(error).__name__}: {message_of(error)}".removesuffix(": ")
    return Outcome(text.encode(errors="replace").decode())  # tables refuse lone surrogates


def without_requests(clients: Sequence[str], consumers: Iterable[str] = ()) -> Outcome:
    """Return an outcome with the names of all metrics of a scenario with these parts."""
    outcome = outcome_of(Simulation(0, keep="aggregates").aggregates)
    names = [*clients, *(consumer_name(each, clients) for each in consumers), *KINDS]
    outcome.clients = tuple(idle(name, seconds=1) for name in names)
    outcome.samples |= {f"{name}.{LATENCY}": outcome.samples[LATENCY] for name in names}
    outcome.figures["met"] = None
    return outcome


def has_digest(recording: Recording, digest: str) -> bool:
    """Return whether a digest is that of a recording or of its aggregates."""
    return recording.digest == digest or Aggregates.of(recording).digest == digest
