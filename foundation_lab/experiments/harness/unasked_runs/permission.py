"""The rule for running a model when the user has not asked for it.

We continue or repeat a model function by ourselves only if it is *self-contained*: it uses nothing
but code that is known to be pure, and data that we can put back. Otherwise its user must mark it
`repeatable`. Side effects are never blocked, because compiled libraries would bypass any guard.

A repeat calls the function, so all that the function can reach counts. A continuation does not, so
only what its living simulation can reach counts, and the set-up may well have read a file.
"""

from __future__ import annotations

from contextlib import contextmanager, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from foundation_lab.experiments.harness.run_cache.fingerprint import package_of
from foundation_lab.experiments.harness.run_cache.parts import MARK
from foundation_lab.experiments.harness.unasked_runs.other_threads import reach_of_other_threads
from foundation_lab.experiments.harness.unasked_runs.quiet import Quiet
from foundation_lab.experiments.harness.unasked_runs.reach import Reach
from foundation_lab.experiments.harness.unasked_runs.snapshot import Snapshot
from foundation_lab.simulation.parallel_runs.turns import turn

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_Function = TypeVar("_Function", bound="Callable[..., Any]")

_REMEDY: Final = "if it may run past `until` and run again, mark it `@lab.repeatable`"


def repeatable(function: _Function) -> _Function:
    """Mark a model function that may run past its end time, and run again, without being asked.

    A run is continued to see how its unfinished work ends, and a report repeats it without its
    faults. Unless the model is marked, that happens only if it touches nothing but its own Python
    variables. Mark one that only reads files, or whose output you do not need.

    The files that a marked model writes then get the rows of these runs too, or are replaced by
    theirs. A simulation that it keeps in a variable is left at a later time. Its printed output is
    still discarded, and its plain variables are still put back.

    Args:
        function: The model function.

    Returns:
        The same function.

    Examples:
        >>> import os
        >>> from foundation_lab import Simulation, Workload, lab, timestamps
        >>> @lab.repeatable
        ... def nightly(seed=1):
        ...     def export():
        ...         yield 90 if os.path.exists(".") else 0
        ...     sim = Simulation(seed)
        ...     Workload(sim, "exports", timestamps([50]), export)
        ...     return sim
        >>> lab.percentiles(lab.run(nightly, until=100)).frame["p99"].item()
        90.0
    """
    if not callable(function):
        raise TypeError(
            f"Expected a model function, got {type(function).__name__}. Write @lab.repeatable "
            "above the function's definition."
        )
    setattr(getattr(function, "__func__", function), MARK, True)
    return function


class ModelInputs(NamedTuple):
    """A model function with all else that its runs get: arguments, faults and so on, by name."""

    name: str
    function: Any
    values: dict[str, Any]

    def reach(self) -> Reach:
        """Return all that a call of the function can reach."""
        return Reach(self.roots, package_of(self.function))

    @property
    def roots(self) -> dict[str, Any]:
        """The function and its values, by name."""
        return {**self.values, self.name: self.function}


class Permission(NamedTuple):
    """Whether a model may run unasked.

    Attributes:
        obstacle: If it may not, a clause with the cause and the remedy.
        snapshot: Its data as it is now, unless another thread needs that.
    """

    obstacle: str | None
    snapshot: Snapshot | None = None

    @contextmanager
    def without_trace(self) -> Iterator[Quiet]:
        """Discard what the block prints and logs, and put the model's data back afterwards."""
        with self.snapshot or nullcontext(), Quiet() as quiet:
            yield quiet


def permission_to_repeat(model: ModelInputs) -> Permission:
    """Judge a model for a further call. Hold the `turn` from here until that call has ended."""
    with turn():
        reach = model.reach()
        return _judged(model, reach, Snapshot(reach))


def permission_to_continue(model: ModelInputs, sim: object, result: object) -> Permission:
    """Judge a model for letting its simulation run on; likewise hold the `turn`."""
    living = Reach({"": sim}, package_of(model.function), enters_simulations=True)
    # What only the simulation holds, such as its queues and processes, ends with it.
    held = {name: namespace.get(name) for namespace, name in living.variables.values()}
    visible = Reach({**held, **model.roots, "result": result}, package_of(model.function))
    return _judged(model, living, Snapshot(living, visible))


def _judged(model: ModelInputs, reach: Reach, snapshot: Snapshot) -> Permission:
    name = f"`{model.name}`"
    others = reach_of_other_threads(model.function, package_of(model.function))
    shared = snapshot.shared_with(others)
    if reach.impure:
        cause = f"{name} uses {min(reach.impure)}"
    elif snapshot.unrestorable:
        cause = f"{name} uses {min(snapshot.unrestorable)}, which cannot be put back"
    elif shared:
        cause = f"{name} shares `{min(shared)}` with another thread"
    else:
        return Permission(None, snapshot)
    if _is_vouched_for(model):
        return Permission(None, None if shared else snapshot)
    return Permission(f"{cause}; {_REMEDY}")


def _is_vouched_for(model: ModelInputs) -> bool:
    """Return whether a function is marked, or only wraps one that is, as a `lambda` may."""
    if _is_marked(model.function):
        return True
    around = Reach(model.roots, package_of(model.function), avoids=_is_marked)
    return bool(around.avoided) and not (around.impure or Snapshot(around).unrestorable)


def _is_marked(function: Any) -> bool:
    if getattr(function, MARK, False) is True:
        return True
    return isinstance(function, partial) and _is_marked(function.func)
