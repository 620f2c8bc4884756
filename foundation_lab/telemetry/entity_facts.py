"""How the processes and items of a SimPy model are related, which its events do not say.

Processes and requests have the numbers that their events state; process 0 is none. An item has the
number of its put, or a negative one if the model added it to the list of items itself.
"""

from __future__ import annotations

import msgspec


class EntityFacts(msgspec.Struct, frozen=True):
    """The relations from which journeys are built, packed as integers of four bytes.

    Attributes:
        starters: For each process, the process that started it.
        awaited: The processes that their starter waited for when they made a request.
        joined: Those that it waited for when they ended, or when the recording did.
        askers: Pairs of a request and the process that made it, where `Facts.requesters` has the
            process on whose behalf it did so.
        unattended: The requests whose wait ended while their process was busy with something else.
        adders: For the items -1, -2 and so on, the process that added it.
        started_for: Pairs of a process and an item: the last that its starter took from a store.
        started_with: Pairs of a process and an item among its arguments, if its starter had taken
            several in a row.
        passed_on: Pairs of an item and an earlier item that is the same object.
        sleeps: For each wait for a plain event, as doubles: the process, the start, the end, the
            number of the event, and whether the wait lasted until it occurred or the recording
            ended. The end is infinite if the event can never occur.
        looks: Pairs of an item and a time at which its taker found the store empty, as doubles.
    """

    starters: bytes = b""
    awaited: bytes = b""
    joined: bytes = b""
    askers: bytes = b""
    unattended: bytes = b""
    adders: bytes = b""
    started_for: bytes = b""
    started_with: bytes = b""
    passed_on: bytes = b""
    sleeps: bytes = b""
    looks: bytes = b""
