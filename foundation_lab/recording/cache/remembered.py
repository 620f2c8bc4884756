"""The one cache of what is computed from whole runs, with a budget of bytes.

A notebook shows a run's trends, and its report then quotes them. Both get the same value from here.
A value is dropped with its recording, or earlier if the budget is exceeded and it is among the
least recently used. It is then computed again on demand, so the budget changes no result.

The events of a recording never change: a simulation that continues returns a new one each time. Its
facts can be replaced, as when the end of a run adds what became of the work in flight, so most
values are only valid for the facts that they were computed with. The values are kept beside the
recording rather than in it, and so reach neither copies, pickles nor saved files.

There is no lock, which a fork or Ctrl-C could leave held. Each step is a single operation on a dict
instead, and at worst two threads compute the same value.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial, wraps
from itertools import count
from typing import TYPE_CHECKING, Any, Final, TypeVar, TypeVarTuple
from weakref import WeakKeyDictionary

from foundation_lab.recording.cache.sizes import bytes_of

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.manifest.schema import Facts

_Value = TypeVar("_Value")
_Names = TypeVarTuple("_Names")

BUDGET: Final = 256 * 2**20
"""The bytes for the values of all recordings together."""

BYTES_PER_EVENT: Final = 500
"""The budget is at least this much for each event of the largest recording. That holds what a
report on it uses, which would otherwise compute the same tables again for each of its streams."""

_WEIGHT_OF_IMPORTED: Final = 3
"""An imported event is a whole call, which takes several events in a simulation."""

_COUNTS_PER_BUDGET: Final = 16
"""Adding up all sizes takes time, so it is done whenever a sixteenth of `BUDGET` has been added."""

_ENTRY_BYTES: Final = 500
"""The key and the bookkeeping of a value, so that even a loop over tiny values is bounded."""


def remembered(
    run: Events, key: Hashable, compute: Callable[[], _Value], *, for_any_facts: bool = False
) -> _Value:
    """Return the value of a key, computing it unless it is in the cache.

    The value must not refer to the run, which would then be freed only with the value. It is
    shared, so never hand a mutable part of it to a user.
    """
    if (entry := _CACHE.find(run, key)) is None:
        facts = None if for_any_facts else run.facts
        entry = _Entry(compute(), facts)
        _CACHE.add(run, key, entry)
    value: _Value = entry.value
    return value


def once_per_run(
    function: Callable[[AnyRun, *_Names], _Value],
) -> Callable[[AnyRun, *_Names], _Value]:
    """Decorate a function of a run and of hashable arguments, so that it is `remembered`."""
    return _remembering(function, for_any_facts=False)


def once_per_recording(
    function: Callable[[AnyRun, *_Names], _Value],
) -> Callable[[AnyRun, *_Names], _Value]:
    """Decorate as `once_per_run` a function that reads no fact which is ever replaced."""
    return _remembering(function, for_any_facts=True)


def if_remembered(run: Events, key: Hashable) -> Any:
    """Return the value of a key if it is in the cache, and otherwise ``None``."""
    entry = _CACHE.find(run, key)
    return None if entry is None else entry.value


def forget(run: Events, key: Hashable) -> None:
    """Drop a value now, to make room for a table that is about to be computed."""
    _CACHE.entries.get(run, {}).pop(key, None)


def _remembering(
    function: Callable[[AnyRun, *_Names], _Value], *, for_any_facts: bool
) -> Callable[[AnyRun, *_Names], _Value]:
    @wraps(function)
    def once(run: AnyRun, *names: *_Names) -> _Value:
        compute = partial(function, run, *names)
        return remembered(run, (function, names), compute, for_any_facts=for_any_facts)

    return once


@dataclass(slots=True)
class _Entry:
    """A value, with the facts for which it is valid, or ``None`` if it is for any.

    Attributes:
        size: Its bytes when it was last measured.
        attributes: How many attributes it had then.
        used: When it was last used; a larger number is later.
    """

    value: Any
    facts: Facts | None
    size: int = 0
    attributes: int = 0
    used: int = 0


class _Cache:
    """The entries of all recordings, in the order of their last use."""

    def __init__(self) -> None:
        self.entries: WeakKeyDictionary[Events, dict[Hashable, _Entry]] = WeakKeyDictionary()
        self._uses = count()
        self._uncounted_bytes = 0

    def find(self, run: Events, key: Hashable) -> _Entry | None:
        entry = self.entries.get(run, {}).get(key)
        if entry is None or (entry.facts is not None and entry.facts is not run.facts):
            return None
        entry.used = next(self._uses)
        if _attributes_of(entry.value) != entry.attributes:  # a `cached_property` made it grow
            self._measure(entry)
        return entry

    def add(self, run: Events, key: Hashable, entry: _Entry) -> None:
        entry.used = next(self._uses)
        self.entries.setdefault(run, {})[key] = entry
        self._measure(entry)

    def _measure(self, entry: _Entry) -> None:
        before, entry.attributes = entry.size, _attributes_of(entry.value)
        entry.size = _ENTRY_BYTES + bytes_of(entry.value)
        self._uncounted_bytes += entry.size - before
        if self._uncounted_bytes * _COUNTS_PER_BUDGET > BUDGET:
            self._uncounted_bytes = 0
            self._keep_to_budget()

    def _keep_to_budget(self) -> None:
        """Keep the entries that fit into the budget, the most recently used first."""
        budget, held = BUDGET, []
        for reference in self.entries.keyrefs():  # this and `copy` are safe beside other threads
            if (run := reference()) is not None:
                budget = max(budget, _bytes_needed_by(run))
                of_run = self.entries[run]
                held += [(entry, of_run, key) for key, entry in of_run.copy().items()]
        for entry, of_run, key in sorted(held, key=lambda each: -each[0].used):
            if entry.size <= budget:
                budget -= entry.size
            else:
                of_run.pop(key, None)


def _bytes_needed_by(run: Events) -> int:
    if run.facts.files:
        return BYTES_PER_EVENT * _WEIGHT_OF_IMPORTED * len(run)
    return BYTES_PER_EVENT * len(run)


def _attributes_of(value: object) -> int:
    return len(getattr(value, "__dict__", ()))


_CACHE: Final = _Cache()
