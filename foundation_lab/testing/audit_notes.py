"""What the negative checks of a test leave behind for the audit. Without one, nothing is kept."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.errors import users_frame
from foundation_lab.telemetry.event import RESERVED_FIELDS
from foundation_lab.testing.following.run_until import running_loop

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import Subject


class OpenEnded(NamedTuple):
    """A check that has passed, but did not say for how long its events are forbidden.

    Attributes:
        text: The check, for a message.
        place: The file and line of the test.
        sim: The simulation that it watched.
        wanted: The events that concern it.
        is_broken_by: Takes each later one of them, and returns whether the check would have failed.
        sequence: The number of events when it ended.
        time: The simulation's time when it ended.
        loop: The event loop in which it ended, if any.
    """

    text: str
    place: tuple[str, int]
    sim: Simulation
    wanted: Sequence[Wanted]
    is_broken_by: Callable[[Record], bool]
    sequence: int
    time: float
    loop: Any


class Unseen(NamedTuple):
    """A check that passed for want of an event whose name or fields its own run never had."""

    text: str
    place: tuple[str, int]
    pattern: str
    fields: tuple[str, ...]


@dataclass
class Notes:
    """The notes on one run of a test."""

    open_ended: list[OpenEnded] = field(default_factory=list)
    unseen: list[Unseen] = field(default_factory=list)


_RUNNING: Final[list[Notes]] = []
"""The notes of the running test, if it is audited."""


@contextmanager
def taking_notes() -> Iterator[Notes]:
    """Audit the checks of a block."""
    _RUNNING.append(Notes())
    try:
        yield _RUNNING[-1]
    finally:
        _RUNNING.pop()


def is_audited() -> bool:
    """Return whether the running test is audited."""
    return bool(_RUNNING)


def note_open_end(
    check: object, sim: Simulation, wanted: Sequence[Wanted], is_broken_by: Callable[[Record], bool]
) -> None:
    """Note a check that has just ended; see `OpenEnded`."""
    if is_audited():
        ending = sim.telemetry.sequence, sim.now, running_loop()
        note = OpenEnded(str(check), _place(), sim, wanted, is_broken_by, *ending)
        _RUNNING[-1].open_ended.append(note)


def note_absence(check: object, subject: Subject, wanted: Wanted) -> None:
    """Note an event whose absence has let a check pass, if it is `Unseen`."""
    if not is_audited():
        return
    fields = tuple(name for name in wanted.fields if name not in RESERVED_FIELDS)
    if not (subject.knows(wanted) and subject.possible_fields(wanted).issuperset(fields)):
        _RUNNING[-1].unseen.append(Unseen(str(check), _place(), wanted.pattern, fields))


def _place() -> tuple[str, int]:
    frame, _ = users_frame()
    return frame.f_code.co_filename, frame.f_lineno
