"""Checks of constructor arguments, and older names of arguments.

A check takes the name and the value of an argument. If the value is not as required, it raises
`ValueError` with that name. It accepts every number of `quantities.as_number`, and returns it as an
`int` or `float`.
"""

from __future__ import annotations

import math
from functools import wraps
from inspect import Parameter, signature
from operator import attrgetter
from types import GeneratorType
from typing import TYPE_CHECKING, Any, TypeVar

from foundation_lab.quantities import MOST_OBJECTS, plain, seconds

if TYPE_CHECKING:
    from collections.abc import Callable


def whole(name: str, value: int, least: int = 1) -> int:
    """Return `value` if it is a whole number of at least `least`."""
    value = plain(value)
    if isinstance(value, bool) or not isinstance(value, int) or value < least:
        message = f"{name}={value!r}; give a whole number from {least}"
        raise ValueError(message)
    return value


def many(name: str, value: int, least: int = 1, most: int = MOST_OBJECTS) -> int:
    """Return `value` if it is a number of objects that can be created: from `least` to `most`."""
    value = whole(name, value, least)
    if value > most:
        message = f"{name}={value!r} would take too much time and memory; give at most {most}"
        raise ValueError(message)
    return value


def whole_or_none(name: str, value: int | None, least: int = 1) -> int | None:
    """Return `value` if it is a whole number of at least `least`, or ``None``."""
    return None if value is None else whole(name, value, least)


def positive(name: str, value: float, *, zero: bool = False, infinity: bool = False) -> float:
    """Return `value` if it is a finite number above zero, or zero or infinity where allowed."""
    value = plain(value)
    good = isinstance(value, int | float) and (math.isfinite(value) or infinity)
    if not good or not value >= 0 or (value == 0 and not zero):
        kind = "number" if infinity else "finite number"
        message = f"{name}={value!r}; give a {kind} {'from 0' if zero else 'above 0'}"
        raise ValueError(message)
    return value


def length(name: str, value: object, *, zero: bool = False) -> float:
    """Return a finite length of time in seconds, if it is above zero, or zero where allowed.

    This is for the arguments of single calls, where `converts_arguments` would take too long.
    """
    if (type(value) is float or type(value) is int) and 0 <= value < math.inf and (zero or value):
        return value
    return positive(name, seconds(value, name), zero=zero)


def positive_or_none(name: str, value: float | None, *, zero: bool = False) -> float | None:
    """Return `value` if it is a finite number above zero, or zero if allowed, or ``None``."""
    return None if value is None else positive(name, value, zero=zero)


def from_one(name: str, value: float) -> float:
    """Return `value` if it is a finite number of at least 1."""
    value = plain(value)
    if not (isinstance(value, int | float) and 1 <= value < math.inf):
        message = f"{name}={value!r}; give a finite number from 1"
        raise ValueError(message)
    return value


def share(name: str, value: float, *, zero: bool = True, one: bool = True) -> float:
    """Return `value` if it is a number from 0 to 1; `zero` and `one` allow these two ends."""
    value = plain(value)
    good = isinstance(value, int | float) and 0 <= value <= 1
    if not good or (value == 0 and not zero) or (value == 1 and not one):
        limits = f"{'0' if zero else 'above 0'} to {'1' if one else 'below 1'}"
        message = f"{name}={value!r}; give a share from {limits}"
        raise ValueError(message)
    return value


def one_of(name: str, value: str, values: tuple[str, ...]) -> str:
    """Return `value` if it is one of the given values."""
    if value not in values:
        message = f"{name}={value!r}; give {' or '.join(map(repr, values))}"
        raise ValueError(message)
    return value


# -- Required methods of arguments -----------------------------------------------------------------


T = TypeVar("T")


def with_method(argument: str, value: T, method: str, remedy: str) -> T:
    """Return `value` if it is an instance with a method; else raise `TypeError` with `remedy`."""
    if isinstance(value, type) or not callable(getattr(value, method, None)):
        message = f"{argument}={value!r}; {remedy}"
        raise TypeError(message)
    return value


def a_function(argument: str, value: T, remedy: str = "give a function without arguments") -> T:
    """Return `value` if it can be called; else raise `TypeError` with `remedy`."""
    if not callable(value):
        called: Any = value
        if isinstance(called, GeneratorType):
            remedy = "give the function itself, without calling it"
        message = f"{argument}={value!r}; {remedy}"
        raise TypeError(message)
    return value


# -- Renamed arguments -----------------------------------------------------------------------------


def renamed(**names: str) -> Callable[[type[T]], type[T]]:
    """Return a class decorator that keeps the older names of constructor arguments.

    The attributes with these names and the keys of scenario files have both names, too.

    Args:
        **names: The current name of an argument, by its older name.

    Examples:
        >>> @renamed(line="discipline")
        ... class Server:
        ...     def __init__(self, *, discipline: str = "fifo") -> None:
        ...         self.discipline = discipline
        >>> Server(line="lifo").line
        'lifo'
        >>> Server(line="lifo", discipline="fifo")
        Traceback (most recent call last):
            ...
        TypeError: line is the older name of discipline; give only discipline
    """

    def keep_older_names(cls: Any) -> Any:
        construct = cls.__init__

        @wraps(construct)
        def __init__(self: Any, *args: Any, **arguments: Any) -> None:  # noqa: N807
            for older in names.keys() & arguments.keys():
                name = names[older]
                if name in arguments:
                    message = f"{older} is the older name of {name}; give only {name}"
                    raise TypeError(message)
                arguments[name] = arguments.pop(older)
            construct(self, *args, **arguments)

        accepted = signature(construct)
        older = [Parameter(name, Parameter.KEYWORD_ONLY, default=None) for name in names]
        parameters = [*accepted.parameters.values(), *older]
        __init__.__signature__ = accepted.replace(parameters=parameters)  # type: ignore[attr-defined]
        cls.__init__, cls.older_names = __init__, names
        for name, current in names.items():
            setattr(cls, name, property(attrgetter(current), doc=f"Older name of `{current}`."))
        return cls

    return keep_older_names
