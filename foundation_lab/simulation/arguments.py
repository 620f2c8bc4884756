"""Checks of arguments that annotations do not state, and older names of arguments.

A check takes the name and the value of an argument. If the value is not as required, it raises
`ValueError` with that name. The checks of plain ranges are in `foundation_lab.quantities`.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import wraps
from inspect import unwrap
from operator import attrgetter
from types import GeneratorType
from typing import Any, TypeVar

from foundation_lab.quantities import positive, seconds, whole


def whole_or_none(name: str, value: int | None, least: int = 1) -> int | None:
    """Return `value` if it is a whole number of at least `least`, or ``None``."""
    return None if value is None else whole(name, value, least)


def length(name: str, value: object, *, zero: bool = False) -> float:
    """Return a finite duration in seconds, if it is above zero, or zero where allowed.

    This is for the arguments of single calls, where `converts_arguments` would take too long.
    """
    if (type(value) is float or type(value) is int) and 0 <= value < math.inf and (zero or value):
        return value
    return positive(name, seconds(value, name), zero=zero)


def positive_or_none(name: str, value: float | None, *, zero: bool = False) -> float | None:
    """Return `value` if it is a finite number above zero, or zero if allowed, or ``None``."""
    return None if value is None else positive(name, value, zero=zero)


def one_of(name: str, value: str, values: tuple[str, ...]) -> str:
    """Return `value` if it is one of the given values."""
    if value not in values:
        raise ValueError(f"{name}={value!r} is invalid. Expected {' or '.join(map(repr, values))}.")
    return value


# -- Required methods of arguments -----------------------------------------------------------------


T = TypeVar("T")


def with_method(argument: str, value: T, method: str, remedy: str) -> T:
    """Return `value` if it is an instance with a method; else raise `TypeError` with `remedy`."""
    if isinstance(value, type) or not callable(getattr(value, method, None)):
        raise TypeError(f"{argument}={value!r} is invalid. {remedy}")
    return value


def a_function(
    argument: str, value: T, remedy: str = "Pass a function that takes no arguments."
) -> T:
    """Return `value` if it can be called; else raise `TypeError` with `remedy`."""
    if not callable(value):
        called: Any = value
        if isinstance(called, GeneratorType):
            remedy = "Pass the function itself, without calling it."
        raise TypeError(f"{argument}={value!r} is invalid. {remedy}")
    return value


# -- Renamed arguments -----------------------------------------------------------------------------


def renamed(**names: str) -> Callable[[type[T]], type[T]]:
    """Return a class decorator that keeps the older names of constructor arguments.

    The constructor declares each older name for editors and type checkers, but always receives the
    value under the current name. Attributes and the keys of scenario files have both names, too.

    Args:
        **names: The current name of an argument, by its older name.

    Examples:
        >>> @renamed(line="discipline")
        ... class Server:
        ...     def __init__(self, *, discipline: str = "fifo", line: str | None = None) -> None:
        ...         self.discipline = discipline
        >>> Server(line="lifo").line
        'lifo'
        >>> Server(line="lifo", discipline="fifo")
        Traceback (most recent call last):
            ...
        TypeError: line is an older name for discipline. Pass only discipline.
    """

    def keep_older_names(cls: Any) -> Any:
        construct = cls.__init__

        @wraps(construct)
        def __init__(self: Any, *args: Any, **arguments: Any) -> None:  # noqa: N807
            for older in names.keys() & arguments.keys():
                name = names[older]
                if name in arguments:
                    raise TypeError(f"{older} is an older name for {name}. Pass only {name}.")
                arguments[name] = arguments.pop(older)
            construct(self, *args, **arguments)

        unwrap(construct).older_names = names  # so that error messages do not suggest them
        cls.__init__, cls.older_names = __init__, names
        for name, current in names.items():
            setattr(cls, name, _alias_of(current))
        return cls

    return keep_older_names


def _alias_of(name: str) -> property:
    """Return a property that reads and sets another attribute."""
    return property(
        attrgetter(name),
        lambda self, value: setattr(self, name, value),
        doc=f"Older name of `{name}`.",
    )
