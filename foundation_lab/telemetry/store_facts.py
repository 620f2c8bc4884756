"""What a recording knows of the stores of a SimPy model beyond their events.

The events say when a put or a get was granted, but not which item it concerned. The stays of the
items are therefore stored in the facts of the run, which do not affect its digest.
"""

from __future__ import annotations

from typing import Final

import msgspec

POOL: Final = "pool"
"""The role of a store whose items are borrowed and put back, like the slots of a resource."""

QUEUE: Final = "queue"
"""The role of a store whose items are the work. Those that wait for an item are idle workers."""

STOCK: Final = "stock"
"""The role of a store whose items are goods. Those that wait for an item are customers."""

ROLES: Final = (POOL, QUEUE, STOCK)

STAY_FIELDS: Final = ("entered", "left", "done", "put", "get", "put_back", "taker")
"""The fields of one stay of an item in a store.

The first three are times, which are infinite if they have not come. In a pool, `done` is the return
of the item. Otherwise it is the time at which the taker asked for the next item, or
ended.

The next three are the numbers of the requests that brought the item, took it and returned it, or 0
if the model edited the list of items instead. `taker` is the number of the process that took it.
"""


class StoreFacts(msgspec.Struct, frozen=True):
    """The role of one store, and the stays of its items.

    Attributes:
        name: The name of the store in its events.
        stated_role: One of `ROLES`, or an empty string.
        stays: The `STAY_FIELDS` of each stay, as packed doubles.
        is_declared: Whether the model has set that role. Up to version 0.10.0, it could be a guess.
    """

    name: str
    stated_role: str = msgspec.field(name="role")
    stays: bytes = b""
    is_declared: bool = False

    @property
    def role(self) -> str | None:
        """The role that the model has declared, if any."""
        return self.stated_role if self.is_declared else None
