"""Draws the faults of one run.

A schedule consists of a few *habits*. A habit repeats one kind of fault with one typical duration,
such as "crash a replica for about 20 ms, 60 times". A bug that needs three splits in a row is far
more likely to meet them in a run that has only splits than in one with a little of everything.

Most habits of agents are *aimed*: they strike the sender or the receiver just after one type of
message, such as a vote. The moments that matter are milliseconds long, and follow a message. Other
bugs are found sooner by blind faults, so there are both.

Services get only a few faults. Their bugs need no precise moment, and a run in which they collapse
takes many times as long.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from foundation_lab.experiments.fault_sweep.cells import own_length
from foundation_lab.faults import Crash

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from random import Random

    from foundation_lab.experiments.fault_sweep.cells import Timing
    from foundation_lab.experiments.fault_sweep.schedules.menu import Family, Kind
    from foundation_lab.faults import Fault

_CHANCES: Final[Sequence[tuple[set[Family], float]]] = (
    ({"network"}, 0.9),
    ({"agents"}, 0.6),
    ({"network", "agents"}, 0.2),
    ({"services"}, 0.7),
    ({"services"}, 0.5),
    ({"services"}, 0.3),
)
"""The chance of a habit from some families. Most bugs need the network and a node to fail."""

MOST_FAULTS: Final = 100
"""The faults of one habit. With at most 8, a third as many schedules found a planted bug."""

_MOST_ON_SERVICES: Final = 5
_AIMED: Final = 0.7

# The times are shares of the run's length, from the shortest to the longest.
_BRIEF: Final = (1e-4, 1e-2)
"""Too short for a peer to notice. Most crashes are, since they only need to wipe the memory."""
_LONG: Final = (0.025, 0.11)
_DELAY: Final = (0.003, 0.1)
_LAG: Final = (5e-4, 2e-2)
_QUIET_START: Final = 0.02


class Aim(NamedTuple):
    """The `message` type after which a habit strikes, with some `chance` and within some `lag`."""

    message: str
    at_sender: bool
    chance: float
    lag: float


class Habit(NamedTuple):
    """A kind of fault that `lasts` about so many seconds, and strikes about so many `times`."""

    kind: Kind
    lasts: float
    times: int
    aim: Aim | None = None


@dataclass(frozen=True)
class Dice:
    """Draws habits and their faults.

    Attributes:
        menu: The kinds to choose from.
        timing: That of the runs.
        end: The time by which every fault has ended.
        durations: Those that the user allows, if any were named.
    """

    menu: Sequence[Kind]
    timing: Timing
    end: float
    durations: Sequence[float] | None

    def habits(self, rng: Random, sent: Mapping[str, float]) -> list[Habit]:
        """Return the habits of a schedule, given the usual number of messages of each type."""
        kinds: list[Kind] = []
        while not kinds:
            for families, chance in _CHANCES:
                usable = [kind for kind in self.menu if kind.family in families]
                if usable and rng.random() < chance:
                    (kind,) = rng.choices(usable, [kind.weight for kind in usable])
                    if kind.family != "services" or kind not in kinds:
                        kinds.append(kind)
        return [self._habit(rng, kind, sent) for kind in kinds]

    def blind_faults(self, rng: Random, habit: Habit) -> list[Fault]:
        """Return the faults of a habit without an aim."""
        first = self.timing.since + _QUIET_START * self._length
        last = self.end
        if self.durations is not None or own_length(habit.kind.fault):  # it cannot be cut short
            last -= habit.lasts
        faults: list[Fault] = []
        for _ in range(habit.times):
            start = habit.kind.fault.start or rng.uniform(first, last)
            if fault := self.fault(rng, habit, start, rng.choice(habit.kind.victims)):
                faults.append(fault)
        return faults

    def fault(
        self, rng: Random, habit: Habit, start: float, victim: str, peer: str | None = None
    ) -> Fault | None:
        """Return one fault of a habit, unless it would not end in time."""
        kind, start = habit.kind, self._rounded(start)
        fault = replace(kind.fault, start=start, **_place(rng, kind, victim, peer))
        if kind.draws_delay:
            fault = replace(fault, delay=self._rounded(self._some(rng, _DELAY)))
        if own_length(fault) is None:
            duration = habit.lasts
            if self.durations is None:
                duration = min(duration * rng.uniform(0.5, 1.5), self.end - start - self.tick)
            fault = replace(fault, duration=max(self._rounded(duration), self.tick))
        return fault if self.allows(fault) else None

    def allows(self, fault: Fault) -> bool:
        """Return whether a fault lies within the time for faults."""
        return self.timing.since <= fault.start <= self.end - (own_length(fault) or 0)

    def require_room(self) -> None:
        """Raise `ValueError` if a time that the user chose would leave a fault out of every run."""
        for kind in self.menu:
            start = kind.fault.start or self.timing.since + _QUIET_START * self._length
            length = own_length(kind.fault)
            if length is None:
                length = max(self.durations or [self.tick])
            if not self.timing.since <= start <= self.end - length:
                raise ValueError(
                    f"A {kind.fault.kind} fault from {start:g} s to {start + length:g} s does not "
                    f"fit: the faults of a schedule lie between {self.timing.since:g} s and "
                    f"{self.end:g} s. Pass a later until= or shorter durations=."
                )

    @property
    def tick(self) -> float:
        """The precision of all times: 0.1 ms in a run of 30 s."""
        return 10.0**-self._digits

    def _habit(self, rng: Random, kind: Kind, sent: Mapping[str, float]) -> Habit:
        is_brief = rng.random() < 0.1
        if isinstance(kind.fault, Crash) and kind.family == "agents":
            is_brief = rng.random() < 0.7
        lasts = self._some(rng, _BRIEF if is_brief else _LONG)
        if self.durations is not None:
            lasts = rng.choice(self.durations)
        lasts = own_length(kind.fault) or lasts
        if kind.fault.start:
            return Habit(kind, lasts, 1)
        if kind.family == "services":
            return Habit(kind, lasts, rng.randint(1, _MOST_ON_SERVICES))

        # At most, the faults would fill the time one and a half times over.
        most = min(MOST_FAULTS, 1.5 * (self.end - self.timing.since) / lasts)
        times = max(1, round(most * rng.uniform(0.2, 1)))
        if not sent or rng.random() > _AIMED:
            return Habit(kind, lasts, times)
        # The square root gives a rare vote a chance beside a thousand heartbeats.
        (message,) = rng.choices(list(sent), [math.sqrt(count) for count in sent.values()])
        # Messages come in bursts, and a victim that is being struck is spared, so aim more often.
        chance = 6 ** rng.random() * times / sent[message]
        aim = Aim(message, rng.random() < 0.5, chance, self._some(rng, _LAG))
        return Habit(kind, lasts, times, aim)

    def _some(self, rng: Random, shares: tuple[float, float]) -> float:
        """Return a time, in which each order of magnitude is equally likely."""
        low, high = shares
        return self._length * low * math.pow(high / low, rng.random())

    def _rounded(self, seconds: float) -> float:
        return round(seconds, self._digits)

    @property
    def _length(self) -> float:
        return self.timing.until - self.timing.since

    @property
    def _digits(self) -> int:
        return 5 - math.floor(math.log10(self._length))


def _place(rng: Random, kind: Kind, victim: str, peer: str | None) -> dict[str, object]:
    """Return the arguments that name what a fault strikes. A split parts `victim` from `peer`."""
    if kind.shape == "target":
        return {} if getattr(kind.fault, "groups", None) else {"service": victim}
    others = [name for name in kind.victims if name != victim]
    if peer not in others:
        peer = rng.choice(others)
    if kind.shape == "link":
        return {"service": f"{victim} -> {peer}"}
    if kind.shape == "cut":
        return {"groups": [[victim], [peer]]}
    # The victim is alone, or in a minority, or in one of two halves.
    allies = rng.randrange(len(kind.victims) // 2)
    side = {victim, *rng.sample([name for name in others if name != peer], allies)}
    rest = [name for name in others if name not in side]
    return {"groups": [[name for name in kind.victims if name in side], rest]}
