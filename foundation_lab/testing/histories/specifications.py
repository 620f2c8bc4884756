"""Sequential specifications for `History`: how an object behaves when calls do not overlap.

A specification is a function ``step(state, operation, argument)`` that returns the next state and
the result. These four start from the state ``None``.
"""

from __future__ import annotations

from typing import Any, Final

from foundation_lab.errors import UnknownName

__all__ = ["ANY", "counter", "lock", "queue", "register"]


class _Any:
    def __repr__(self) -> str:
        return "ANY"


ANY: Final[Any] = _Any()
"""The result of an operation whose client may see anything, such as a write's acknowledgement."""


def register(state: Any, operation: str, argument: Any = None) -> tuple[Any, Any]:
    """A single value, with ``get`` (or ``read``), ``put`` (or ``write``) and ``cas``.

    Compare-and-set takes ``(expected, new)``, and returns whether it has written.

    >>> register("a", "cas", ("a", "b")), register("a", "cas", ("b", "c"))
    (('b', True), ('a', False))
    """
    match operation:
        case "get" | "read":
            return state, state
        case "put" | "write":
            return argument, ANY
        case "cas":
            expected, new = argument
            if state == expected:
                return new, True
            return state, False
    raise _unknown("register", operation, "get read put write cas")


def counter(state: Any, operation: str, argument: Any = None) -> tuple[Any, Any]:
    """A total, with ``add`` (or ``increment``) and ``get`` (or ``read``).

    The amount is 1 by default. If a client gives ``add`` a number as its result, that must be the
    new total.

    >>> counter(None, "add"), counter(1, "add", 5), counter(6, "get")
    ((1, 1), (6, 6), (6, 6))
    """
    total = state or 0
    match operation:
        case "add" | "increment":
            total += 1 if argument is None else argument
            return total, total
        case "get" | "read":
            return total, total
    raise _unknown("counter", operation, "add increment get read")


def queue(state: Any, operation: str, argument: Any = None) -> tuple[Any, Any]:
    """A FIFO queue, with ``enqueue`` and ``dequeue``, which returns ``None`` if it is empty.

    >>> queue(("a", "b"), "dequeue"), queue(None, "dequeue")
    ((('b',), 'a'), ((), None))
    """
    items = tuple(state or ())
    match operation:
        case "enqueue":
            return (*items, argument), ANY
        case "dequeue":
            return items[1:], next(iter(items), None)
    raise _unknown("queue", operation, "enqueue dequeue")


def lock(state: Any, operation: str, argument: Any = None) -> tuple[Any, Any]:
    """A mutex, with ``acquire`` and ``release``. A try-lock that is refused returns ``False``.

    The argument names the holder. Only the holder's release frees the lock, and its repeated
    acquire may be granted or refused. Without a name, any release frees the lock.

    >>> lock(None, "acquire", "ann"), lock("ann", "acquire", "bob"), lock("ann", "release", "bob")
    (('ann', True), ('ann', False), ('ann', ANY))
    """
    match operation:
        case "acquire" if state is None:
            return (ANY if argument is None else argument), True
        case "acquire":
            return state, (ANY if state == argument else False)
        case "release" if argument is None or state is ANY or state == argument:
            return None, ANY
        case "release":
            return state, ANY
    raise _unknown("lock", operation, "acquire release")


def _unknown(specification: str, operation: object, names: str) -> UnknownName:
    return UnknownName(
        f"A {specification} has no operation {operation!r}. Use one of "
        f"{', '.join(names.split())}, or pass History a specification of your own."
    )
