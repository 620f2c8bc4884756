"""What each kind of fault is called, and what it does to work.

A recording stores only a fault's kind, and its readers do not import `faults`, which needs SimPy.
The traits of the built-in kinds are therefore here, and their classes take them from this table.
"""

from __future__ import annotations

from typing import Final, NamedTuple


class Traits(NamedTuple):
    """The traits of a kind of fault.

    Attributes:
        noun: Its name in sentences and labels, if the kind does not read well as a noun.
        preposition: The word between the noun and the target, as in "CPU stress on db".
        holds_work: Whether work may have to wait for its end. Under a slowdown, work goes on.
        only_strikes: Whether it can act only by striking a call, unlike a crash or a load step.
        fails_calls: Whether it is the origin of the failure of a call that it struck.
        stops_calls: Whether a call that it struck stands still.
        loses_calls: Whether such a call may stay in flight even after the fault has ended.
        slows: Whether it multiplies service times.
    """

    noun: str = ""
    preposition: str = "of"
    holds_work: bool = True
    only_strikes: bool = False
    fails_calls: bool = False
    stops_calls: bool = False
    loses_calls: bool = False
    slows: bool = False


LOSS: Final = Traits(fails_calls=True, stops_calls=True, loses_calls=True)
SLOWDOWN: Final = Traits(holds_work=False, only_strikes=True, slows=True)

TRAITS: Final = {
    "cache_flush": Traits("flush"),
    "clock_skew": Traits(holds_work=False),
    "connection_reset": Traits("connection resets"),
    "cpu_stress": SLOWDOWN._replace(noun="CPU stress", preposition="on"),
    "crash": Traits(fails_calls=True),
    "duplication": Traits("duplicated messages", "to", holds_work=False),
    "error_rate": Traits("errors", only_strikes=True, fails_calls=True),
    "hang": Traits(only_strikes=True, stops_calls=True, loses_calls=True),
    "latency": Traits("added latency", holds_work=False),
    "load_step": Traits(holds_work=False),
    "lost_request": LOSS._replace(noun="lost requests", preposition="to", only_strikes=True),
    "lost_response": LOSS._replace(noun="lost responses", only_strikes=True),
    "outage": Traits(only_strikes=True, fails_calls=True),
    "partition": LOSS,
    "pause": Traits(stops_calls=True),
    "queue_redrive": Traits("redrive"),
    "slow_down": SLOWDOWN._replace(noun="slowdown"),
    "slow_node": SLOWDOWN,
}
"""By kind, unless it has the default traits. A user's class adds its own when it is defined."""


def traits_of(kind: str) -> Traits:
    """Return the traits of a kind, which are the defaults if it is unknown."""
    return TRAITS.get(kind, Traits())
