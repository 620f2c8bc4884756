"""The disturbances of connections that the network offers to a search for bugs."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation

DELAY: Final = 0.05
"""Seconds by which delayed data is late: more than a step of work, less than most timeouts."""

GAP: Final = 0.001
"""Seconds between the parts of split data, so that the receiver reads them one by one."""

_HEADLINE: Final = re.compile(rb"(?P<word>[A-Z]{3,7})(?: /[a-z_-]{0,24}\b|/1\.\d \d{3})")
"""The start of an HTTP request or response, as far as it cannot hold a secret."""


def disturbs_data(sim: Simulation, kind: str, hosts: tuple[str, str], data: bytes) -> bool:
    """Offer a search to ``reset``, ``delay`` or ``split`` data; return whether it does."""
    if sim.disturber is None or not data:
        return False
    headline = _HEADLINE.match(data)
    shown = repr(headline[0].decode()) if headline else f"a piece of {len(data)} bytes"
    fate = {
        "reset": "is lost: the connection is reset",
        "delay": f"is {DELAY} s late",
        "split": "arrives in two parts",
    }[kind]
    place = (hosts, headline["word"] if headline else b"")
    return disturbs_connection(sim, kind, place, f"{hosts[0]} -> {hosts[1]}: {shown} {fate}")


def disturbs_connection(sim: Simulation, kind: str, place: tuple[object, ...], story: str) -> bool:
    """Offer a point of the network to the search, if there is one; return whether it is taken."""
    disturber = sim.disturber
    return disturber is not None and disturber.disturbs(kind, place, "network", story)
