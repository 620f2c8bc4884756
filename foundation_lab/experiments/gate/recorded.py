"""Lets a gate judge a recording that has no model to rerun, such as an application's or a log."""

from __future__ import annotations

from copy import copy
from os import PathLike
from typing import TYPE_CHECKING, TypeGuard, cast

from foundation_lab.errors import InvalidRecording
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.models.source import Runnable, resolved
from foundation_lab.experiments.harness.settings import SEEDS
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.frames.dataframes import is_frame
from foundation_lab.recording.inputs.opening import imported_work, opened
from foundation_lab.recording.objectives.judged import note_judged
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import model_of
from foundation_lab.scenario.inline import is_inline
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.experiments.harness.models.source import Source


def model_or_recording(given: Runnable) -> Runnable:
    """Like `resolved`, but also read a log, and take the recording of a simulation that has run."""
    if is_frame(given):
        return imported_work(given)
    is_path = isinstance(given, str | PathLike) and not is_inline(given)
    given = _at_path(cast("str | Path", given)) if is_path else resolved(given)
    if isinstance(given, Recording) and given.facts.whole_run and given.facts.is_simulated:
        raise InvalidRecording(
            "A gate needs the whole run. To judge a period, use "
            "lab.gate(run.with_objectives(at_most=..., start=..., until=...))."
        )
    if (
        isinstance(given, Simulation)
        and (given.times_advanced or given.now)
        and given.keep == "events"
    ):
        return given.recording
    return given


def _at_path(path: str | Path) -> Runnable:
    """Return the model that a path refers to, and open anything else as the analyses do."""
    from foundation_lab.scenario import shipped  # noqa: PLC0415  (slow to load)

    if not shipped.is_log(path):
        found = resolved(path)
        if found is not path or expanded(path).exists() or shipped.is_scenario_file(path):
            return found
    try:
        return opened(path)
    except InvalidRecording:
        if shipped.mentions_sections(expanded(path)):
            return path  # the scenario's reader shows where its syntax is broken
        raise


def is_single_run(given: Runnable, seeds: object) -> TypeGuard[Recording]:
    """Return whether this is a recording without a model, and no other seeds are asked for."""
    if not isinstance(given, Recording) or not (isinstance(seeds, int) and seeds in {1, SEEDS}):
        return False
    return given.facts.scenario is None and given.facts.function is None and model_of(given) is None


def as_only_run(run: Recording, *, each: bool) -> Source:
    """Return a model whose run is the recording, so that it is measured like any other run."""
    if each and (run.facts.is_of_application or run.facts.files):
        raise ValueError(
            "each=True follows the journeys of a simulation, which this recording does not have. "
            "Name each stream instead, as in at_most={'checkout.p99': '200ms'}."
        )
    note_judged(run)
    return FunctionSource(_Recorded(run), seed=run.facts.seed)


class _Recorded:
    """A model function that returns a finished run. Unlike a closure, it can be pickled."""

    def __init__(self, run: Recording) -> None:
        self._run = run
        is_unnamed = run.facts.is_of_application and run.facts.name == "model"
        self.__name__ = self.__qualname__ = "application" if is_unnamed else run.facts.name

    def __call__(self, seed: int) -> Recording:  # noqa: ARG002  (it only labels the run)
        return copy(self._run)  # the caller marks the result as the run of a function
