"""Warns of events that multiply, such as rumours that all agents pass on, before memory runs out.

Growth alone proves nothing, because an epidemic or a broadcast ends by itself. So the warning comes
only when memory is getting short, or when the number is beyond what such models reach.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from foundation_lab.errors import warn
from foundation_lab.output.memory import free_bytes

_FIRST_NOTED: Final = 4096
"""Fewer waiting events take only a few megabytes."""

_MOST_STEPS_PER_EVENT: Final = 32
"""If a doubling takes more steps for each waiting event, the run mostly does other things."""

_MARGIN: Final = 4
"""The next doubling takes twice the memory of the last one, and arrays grow in leaps."""

_MOST_WAITING: Final = 2_000_000
"""So many messages take about two gigabytes. This limit also serves where memory is not known."""

_SLOWING: Final = 1.5
"""Two doublings of a steady inflow take four times as long as the two before; those of a storm take
just as long."""


class Doubling(NamedTuple):
    """The state of a run when the number of its waiting events had passed a further power of two.

    Attributes:
        free: The bytes that the process could still get; infinite if that is not known.
    """

    waiting: int
    time: float
    steps: int
    free: float


class StormWatch:
    """Follows the number of waiting events of one simulation, and warns at most once."""

    def __init__(self) -> None:
        self._next: float = _FIRST_NOTED
        self._steps = 0
        self._doublings: list[Doubling] = []

    def look(self, waiting: int, time: float, steps: int) -> None:
        """Note the number of waiting events, after some further steps."""
        self._steps += steps
        if waiting < self._next:
            return
        self._next = 2 ** waiting.bit_length()
        doublings = self._doublings
        if doublings and self._steps - doublings[-1].steps > _MOST_STEPS_PER_EVENT * waiting:
            doublings.clear()
        doublings.append(Doubling(waiting, time, self._steps, free_bytes()))
        if is_storm(doublings):
            self._next = float("inf")
            warn(
                f"The number of waiting events has grown from {doublings[0].waiting:,} at "
                f"t={doublings[0].time:g} to {waiting:,} at t={time:g}, and memory will soon run "
                "out at this rate. Check for messages or processes that multiply, such as agents "
                "that forward the same message more than once.",
                RuntimeWarning,
            )


def is_storm(doublings: list[Doubling]) -> bool:
    """Return whether the next of these doublings is likely to come, and not to fit into memory."""
    match doublings:
        case [*_, Doubling(free=had), Doubling(free=has)] if has < _MARGIN * (had - has):
            return True
        case [*_, first, _, middle, _, last] if last.waiting >= _MOST_WAITING:
            # Without any time between them, this may be a large model that is being set up.
            return 0 < last.time - middle.time <= _SLOWING * (middle.time - first.time)
    return False
