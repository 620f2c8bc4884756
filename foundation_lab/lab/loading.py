"""`lab.load`, which opens a saved run or sweep."""

# ruff: noqa: PLC0415  (a recording alone needs none of the slow modules of experiments)
from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import warn
from foundation_lab.output.ownership import is_experiment
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.inputs.opening import load_first

if TYPE_CHECKING:
    from foundation_lab.experiments.harness.models.source import ModelFunction


@explains_keywords
def load(folder: str | Path, model: ModelFunction | None = None) -> Any:
    """Load a saved run as a `Recording`, or a saved sweep as `Results`.

    No code is saved with a run, so you must pass `model` if you want to rerun a model function.

    Args:
        folder: Directory written by `save`, by `sweep` or `record` with `out`, or by a command.
        model: The model function that produced it, or a reference such as ``"model.py:shop"``. The
            recording can then stand in for the function, with its recorded arguments, seed and end
            time. The model is rerun once, and a warning is issued if its events differ.

    Raises:
        InvalidRecording: If the directory cannot be read, or `model` needs an argument that was not
            saved, such as a secret. Supply such arguments with `functools.partial`.
        InvalidFile: If the sweep, or the file that contains `model`, cannot be read.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab import Simulation, lab
        >>> def shop(seed=1, tills=2):
        ...     return Simulation(seed)
        >>> with TemporaryDirectory() as folder:
        ...     saved = lab.run(shop, until=5).save(f"{folder}/monday")
        ...     run = lab.load(saved, model=shop)
        ...     run.parameters, lab.run(run, overrides={"tills": 3}).parameters
        ({'tills': 2}, {'tills': 3})
    """
    if is_experiment(expanded(folder)):
        from foundation_lab.experiments.sweep.results import Results

        return Results.load(folder, model)
    recording = load_first(folder)
    if model is None:
        return recording
    from foundation_lab.experiments.harness.models.source import model_to_repeat, with_function

    recording = with_function(recording, model)
    if edits := model_to_repeat(recording).edits():
        warn(
            f"{', '.join(edits)} produces different events from those in {folder}, so it does not "
            "match the model that was recorded. Use lab.reproduce to see the first difference."
        )
    return recording
