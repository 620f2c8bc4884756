"""Notices when the name of an event that did not occur is probably a mistake.

The user's code may emit any name, and a correct test or measure often asks for one that was never
emitted. So a name without a class is reported only if it resembles a name that is known.
"""

from __future__ import annotations

import re
from functools import lru_cache

from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import NAMESPACE, catalogue
from foundation_lab.telemetry.spelling import choices, is_inflected, is_misspelt, letters


@lru_cache(maxsize=256)  # each run of a sweep asks the same
def why_misnamed(
    pattern: str, occurred: tuple[str, ...], offered: frozenset[str] = frozenset()
) -> str | None:
    """Return which known name a name or pattern resembles, or ``None`` if there is none.

    Args:
        pattern: A name or a pattern for which there are no events.
        occurred: The names of the run's events.
        offered: The families of events that the run's components can emit.
    """
    if pattern == "*":
        return (
            "* matches a single word, but event names have at least two; use ** to match any name"
        )
    near = next((name for name in occurred if resembles(pattern, name)), None)
    if near is None:
        return _like_ours(pattern, occurred, offered)
    stem = pattern.rstrip("*.")
    is_below = near.startswith(f"{stem}.")
    remedy = f"; use '{stem}.**' to match all names with that prefix" if is_below else ""
    return f"no event {pattern!r} was ever emitted, but {near!r} was{remedy}"


def family_of(event_name: str) -> str | None:
    """Return the family of an event of this package, such as ``retry``; else ``None``."""
    cls = catalogue.get(event_name) if event_name.startswith(f"{NAMESPACE}.") else None
    if cls is None or not cls.__module__.startswith(events.__name__):
        return None
    return cls.__module__.rpartition(".")[2]


def resembles(pattern: str, name: str) -> bool:
    """Return whether a pattern is nearly a name, its beginning or its end."""
    stem, words = pattern.rstrip("*."), name.split(".")
    beginnings = [".".join(words[:end]) for end in range(1, len(words) + 1)]
    # "shop.ordered" is not a form of "shop.order.paid", but "shop.ordered.*" is.
    forms = [name] if stem == pattern else beginnings
    return (
        any(is_misspelt(stem, each) for each in beginnings)
        or any(is_inflected(stem, each) for each in forms)
        or name.endswith(f".{stem}")
    )


def _like_ours(pattern: str, occurred: tuple[str, ...], offered: frozenset[str]) -> str | None:
    """Return a hint if a name resembles one of this package, and no user's event begins alike."""
    first, *_ = stem = pattern.strip("*.").split(".")
    if any(name.startswith(f"{first}.") for name in occurred):
        return None
    ours = [name for name in catalogue if family_of(name) is not None]
    present = offered.union(filter(None, map(family_of, occurred)))
    alike = [
        name.removeprefix(f"{NAMESPACE}.")
        for name in ours
        if _is_respelt(stem, name) or (family_of(name) in present and _is_related(stem, name))
    ]
    if not alike:
        return None
    return (
        f"no event is called {pattern!r}; {choices(pattern, alike)} (If this is a custom event, "
        "declare it as a subclass of Event.)"
    )


def _is_respelt(stem: list[str], name: str) -> bool:
    """Return whether some words are a misspelling of a whole name of two words or more."""
    words = name.split(".")
    spellings = (".".join(words[start:]) for start in range(len(words) - 1))
    return any(is_misspelt(".".join(stem), each) for each in spellings)


def _is_related(stem: list[str], name: str) -> bool:
    """Return whether some words begin with the family of a name, or are its last word."""
    *groups, last = name.split(".")[1:]
    short = [group.rpartition("_")[2] for group in groups]  # "breaker" for "circuit_breaker"
    first = re.sub(r"ies$", "y", stem[0])  # other plurals pass as a typo of one letter
    if any(is_misspelt(first, group) for group in groups) or letters(first) in short:
        return True
    return len(stem) == 1 and is_misspelt(stem[0], last)
