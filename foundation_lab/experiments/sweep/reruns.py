"""Applies a function to the events of each run of a sweep, and collects its results.

A run is read from the sweep's `kept_runs`, or else reproduced from its seed and then kept. Only the
function's result is sent back, so each worker has one recording in memory at a time.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import numpy as np
import polars as pl

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab.analytics.inputs.repeats import Found, Repeats
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.run_metrics.own_values import lists_in
from foundation_lab.analytics.toolkit.windows import TooManyWindows
from foundation_lab.errors import EventsNotKept, InvalidRecording, ignoring_warnings
from foundation_lab.experiments.harness.executors.kept_runs import Kept, Shelf, shelves_of
from foundation_lab.experiments.harness.executors.pool import Job, Task, TaskPool
from foundation_lab.experiments.harness.failures import WithDefects
from foundation_lab.experiments.harness.models.function import FunctionModel
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    Fingerprint,
    fingerprint,
    package_of,
)
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.experiments.harness.single_run import BoundModel, failure, has_digest
from foundation_lab.experiments.harness.warm_up import with_warm_up
from foundation_lab.experiments.sweep.cautions.failed_runs import bad_news
from foundation_lab.experiments.sweep.saved import SavedModel
from foundation_lab.output.progress import Progress
from foundation_lab.output.reservation import whole_or_interrupted
from foundation_lab.prose import Note, printable_note
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.aggregates.intervals import LEAST_RUNS
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import made_by
from foundation_lab.simulation.parallel_runs.turns import turn
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.experiments.sweep.results import Results

Run: TypeAlias = Recording | pl.DataFrame
"""A recording, or a column for each list of numbers that a model function returned."""


def repeat(
    results: Results, examine: Callable[[Run], Found], *, skips_warm_up: bool = True
) -> Repeats[Found]:
    """Return what a function finds in each complete run of a sweep.

    A run in which the function raises an error is left out, with a caution. If that happens in all
    runs, the error is raised, since the arguments are then the likely cause.

    Raises:
        ValueError: No run of the sweep is complete.
        EventsNotKept: The model is a function that returns neither events nor lists, or a run was
            not kept and may not be repeated unasked.
        InvalidRecording: A run was not kept, and its model has changed or was not saved.
    """
    with heeding_interrupts():
        answers = dict(_answers(results, examine, skips_warm_up=skips_warm_up))
    by_setting: list[dict[int, Found]] = [{} for _ in results.runs]
    refused = []
    for place, runs in enumerate(results.runs):
        for seed in runs.complete:
            answer = answers[place, seed]
            if answer.error is None and isinstance(answer, _Answer):
                by_setting[place][seed] = answer.found
            else:
                refused.append((_run_text(results, place, seed), answer))
    cautions = [*results._on_interruption, *filter(None, [results.shortfall.removesuffix(".")])]
    if not answers:
        raise ValueError(f"The sweep has no completed runs to analyse. {results.shortfall}".strip())
    if refused:
        run, first = refused[0]
        if not any(by_setting):
            error = getattr(first, "raised", None) or RuntimeError(first.error)
            error.add_note(f"Raised while analysing {run}. No other run could be analysed either.")
            raise error
        cautions.append(
            f"{len(refused):,} of {count_text(len(answers), 'run')} could not be analysed; the "
            f"first error was in {run}: {first.error}"
        )
    return Repeats(
        printable(results.name),
        by_setting,
        labels=list(map(printable, results.labels)) if len(by_setting) > 1 else [""],
        settings=pl.DataFrame(results._varied_columns(list(range(len(by_setting))))),
        cautions=(*map(printable, cautions), *_on_runs(results, list(map(len, by_setting)))),
    )


def kept_run(results: Results, place: int) -> Run:
    """Return the first complete run of one setting, in this process. It raises as `repeat` does."""
    runs = results.runs[place]
    seed, shelf = next(iter(runs.complete)), shelves_of(results.runs)[place]
    with ignoring_warnings():
        kept = _kept_or_made_again(_with_events(runs.model), shelf, seed, runs.outcomes[seed])
    return _as_run(kept, runs.warm_up)


# -- In the calling process ------------------------------------------------------------------------


def _on_runs(results: Results, seeds: list[int]) -> Iterator[str]:
    """Yield which runs are broken, and whether the seeds of each setting can show a spread."""
    yield from map(printable_note, bad_news(results._by_label))
    if any(0 < count < LEAST_RUNS for count in seeds):
        yield Note("one seed may not be representative", "pass `seeds=10`")
    elif all(runs.are_all_the_same for runs in results.runs):
        yield "all seeds produced the same run, so the extra seeds add no information"


def _answers(
    results: Results, examine: Callable[[Run], object], *, skips_warm_up: bool
) -> Iterator[tuple[tuple[int, int], Outcome]]:
    """Yield the place of each run's setting and its seed, with the answer of its repeat."""
    workers = results.workers.available()
    models = [_with_events(runs.model) for runs in results.runs]
    function = models[0].source.function if isinstance(models[0], FunctionModel) else None
    package = package_of(function)
    # Workers compare their copy of the user's code and variables with this process. The
    # fingerprint is that of a sweep without `measure`, so its workers are reused.
    is_sent = workers.count != 0 or workers.executor is not None
    code = fingerprint([function, None], package) if is_sent else Fingerprint()
    places: dict[Task, int] = {}
    shelves = shelves_of(results.runs)
    for place, (runs, model) in enumerate(zip(results.runs, models, strict=True)):
        expected = {seed: _identity(outcome) for seed, outcome in runs.complete.items()}
        state = code | fingerprint(model.values, package) if is_sent else code
        warm_up = runs.warm_up if skips_warm_up else None
        run = partial(_examined, model, shelves[place], expected, warm_up, examine)
        job = Job(run, state, model.volume)
        places |= {Task(job, seed): place for seed in expected}
    with (
        closing(TaskPool(workers.count, workers.executor, lambda: code, package)) as pool,
        Progress(results.name, "runs") if workers.has_bar else nullcontext() as bar,
    ):
        for done, (task, finished) in enumerate(pool.run(list(places)), start=1):
            answer, place = finished.outcome, places[task]
            if isinstance(answer, _Answer) and answer.is_refusal and answer.raised is not None:
                raise answer.raised
            yield (place, task.seed), answer
            if bar is not None:
                bar.update(done, len(places))


