"""Reruns the model of a recording with other seeds, for `lab.anomalies(run, seeds=6)`."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from foundation_lab.errors import InvalidRecording, ignoring_warnings
from foundation_lab.experiments.harness.models.carried_state import require_same_start
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.models.source import source_of
from foundation_lab.experiments.harness.rerun_progress import RerunProgress
from foundation_lab.experiments.harness.warm_up import with_warm_up
from foundation_lab.recording.source_model import model_of
from foundation_lab.simulation.checks.finished_runs import free_finished_runs

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.recording.recording import Recording


def with_other_seeds(run: Recording, count: int) -> Iterator[Recording]:
    """Yield reruns with the `count` seeds after the run's own. They send no notifications.

    Raises:
        InvalidRecording: The model is unknown, or has been edited since the run.
    """
    first, rerun = _seed_and_model(run)
    warm_up = run.facts.warm_up
    with RerunProgress(run, count) as bar:
        for seed in range(first + 1, first + 1 + count):
            try:
                with ignoring_warnings():  # the first run has given the model's warnings
                    other = rerun(seed, progress=bar.of_next_rerun())
            except Exception as error:  # the user's model may raise anything
                error.add_note(f"This happened in the rerun with seed {seed}.")
                raise
            yield with_warm_up(other, warm_up) if warm_up and not other.facts.warm_up else other
            del other  # or it would stay in memory during the next rerun
            free_finished_runs()


def _seed_and_model(run: Recording) -> tuple[int, Callable[..., Recording]]:
    function = model_of(run)
    if not isinstance(function, FunctionSource):
        with ignoring_warnings():
            scenario = source_of(run).model({}, needs_events=True)
        return scenario.first_seed, partial(cast("Any", scenario).run, events=True)
    if edits := function.edits():
        raise InvalidRecording(
            f"The model has changed since this run was made ({', '.join(edits)}), so other seeds "
            "would not be comparable. Run the model again, and analyse the new run."
        )
    function.warn_if_redefined()
    require_same_start(run)
    seed = function.effective_seed
    return seed, lambda other, **shown: replace(function, seed=other).repeat(is_muted=True, **shown)
