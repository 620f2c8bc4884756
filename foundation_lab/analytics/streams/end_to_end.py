"""Selects the streams of analyses and comparisons: those from `streams_of`, plus journeys.

A *publisher* is a client that only hands its work on, usually to a queue. Its requests all take 0 s
and succeed, so results show its journeys in their place. These have the same count. If a request
waits or fails in any of the runs that are shown together, all of them show both streams.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.streams.account import Account
from foundation_lab.analytics.streams.ledger import Ledger, items_of, ledger_with
from foundation_lab.analytics.streams.streams import Stream, streams_of
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.simpy_processes.processes import repeated_kinds
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.declared.entities import declared_work, leading_work
from foundation_lab.recording.work.journeys.members import unrelated_streams
from foundation_lab.recording.work.journeys.rows import may_outlast_requests
from foundation_lab.recording.work.kinds import JOURNEYS, PROCESSES, REQUESTS, Kind
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.units.formatting import natural_order

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.recording.events import Events

TELLING: Final = ("count", "error_rate", "p50", "p99")
"""Two streams that agree in these metrics are the same work."""


class DerivedWork(NamedTuple):
    """The journeys and SimPy processes of a run, as a comparison needs them.

    Attributes:
        ledger: All of them, since any can be the baseline for a stream of the other run.
        shown: The kind's name and the group of those that are among the `explored_streams`.
        unrelated: For each client, the queues and protocols that its journeys never reach.
        publishers: As the function of that name returns them.
    """

    ledger: Ledger
    shown: frozenset[tuple[str, str]]
    unrelated: Mapping[str, set[tuple[str, str]]]
    publishers: frozenset[str] = frozenset()

    def unrelated_to(self, kind: Kind, group: str | None) -> set[tuple[str, str]]:
        """Return the streams that are known to be no part of a derived one."""
        return self.unrelated.get(group or "", set()) if kind == JOURNEYS else set()

    def of_parts(self) -> DerivedWork:
        """Apply what is known of each client to its parts, if the ledger is split into those."""
        parts = [(name, part) for name, work in self.ledger.items.items() for part in work.groups]
        whole = {part: split_selection(part)[0] for _, part in parts}
        return DerivedWork(
            self.ledger,
            frozenset((name, part) for name, part in parts if (name, whole[part]) in self.shown),
            {part: self.unrelated.get(client, set()) for part, client in whole.items()},
            frozenset(part for part, client in whole.items() if client in self.publishers),
        )


def shown_streams(run: Events, named: Collection[str] = ()) -> list[Stream]:
    """Return the `explored_streams` without publishers' requests, unless they are `named`."""
    hidden = publishers(run).difference(named)
    return [
        stream
        for stream in explored_streams(run, named)
        if stream.kind != REQUESTS or stream.group not in hidden or stream.name in named
    ]


@once_per_run
def publishers(run: Events) -> frozenset[str]:
    """Return the clients whose journeys say all that their requests do.

    If no journey of any client ends, as with a queue that has no consumer, only the requests have
    any figures. But a client that others starve must not seem to be served in 0 s.
    """
    if (whole := whole_run(run)) is not run:  # a period has the same streams as with `start=`
        shown = {stream.group for stream in longer_journeys(run)}
        return publishers(whole) & shown if shown else frozenset()
    journeys = {one.group: one.items for one in longer_journeys(run)}
    if all(items.is_open.all() for items in journeys.values()) or not kinds.has_clients(run):
        return frozenset()
    clients = Account(kinds.Work(REQUESTS, run), run.facts.warm_up).groups
    return frozenset(each.name for each in clients if each.name in journeys and is_instant(each))


def is_instant(client: Client) -> bool:
    """Return whether all of a client's requests succeeded in no time."""
    return not (client.latency.max or client.in_flight) and client.ok == client.finished


def waiting_publishers(runs: Iterable[Events]) -> tuple[str, ...]:
    """Return the publishers of some runs whose requests are shown in another of them."""
    hidden, shown = set[str](), set[str]()
    for run in runs:
        hidden |= publishers(run)
        shown.update(stream.group for stream in shown_streams(run) if stream.kind == REQUESTS)
    return tuple(sorted(hidden & shown))


def have_same_figures(queue: Mapping[str, Any], journeys: Mapping[str, Any]) -> bool:
    """Return whether a queue only repeats the journeys of its one publisher, given their metrics.

    A result then displays just the journeys, while its dataframe has both.
    """
    names = [name for name in TELLING if name in queue and name in journeys]
    own, other = (np.array([each[name] for name in names], float) for each in (queue, journeys))
    is_timed = "p50" in names or "p99" in names
    return is_timed and bool(np.allclose(own, other, rtol=1e-6, equal_nan=True))


def explored_streams(run: Events, named: Collection[str] = ()) -> list[Stream]:
    """Return the streams of a run, including its SimPy processes and its `longer_journeys`.

    Other process kinds, journeys and `leaderless_streams` are included only if they are `named`.
    """
    usual = streams_of(run)
    names_journeys = any(str(name).endswith(kinds.end_to_end_name("")) for name in named)
    journeys = journey_streams(run) if names_journeys else longer_journeys(run)
    journeys = [one for one in journeys if one.name in named or _outlasts_response(one)]
    of_elections = leaderless_streams(run) if kinds.LEADERLESS.name in named else []
    return [*process_streams(run, named), *usual, *journeys, *of_elections]


