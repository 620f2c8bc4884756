"""Finds out that a run cannot emit any event of a name.

The user's code may emit any name, and a sound test often refutes one that was never emitted. So a
name without a class is in doubt only if it resembles a name that is known.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from foundation_lab.telemetry.event import NAMESPACE, catalogue
from foundation_lab.testing.guarding.spelling import choices, is_misspelt, letters
from foundation_lab.testing.guarding.subject import (
    INTRODUCTIONS,
    families_of_components,
    family_of,
)

if TYPE_CHECKING:
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.guarding.subject import Subject


def why_no_event(wanted: Wanted, subject: Subject) -> str | None:
    """Return why no event can have the expected name, or ``None`` if one can."""
    declared = list(filter(wanted.matches_name, catalogue))
    if declared:
        return _why_no_emitter(declared, subject)
    if any(map(wanted.matches_name, subject.event_names)):
        return None
    stem = wanted.pattern.rstrip("*.")
    if wanted.pattern == "*":
        return "* stands for one word, and names have at least two; ** stands for any name"
    if any(part.name == stem for part in subject.parts):
        return f"events are not named after their service; give a field, as in service_id={stem!r}"
    return _like_a_recorded_name(wanted.pattern, subject) or _like_ours(wanted.pattern, subject)


def _why_no_emitter(declared: list[str], subject: Subject) -> str | None:
    """Return that no component emits these events; a run without components is the user's code."""
    families = set(map(family_of, declared))
    if not (
        subject.parts or subject.is_imported or subject.is_empty_recording
    ) or INTRODUCTIONS.issuperset(declared):
        return None
    if not families <= families_of_components() or families & _families_in(subject, families):
        return None
    present = sorted({part.kind for part in subject.parts})
    has = f"; its components are of the kinds {', '.join(present)}" if present else ""
    return f"nothing in this run emits {' or '.join(sorted(map(str, families)))} events{has}"


def _families_in(subject: Subject, candidates: set[str | None]) -> set[str | None]:
    """Return those of some families that a component can emit or, if none, that were recorded."""
    offered = {each for each in candidates if any(p.can_emit(str(each)) for p in subject.parts)}
    return offered or candidates.intersection(map(family_of, subject.event_names))


def _like_a_recorded_name(pattern: str, subject: Subject) -> str | None:
    stem = pattern.rstrip("*.")
    for name in subject.event_names:
        words = name.split(".")
        beginnings = [".".join(words[:end]) for end in range(1, len(words) + 1)]
        is_alike = any(is_misspelt(stem, each) for each in beginnings)
        if is_alike or name.endswith(f".{stem}"):
            return f"no event {pattern!r} was ever emitted, but {name!r} was"
    return None


def _like_ours(pattern: str, subject: Subject) -> str | None:
    """Return that a name looks like one of this package, unless the user's events begin alike."""
    first, *_ = stem = pattern.strip("*.").split(".")
    if any(name.startswith(f"{first}.") for name in subject.event_names):
        return None
    ours = [name for name in catalogue if family_of(name) is not None]
    families = set(map(family_of, ours))
    recorded = families.intersection(map(family_of, subject.event_names))
    present = recorded.union(*(part.families or () for part in subject.parts))
    alike = [
        name.removeprefix(f"{NAMESPACE}.")
        for name in ours
        if _is_respelt(stem, name) or (family_of(name) in present and _is_related(stem, name))
    ]
    if not alike:
        return None
    return (
        f"no event is called {pattern!r}; {choices(pattern, alike)} (If it is an event of your "
        "own, declare it as a subclass of Event.)"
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
    first = re.sub(r"ies$", "y", stem[0])  # other plurals differ by one letter, as slips do
    if any(is_misspelt(first, group) for group in groups) or letters(first) in short:
        return True
    return len(stem) == 1 and is_misspelt(stem[0], last)
