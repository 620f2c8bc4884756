"""The processes and requests of a SimPy model as arrays.

Processes and requests are indexed by their number, and index 0 means "none". The time of something
that has not happened yet is infinite. The tables cover the whole run, including the warm-up.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.simpy_processes.arrays import Array, integers, marked, pairs
from foundation_lab.recording.storage.row_numbers import codes_among
from foundation_lab.telemetry.entity_facts import EntityFacts
from foundation_lab.telemetry.events import simpy
from foundation_lab.telemetry.store_facts import POOL, STAY_FIELDS

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


SLOT, PUT, GET = range(3)
"""The kinds of request. A get from a pool counts as a request for a slot."""

_ACTIONS: Final = ("request", "put", "get")
_CHANGES: Final = (
    "requested", "granted", "released", "preempted", "withdrawn", "declined", "merged", "returned",
    "lost",
)  # fmt: skip


def relations_of(recording: Events) -> EntityFacts:
    """Return the `EntityFacts` of a recording, or empty ones if it has none."""
    return recording.facts.entities or EntityFacts()


def record_again(what: str) -> ValueError:
    """Return the error for information that a recording from an older version lacks."""
    return ValueError(
        f"Cannot compute {what}, because this recording lacks the links between processes. Record "
        "the model again with lab.record()."
    )


class Processes(NamedTuple):
    """The processes in a run, as arrays indexed by process number.

    Attributes:
        names: The names of the process kinds.
        kind: The index into `names`.
        sequence: The sequence number of the process's last event.
        starter: The process that started it.
        is_joined: Whether its starter waited until it ended.
        is_awaited: Whether its starter waited for it at all.
    """

    names: list[str]
    kind: Array
    start: Array
    end: Array
    has_failed: Array
    sequence: Array
    starter: Array
    is_joined: Array
    is_awaited: Array

    def count_by_kind(self, numbers: Array) -> Array:
        """Count the given processes by kind."""
        return np.bincount(self.kind[numbers], minlength=len(self.names))


@once_per_recording
def processes_of(recording: Events) -> Processes:
    """Return the processes of a recording."""
    columns = ["sequence", "time", "name", "change", "number"]
    events = recording.frame(simpy.ProcessChanged, columns)
    names = events["name"].unique(maintain_order=True).to_list()
    number, time = events["number"].to_numpy(), events["time"].to_numpy()
    change = codes_among(events["change"], ("started", "ended", "failed"))
    size, is_start = number.max(initial=0) + 1, change == 0
    relations = relations_of(recording)
    starters = integers(relations.starters)
    is_joined = marked(size, integers(relations.joined))
    return Processes(
        names=["", *names],
        kind=_placed(size, number, codes_among(events["name"], names) + 1, 0),
        start=_placed(size, number[is_start], time[is_start], np.inf),
        end=_placed(size, number[~is_start], time[~is_start], np.inf),
        has_failed=marked(size, number[change == 2]),
        sequence=_placed(size, number, events["sequence"].to_numpy(), 0),
        starter=_placed(size, np.arange(len(starters)) + 1, starters, 0),
        is_joined=is_joined,
        is_awaited=is_joined | marked(size, integers(relations.awaited)),
    )


class Requests(NamedTuple):
    """The requests for slots, and the puts and gets on stores and containers.

    Attributes:
        names: The names of the resources, stores and containers.
        resource: The index into `names`.
        action: `SLOT`, `PUT` or `GET`, or -1 if the request was replaced or changes were missed.
        process: The process that made the request.
        principal: The process on whose behalf it was made.
        answered: When it was granted or withdrawn.
        released: When the slot was released.
        is_attended: Whether the process was still waiting for the request when it was answered.
    """

    names: list[str]
    resource: Array
    action: Array
    process: Array
    principal: Array
    asked: Array
    answered: Array
    released: Array
    is_granted: Array
    is_preempted: Array
    is_attended: Array


@once_per_recording
def requests_of(recording: Events) -> Requests:
    """Return the slot requests, gets and puts in a recording."""
    columns = ["time", "resource", "change", "action", "request"]
    events, facts = recording.frame(simpy.ResourceChanged, columns), recording.facts
    names = events["resource"].unique(maintain_order=True).to_list() or [""]
    pools = [store for store in facts.stores if store.role == POOL]
    is_pool = np.isin(names, [pool.name for pool in pools])
    number, time = events["request"].to_numpy(), events["time"].to_numpy()
    resources, change = (
        codes_among(events["resource"], names),
        codes_among(events["change"], _CHANGES),
    )
    actions = codes_among(events["action"], (*_ACTIONS, "all"))
    size = number.max(initial=0) + 1

    def of_last(name: str, values: Array) -> Array:
        chosen = change == _CHANGES.index(name)
        return _placed(size, number[chosen], values[chosen], np.inf)

    last_change, last_time = _placed(size, number, change, -1), _placed(size, number, time, np.inf)

    def ended_by(*names: str) -> Array:
        return marked(len(_CHANGES) + 1, np.array([*map(_CHANGES.index, names)]))[last_change]

    resource, action = _placed(size, number, resources, 0), _placed(size, number, actions, -1)
    is_lost = marked(len(names), resources[actions == len(_ACTIONS)])
    action[(action == GET) & is_pool[resource]] = SLOT
    action[ended_by("merged") | is_lost[resource]] = action[0] = -1
    is_granted = ended_by("granted", "released", "preempted")
    withdrawn = np.where(ended_by("withdrawn", "declined"), last_time, np.inf)
    released = np.where(ended_by("released", "preempted"), last_time, np.inf)
    loans = _fields(b"".join(pool.stays for pool in pools))
    released[loans["get"].astype(int)] = loans["done"]

    requesters, relations = integers(facts.requesters), relations_of(recording)
    principal = _placed(size, np.arange(len(requesters)) + 1, requesters, 0)
    process = principal.copy()
    made, askers = pairs(relations.askers)
    process[made] = askers
    return Requests(
        names=names,
        resource=resource,
        action=action,
        process=process,
        principal=principal,
        asked=of_last("requested", time),
        answered=np.where(is_granted, of_last("granted", time), withdrawn),
        released=released,
        is_granted=is_granted,
        is_preempted=ended_by("preempted"),
        is_attended=~marked(size, integers(relations.unattended)),
    )


class Sleeps(NamedTuple):
    """The waits for plain events; see `EntityFacts.sleeps`."""

    process: Array
    start: Array
    end: Array
    has_occurred: Array


def sleeps_of(recording: Events) -> Sleeps:
    """Return the waits for plain events in a recording."""
    packed = np.frombuffer(relations_of(recording).sleeps).reshape(-1, 5)
    process, start, end, _, has_occurred = packed.T
    return Sleeps(process.astype(int), start, end, has_occurred > 0)


def _fields(stays: bytes) -> dict[str, Array]:
    packed = np.frombuffer(stays).reshape(-1, len(STAY_FIELDS))
    return dict(zip(STAY_FIELDS, packed.T, strict=True))


def _placed(size: int, positions: Array, values: Array, default: float) -> Array:
    """Return an array with `values` at `positions`. For duplicate positions, the last wins."""
    placed = np.full(size, default)
    placed[positions] = values
    return placed
