"""What the negative checks of a test leave behind for the audit. Without one, nothing is kept."""

from __future__ import annotations

import math
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.errors import users_frame
from foundation_lab.simulation.kernel.instant_hooks import next_instant
from foundation_lab.telemetry.event import RESERVED_FIELDS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import CheckedRun


class OpenEnded(NamedTuple):
    """A check without a stated period, which passed while the application still had work to do.

    Attributes:
        text: The check, for a message.
        place: The file and line of the test.
        due_in: Virtual seconds from its end until the application's next step.
    """

    text: str
    place: tuple[str, int]
    due_in: float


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


def note_open_end(check: object, sim: Simulation) -> None:
    """Note an upper bound that has just held, if it is `OpenEnded`."""
    if is_audited() and (due := next_instant(sim)) < math.inf:
        _RUNNING[-1].open_ended.append(OpenEnded(str(check), _place(), due - sim.now))


def note_absence(check: object, subject: CheckedRun, wanted: Wanted) -> None:
    """Note an event whose absence has let a check pass, if it is `Unseen`."""
    if not is_audited():
        return
    fields = tuple(name for name in wanted.fields if name not in RESERVED_FIELDS)
    if not (subject.knows(wanted) and subject.possible_fields(wanted).issuperset(fields)):
        _RUNNING[-1].unseen.append(Unseen(str(check), _place(), wanted.pattern, fields))


def _place() -> tuple[str, int]:
    frame, _ = users_frame()
    return frame.f_code.co_filename, frame.f_lineno
