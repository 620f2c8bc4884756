"""Keeps a run from inheriting what an earlier run of its model left in the user's variables.

With a module-level cache, a replay starts warm, and its override gets the credit. Winding the
variables back would lose the entries of a log, which is harmless. So if runs change variables, one
run is made twice without a trace, from two different states. If its work then takes other times or
has other outcomes, the state matters, and the rerun or the sweep is refused. A model that may not
be repeated unasked gets a warning instead.

A sweep checks its first run against the state that this leaves. A stock may run out only later, and
a cache may serve only one setting, so it also checks the last run of each setting against the state
before the sweep.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias

import msgspec

from foundation_lab.analytics.run_metrics.measuring import figures_in
from foundation_lab.analytics.streams.ledger import ledger_of
from foundation_lab.errors import (
    DoubtfulRuntimeWarning,
    InvalidRecording,
    ignoring_warnings,
    warn_without_failing,
)
from foundation_lab.experiments.harness.chance import sources_of_chance
from foundation_lab.experiments.harness.failures import UnusableModel, WithDefects
from foundation_lab.experiments.harness.models.edits import changed_between
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.run_cache.parts import CONTENTS, digests_of_parts
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.experiments.harness.unasked_runs.snapshot import Snapshot
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import model_of
from foundation_lab.simulation.parallel_runs.turns import turn
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from foundation_lab.experiments.harness.models.function import FunctionModel

Check: TypeAlias = Literal["first", "last"] | None
"""Whether a run is the first of its experiment or the last of its setting, if either."""

_RESEEDING: Final = frozenset({"seed", "set_state", "setstate", "state"})
"""Code that names one of these attributes may reset a generator at the start of each run."""


class InheritedState(InvalidRecording):
    """A run cannot be repeated, because of what runs have changed; `clause` names that."""

    def __init__(self, message: str, clause: str = "") -> None:
        super().__init__(message)
        self.clause = clause


def require_same_start(run: Recording, *, is_rerun_over: bool = False) -> None:
    """Check that a rerun would not be affected by what runs of its model have changed.

    A replay with more load may use up a stock that would have lasted for the run itself. So unless
    the state only grows, as a log or a memo does, check again when the rerun is over.

    Raises:
        InvalidRecording: It would be, or may have been.
    """
    source = model_of(run)
    if not isinstance(source, FunctionSource) or source.definition is None:
        return
    with turn():
        parts = source.definition.changed_by_runs()
        only_grows = all(CONTENTS in part.path for part in parts)
        # An edit has its own warning, and changes any repeat.
        if not parts or (is_rerun_over and only_grows) or source.edits():
            return
        changed, permission = set(map(str, parts)), source.permission_to_repeat()
        if permission.obstacle or source.cut_short_at is not None:  # a repeat would go further
            if not is_rerun_over:
                _warn_of_state(source, changed)
            return
        with permission.without_trace():
            is_same = _gives(run, lambda: source.repeat(is_muted=True))
    if not is_same:
        raise InheritedState(_refusal(source, changed), _cause(changed))


def checked_run(model: FunctionModel, seed: int, check: Check = None) -> Any:
    """Make a run of an experiment, and return its result.

    Raises:
        UnusableModel: The result depends on earlier runs, or later ones would depend on it.
    """
    source = model.source
    with turn():
        start = _start_of(source)
        follows_a_run, start.has_run = start.has_run, True
        if check is None:
            return model.run(seed)
        inherited = start.changes_in(source) if follows_a_run else set()
        generators = Snapshot(source.subject.reach()) if start.watches_generators else None
        result = model.run(seed)
        if generators is not None and (names := generators.drawn_from()):
            raise UnusableModel(_on_generators(source, names))
        changed = inherited or (start.changes_in(source) if check == "first" else set())
        if not changed:
            return result

        permission = source.permission_to_repeat()
        if permission.obstacle or permission.snapshot is None:
            start.warn_once(source, changed)
            return result
        # The lists that a function returns may be the very variables that the repeat changes.
        expected = result if isinstance(result, Recording) else _work_of(result)
        with permission.without_trace(), sources_of_chance():
            if inherited:
                start.snapshot.rewind()
            if not _gives(expected, lambda: model.run(seed)):
                raise UnusableModel(_refusal(source, changed))
        return result


def forget_start(source: object) -> None:
    """Release the copy of a model's variables, at the end of its experiment."""
    _STARTS.pop(getattr(source, "request", b""), None)


