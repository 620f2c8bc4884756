"""The graph of a network: which addresses can send to which."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import random


class Topology:
    """A copy of a graph, in which each node has become the address ``str(node)``.

    Args:
        graph: A graph of networkx, or a mapping from each node to the nodes that it can send to.

    Attributes:
        neighbours: For each address, those that it can send to, as the keys of a dictionary. They
            are sorted, because the order in a graph that was made from sets varies between runs.

    Raises:
        TypeError: `graph` is neither.
        ValueError: Two nodes have the same address.
    """

    def __init__(self, graph: Any) -> None:
        adjacent = getattr(graph, "adj", graph)
        if not isinstance(adjacent, Mapping) or any(
            isinstance(each, str) or not isinstance(each, Iterable) for each in adjacent.values()
        ):
            message = (
                f"graph={graph!r} is invalid. "
                "Pass a NetworkX graph or an adjacency dict, such as {'a': ['b'], 'b': ['a']}."
            )
            raise TypeError(message)
        self.neighbours: dict[str, dict[str, None]] = {}
        for node, others in adjacent.items():
            address = str(node)
            if address in self.neighbours:
                raise ValueError(
                    f"Two graph nodes have the same address, {address!r}. Rename one of them."
                )
            self.neighbours[address] = dict.fromkeys(sorted(set(map(str, others)) - {address}))
        for address in [other for others in self.neighbours.values() for other in others]:
            self.neighbours.setdefault(address, {})

    def separates(self, sender: str, to: str) -> bool:
        """Return whether two addresses are different nodes of the graph without an edge."""
        known = self.neighbours
        return sender in known and to in known and to not in known[sender] and sender != to


class Roster:
    """The `addresses` of all agents, in order; without a graph, they are all neighbours."""

    def __init__(self, addresses: list[str]) -> None:
        self.addresses = addresses
        self._places = {address: place for place, address in enumerate(addresses)}

    def others(self, address: str) -> list[str]:
        """Return all addresses but one."""
        others = self.addresses.copy()
        if address in self._places:
            del others[self._places[address]]
        return others

    def sample_others(self, address: str, most: int, stream: random.Random) -> list[str]:
        """Return what ``stream.sample`` draws from the `others` of an agent, without that list."""
        own, count = self._places[address], len(self.addresses) - 1
        if most == 1 and count:  # the same draw, in a fifth of the time
            places = [stream.randrange(count)]
        else:
            places = stream.sample(range(count), min(most, count))
        return [self.addresses[place if place < own else place + 1] for place in places]
