"""The relationships between a SimPy model's processes and items, which its events do not record.

Processes and requests are identified by the numbers in their events, and process 0 means "none". An
item has the number of its put, or a negative number if the model added it directly to the list of
items.
"""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

import msgspec

RaceForm: TypeAlias = Literal["timer", "timers", "interrupt"]
"""A timer races other events, or only other timers, or its process interrupts the loser."""


class TimerWins(NamedTuple):
    """How many races of one form a kind of process took part in, and how many the timer won."""

    process: str
    form: RaceForm
    wins: int
    races: int


class EntityFacts(msgspec.Struct, frozen=True):
    """The relationships from which journeys are built, packed as 32-bit integers.

    Attributes:
        starters: For each process, the process that started it.
        awaited: The processes whose starter was waiting for them when they made a request.
        joined: The processes whose starter was waiting for them when they, or the recording, ended.
        askers: Pairs of a request and the process that made it, for the requests where
            `Facts.requesters` names the process on whose behalf it acted.
        unattended: The requests whose wait ended while their process was busy with something else.
        adders: For the items -1, -2 and so on, the process that added each one.
        started_for: Pairs of a process and the last item that its starter took from a store.
        started_with: Pairs of a process and an item among its arguments, if its starter had taken
            several in a row.
        passed_on: Pairs of an item and an earlier item that is the same object.
        sleeps: For each wait for a plain event, five doubles: the process, the start, the end, the
            event number, and whether the wait lasted until the event occurred or the recording
            ended. The end is infinite if the event can never occur.
        looks: Pairs of an item and a time at which its taker found the store empty, as doubles.
        span_ends: Pairs of the sequence number of a span's end event and the process that ran the
            whole span.
        is_plain: Whether the model ran on a plain SimPy environment and emitted its own events.
        lost_races: Triples for the processes that gave up work when a timer fired, or were given
            up. If the process went on to other work, the second number is the item that it had
            taken, and the third, if it waited for a reply, the last request before that. Else 0.
        lost_spans: Triples of such a process, the sequence number of the first event after the
            timer, and that of the end event of a span that the process then left.
        timer_wins: All races against timers, whatever their names and consequences.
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
    span_ends: bytes = b""
    is_plain: bool = False
    lost_races: bytes = b""
    lost_spans: bytes = b""
    timer_wins: tuple[TimerWins, ...] = ()