class _Start:
    """The variables of a model before the first run that an experiment made in this process.

    Attributes:
        watches_generators: Whether it reaches a random generator that it cannot be reseeding.
        has_run: Whether that first run has begun.
    """

    def __init__(self, source: FunctionSource) -> None:
        reach = source.subject.reach()
        self.snapshot = Snapshot(reach)
        may_reseed = not _RESEEDING.isdisjoint(reach.of_others)
        self.watches_generators = self.snapshot.has_generators and not may_reseed
        self._digests = digests_of_parts(source.function, dict(source.arguments))
        self.has_run = self._has_warned = False

    def changes_in(self, source: FunctionSource) -> set[str]:
        """Return the variables that differ now. A worker may get a new function for each run."""
        now = digests_of_parts(source.function, dict(source.arguments))
        return set(map(str, changed_between(self._digests, now)))

    def warn_once(self, source: FunctionSource, changed: Collection[str]) -> None:
        if not self._has_warned:
            self._has_warned = True
            _warn_of_state(source, changed)


_STARTS: Final[dict[bytes, _Start]] = {}
"""By the `request` of the experiment. A worker cannot tell when one ends, and keeps the latest."""

_MOST_STARTS: Final = 2


def _start_of(source: FunctionSource) -> _Start:
    if source.request not in _STARTS:
        for request in list(_STARTS)[: 1 - _MOST_STARTS]:
            del _STARTS[request]
        _STARTS[source.request] = _Start(source)
    return _STARTS[source.request]


def _gives(expected: Recording | list[object], repeat: Callable[[], Any]) -> bool:
    """Return whether a repeat has the work of a recording, or the one that `_work_of` returned."""
    try:
        with ignoring_warnings():
            again = repeat()
    except Exception:  # noqa: BLE001  (the same run was complete before)
        return False
    if not isinstance(expected, Recording):
        return _work_of(again) == expected
    is_identical = isinstance(again, Recording) and again.digest == expected.digest
    return is_identical or _work_of(again) == _work_of(expected)


def _work_of(result: Any) -> list[object]:
    """Return the times and outcomes of a run's work, without names, which may hold a counter."""
    result = result.result if isinstance(result, WithDefects) else result
    if isinstance(result, Recording) and (kinds := ledger_of(result).items):
        return [
            (work.start.tobytes(), work.elapsed.tobytes(), work.state.tobytes())
            for work in kinds.values()
        ]
    return [msgspec.msgpack.encode(figures_in(result))]


def _cause(changed: Collection[str]) -> str:
    listed = first_few(sorted(changed), 3)
    return printable(f"its runs change {listed}, and the same seed then gives other results")


def _refusal(source: FunctionSource, changed: Collection[str]) -> str:
    remedy = "Create that state inside the function."
    return printable(f"Cannot rerun {source.name}, because {_cause(changed)}. {remedy}")


def _on_generators(source: FunctionSource, names: Collection[str]) -> str:
    # Each worker has a copy of it, from which all of its seeds would get the same numbers.
    return printable(
        f"{source.name} draws from {first_few(sorted(names), 3)}, a random generator that outlives "
        "its runs, so the seed does not decide their results. Create it inside the function, as "
        "in numpy.random.default_rng(seed), or use sim.stream(name)."
    )


def _warn_of_state(source: FunctionSource, changed: Collection[str]) -> None:
    message = (
        f"{source.name} changes {first_few(sorted(changed), 3)}, which outlives its runs. If that "
        "affects a later run, its results are wrong. Create that state inside the function."
    )
    warn_without_failing(printable(message), DoubtfulRuntimeWarning)
