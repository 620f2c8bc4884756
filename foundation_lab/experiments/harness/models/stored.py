"""Connects a stored run with the model function that the user supplies for it.

A stored run holds its arguments, but no code. To check that the function is still the same model,
the run is repeated and the events are compared.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from dataclasses import replace
from functools import partial
from typing import Any, cast

from foundation_lab.errors import InvalidRecording, warn
from foundation_lab.experiments.harness.arguments import literal
from foundation_lab.experiments.harness.models import parameters
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.models.redefinitions import definitions_of
from foundation_lab.experiments.harness.settings import Setting, printable
from foundation_lab.faults.outside import FaultChanges
from foundation_lab.recording.difference import EARLIER_PAUSES, has_earlier_pauses, is_repeat
from foundation_lab.recording.manifest.schema import Facts, FunctionCall
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import made_by, model_of
from foundation_lab.simulation.checks.finished_runs import free_finished_runs
from foundation_lab.units.model_time import from_seconds


def joined(recording: Recording, function: Callable[..., Any], supplied: Setting) -> Recording:
    """Return a copy of a recording that can be replayed with a function. This costs one run.

    If the function gives other events, it counts as edited. `supplied` may have values for the
    arguments that the recording could not store.
    """
    source = source_of_run(recording.facts, function, supplied)
    again = source.repeat(is_muted=True)
    model = cast("FunctionSource", model_of(again))
    facts = recording.facts
    if facts.warm_up is not None and facts.warm_up != again.facts.warm_up:  # `lab.run` has set it
        model = replace(model, warm_up=from_seconds(facts.warm_up, facts.time_unit))
    is_same = is_repeat(recording, again)
    if not is_same and has_earlier_pauses(recording):
        warn(f"A rerun has other events, because {EARLIER_PAUSES}. Run the model again.")
    elif not is_same:
        stored = _call_of(recording.facts).values
        suspects = [source.name, *(name for name in source.arguments if name not in stored)]
        model = replace(model, earlier_edits=(" or its argument ".join(suspects),))
    del again
    free_finished_runs()
    return made_by(model, copy(recording))


def source_of_run(facts: Facts, function: Callable[..., Any], supplied: Setting) -> FunctionSource:
    """Return a function with the arguments, the seed and the end of a recorded run."""
    source = source_of_call(_call_of(facts), function, supplied)
    source = replace(source, faults=FaultChanges.restored(facts._fault_changes))
    is_cut_short = facts.status != "complete" and source.until is not None
    end = from_seconds(facts.until, facts.time_unit)
    return replace(source, cut_short_at=end) if is_cut_short else source


def source_of_call(
    call: FunctionCall, function: Callable[..., Any], supplied: Setting
) -> FunctionSource:
    """Return a function with the arguments of a stored call, also if its defaults have changed.

    Raises:
        InvalidRecording: An argument was neither stored nor supplied.
        TypeError: The function does not accept the arguments.
    """
    stored, defaults = call.values, parameters.defaults_of(function)
    bound = function.keywords if isinstance(function, partial) else {}
    needed = [name for name in call.arguments if name not in {*stored, *call.defaults, *bound}]
    if missing := [name for name in needed if name not in supplied]:
        raise InvalidRecording(printable(_lacks_arguments(call, missing)))

    def is_default(name: str) -> bool:
        return name in defaults and literal(name, defaults[name]) == literal(name, stored[name])

    arguments = {
        name: value
        for name, value in stored.items()
        if not (name in call.defaults and is_default(name))
    }
    arguments |= {name: supplied[name] for name in needed}
    named = definitions_of(function, *arguments.values())
    source = FunctionSource(
        function, arguments, call.seed, call.until, named=named, time_unit=call.time_unit
    ).checked()
    if call.default_seed not in {None, source.effective_seed}:
        return replace(source, seed=call.default_seed)
    return source


def lacks_function(facts: Facts, call: FunctionCall) -> InvalidRecording:
    """Return the error for a stored run that is to be repeated without its function."""
    name = call.identifier
    message = (
        f"Recording {facts.name!r} was made by the function {call.name}, but recordings do not "
        f"store code. Load it with lab.load(folder, model={name}), or pass model={name} to "
        f"lab.run, lab.reproduce or lab.impact. On the command line, add --model FILE.py:{name}"
    )
    return InvalidRecording(printable(message))


def _call_of(facts: Facts) -> FunctionCall:
    if facts.function is not None:
        return facts.function
    if facts.files or facts.scenario is not None:
        origin = "was imported from files" if facts.files else "was created from a scenario"
        raise InvalidRecording(
            f"Recording {facts.name!r} {origin}, so it has no model function. Omit the model "
            "argument."
        )
    until = from_seconds(facts.until, facts.time_unit)  # it was run by hand
    return FunctionCall(facts.name, seed=facts.seed, until=until, time_unit=facts.time_unit)


def _lacks_arguments(call: FunctionCall, names: list[str]) -> str:
    shown = ", ".join(f"{name}={call.arguments[name]}" for name in names)
    keywords = ", ".join(f"{name}=..." for name in names)
    return (
        f"The run used {shown}, but secrets, objects and large values are not stored. Pass the "
        f"missing values, as in model=functools.partial({call.identifier}, {keywords}), or with "
        f"--set {names[0]}=VALUE on the command line."
    )
