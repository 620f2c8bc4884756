"""Finds the targets of faults by name, for scenarios and for faults from outside the model.

A name belongs to a component, an agent or a mailbox, or to a link, as in ``ada -> bela``. If two
things share a name and both support the fault, the kind tells them apart: ``jobs (queue)``.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import nearest
from foundation_lab.faults.injection import groups_of, misfit, replicas_for
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from foundation_lab.faults.fault import Fault
    from foundation_lab.simulation.engine import Simulation

_MOST_CHOICES = 30
"""An error lists this many targets, which is all of them in most models."""


def targets_for(sim: Simulation, fault: Fault) -> dict[str, Any]:
    """Return everything that supports a fault, in order of creation, by unambiguous names."""
    able = [each for each in _everything(sim) if misfit(fault, each) is None]
    uses = Counter(each.name for each in able)
    return {each.name if uses[each.name] == 1 else full_name(each): each for each in able}


def names_for(sim: Simulation, name: str, fault: Fault) -> list[str]:
    """Return the unambiguous names of what has a name and supports a fault, which may be nothing.

    Raises:
        ValueError: Nothing has the name.
    """
    everything = _everything(sim)
    named = [each for each in everything if name in {each.name, full_name(each)}]
    if not named:
        if links := _links(sim, name):
            return [name] if misfit(fault, links[0]) is None else []
        names = [each.name for each in everything]
        choices = dict.fromkeys([*nearest(name, names), *names])
        raise ValueError(
            f"The model has no target {name!r}. Choose from: "
            f"{first_few(map(repr, choices), _MOST_CHOICES)}."
        )
    able = [each for each in named if misfit(fault, each) is None]
    able = able or [replica for each in named for replica in replicas_for(fault, each)]
    return [key for key, each in targets_for(sim, fault).items() if any(each is x for x in able)]


def targets_named(sim: Simulation, name: str, fault: Fault) -> list[Any]:
    """Return what a fault on `name` strikes: one target, such as a replica set, or a link's sides.

    A partition with groups strikes the network of its agents, which needs no name.

    Raises:
        ValueError: The name is unknown or ambiguous, or its owner does not support the fault.
    """
    if (groups := groups_of(fault)) is not None:
        return [_network_of(sim, name, [agent for group in groups for agent in group])]
    named = [each for each in _everything(sim) if name in {each.name, full_name(each)}]
    if not named and (links := _links(sim, name)):
        return links
    able = [each for each in named if misfit(fault, each) is None]
    if len(able) == 1:
        return able
    if not able and (sets := [each for each in named if replicas_for(fault, each)]):
        return sets

    choices = list(map(full_name, able) if able else targets_for(sim, fault))
    if able:
        problem = "several components have this name."
    elif named:
        problem = str(misfit(fault, named[0]))
    else:
        problem = "the model has no such component." if name else "the fault names no target."
        choices = list(dict.fromkeys([*nearest(name, choices), *choices]))
    remedy = f"Set service= to one of: {first_few(map(repr, choices), _MOST_CHOICES)}."
    raise ValueError(
        f"Cannot inject {fault.kind} into {name!r}: {problem} "
        f"{remedy if choices else 'Nothing in the model supports this fault.'}"
    )


def full_name(target: Any) -> str:
    """Return a name with its kind."""
    return f"{target.name} ({target.kind})"


def directions(target: str) -> list[tuple[str, str]]:
    """Return the sender and the receiver of each direction of a link; nothing for other targets.

    >>> directions("a <-> b"), directions("a")
    ([('a', 'b'), ('b', 'a')], [])
    """
    found = re.fullmatch(r"(.+?) *(<?)-> *(.+)", target)
    if found is None:
        return []
    sender, both, to = found.groups()
    return [(sender, to), (to, sender)] if both else [(sender, to)]


def _everything(sim: Simulation) -> list[Any]:
    found: dict[int, Any] = {}  # by identity, since a registry and a network have the same agents
    for (kind, name), component in sim.components.items():
        # The balancer that a replica set makes for itself has the name of the set.
        if not (kind == "load_balancer" and ("replica_set", name) in sim.components):
            members: list[Any] = getattr(component, "_fault_targets", list)()
            found |= {id(each): each for each in (component, *members)}
    return list(found.values())


def _of_kind(sim: Simulation, kind: str) -> list[Any]:
    return [each for each in sim.components.values() if each.kind == kind]


def _network_of(sim: Simulation, name: str, agents: list[str]) -> Any:
    """Return the network that has most of the agents; it refuses those that it lacks."""
    networks = [each for each in _of_kind(sim, "network") if name in {"", each.name}]
    if not networks:
        problem = f"{name!r} is no network. Omit service=" if name else "the model has no network"
        raise ValueError(f"Cannot inject a partition with groups=: {problem}.")
    return max(networks, key=lambda each: len(set(agents).intersection(each.addresses)))


def _links(sim: Simulation, name: str) -> list[Any]:
    return [
        network.link(*ends)
        for network in _of_kind(sim, "network")
        for ends in directions(name)
        if len(set(ends).intersection(network.addresses)) == len(ends)
    ]
