"""Finds out that a run cannot emit any event of a name."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.events import coordination
from foundation_lab.telemetry.near_names import family_of, why_misnamed
from foundation_lab.testing.vacuity.emitted_literals import emitted_literals
from foundation_lab.testing.vacuity.subject import INTRODUCTIONS, families_of_components

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import CheckedRun


def why_no_event(wanted: Wanted, subject: CheckedRun) -> str | None:
    """Return why no event can have the expected name, or ``None`` if one can."""
    if subject.has_emitted_its_own(wanted):
        return None
    declared = list(filter(wanted.matches_name, catalogue))
    if declared:
        is_of_agents = set(map(family_of, declared)) <= {"agent", "coordination"}
        needs_session = is_of_agents and not INTRODUCTIONS.issuperset(declared)
        idle = why_no_session(subject) if needs_session else None
        return idle or _why_no_emitter(declared, subject) or _why_only_peers(declared, subject)
    return why_misspelt(wanted.pattern, wanted.matches_name, subject)


def why_misspelt(
    pattern: str,
    matches_name: Callable[[str], bool],
    subject: CheckedRun,
    test_module: dict[str, Any] | None = None,
) -> str | None:
    """Return why a name that no class declares is a slip, unless the run or its code has it."""
    if any(map(matches_name, subject.event_names)):
        return None
    stem = pattern.rstrip("*.")
    if any(part.name == stem for part in subject.parts):
        return (
            "events are not named after their service. Filter by a field instead, such as "
            f"service_id={stem!r}."
        )
    offered = frozenset[str]().union(*(part.families or () for part in subject.parts))
    reason = why_misnamed(pattern, tuple(subject.event_names), offered)
    return None if reason and any(map(matches_name, emitted_literals(test_module))) else reason


def why_no_session(subject: CheckedRun) -> str | None:
    """Return a reason if a session of agents was made, but none has started."""
    if subject.forgotten_session is None:
        return None
    return (
        f"the session {subject.forgotten_session!r} was created but never started. Call its "
        "start() method, or use coordinator.coordinate(...) instead of coordinator.session(...)."
    )


def _why_only_peers(declared: list[str], subject: CheckedRun) -> str | None:
    """Return a reason if sessions failed, but without the coordinator that would emit this."""
    failed, of_peers = coordination.Failed.event_name, coordination.PeerFailed.event_name
    if failed not in declared or of_peers in declared or of_peers not in subject.event_names:
        return None
    has_coordinator = any(part.kind == "coordinator" for part in subject.parts)
    if has_coordinator or coordination.Started.event_name in subject.event_names:
        return None
    return (
        "sessions did fail, but only a Coordinator emits this event. Use "
        "'mabeam.coordination.peer_failed' for the sessions that agents run themselves."
    )


def _why_no_emitter(declared: list[str], subject: CheckedRun) -> str | None:
    """Return a reason if no component can emit these events.

    A run without any component consists of the user's own code, which may emit anything.
    """
    families = set(map(family_of, declared))
    if not (
        subject.parts or subject.is_imported or subject.is_empty_recording
    ) or INTRODUCTIONS.issuperset(declared):
        return None
    if not families <= families_of_components() or families & _families_in(subject, families):
        return None
    present = sorted({part.kind for part in subject.parts})
    has = f" (component kinds: {', '.join(present)})" if present else ""
    return f"nothing in this run emits {' or '.join(sorted(map(str, families)))} events{has}"


def _families_in(subject: CheckedRun, candidates: set[str | None]) -> set[str | None]:
    """Return those of some families that a component can emit or, if none, that were recorded."""
    offered = {each for each in candidates if any(p.can_emit(str(each)) for p in subject.parts)}
    return offered or candidates.intersection(map(family_of, subject.event_names))
