"""Spellings of event names, and patterns that match several names.

An event is named by its class, by a dotted string, or by a tuple of segments (``("foundation",
"retry", "exhausted")``). The prefix ``foundation.`` is optional. In a pattern ``*`` matches one
segment and ``**`` any number of segments, including none. A pattern without a wildcard matches the
name itself and all names below it: ``foundation.retry`` matches ``foundation.retry.backoff``.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable
from functools import lru_cache

from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.event import NAMESPACE, TEST_NAMESPACE, Event, catalogue, is_dotted

LIKENESS = 0.75
"""Minimum similarity (0 to 1) at which a word counts as a misspelling of another."""

_PREFIX = f"{NAMESPACE}."

EventName = str | tuple[str, ...] | type[Event]
"""The accepted spellings of an event name."""


class OwnName(str):
    """A name in an application, whose author need not know the built-in events.

    It stands for the built-in event of that name if the fields fit, and otherwise for an event of
    the application's own. A resemblance to a built-in name is no mistake.
    """

    __slots__ = ()

    @property
    def short(self) -> str:
        """The name of the application's own event, which is never in the namespace."""
        return str.__str__(self).removeprefix(_PREFIX)


def as_own_name(name: EventName) -> EventName:
    """Return a name as an `OwnName`, unless only a class or a built-in event can be meant."""
    if isinstance(name, type):
        return name
    text = dotted(name)
    is_reserved = text.startswith(_PREFIX) and text not in catalogue
    return name if is_reserved else _own_name(text) or name


def valid_own_name(name: EventName) -> EventName:
    """Return `as_own_name`, and raise `ValueError` for a string that cannot name an event."""
    own = as_own_name(name)
    if own.__class__ is str and not is_own_name(own):
        raise ValueError(f"{own!r} is not a name like 'shop.order.paid'; put such text in a field")
    return own


@lru_cache(maxsize=1024)
def _own_name(text: str) -> OwnName | None:
    return OwnName(text) if is_own_name(text.replace("*", "a")) else None


def is_own_name(text: str) -> bool:
    """Return whether an application may give this name to an event."""
    return text != NAMESPACE and _WORDS.fullmatch(text) is not None


_WORDS = re.compile(r"\w+|[\w-]+(\.[\w-]+)+")


def dotted(name: EventName) -> str:
    """Return a name or pattern as a dotted string.

    Raises:
        TypeError: `name` is neither a string, a tuple of strings, nor an event class.
    """
    if isinstance(name, str):
        return name
    if isinstance(name, tuple) and all(isinstance(word, str) for word in name):
        return ".".join(name)
    if isinstance(name, type) and issubclass(name, Event):
        if name.event_name:
            return name.event_name
        raise TypeError(
            f"{name.__qualname__} is not an event of its own; give a class that has an event_name"
        )
    raise TypeError(
        f"{name!r} does not name an event; give an event class, a dotted string or a tuple of words"
    )


def resolve(name: EventName) -> str:
    """Return the full dotted name of an event.

    A name that is not in the event catalogue denotes a user's own event, unless it is in the
    namespace ``foundation`` or looks like a misspelling of a built-in event name.

    Raises:
        UnknownName: The event does not exist; the message lists the nearest names.

    Examples:
        >>> from foundation_lab.telemetry import resolve
        >>> resolve("retry.backoff"), resolve("shop.order.paid")
        ('foundation.retry.backoff', 'shop.order.paid')
    """
    text = dotted(name)
    known = catalogue.get(text)
    if known is not None:
        return known.event_name
    _refuse_misspelt(text)
    if not is_dotted(text):
        raise UnknownName.among("event", text, catalogue)
    return text


def matcher(pattern: EventName) -> Callable[[str], bool]:
    """Return a function that tests whether a full event name matches `pattern`.

    Raises:
        UnknownName: The pattern cannot match any event; the message lists the nearest names.

    Examples:
        >>> from foundation_lab.telemetry import matcher
        >>> matcher("retry")("foundation.retry.backoff")
        True
    """
    if isinstance(pattern, type):
        return dotted(pattern).__eq__
    if isinstance(pattern, OwnName):
        either = re.compile(f"(?:{NAMESPACE}\\.)?(?:{_translated(pattern.short)})")
        return lambda name: either.fullmatch(name) is not None
    text = dotted(pattern)
    expression = re.compile(_expression(text))
    if any(map(expression.fullmatch, catalogue)):
        return lambda name: expression.fullmatch(name) is not None
    inside = re.compile(_expression(f"{NAMESPACE}.{text}"))
    if any(map(inside.fullmatch, catalogue)):
        return lambda name: inside.fullmatch(name) is not None
    _refuse_misspelt(text)
    return lambda name: expression.fullmatch(name) is not None


def _expression(pattern: str) -> str:
    segments = pattern.split(".")
    if not all(segments):
        raise ValueError(f"{pattern!r} is not an event pattern: it has an empty segment")
    if not re.fullmatch(r"[\w.*]+", pattern):
        raise ValueError(
            f"{pattern!r} is not an event pattern: names have letters, digits and underscores only"
        )
    return _translated(pattern)


def _translated(pattern: str) -> str:
    parts = [_segment(segment) for segment in pattern.split(".")]
    body = r"\.".join(parts).replace(r"\.(?:**)", r"(?:\..+)?").replace(r"(?:**)\.", r"(?:.+\.)?")
    body = body.replace("(?:**)", ".*")
    return body if "*" in pattern else rf"{body}(?:\..+)?"


def _segment(segment: str) -> str:
    if segment == "**":
        return "(?:**)"
    return "[^.]*".join(re.escape(part) for part in segment.split("*"))


@lru_cache(maxsize=1024)
def _refuse_misspelt(text: str) -> None:
    words = text.split(".")
    if text.startswith(f"{TEST_NAMESPACE}."):
        return
    inside = words[0] == NAMESPACE
    if inside or any(_alike(words, spelling) for spelling in _spellings()):
        raise UnknownName.among("event", text, catalogue)


def _alike(words: list[str], others: list[str]) -> bool:
    return len(words) == len(others) and all(
        difflib.SequenceMatcher(None, word, other).ratio() >= LIKENESS
        for word, other in zip(words, others, strict=True)
    )


def _spellings() -> list[list[str]]:
    """Return the segments of the package's event names and of their prefixes, without namespace.

    Users' own events are left out: their names may resemble each other.
    """
    own = [name.split(".")[1:] for name in catalogue if name.startswith(f"{NAMESPACE}.")]
    return [words[:end] for words in own for end in range(1, len(words) + 1)]
