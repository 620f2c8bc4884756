"""Finds the steps, such as queues, that fewer of a client's journeys reach after a change.

A queue's lower throughput may be less load or lost work, and only the journeys tell which: if the
client sends half as many requests, each still reaches the queue.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.comparisons.skip_rule import is_skipped
from foundation_lab.analytics.streams.end_to_end import derived_name, process_streams
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.journeys.members import (
    BACKGROUND,
    Reach,
    may_have_steps,
    reach_of,
    reach_of_processes,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.recording.events import Events


class Skip(NamedTuple):
    """A step that more journeys leave out.

    Attributes:
        client: Where the journeys start.
        step: The queue, protocol, SimPy resource, or service that is called in the background.
        shares: The fraction of the successful journeys that reach it, before and after.
        shortened: The streams whose latency includes the step.
        setting: As in `Change`.
    """

    client: str
    step: str
    shares: tuple[float, float]
    shortened: Sequence[str]
    setting: str = ""

    @property
    def share(self) -> float:
        """The fraction of the step's work that is skipped."""
        before, after = self.shares
        return 1 - after / before


@once_per_run
def reach_in(run: Events) -> dict[str, Reach]:
    """Return the steps of each client's journeys, or nothing if they cannot be traced."""
    if kinds.has_entities(run) and process_streams(run):
        return reach_of_processes(run)
    journeys = kinds.work_named(run, kinds.JOURNEYS.name)
    if journeys.kind != kinds.JOURNEYS or kinds.obstacle_to_derived_work(run):
        return {}
    return reach_of(run, journeys.ended, journeys.unfinished)


def skips_in_runs(before: Events, after: Events, setting: str) -> list[Skip]:
    """Return `skips_between` two runs. They are traced only if the first may have a step."""
    if not kinds.obstacle_to_derived_work(before) and not may_have_steps(before):
        return []
    return skips_between([reach_in(before)], [reach_in(after)], setting)


def skips_between(
    before: Sequence[Mapping[str, Reach]], after: Sequence[Mapping[str, Reach]], setting: str = ""
) -> list[Skip]:
    """Return the skipped steps, the most often skipped first. Each side has one entry per seed."""
    old, new = _pooled(before), _pooled(after)
    found = [
        (count, skip._replace(setting=setting))
        for client in old
        if client in new and old[client].succeeded and new[client].succeeded
        for count, skip in _skips(client, old[client], new[client])
    ]
    return [skip for _, skip in sorted(found, key=lambda each: -each[0])]


def _pooled(seeds: Sequence[Mapping[str, Reach]]) -> dict[str, Reach]:
    pooled: dict[str, Reach] = {}
    for seed in seeds:
        for client, own in seed.items():
            known = pooled.get(client, Reach(0, 0, Counter()))
            pooled[client] = Reach(
                known.started + own.started,
                known.succeeded + own.succeeded,
                known.reached + own.reached,
                known.calls + own.calls,
                known.hits + own.hits,
            )
    return pooled


def _skips(client: str, before: Reach, after: Reach) -> Iterator[tuple[float, Skip]]:
    """Yield each skipped step of a client, with the number of journeys that leave it out."""
    # Journeys that take another route, such as a renamed queue or an express lane, skip nothing.
    added = sum(max(_lost(after, before, step), 0) for step in after.reached)
    for step in before.reached:
        lost = _lost(before, after, step) - added
        share = (before.reached[step] + after.reached[step]) / (before.succeeded + after.succeeded)
        noise = math.sqrt(share * (1 - share) * (1 / before.succeeded + 1 / after.succeeded))
        # A skip only explains changes that are already significant, so it counts as a single try.
        if is_skipped(lost, before.reached[step] / before.started, noise):
            kind, name = step
            shares = before.reached[step] / before.succeeded, after.reached[step] / after.succeeded
            shortened = [kinds.end_to_end_name(client)]
            if kind != kinds.MESSAGES.name:  # nobody waits for a message
                shortened += [client, derived_name(kinds.PROCESSES, client, taken=[client])]
            yield lost * after.started, Skip(client, name, shares, shortened)


def _lost(before: Reach, after: Reach, step: tuple[str, str]) -> float:
    """Return the fraction of journeys that used to succeed with a step, and now do so without it.

    Both fractions must move, because failures or a backlog alone lower the first, and their end
    raises the second.
    """
    with_step = [side.reached[step] / side.started for side in (before, after)]
    without = [(side.succeeded - side.reached[step]) / side.started for side in (before, after)]
    lost = min(with_step[0] - with_step[1], without[1] - without[0])
    kind, name = step
    return 0.0 if kind == BACKGROUND and 2 * _missing_calls(before, after, name) < lost else lost


def _missing_calls(before: Reach, after: Reach, service: str) -> float:
    """Return how many fewer calls a service gets per journey, apart from further cache hits.

    A call also leaves the background if it is now awaited, or so fast that it ends first.
    """
    fewer = before.calls[service] / before.succeeded - after.calls[service] / after.succeeded
    return fewer - max(after.hits / after.succeeded - before.hits / before.succeeded, 0)
