"""Copies, compares and describes the users' values: arguments, results and states.

Results are compared as by ``==``, except that NaN equals NaN. States are told apart more strictly,
since a specification may treat ``1`` and ``True`` differently. An object without ``__eq__`` in an
argument is a *reference*: it equals only itself, so it is never copied.
"""

from __future__ import annotations

import copy
from collections.abc import Hashable, Mapping, Set as AbstractSet
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from types import BuiltinFunctionType, FunctionType
from typing import Any, Final

from foundation_lab.experiments.harness.arguments import (
    fields_of_record,
    inner_name,
    noted,
    scalar,
    without_keys,
)
from foundation_lab.telemetry.masking import shown_value
from foundation_lab.testing.histories.specifications import ANY
from foundation_lab.units.formatting import truncated

References = dict[int, object]
"""Objects by their `id`, like the memo of `copy.deepcopy`."""

_ATOMS: Final = frozenset({type(None), bool, int, str, bytes})
_NEVER_COPIED: Final = (type, FunctionType, BuiltinFunctionType, Enum)
_LONGEST_TEXT: Final = 80
_MOST_LEVELS: Final = 4


@dataclass(frozen=True, slots=True)
class Frozen:
    """A copy of a value, which can be hashed and compared whatever the value is."""

    key: Hashable
    value: Any = field(compare=False)


def frozen(value: Any) -> Any:
    """Return a hashable stand-in that later changes of the value do not affect.

    >>> frozen([1, {"a": float("nan")}]) == frozen([True, {"a": float("nan")}])
    True
    """
    if type(value) in _ATOMS:
        return value
    value = copied(scalar(value), references_in(value))
    key = _key(value)
    return value if key is value else Frozen(key, value)


def thawed(value: Any) -> Any:
    """Return the value that `frozen` stands in for."""
    return value.value if isinstance(value, Frozen) else value


def copied(value: Any, references: References) -> Any:
    """Return a deep copy that shares the `references` with the original."""
    if type(value) in _ATOMS:
        return value
    return copy.deepcopy(value, dict(references))


def references_in(value: Any) -> References:
    """Return the objects within a value that equal only themselves."""
    found: References = {}
    seen: References = {}
    pending = [value]
    while pending:
        part = pending.pop()
        if type(part) in _ATOMS or type(part) is float or id(part) in seen:
            continue
        seen[id(part)] = part
        kind: Any = type(part)
        if kind.__eq__ is object.__eq__ or (parts := _parts(part)) is None:
            found[id(part)] = part
        else:
            pending += parts
    return found


def identity(value: Any, references: References, found: References) -> Hashable:
    """Return a key that two values share only if no function can tell them apart.

    Whatever cannot be copied, such as a sentinel, is added to `found`.

    >>> identity([1], {}, {}) == identity([1], {}, {}) != identity([True], {}, {})
    True
    """
    kind: Any = type(value)
    if kind in _ATOMS:
        return kind, value
    if kind is float:
        return kind, repr(value)
    if id(value) in references or (parts := _parts(value)) is None:
        found[id(value)] = value
        return id(value)
    keys = (identity(part, references, found) for part in parts)
    return kind, (frozenset(keys) if kind in {set, frozenset} else tuple(keys))


def is_copy_of(one: Any, other: Any) -> bool:
    """Return whether two `frozen` values have the same contents, even those of their references."""
    try:
        return identity(thawed(one), {}, {}) == identity(thawed(other), {}, {})
    except RecursionError:
        return False


def value_text(name: object, value: Any) -> str:
    """Return a value as short Python text, masked if it or its `name` suggests a secret.

    >>> value_text("login", {"user": "ann", "password": "s3cret", "roles": {"b", "a"}})
    "{'user': 'ann', 'password': '***', 'roles': {'a', 'b'}}"
    """
    return truncated(_text(name, value, 0), _LONGEST_TEXT)


def _text(name: object, value: Any, level: int) -> str:  # noqa: PLR0911  (one for each kind)
    value = scalar(thawed(value))
    kind = type(value)
    if kind in _ATOMS or kind is float:
        return _atom_text(name, value)
    if level == _MOST_LEVELS:
        return "…"

    def member(own_name: object, part: Any) -> str:
        return _text(inner_name(name, own_name), part, level + 1)

    if (fields := fields_of_record(value)) is not None:
        return f"{kind.__name__}({', '.join(f'{k}={member(k, v)}' for k, v in fields.items())})"
    if isinstance(value, Mapping):
        items = (f"{_text(None, k, level + 1)}: {member(k, v)}" for k, v in value.items())
        return f"{{{', '.join(items)}}}"
    if isinstance(value, AbstractSet) and value:
        return f"{{{', '.join(sorted(member(None, part) for part in value))}}}"
    if isinstance(value, list | tuple):
        inner = ", ".join(member(None, part) for part in value[:_LONGEST_TEXT])
        if isinstance(value, list):
            return f"[{inner}]"
        return f"({inner},)" if len(value) == 1 else f"({inner})"
    return noted(name, value)


def _atom_text(name: object, value: Any) -> str:
    with suppress(ValueError):  # the name may be an integer with too many digits to print
        value = shown_value(name, value)
    if isinstance(value, bytes):
        return repr(without_keys(name, value.decode("latin-1")).encode("latin-1"))
    return repr(without_keys(name, value)) if isinstance(value, str) else noted(name, value)


def _key(value: Any) -> Hashable:
    """Return a key that equal values share, which is the value itself if possible."""
    if isinstance(value, float) and value != value:  # noqa: PLR0124  (NaN)
        return float, "nan"
    if isinstance(value, list | tuple):
        return isinstance(value, list), tuple(map(_key, value))
    if isinstance(value, Mapping):
        return dict, frozenset((_key(key), _key(part)) for key, part in value.items())
    if isinstance(value, AbstractSet):
        return frozenset(map(_key, value))
    try:
        hash(value)
    except TypeError:
        return _Unhashable(value)
    return value  # type: ignore[no-any-return]


class _Unhashable:
    """The key of a value such as a dataclass or an array."""

    def __init__(self, value: Any) -> None:
        self._value = value

    def __hash__(self) -> int:
        return 0

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, _Unhashable):
            return False
        mine, theirs = self._value, other._value
        if hasattr(mine, "tolist") and hasattr(theirs, "tolist"):  # == would give an array
            return _key(mine.tolist()) == _key(theirs.tolist())
        if hasattr(mine, "equals"):  # and here a dataframe
            return type(mine) is type(theirs) and bool(mine.equals(theirs))
        if (mine == theirs) is True:
            return True
        shared = references_in([mine, theirs])  # they may differ only by containing NaN
        return identity(mine, shared, {}) == identity(theirs, shared, {})


def _parts(value: Any) -> list[Any] | None:
    """Return what `copy.deepcopy` would rebuild a value from; ``None`` if it must not be copied."""
    kind = type(value)
    if kind in {list, tuple, set, frozenset}:
        return list(value)
    if kind is dict:  # in order, which a specification may rely on
        return [part for item in value.items() for part in item]
    is_of_simulation = str(kind.__module__).startswith(("foundation_lab.", "simpy."))
    if kind is object or value is ANY or is_of_simulation or isinstance(value, _NEVER_COPIED):
        return None
    try:
        recipe = value.__reduce_ex__(4)
    except TypeError:  # such as a generator or a lock
        return None
    if isinstance(recipe, str):
        return None
    return [*recipe[1:3], *(list(items) for items in recipe[3:5] if items is not None)]
