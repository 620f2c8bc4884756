"""Tells whether a model function is still the one that made a run, and names what was edited.

A run keeps the fingerprint of its model in parts, such as ``RATE``, ``CONFIG['slots']`` or
``Shop.order``, and the digests of the files that its function read. Parts and files that the model
changes itself, such as logs, counters and caches, are its state and not its definition, so they are
no edits; see `carried_state`.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final
from weakref import WeakKeyDictionary

from foundation_lab.experiments.harness.run_cache.inputs import Input, InputWatch
from foundation_lab.experiments.harness.run_cache.parts import (
    CONTENTS,
    VariablePart,
    digests_of_parts,
)

_STATE: Final[WeakKeyDictionary[Any, set[VariablePart]]] = WeakKeyDictionary()
"""The parts that any run of a function has changed; a log of errors stays empty in most runs."""


class Definition:
    """The code and the values of a model. Create it before a run, and call `settle` afterwards."""

    def __init__(self, function: Any, arguments: dict[str, Any]) -> None:
        self._function, self._arguments = function, arguments
        self._digests = digests_of_parts(function, arguments)
        self._files: list[Input] = []
        self._state: set[VariablePart] = set()
        with suppress(TypeError):  # a callable object may have no hash
            self._state = _STATE.setdefault(function, self._state)

    @contextmanager
    def noting_files(self) -> Iterator[None]:
        """Take the files that the block reads as a part of the model."""
        watch = InputWatch()
        with watch.run():
            yield
        self._files = [each for each in watch.inputs if each.kind == "file"]

    def settle(self) -> None:
        """Take what has changed during the run as the model's own state."""
        before, after = self._digests, digests_of_parts(self._function, self._arguments)
        self._state.update(changed_between(before, after))
        known = {part.variable for part in before}
        imported_by_the_run = {part: after[part] for part in after if part.variable not in known}
        self._digests = before | imported_by_the_run
        rewritten = self._changed_files()
        self._files = [file for file in self._files if file.name not in rewritten]

    def edits(self) -> tuple[str, ...]:
        """Return the names of the parts that have been changed since, but not by the model."""
        now = digests_of_parts(self._function, self._arguments)
        edited = changed_between(self._digests, now) - self._state
        names = {str(part) for part in edited if CONTENTS not in part.path}
        return tuple(sorted(names | self._changed_files()))

    def changed_by_runs(self) -> set[VariablePart]:
        """Return the parts of the model's own state that are no longer as before the run."""
        if not self._state:
            return set()
        now = digests_of_parts(self._function, self._arguments)
        return changed_between(self._digests, now) & self._state

    def _changed_files(self) -> set[str]:
        return {file.name for file in self._files if file.differs_here()}


def has_recordings(function: Any) -> bool:
    """Return whether a function has made a run in this process that may be replayed."""
    with suppress(TypeError):
        return function in _STATE
    return False


def changed_between(
    before: dict[VariablePart, bytes], after: dict[VariablePart, bytes]
) -> set[VariablePart]:
    """Return the parts that differ. One that is added or removed changes the part around it."""
    return {part for part in before.keys() & after.keys() if before[part] != after[part]}
