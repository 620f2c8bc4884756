"""Selects the turns that led to a violation, from a history of any length.

What an agent does in a turn can depend only on the message that it handles, and on its state. So
the causes of a turn are these, in order of their distance from it:

1. The turn that sent its message, also through a queue, and the loss of any message that it sent.
2. The last change of each of the agent's variables, its last crash, and its process's last event.
3. The last message of each type that the agent got or missed from each sender, since a message
   without effect may be the bug. Likewise the last of each of the model's own events.

The search starts at the violating events and the needed faults, and takes the nearest causes until
the rows are used up. Take a participant that aborts a transaction that another has committed:

    p1 aborts   <-(1)-  tm answers "abort"   <-(2)-  tm crashes, and loses `decided`
    p0 commits  <-(1)-  tm decides "commit"  -(1)->  p1 misses the decision
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from heapq import heapify, heappop, heappush
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.explain.history import Act, Turn
from foundation_lab.telemetry.event import NAMESPACE

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable, Iterator, Sequence

    from foundation_lab.experiments.explain.history import Entry
    from foundation_lab.experiments.explain.problem import Problem

_BY_MESSAGE: Final = 1
_BY_STATE: Final = 4
_BY_CONTEXT: Final = 6
"""The distances of the three kinds of causes. A message certainly is one, so a chain of several
messages comes before a variable, which the turn may not have read."""

_FARTHEST: Final = 9
"""More remote turns are left out even if there is room, so that a simple story stays short."""

_EVERYBODY: Final = ""


def leading_to(
    problem: Problem, turns: Sequence[Turn], faults: Collection[int], rows: int
) -> list[Turn]:
    """Return the turns of a problem and of some `faults`, and so many rows of their causes."""
    links = _Links(turns)
    starts = [links.of_event[each] for each in (*problem.events, *faults) if each in links.of_event]
    pending = [(0, -turn.number) for turn in starts]
    pending += [(distance, -turn.number) for distance, turn in _without_event(problem, links)]
    heapify(pending)

    chosen: set[int] = set()
    visited: set[int] = set()
    told: set[Hashable] = set()
    while pending:
        distance, negated = heappop(pending)
        turn = turns[-negated]
        if turn.number in visited:
            continue
        visited.add(turn.number)
        gist, size = _gist(turn), len(turn.shown)
        if distance > _BY_MESSAGE and size and gist in told:  # such as one more heartbeat
            continue
        if distance and size > rows:
            break
        told.add(gist)
        chosen.add(turn.number)
        rows -= size if distance else 0
        for further, cause in links.causes_of(turn):
            if distance + further <= _FARTHEST:
                heappush(pending, (distance + further, -cause.number))
    return list(_with_restarts(turns, chosen))


def _with_restarts(turns: Sequence[Turn], chosen: Collection[int]) -> Iterator[Turn]:
    """Yield the chosen turns in order, and the restart after each crash among them."""
    down: set[str] = set()
    for turn in turns:
        acts = {entry.act for entry in turn.entries}
        if turn.number in chosen or (Act.RESTARTS in acts and turn.agent in down):
            yield turn
            if Act.CRASHES in acts:
                down.add(turn.agent)
            elif Act.RESTARTS in acts:
                down.discard(turn.agent)


def _without_event(problem: Problem, links: _Links) -> Iterator[tuple[int, Turn]]:
    """Yield where to start if the problem is an exception, or that something did not happen."""
    last = links.of_event.get(problem.events[-1]) if problem.events else None
    if problem.kind == "exception":
        yield from ((0, turn) for turn in links.turns[-1:])
        # An exception ends the run only after the other steps of its instant, so any of their
        # agents may have raised it.
        latest = {turn.agent: turn for turn in links.turns if turn.entries[0].time == problem.time}
        yield from ((_BY_MESSAGE, turn) for turn in latest.values())
    elif not problem.has_steps or (last and last.entries[0].time >= problem.time):
        return
    elif last is None:
        latest = {turn.agent: turn for turn in links.turns if turn.shown}
        yield from ((_BY_MESSAGE, turn) for turn in latest.values())
    else:  # follow its messages to where they ended
        effects = [last]
        for distance in range(_FARTHEST):
            effects = [turn for each in effects for turn in links.effects[each]]
            yield from ((min(distance, _BY_MESSAGE), turn) for turn in effects)
        latest = {turn.agent: turn for turn in links.turns if turn.shown}
        yield _BY_STATE, latest[last.agent]


class _Links:
    """The links between turns."""

    def __init__(self, turns: Sequence[Turn]) -> None:
        self.turns = turns
        self.of_event: dict[int, Turn] = {}
        self.effects: dict[Turn, list[Turn]] = defaultdict(list)
        # For each agent and topic, the turns that dealt with it.
        self._topics: dict[str, dict[tuple[int, Hashable], list[Turn]]] = defaultdict(dict)
        for turn in turns:
            for entry in turn.entries:
                if entry.record is not None:
                    self.of_event[entry.record.sequence] = turn
                if entry.sent is not None and entry.sent.sequence in self.of_event:
                    self.effects[self.of_event[entry.sent.sequence]].append(turn)
                for agent, topic in _topics_of(entry):
                    self._topics[agent].setdefault(topic, []).append(turn)

    def causes_of(self, turn: Turn) -> Iterator[tuple[int, Turn]]:
        """Yield the direct causes of a turn with their distances."""
        first = turn.entries[0]
        if first.act is Act.FAULT:
            crashes = self._topics[turn.agent].get((_BY_STATE, Act.CRASHES), ())
            yield from ((_BY_MESSAGE, e) for e in crashes if e.entries[0].time == first.time)
            return
        if first.sent is not None and first.sent.sequence in self.of_event:
            yield _BY_MESSAGE, self.of_event[first.sent.sequence]
        for effect in self.effects[turn]:
            if effect.entries[0].act is Act.MISSES:
                yield _BY_MESSAGE, effect
        if first.act is Act.MISSES:  # the receiver had no part in that
            return
        for entry in turn.entries:
            if entry.record and not entry.sent and entry.record.cause in self.of_event:
                cause = self.of_event[entry.record.cause]
                yield (_BY_STATE if cause.agent == turn.agent else _BY_MESSAGE), cause
        yield from self._last_on_each_topic(turn)

    def _last_on_each_topic(self, turn: Turn) -> Iterator[tuple[int, Turn]]:
        for agent in (turn.agent, _EVERYBODY):
            for (distance, _), turns in self._topics[agent].items():
                if place := bisect_left(turns, turn.number, key=attrgetter("number")):
                    yield distance, turns[place - 1]


def _topics_of(entry: Entry) -> Iterator[tuple[str, tuple[int, Hashable]]]:
    """Yield the agents whose later turns may depend on an entry, with a distance and a topic."""
    for variable in dict.fromkeys(change.path[:2] for change in entry.changes):
        yield entry.agent, (_BY_STATE, variable)
    record = entry.record
    if entry.act is Act.CRASHES:
        yield entry.agent, (_BY_STATE, entry.act)
    elif record and entry.act in {Act.RECEIVES, Act.MISSES}:
        yield entry.agent, (_BY_CONTEXT, (entry.act, record["from"], record["type"]))
    elif record and entry.act is Act.EMITS and not record.name.startswith(f"{NAMESPACE}."):
        yield _EVERYBODY, (_BY_CONTEXT, record.name)


def _gist(turn: Turn) -> Hashable:
    """Return what equal turns have in common. A turn that changes anything has no equal."""
    shown = turn.shown
    if len(shown) == 1 and (sent := shown[0].sent) is not None:
        return shown[0].act, *(sent[field] for field in ("from", "to", "type", "body"))
    return turn.number
