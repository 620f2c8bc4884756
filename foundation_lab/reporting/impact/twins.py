"""The twin of a run: the same model, values and seed, without one fault."""

from __future__ import annotations

import warnings
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab.errors import InvalidRecording
from foundation_lab.summary.spans import fault_spans

if TYPE_CHECKING:
    from foundation_lab.recording.origin import Repeatable
    from foundation_lab.recording.recording import Recording


class Twin(NamedTuple):
    """A run without a fault, and the plans of that fault on all its targets."""

    recording: Recording
    left_out: tuple[str, ...]


def model_for_twins(recording: Recording) -> Repeatable:
    """Return the model of a run.

    Raises:
        InvalidRecording: The run cannot be repeated without a fault; the message has a remedy.
    """
    # Reports know nothing of simulations. But the report of a stored scenario must equal that of
    # its run, so this one function of a higher layer is looked up when it is needed.
    models = import_module("foundation_lab.experiments.models.source")
    model: Repeatable = models.repeatable(recording)
    if model.obstacle is not None:
        raise InvalidRecording(
            f"recording {recording.facts.name!r} cannot be repeated without a fault, because "
            f"{model.obstacle}; return the simulation before it runs, and give "
            "lab.run(your_function, until=...)"
        )
    return model


def twin_without(model: Repeatable, plan: str) -> Twin:
    """Run a model without a fault.

    Raises:
        InvalidRecording: The fault began while the model was being built.
        SimulationFailed: The model fails without the fault.
    """
    ledgers = []

    def leave_out(sim: Any) -> None:
        sim.faults.leave_out(plan)
        ledgers.append(sim.faults)

    with warnings.catch_warnings():  # the user has had the warnings of the model already
        warnings.simplefilter("ignore")
        recording = model.repeat(leave_out)
    if plan in fault_spans(recording)["plan"]:
        raise InvalidRecording(
            f"the fault {plan} cannot be left out, because it began before the simulation ran; "
            "begin it in a process"
        )
    return Twin(recording, ledgers[0].left_out)