def _with_events(model: BoundModel) -> BoundModel:
    """Return a model whose runs keep their events, unless a function decides otherwise."""
    model = model.restored() if isinstance(model, SavedModel) else model
    return replace(model, keep="events") if isinstance(model, ScenarioModel) else model


def _identity(outcome: Outcome) -> Outcome:
    """Return the part of an outcome by which its run is recognised: its digest, or its means."""
    means = {name: outcome.figures.get(name) for name in outcome.samples}
    return Outcome(digest=outcome.digest) if outcome.digest else Outcome(figures=means)


def _run_text(results: Results, place: int, seed: int) -> str:
    setting = f" of {results.labels[place]}" if len(results.runs) > 1 else ""
    return printable(f"the run{setting} with seed {seed}")


# -- In the worker ---------------------------------------------------------------------------------


class _Answer(Outcome):
    """The outcome of a repeat: what was `found`, or the error that was `raised`.

    A refusal concerns the model or the arguments, and so all runs.
    """

    found: Any = None
    raised: Exception | None = None


_CHANGED: Final = (
    "Cannot reproduce the sweep's runs for this analysis: the model has changed since the sweep, "
    "or is not deterministic. Run the sweep again. To compare parameter values, pass them as "
    "arguments, as in lab.sweep(model, {'rate': [1, 2]})."
)


def _examined(  # noqa: PLR0917  (the pool passes the seed after the others)
    model: BoundModel,
    shelf: Shelf | None,
    expected: Mapping[int, Outcome],
    warm_up: float | None,
    examine: Callable[[Run], object],
    seed: int,
) -> _Answer:
    # The sweep has given the warnings of the model, and those of an analysis are in its caption.
    with ignoring_warnings():
        try:
            run = _as_run(_kept_or_made_again(model, shelf, seed, expected[seed]), warm_up)
        except (EventsNotKept, InvalidRecording) as error:
            return _Answer(str(error), is_refusal=True, raised=error)
        try:
            return _Answer(found=examine(run))
        except (ValueError, TypeError, LookupError) as error:
            # A traceback would keep the recording alive.
            raised = error.with_traceback(None)
            return _Answer(str(error), is_refusal=isinstance(error, TooManyWindows), raised=raised)


def _kept_or_made_again(
    model: BoundModel, shelf: Shelf | None, seed: int, expected: Outcome
) -> Kept:
    kept = None if shelf is None else shelf.get(seed)
    if kept is None:
        with _without_trace(model):
            kept = _made_again(model, seed, expected)
        if shelf is not None:
            shelf.put(seed, kept)
    elif isinstance(kept, Recording) and isinstance(model, FunctionModel) and kept.facts.function:
        # The advice of an analysis depends on whether a run has its function.
        made_by(replace(model.source, seed=seed), kept)
    return kept


@contextmanager
def _without_trace(model: BoundModel) -> Iterator[None]:
    """Let the block repeat a run, which the user has not asked for by calling an analysis."""
    if not isinstance(model, FunctionModel):
        yield
        return
    with turn():
        permission = model.source.permission_to_repeat()
        if permission.obstacle is not None:
            raise EventsNotKept(
                printable(
                    "This analysis needs the sweep's runs, which were not kept. They were not run "
                    f"again, because {permission.obstacle}. results.summary() needs no events."
                )
            )
        with permission.without_trace():
            yield


def _made_again(model: BoundModel, seed: int, expected: Outcome) -> Kept:
    try:
        with whole_or_interrupted():
            result = model.run(seed)
    except Exception as error:  # noqa: BLE001  (the same run was complete in the sweep)
        text = str(failure(error).error)
        text = model.source.redacted(text) if isinstance(model, FunctionModel) else text
        raise InvalidRecording(printable(f"{_CHANGED} The model now fails with {text}")) from None
    result = result.result if isinstance(result, WithDefects) else result
    if isinstance(result, Aggregates):
        raise EventsNotKept(
            "This analysis needs events, but the simulation keeps aggregates only. Create it with "
            "keep='events', or use results.summary()."
        )
    if isinstance(result, Recording):
        if expected.digest is None or not has_digest(result, expected.digest):
            raise InvalidRecording(_CHANGED)
        return result

    lists = {name: values.copy() for name, values in lists_in(result).items()}  # they are put back
    if not lists:
        raise EventsNotKept(
            "This analysis needs events, but the model returns only scalars. Return the simulation "
            "or lists of numbers, or use results.summary()."
        )
    for name, values in lists.items():
        known = values[~np.isnan(values)]
        if len(known) and expected.figures.get(name) != known.mean():
            raise InvalidRecording(_CHANGED)
    return lists


def _as_run(kept: Kept, warm_up: float | None) -> Run:
    if isinstance(kept, Recording):
        return kept if warm_up is None else with_warm_up(kept, warm_up)
    longest = max(map(len, kept.values()))
    columns = [pl.Series(name, values, nan_to_null=True) for name, values in kept.items()]
    return pl.DataFrame([own.extend_constant(None, longest - len(own)) for own in columns])