def leaderless_streams(run: Events) -> list[Stream]:
    """Return the time without a leader, if the run has elections and nothing else has its name."""
    kind = kinds.LEADERLESS
    if not kinds.has_elections(run) or kinds.obstacle_to_derived_work(run, kind):
        return []
    if any(kind.name in {stream.group, stream.kind.name} for stream in streams_of(run)):
        return []
    return [Stream(kind.name, kind, kind.name, items_of(kinds.Work(kind, run)), run)]


def derived_work(run: Events, beside: Events | None = None, by: Sequence[str] = ()) -> DerivedWork:
    """Return the work that `explored_streams` adds to `streams_of`, the widest kind first.

    If it will only be compared with the run `beside` it, and neither shows any, none is derived.
    `by` splits the streams, as in `ledger_with`.
    """
    shown = _shown_derived_streams(run)
    if beside is not None and not (shown or _shown_derived_streams(beside)):
        return DerivedWork(Ledger({}, {}, run.horizon), shown, {})
    possible = [JOURNEYS] if run.facts.entities is None else kinds.DERIVED.values()
    every = {kind.name: work for kind in possible if (work := _derived(run, kind))}
    can_trace = JOURNEYS.name in every and kinds.has_clients(run)
    unrelated = unrelated_streams(whole_run(run)) if can_trace else {}
    found = DerivedWork(ledger_with(run, every, by), shown, unrelated, publishers(run))
    return found.of_parts() if by else found


def is_derived(kind: Kind) -> bool:
    """Return whether a kind regroups other work, as journeys do."""
    return kind in kinds.DERIVED.values()


def derived_name(kind: Kind, group: str | None, taken: Collection[str]) -> str:
    """Return the name of a derived stream, given the groups of the ordinary ones."""
    if group is None:
        return f"all {kind.plural}"
    if kind == JOURNEYS:
        return kinds.end_to_end_name(group)
    return f"{group} ({kind.plural})" if group in taken else group


def leading_streams(run: Events) -> list[Stream]:
    """Return the entities that a plain SimPy model declares. Results show them first."""
    names = leading_work(run)
    return [stream for stream in streams_of(run) if stream.kind.name in names] if names else []


def process_streams(run: Events, named: Collection[str] = ()) -> list[Stream]:
    """Return a stream for each process kind that ends repeatedly or is listed in `named`."""
    if run.facts.entities is None or kinds.obstacle_to_derived_work(run, PROCESSES):
        return []
    shown = repeated_kinds(whole_run(run)) if kinds.has_entities(run) else []
    taken = {stream.group for stream in streams_of(run)}
    streams = [
        replace(stream, name=derived_name(PROCESSES, group, taken))
        for group, stream in _streams_of_kind(run, PROCESSES).items()
    ]
    return [stream for stream in streams if stream.group in shown or stream.name in named]


def journey_streams(run: Events) -> list[Stream]:
    """Return the journeys of each client."""
    streams = _streams_of_kind(run, JOURNEYS).items()
    return [replace(stream, name=kinds.end_to_end_name(group)) for group, stream in streams]


def longer_journeys(run: Events) -> list[Stream]:
    """Return the journey streams that add information beyond their first part."""
    if _derived(run, JOURNEYS) is None or not _clients_with_longer_journeys(run):
        return []
    return [stream for stream in journey_streams(run) if _outlasts_response(stream)]


def with_all_journeys(run: Events, names: Sequence[str]) -> tuple[str, ...]:
    """Expand ``journeys`` in a list of stream names to the names of all journey streams.

    In a SimPy model, it stands for the declared entities.

    Raises:
        ValueError: A SimPy model has declared none.
    """
    if JOURNEYS.name not in names or JOURNEYS.name in {one.name for one in streams_of(run)}:
        return tuple(names)
    streams = journey_streams(run)
    if kinds.has_entities(run):
        declared = declared_work(whole_run(run))
        if not (streams := [stream for stream in streams_of(run) if stream.kind.name in declared]):
            raise ValueError(f"Cannot compute journeys: {kinds.obstacle_to_derived_work(run)}.")
    journeys = [stream.name for stream in streams] or [JOURNEYS.name]
    return (*(name for name in names if name != JOURNEYS.name), *journeys)


def _shown_derived_streams(run: Events) -> frozenset[tuple[str, str]]:
    derived = (stream for stream in explored_streams(run) if is_derived(stream.kind))
    return frozenset((stream.kind.name, stream.group) for stream in derived)


def _streams_of_kind(run: Events, kind: Kind) -> dict[str, Stream]:
    """Return the streams of a derived kind of work, or none if it cannot be derived."""
    if (work := _derived(run, kind)) is None:
        return {}
    groups = items_of(work).by_group
    names = sorted(groups, key=natural_order)
    return {name: Stream(name, kind, name, groups[name], run) for name in names}


def _derived(run: Events, kind: Kind) -> kinds.Work | None:
    work = kinds.work_named(run, kind.name)
    return None if work.kind != kind or kinds.obstacle_to_derived_work(run, kind) else work


def _outlasts_response(journeys: Stream) -> bool:
    """Return whether any journey continued, or failed, after its first part had ended."""
    return journeys.group in _clients_with_longer_journeys(journeys.recording)


@once_per_run
def _clients_with_longer_journeys(run: Events) -> frozenset[str]:
    if not may_outlast_requests(whole_run(run)):
        return frozenset()
    work = kinds.work_named(run, JOURNEYS.name)
    ended, unfinished = work.ended, work.unfinished
    differs = ended["duration"] > ended["response_time"] + ROUNDING
    if "failed_in" in ended.columns:
        differs |= ended["failed_in"] != ended["client"]
    goes_on = unfinished["client"].filter(unfinished["response_time"].is_not_null())
    return frozenset([*ended["client"].filter(differs).unique(), *goes_on.unique()])
