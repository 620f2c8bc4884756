"""The kinds of fault that random schedules are made of, each with the places that it can strike."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias

from foundation_lab.agents import Network
from foundation_lab.experiments.fault_sweep.cells import NOTHING_TO_STRIKE, STANDARD, targets_of
from foundation_lab.faults import Crash, Duplication, Latency, Partition, SlowDown
from foundation_lab.faults.injection import groups_of
from foundation_lab.simulation.node_clock import NodeClock

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.faults import Fault
    from foundation_lab.simulation.engine import Simulation

Family: TypeAlias = Literal["network", "agents", "services", "clocks"]
Shape: TypeAlias = Literal["target", "split", "cut", "link"]
"""What a fault strikes: its victim, the links between the victim's side and the other, both
directions between the victim and one peer, or one direction."""

_DELAY: Final = Latency(delay=1)
"""It stands for any delay, since each fault draws its own."""

_WEIGHTS: Final[dict[tuple[type[Fault], Shape], int]] = {
    (Partition, "split"): 4,
    (Latency, "link"): 2,
    (Crash, "target"): 3,
}
"""How much more often than the rest of its family a kind is drawn. Splits and crashes expose most
bugs of protocols. Faults of links dilute them, but some bugs need messages out of order."""


class FaultKind(NamedTuple):
    """A `fault` without a place or a time, and the `victims` that it chooses from."""

    fault: Fault
    victims: tuple[str, ...]
    family: Family
    shape: Shape = "target"
    draws_delay: bool = False

    @property
    def weight(self) -> int:
        """How often it is drawn, relative to the others of its family."""
        return _WEIGHTS.get((type(self.fault), self.shape), 1)


def menu_of(
    sim: Simulation,
    faults: Sequence[Fault] | None,
    targets: Sequence[str] | None,
    jumps: Sequence[Fault],
) -> list[FaultKind]:
    """Return the kinds for the user's `faults` or else the standard ones, and for any `jumps`.

    The first jump stands for all, since each fault of a schedule draws its own size.
    """
    networks = [each.addresses for each in sim.components.values() if isinstance(each, Network)]
    agents = {name for addresses in networks for name in addresses}
    menu: list[FaultKind] = []
    for fault in (*STANDARD, Duplication(), _DELAY) if faults is None else faults:
        names = targets_of(sim, fault, targets)
        if groups_of(fault) is not None:
            menu.append(FaultKind(fault, tuple(names), "network"))
            continue
        services = tuple(name for name in names if name not in agents)
        if fault is not _DELAY:  # a slowdown stands for it
            menu.append(FaultKind(fault, services, "services"))
        if faults is None and isinstance(fault, SlowDown):  # it would slow only `Agent.think`
            continue
        for addresses in networks:
            menu += _kinds_for_agents(fault, tuple(name for name in names if name in addresses))
    menu += [FaultKind(jump, tuple(targets_of(sim, jump, targets)), "clocks") for jump in jumps[:1]]
    if not any(kind.victims for kind in menu):
        raise ValueError(NOTHING_TO_STRIKE)
    return [kind for kind in menu if kind.victims]


def clocks_in(sim: Simulation) -> list[str]:
    """Return the names of the clocks that a simulation has so far."""
    return [each.name for each in sim.components.values() if isinstance(each, NodeClock)]


def _kinds_for_agents(fault: Fault, peers: tuple[str, ...]) -> Iterator[FaultKind]:
    has_links = len(peers) > 1
    if fault is _DELAY and has_links:
        yield FaultKind(fault, peers, "network", "link", draws_delay=True)
    elif isinstance(fault, Partition | Duplication | Latency):
        yield FaultKind(fault, peers, "network", draws_delay=fault is _DELAY)
    else:
        yield FaultKind(fault, peers, "agents")
    if isinstance(fault, Partition) and has_links:
        yield FaultKind(fault, peers, "network", "split")
        yield FaultKind(fault, peers, "network", "cut")
        yield FaultKind(fault, peers, "network", "link")
