"""The model behind a recording, for code that wants a run repeated but cannot simulate.

The link exists only in the process that made the run. It is neither saved nor pickled, so reading a
recording never runs code.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Protocol, runtime_checkable
from weakref import WeakKeyDictionary

from foundation_lab.recording.excerpt import whole_run
from foundation_lab.units.model_time import from_seconds

if TYPE_CHECKING:
    from collections.abc import Callable

    import polars as pl

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.recording import Recording


class Repeatable(Protocol):
    """A scenario or a function, with the seed, the values and the end of one run."""

    @property
    def obstacle(self) -> str | None:
        """Why `repeat` cannot take `prepare`, as a clause; ``None`` if it can."""

    def edits(self) -> tuple[str, ...]:
        """Return the names of the model's variables and functions that changed since the run."""

    def repeat(
        self,
        prepare: Callable[[Any], object] | None = None,
        *,
        progress: bool | Callable[[float], object] = False,
    ) -> Recording:
        """Make the run again. If it had failed or was interrupted, go at least as far.

        The repeat sends no notifications, and does not warn of its defects or of `edits`.

        Args:
            prepare: Called with the new simulation, after it is built and before it runs.
            progress: Whether to show a bar, or a function that is called with the virtual time.

        Raises:
            ValueError: `prepare` is given despite an `obstacle`.
            SimulationFailed: The model fails, although the first run was complete.
        """


@runtime_checkable
class Redeclaring(Protocol):
    """A model that applies the conditions of `Recording.with_failures` to its reruns."""

    @property
    def failures(self) -> tuple[pl.Expr, ...]:
        """The conditions, in the order of their declaration."""

    def with_failures(self, condition: pl.Expr) -> Repeatable:
        """Return the model with a further condition."""


_MODELS: Final[WeakKeyDictionary[Events, Repeatable]] = WeakKeyDictionary()


def model_of(recording: Events) -> Repeatable | None:
    """Return the model that made a recording in this process, if it can be run again."""
    return _MODELS.get(recording)


def made_by(model: Repeatable, recording: AnyRun) -> AnyRun:
    """Note the model of a recording, and return the recording."""
    _MODELS[recording] = model
    return recording


def obstacle_to_other_seeds(recording: Events) -> str | None:
    """Return why a run cannot be rerun with other seeds and what to do, or ``None`` if it can.

    The text continues a sentence that begins with "the recording".
    """
    facts = recording.facts
    if not facts.is_simulated:
        return "comes from a real system. Omit seeds="
    if whole_run(recording) is not recording:
        return "is only part of a run. Pass the whole run, with start= and end="
    if model_of(recording) is None and facts.function is not None:
        return "was stored without its model function. Open it with lab.load(path, model)"
    if model_of(recording) is None and facts.scenario is None:
        return (
            "has no model function. Pass the function that builds the simulation to lab.run, as "
            f"in lab.run(model, until={from_seconds(facts.until, facts.time_unit):g})"
        )
    if facts.status != "complete":
        return "did not run to completion. Omit seeds=, or run the model again"
    return obstacle_to_redeclaring(recording)


def obstacle_to_redeclaring(recording: Events) -> str | None:
    """Return why a rerun would lack the declared failures, in the form of the function above."""
    declared, model = recording.facts.failures, model_of(recording)
    if declared is None or not declared.is_applied:
        return None
    if not isinstance(model, Redeclaring):
        return (
            "has declared failures, which a rerun of its scenario would lose. Rerun the original, "
            "and call with_failures() on the result"
        )
    if not model.failures:
        return (
            "was stored with its declared failures, but not with their condition. Call "
            "with_failures() on it again"
        )
    return None
