"""Open the folder of a run or of a sweep."""

# ruff: noqa: PLC0415  (a recording alone needs none of the slow modules of experiments)
from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import warn
from foundation_lab.output.ownership import is_experiment
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from foundation_lab.experiments.models.source import ModelFunction


@explains_keywords
def load(folder: str | Path, model: ModelFunction | None = None) -> Any:
    """Return the `Recording` of a saved run, or the `Results` of a saved sweep.

    A folder contains no code, so a run of a model function can be repeated only with `model`.

    Args:
        folder: The folder that `save`, the argument `out` of a sweep, or a command wrote.
        model: The function that made it, or its place, such as ``"model.py:shop"``. A recording
            can then be used in place of that function, with the recorded arguments, seed and end.
            The run is repeated once, and a warning says if the function gives other events.

    Raises:
        InvalidRecording: The folder is not readable, or `model` needs an argument that was not
            stored, such as a secret; supply it with `functools.partial`.
        InvalidFile: The sweep or the file of `model` is not readable.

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
        from foundation_lab.experiments.results import Results

        return Results.load(folder, model)
    recording = Recording.load(folder)
    if model is None:
        return recording
    from foundation_lab.experiments.models.source import repeatable, with_function

    recording = with_function(recording, model)
    if edits := repeatable(recording).edits():
        warn(
            f"{', '.join(edits)} gives other events than those in {folder}, so it is not the model "
            "of that run; lab.reproduce shows the first difference"
        )
    return recording
