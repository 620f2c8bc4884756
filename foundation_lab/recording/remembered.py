"""Keeps values that were computed from a whole run, for as long as the recording lives.

A notebook shows a run's trends, and its report then quotes them. Both get the same value from here.

The events of a recording never change: a simulation that continues returns a new one each time. Its
facts can be replaced, as when the end of a run adds what became of the work in flight, so a value
is only valid for the facts that it was computed with. The values are kept beside the recording
rather than in it, and so reach neither pickles nor saved files.
"""

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING, Any, Final, TypeVar, TypeVarTuple
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.schema import Facts

_Value = TypeVar("_Value")
_Names = TypeVarTuple("_Names")

MOST_VALUES: Final = 32
"""A limit on memory, which changes no result. A loop over intervals or streams would fill it."""

_KNOWN: Final[WeakKeyDictionary[Events, tuple[Facts, dict[Hashable, Any]]]] = WeakKeyDictionary()


def remembered(run: Events, key: Hashable, compute: Callable[[], _Value]) -> _Value:
    """Return the value of a key, computing it unless it is among the most recently used.

    The value must not refer to the run, which would then never be freed. It is shared, so never
    hand a mutable part of it to a user.
    """
    facts, known = run.facts, _known_of(run)
    value: _Value = known[key] if key in known else compute()
    # `compute` may have added values. The dict is replaced, as another thread may be reading it.
    others = [item for item in _known_of(run).items() if item[0] != key]
    _KNOWN[run] = facts, dict([*others, (key, value)][-MOST_VALUES:])
    return value


def once_per_run(
    function: Callable[[AnyRun, *_Names], _Value],
) -> Callable[[AnyRun, *_Names], _Value]:
    """Decorate a function of a whole run, so that its result is `remembered`.

    Further arguments must come from a small fixed set, because all these results count as one.
    """

    @wraps(function)
    def once(run: AnyRun, *names: *_Names) -> _Value:
        known: dict[Hashable, _Value] = remembered(run, once_per_run, dict)
        if (function, names) not in known:
            known[function, names] = function(run, *names)
        return known[function, names]

    return once


def _known_of(run: Events) -> dict[Hashable, Any]:
    facts, known = _KNOWN.get(run, (None, {}))
    return known if facts is run.facts else {}
