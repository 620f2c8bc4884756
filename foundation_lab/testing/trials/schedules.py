"""Schedules: the order in which processes and tasks run at one instant.

The engine uses first in, first out, one of many orders that a real system might show. A schedule
chooses another, depending only on a random stream, so that a run can be repeated.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol
from weakref import WeakKeyDictionary

from foundation_lab.errors import MissingExtra
from foundation_lab.units.quantities import plain

if TYPE_CHECKING:
    import random
    from collections.abc import Sequence

    from hypothesis.strategies import SearchStrategy


SCHEDULES = ("fifo", "shuffle", "pct")
"""Names of the built-in schedules."""

CHANGE_POINTS = 2
"""How often the leading actor drops to the lowest priority: enough for bugs of depth 3."""

HORIZON = 10_000
"""The last choice that can be a change point."""


class Schedule(Protocol):
    """Chooses the process or task that runs first."""

    def choose(self, actors: Sequence[object]) -> int:
        """Return the index of the actor that runs first, of two or more in queue order."""


class Shuffle:
    """Each actor is equally likely; `stream` is the source of random numbers."""

    def __init__(self, stream: random.Random) -> None:
        self._stream = stream

    def choose(self, actors: Sequence[object]) -> int:
        """Return a random index."""
        return self._stream.randrange(len(actors))


class Pct:
    """Probabilistic concurrency testing: random priorities that change at a few points.

    The actor with the highest priority always runs first and can get far ahead of the others, so a
    bug that needs d steps in a certain order is found with a known probability. Source: Burckhardt
    et al., "A randomized scheduler with probabilistic guarantees of finding bugs", ASPLOS 2010.
    There change points lie anywhere in a run of known length. Here each order of magnitude up to
    `HORIZON` choices is equally likely.

    Args:
        stream: The source of random numbers.
    """

    def __init__(self, stream: random.Random) -> None:
        self._stream = stream
        self._priorities: WeakKeyDictionary[object, float] = WeakKeyDictionary()
        self._choices = 0
        self._points = {
            round(HORIZON ** stream.random()): -1.0 - number for number in range(CHANGE_POINTS)
        }

    def choose(self, actors: Sequence[object]) -> int:
        """Return the index of the actor with the highest priority."""
        self._choices += 1
        places = [self._priority(actor) for actor in actors]
        best = places.index(max(places))
        lower = self._points.get(self._choices)
        if lower is not None:
            places[best] = self._priorities[actors[best]] = lower
            best = places.index(max(places))
        return best

    def _priority(self, actor: object) -> float:
        priority = self._priorities.get(actor)
        if priority is None:
            priority = self._priorities[actor] = self._stream.random()
        return priority


class Chosen:
    """A fixed list of choices; after the last one, first in, first out.

    Args:
        choices: For each choice an index into the queue, 0 for the first. An index beyond the end
            wraps around.
    """

    def __init__(self, choices: Sequence[int]) -> None:
        self.choices = tuple(choices)
        self._made = 0

    def choose(self, actors: Sequence[object]) -> int:
        """Return the next choice."""
        made, self._made = self._made, self._made + 1
        return self.choices[made] % len(actors) if made < len(self.choices) else 0

    def __repr__(self) -> str:
        return f"Chosen({list(self.choices)})"


def schedule_named(name: str, stream: random.Random) -> Schedule:
    """Return the built-in schedule with a name.

    Raises:
        ValueError: There is none.
    """
    match name:
        case "fifo":
            return Chosen(())
        case "shuffle":
            return Shuffle(stream)
        case "pct":
            return Pct(stream)
    raise ValueError(f"Unknown schedule {name!r}. Available: {', '.join(SCHEDULES)}.")


def lab_schedules(*, max_choices: int = 100, most: int = 7) -> SearchStrategy[Chosen]:
    """Return a Hypothesis strategy that generates schedules for ``Exploration(schedule=...)``.

    Hypothesis shrinks each choice in a failing schedule towards 0, which means first in, first out.
    The shrunk schedule therefore departs from that order only where the failure requires it.

    Create the simulation in the test, because Hypothesis runs many examples with the same fixtures.

    Args:
        max_choices: Maximum number of choices; the order after them is first in, first out.
        most: The largest choice.

    Raises:
        MissingExtra: If Hypothesis is not installed.

    Examples:
        >>> from hypothesis import given
        >>> from foundation_lab.testing import Exploration, lab_schedules
        >>> @given(lab_schedules())
        ... def test_orders(schedule):
        ...     sim = Exploration(schedule=schedule)
        ...     sim.run()
    """
    try:
        from hypothesis import strategies as st  # noqa: PLC0415  (an extra)
    except ImportError:
        raise MissingExtra.of("hypothesis", "hypothesis") from None
    return st.lists(st.integers(0, plain(most)), max_size=plain(max_choices)).map(Chosen)
