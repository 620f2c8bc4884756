"""Follows each value of the violating events back to the turn that first wrote it.

A turn has a value from its agent's state or from a message. The turn that stored or sent it had it
from somewhere in turn, and so on. Once the origin is known, its other copies tell why another agent
did not have the value:

    c1 reads 7  <-  r2 answers from `disk.b`  <-  r2 stores 7  <-  writer sends `put b 7`
                                                  r1 misses it <-'
"""

from __future__ import annotations

from collections import deque
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.experiments.explain.contents import keys_mentioned_by
from foundation_lab.experiments.explain.history import Act

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.explain.contents import Contents, Write
    from foundation_lab.experiments.explain.history import AgentTurn
    from foundation_lab.experiments.explain.links import Links
    from foundation_lab.experiments.explain.subject import Relevance
    from foundation_lab.telemetry.record import Record

_MOST_STEPS: Final = 500
"""The turns through which one value is followed."""

_MOST_ROUNDS: Final = 5
"""A process may keep an answer in a local variable during so many further questions."""

_SHOWN_STEPS: Final = 4
"""Of a long way, such as that of a token around a ring, so many turns at each end are shown."""


class Flow:
    """The way of one `value` to the turn `reader`, which emitted it in one of the `events`.

    Attributes:
        writes: Where the value was stored on its way.
    """

    def __init__(
        self,
        value: Any,
        reader: AgentTurn,
        events: Sequence[Record],
        known: tuple[Links, Contents, Relevance],
    ) -> None:
        self.writes: list[Write] = []
        self._value = value
        self._keys = set(keys_mentioned_by(events, but=value))
        self._links, self._contents, self._subject = known
        self._is_rare = self._contents.is_rare(value)
        self._way = {reader: None}
        pending = deque([reader])
        while pending and len(self._way) < _MOST_STEPS:
            sources = [each for each in self._sources(pending.popleft()) if each not in self._way]
            self._way |= dict.fromkeys(sources)
            pending += sources

    def is_key_of(self, other: Flow) -> bool:
        """Return whether the value is a number that names the entry of another, from 0 or 1."""
        if self._is_rare or type(self._value) not in {int, float}:
            return False
        return not other._entry_keys().isdisjoint({self._value, self._value - 1})

    def way(self) -> list[AgentTurn]:
        """Return the turns that passed the value on, the first write and the origin first."""
        turns = sorted(self._way, key=lambda each: each.number)
        first_write = sorted((each.turn for each in self.writes), key=lambda each: each.number)[:1]
        return [*first_write, *turns[:_SHOWN_STEPS], *reversed(turns[-_SHOWN_STEPS:])]

    def copies(self, readers: Sequence[AgentTurn]) -> Iterator[AgentTurn]:
        """Yield where each agent first stored, missed or ignored the value, and where it lost it.

        That a newer value replaced it matters only if one of the `readers` there came later.
        """
        origin = min(each.number for each in self._way)
        senders = filter(None, map(self._links.sender_of, (each.turn for each in self.writes)))
        offers = {each for sender in senders for each in self._links.effects[sender]}
        kinds = {sent["type"] for each in self.writes if (sent := each.turn.entries[0].sent)}
        entries = {self._contents.entry_of(each.path) for each in self.writes}
        holders: dict[str, Write] = {}
        for write in self._contents.writes.get(self._value, ()):
            entry = self._contents.entry_of(write.path)
            is_same = self._is_rare or write.turn in offers or (entry and entry in entries)
            if self.writes and write.turn.number >= origin and is_same:
                holders.setdefault(write.turn.agent, write)
        for write in holders.values():
            yield write.turn
            later = (e for e in readers if write.end and e.number >= write.end.number)
            is_read_later = any(each.agent == write.turn.agent for each in later)
            if write.end and (is_read_later or write.end.act is Act.CRASHES):
                yield write.end
        told, agents = set(), {each.agent for each in readers}
        for turn in self._links.turns[origin:] if self.writes else ():
            sent, holder = turn.entries[0].sent, holders.get(turn.agent)
            is_late = holder is not None and holder.turn.number <= turn.number
            if sent is None or is_late or (turn.agent, turn.act) in told or not self._is_in(turn):
                continue
            is_offer = turn in offers or self._is_rare or self._subject.concerns_message(turn)
            is_answer = self._links.asker_of(turn) is not None
            if turn.act is Act.MISSES:
                matters = sent["type"] in kinds or not is_answer
            else:
                matters = sent["type"] in kinds and turn.agent in agents
            if is_offer and matters:
                told.add((turn.agent, turn.act))
                yield turn

    def _sources(self, turn: AgentTurn) -> Iterator[AgentTurn]:
        """Yield the turns from which a turn can have the value."""
        writes = self._contents.writes.get(self._value, ())
        held = [each for each in writes if each.turn.agent == turn.agent and each.is_held_at(turn)]
        stored = [each for each in writes if each.turn is turn and self._fits(each)]
        write = None if stored and self._is_in(turn) else self._surest(held, turn)
        message = None
        if write is None:
            message = self._message_for(turn)
        elif self._is_rare and turn.act is Act.RECEIVES and self._links.asker_of(turn):
            message = turn if self._is_in(turn) else None  # an answer is newer than a cached copy
        if write is None and message is None and self._is_rare:
            message = self._last_message_before(turn)
        elif write is None and message is None and not self._entry_keys():
            write = self._only(held)
        if write is not None:
            self.writes.append(write)
            yield write.turn
        else:  # it may have stored what it has just received or made
            self.writes += stored[:1]
        if message is turn:
            yield from filter(None, [self._links.sender_of(turn)])
        elif message is not None:
            yield message

    def _surest(self, held: Sequence[Write], turn: AgentTurn) -> Write | None:
        """Return the write of an entry whose key the turn has, or any of a rare value."""
        contents = self._contents
        in_hand = contents.values_of(*(e for e in turn.entries if e.act is not Act.UNSHOWN))
        found = self._entry_keys()

        def evidence(write: Write) -> tuple[bool, ...]:
            entry = contents.entry_of(write.path)
            parts = contents.parts_of(entry[1]) if entry else set()
            is_next_to_key = any(type(e) is int and self._subject.has_key(e + 1) for e in parts)
            is_other = self._subject.concerns_place(write.path) is False and not is_next_to_key
            if not self._is_rare and (is_other or (found and parts.isdisjoint(found))):
                return (False,)
            is_named = not parts.isdisjoint(self._keys)
            is_key = any(map(self._subject.has_key, parts))
            return is_key, is_named, not parts.isdisjoint(in_hand - {self._value}), self._is_rare

        best = max(reversed(held), key=evidence, default=None)
        return best if best and any(evidence(best)) else None

    def _only(self, held: Sequence[Write]) -> Write | None:
        """Return the write of the only variable that has the value, or else of the only entry."""
        held = [each for each in held if self._subject.concerns_place(each.path) is not False]
        variables = [each for each in held if self._contents.entry_of(each.path) is None]
        candidates = variables or held
        return candidates[0] if len(candidates) == 1 else None

    def _entry_keys(self) -> set[Any]:
        entries = filter(None, (self._contents.entry_of(each.path) for each in self.writes))
        return {key for _, key in entries}

    def _fits(self, write: Write) -> bool:
        is_variable = self._contents.entry_of(write.path) is None
        return is_variable or self._surest([write], write.turn) is not None

    def _message_for(self, turn: AgentTurn) -> AgentTurn | None:
        """Return the turn that received the value, if the agent may have it in a local variable."""
        steps = list(islice(self._links.steps_back_from(turn), _MOST_ROUNDS))
        if steps[1:] and steps[-1].has_operation:
            # Later rounds of an operation only echo it, and the first turn ends the one before.
            steps = steps[-2::-1]
        for answer in (each for step in steps for each in self._links.answers_up_to(step)):
            is_other = self._subject.concerns_message(answer) is False
            if self._is_in(answer) and (self._is_rare or not is_other):
                return answer
        return None

    def _last_message_before(self, turn: AgentTurn) -> AgentTurn | None:
        earlier = (e for e in reversed(self._links.turns[: turn.number]) if e.agent == turn.agent)
        return next((e for e in earlier if e.act is Act.RECEIVES and self._is_in(e)), None)

    def _is_in(self, turn: AgentTurn) -> bool:
        first = turn.entries[0]
        return first.sent is not None and self._value in self._contents.values_of(first)
