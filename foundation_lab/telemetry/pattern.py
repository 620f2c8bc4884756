"""Resolves event names and patterns, for every reader of events.

An event is named by its class, by a dotted string, or by a tuple of segments (``("foundation",
"retry", "exhausted")``). The prefix ``foundation.`` is optional. In a pattern ``*`` matches one
segment and ``**`` any number of segments, including none. A pattern without a wildcard matches the
name itself and all names below it: ``foundation.retry`` matches ``foundation.retry.backoff``.

An application may reuse a built-in name. Its event is stored as the built-in one if the fields fit,
and otherwise without the prefix, so one name can have two tables:

    emit("timeout.started", service_id="db", timeout=1)     foundation.timeout.started
    emit("timeout.started", job="backup")                   timeout.started

A name selects both tables. An event class or a `StoredName` selects only one.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable, Container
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


class StoredName(str):
    """The name of exactly one table, for code that relies on its fields or visits each table."""

    __slots__ = ()


def as_own_name(name: EventName) -> EventName:
    """Return a name as an `OwnName`, unless only a class or a built-in event can be meant."""
    if type(name) is str and not name.startswith(_PREFIX):  # the usual case
        return _own_name(name) or name
    if isinstance(name, type):
        return name
    text = dotted(name)
    is_reserved = text.startswith(_PREFIX) and text not in catalogue
    return name if is_reserved else _own_name(text) or name


def valid_own_name(name: EventName) -> EventName:
    """Return `as_own_name`, and raise `ValueError` for a string that cannot name an event."""
    own = as_own_name(name)
    if own.__class__ is str and not is_own_name(own):
        raise ValueError(
            f"{own!r} is not a valid event name. Use a short name such as 'shop.order.paid' or "
            "'GET /orders', and put free text in a field."
        )
    return own


@lru_cache(maxsize=1024)
def _own_name(text: str) -> OwnName | None:
    return OwnName(text) if is_own_name(text.replace("*", "a")) else None


def is_own_name(text: str) -> bool:
    """Return whether an application may give this name to an event."""
    return text != NAMESPACE and (_WORDS.fullmatch(text) is not None or is_free_form(text))


def is_free_form(text: str) -> bool:
    """Return whether a name is valid, but has spaces or punctuation, as OpenTelemetry's have.

    >>> is_free_form("GET /orders/{id}"), is_free_form("shop.*"), is_free_form("Loading...")
    (True, False, False)
    """
    if _WORDS.fullmatch(text.replace("*", "a")) or text.startswith(_PREFIX):
        return False
    is_short = len(without_span_ending(text)) <= _LONGEST_FREE_FORM
    return is_short and text.isprintable() and all(map(str.strip, text.split(".")))


def without_span_ending(name: str) -> str:
    """Return the name of the span that would emit an event, or else the event's own name."""
    return _SPAN_ENDING.sub("", name)


_WORDS = re.compile(r"\w+|[\w-]+(\.[\w-]+)+")
_SPAN_ENDING = re.compile(r"\.(start|stop|exception)$")
_LONGEST_FREE_FORM = 1000
"""Far longer than any route, and short enough to search for secrets while the application waits."""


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
            f"{name.__qualname__} is not a concrete event class. Pass a class that defines "
            "event_name."
        )
    raise TypeError(
        f"{name!r} is not a valid event name. Pass an event class, a dotted string or a tuple of "
        "strings."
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


def full_name(name: EventName) -> str:
    """Return `resolve` of a name, but accept any name that an application can emit.

    Only the recorded events can tell whether ``cache.hits`` is a typo; see `why_unmatched`.
    """
    text = dotted(name)
    if isinstance(name, type | StoredName):
        return StoredName(text)
    is_custom = text not in catalogue and not text.startswith(_PREFIX) and is_own_name(text)
    return text if is_custom else resolve(text)


def stored_names(name: EventName, stored: Container[str]) -> list[str]:
    """Return the `stored` tables that hold the events of a name, the custom table first.

    >>> stored_names("cache.hit", {"foundation.cache.hit", "cache.hit", "cache.hits"})
    ['cache.hit', 'foundation.cache.hit']
    """
    text = str(dotted(name))
    names = [text] if isinstance(name, type | StoredName) else _namesakes(text)
    return [each for each in names if each in stored]


def class_of_table(name: str) -> type[Event] | None:
    """Return the class of a stored table; an application's own ``cache.hit`` has none."""
    cls = catalogue.get(name)
    return cls if cls is not None and cls.event_name == name else None


def declared_class(name: EventName) -> type[Event] | None:
    """Return the class that all events of a name have; a built-in name may also be reused."""
    text = dotted(name)
    is_one_table = isinstance(name, type | StoredName) or len(_namesakes(text)) == 1
    return class_of_table(text) if is_one_table else None


def matcher(pattern: EventName) -> Callable[[str], bool]:
    """Return a function that tests whether a full event name matches `pattern`.

    Raises:
        UnknownName: The pattern cannot match any event; the message lists the nearest names.

    Examples:
        >>> from foundation_lab.telemetry import matcher
        >>> matcher("retry")("foundation.retry.backoff")
        True
    """
    matches = name_matcher(pattern)
    if not isinstance(pattern, OwnName | StoredName) and not any(map(matches, catalogue)):
        if is_free_form(dotted(pattern)):
            raise ValueError(
                f"{pattern!r} is not a valid event pattern: a model's event names may contain "
                "only letters, digits and underscores"
            )
        _refuse_misspelt(dotted(pattern))
    return matches


def name_matcher(pattern: EventName) -> Callable[[str], bool]:
    """Return `matcher` of a pattern, but accept any name that an application can emit."""
    text = dotted(pattern)
    if isinstance(pattern, type | StoredName):
        return text.__eq__
    if isinstance(pattern, OwnName):
        either = re.compile(f"(?:{NAMESPACE}\\.)?(?:{_translated(pattern.short)})")
        return lambda name: either.fullmatch(name) is not None
    as_written = re.compile(_expression(text)).fullmatch
    if any(map(as_written, catalogue)):
        if text == NAMESPACE or text.removeprefix(_PREFIX).startswith("*"):  # names no family
            return lambda name: as_written(name) is not None
        reused = {each for name in filter(as_written, catalogue) for each in _namesakes(name)}
        return lambda name: name in reused or as_written(name) is not None
    if text.startswith(_PREFIX):
        _refuse_misspelt(text)
    with_prefix = re.compile(_translated(_PREFIX + text)).fullmatch
    if any(map(with_prefix, catalogue)):
        return lambda name: bool(with_prefix(name) or as_written(name))
    return lambda name: as_written(name) is not None


def _namesakes(name: str) -> list[str]:
    """Return the names under which an event that is emitted as `name` can be stored."""
    short = name.removeprefix(_PREFIX)
    cls = catalogue.get(short)
    return [name] if cls is None or cls.event_name == short else [short, cls.event_name]


def _expression(pattern: str) -> str:
    segments = pattern.split(".")
    if not all(segments):
        raise ValueError(f"{pattern!r} is not a valid event pattern: it has an empty segment")
    if not is_own_name(pattern.replace("*", "a")) and pattern != NAMESPACE:
        raise ValueError(
            f"{pattern!r} is not a valid event pattern: use a name such as 'shop.order.paid' or "
            "'GET /orders', in which * matches any text"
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
    if inside or any(are_alike(words, spelling) for spelling in _spellings()):
        raise UnknownName.among("event", text, catalogue)


def are_alike(words: list[str], others: list[str]) -> bool:
    """Return whether each word of a name is close to the same word of another."""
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
