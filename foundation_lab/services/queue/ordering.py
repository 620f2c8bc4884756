"""Lets a queue discipline choose the next message.

Disciplines are written for `Slots`. Here, a `_Level` plays the part of the slots, and a `_Turn`
that of a waiting request. Each importance has a level with a discipline of its own. Disciplines see
only messages that can be delivered, so none of them can upset the order within a key.
"""

from __future__ import annotations

from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any, Final, NoReturn

from simpy.events import PENDING

from foundation_lab.simulation.resources.disciplines import (
    Discipline,
    Fifo,
    Lifo,
    Ticket,
    for_one_queue,
)
from foundation_lab.simulation.resources.shedding import Shedding

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.services.queue.message import QueueMessage
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.resources.disciplines import QueueDiscipline
    from foundation_lab.simulation.resources.fair import Fair

    Candidate = tuple[int, int, QueueMessage]
    """A message that can be delivered, after its priority and its place in the order of arrival."""

_MOST_IDLE_LEVELS: Final = 100
"""An empty level is kept for later messages, unless the model uses importances like timestamps."""


def ticket_of(message: QueueMessage) -> Ticket:
    """Return the properties of a message that a discipline may use."""
    return Ticket(-message.importance, message.expires_at, message.size, message.attributes)


def check_for_messages(discipline: object) -> None:
    """Raise `ValueError` if a discipline sheds requests, which a message queue never does."""
    if isinstance(discipline, Shedding) or (isinstance(discipline, Lifo) and discipline.longest):
        _refuse_shedding(discipline)


class Ordering:
    """The messages that can be delivered, with the methods that `ReadyMessages` needs of a heap.

    Raises:
        TypeError: The discipline is not derived from a built-in one, and so cannot be copied.
        ValueError: It sheds requests.
    """

    def __init__(self, sim: Simulation, queue: str, discipline: QueueDiscipline) -> None:
        first = for_one_queue("discipline", discipline)
        if not isinstance(first, Discipline):
            raise TypeError(
                f"A {type(first).__name__} cannot order the messages of queue {queue!r}. Derive it "
                "from Fifo or Ranked."
            )
        check_for_messages(first)
        self._sim, self._queue, self._discipline = sim, queue, discipline
        self._levels = {0: _Level(sim, queue, first)}
        self._priorities: list[int] = []  # a heap of the levels that may have messages
        self._turns: dict[QueueMessage, _Turn] = {}

    def __len__(self) -> int:
        return len(self._turns)

    def __iter__(self) -> Iterator[Candidate]:
        return (turn.candidate for turn in self._turns.values())

    def push(self, candidate: Candidate) -> None:
        """Add a message."""
        priority, _, message = candidate
        level = self._levels.get(priority)
        if level is None:
            discipline = for_one_queue("discipline", self._discipline)
            level = self._levels[priority] = _Level(self._sim, self._queue, discipline)
        if not level.is_listed:
            level.is_listed = True
            heappush(self._priorities, priority)
        turn = self._turns[message] = _Turn(candidate)
        level.add(turn)

    def pop(self) -> Candidate:
        """Remove and return the next message of the highest importance."""
        while not (level := self._levels[self._priorities[0]]).waiting:
            level.is_listed = False
            priority = heappop(self._priorities)
            if len(self._levels) > len(self._priorities) + _MOST_IDLE_LEVELS:
                del self._levels[priority]
        turn = level.discipline.popleft()
        while turn.triggered:
            turn = level.discipline.popleft()
        candidate: Candidate = turn.candidate
        self.discard(candidate[2])
        return candidate

    def discard(self, message: QueueMessage) -> None:
        """Remove a message, if it is there."""
        if (turn := self._turns.pop(message, None)) is not None:
            self._levels[turn.candidate[0]].remove(turn)


class _Turn:
    """A message as a discipline sees it; it has the attributes of a `Waiter`."""

    _ok = True

    def __init__(self, candidate: Candidate) -> None:
        self.candidate = candidate
        _, self.place, message = candidate
        self.ticket = ticket_of(message)
        self.arrived = message.available_at
        self._value: object = PENDING

    @property
    def triggered(self) -> bool:
        """Whether the message has left the queue."""
        return self._value is not PENDING


class _Level:
    """The messages of one importance; it has the attributes of `Slots`."""

    def __init__(self, sim: Simulation, queue: str, discipline: Any) -> None:
        self._sim = sim
        self._fair: Fair | None = None
        self._last_place = 0
        self.description = f"queue {queue!r}"
        self.waiting = 0
        self.is_listed = False
        self.discipline = discipline
        discipline.attach(self)

    @property
    def now(self) -> float:
        """The virtual time in seconds."""
        return self._sim.now

    def add(self, turn: Any) -> None:
        """Give a message to the discipline."""
        discipline = self.discipline
        if discipline.refuses(turn.ticket, self._sim.now) is not None:
            _refuse_shedding(discipline)
        if self._fair is not None:
            self._fair._note(turn.ticket)
        # A message is older than others if it returns, or has waited for its key.
        if turn.place < self._last_place and isinstance(discipline, Fifo):
            discipline._put_back(turn)
        else:
            self._last_place = turn.place
            discipline.append(turn)
        self.waiting += 1

    def remove(self, turn: _Turn) -> None:
        """Stop counting a message. The discipline skips it, if it still has it."""
        turn._value = None
        self.waiting -= 1
        if len(self.discipline) > 2 * self.waiting + 16:
            self.discipline.prune(lambda other: not other.triggered)

    def shed(self, _turn: _Turn, _reason: str) -> NoReturn:
        """Refuse what a discipline of the user's may do to `Slots`."""
        _refuse_shedding(self.discipline)


def _refuse_shedding(discipline: object) -> NoReturn:
    raise ValueError(
        f"{discipline!r} sheds requests, which a message queue cannot do. Remove it, and limit "
        "the wait with 'ttl', or the length with 'capacity' and 'overflow'."
    )
