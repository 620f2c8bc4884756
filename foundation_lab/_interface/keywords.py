"""Support for arguments that have been renamed since their release."""

from __future__ import annotations

from typing import TypeVar

T = TypeVar("T")


def either(**aliases: T | None) -> T | None:
    """Return the value of an argument that was passed under its current or its older name.

    Args:
        **aliases: The argument under its current name, followed by the older one.

    Examples:
        >>> either(window=None, width=2), either(window=3, width=None)
        (2, 3)
        >>> either(window=3, width=2)
        Traceback (most recent call last):
            ...
        TypeError: width is an older name for window. Pass only window.
    """
    (name, value), (older, older_value) = aliases.items()
    if value is not None and older_value is not None:
        raise TypeError(f"{older} is an older name for {name}. Pass only {name}.")
    return older_value if value is None else value
