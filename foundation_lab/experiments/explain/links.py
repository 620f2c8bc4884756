"""The links between turns that are certain: which turn sent the message that another handles."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from foundation_lab.experiments.explain.history import Act

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.explain.history import AgentTurn
    from foundation_lab.telemetry.record import Record


class Links:
    """The links between turns.

    Attributes:
        turns: All turns, by their numbers.
        records: Each event, by its sequence number.
        of_event: The turn of each event, by its sequence number.
        effects: The turns that receive or miss the messages of a turn.
    """

    def __init__(self, turns: Sequence[AgentTurn]) -> None:
        self.turns = turns
        self.records: dict[int, Record] = {}
        self.of_event: dict[int, AgentTurn] = {}
        self.effects: dict[AgentTurn, list[AgentTurn]] = defaultdict(list)
        for turn in turns:
            for entry in turn.entries:
                if entry.record is not None:
                    self.records[entry.record.sequence] = entry.record
                    self.of_event[entry.record.sequence] = turn
            if sender := self.sender_of(turn):
                self.effects[sender].append(turn)

    def sender_of(self, turn: AgentTurn) -> AgentTurn | None:
        """Return the turn that sent the message which a turn receives or misses."""
        sent = turn.entries[0].sent
        return None if sent is None else self.of_event.get(sent.sequence)

    def asker_of(self, turn: AgentTurn) -> AgentTurn | None:
        """Return the agent's earlier turn whose message is answered by that of a turn."""
        answerer = self.sender_of(turn)
        asker = answerer and self.sender_of(answerer)
        return asker if asker and asker.agent == turn.agent else None

    def answers_up_to(self, turn: AgentTurn) -> list[AgentTurn]:
        """Return the turns that received answers to the same question, as in a quorum, so far.

        The turn itself is the last of them, if it receives any message.
        """
        if turn.act is not Act.RECEIVES:
            return []
        if (asker := self.asker_of(turn)) is None:
            return [turn]
        answers = (each for answerer in self.effects[asker] for each in self.effects[answerer])
        own = [each for each in answers if each.agent == turn.agent and each.act is Act.RECEIVES]
        return sorted((e for e in own if e.number <= turn.number), key=lambda each: each.number)

    def recorded_causes(self, turn: AgentTurn) -> Iterator[AgentTurn]:
        """Yield the other turns that its events name as causes, such as the last of a process."""
        for entry in turn.entries:
            if entry.record and not entry.sent and entry.record.cause in self.of_event:
                cause = self.of_event[entry.record.cause]
                if cause is not turn:
                    yield cause

    def steps_back_from(self, turn: AgentTurn) -> Iterator[AgentTurn]:
        """Yield a turn and the earlier ones of its activity, such as each round of an operation."""
        step: AgentTurn | None = turn
        while step is not None:
            yield step
            if step is not turn and step.has_operation:
                return
            own = (each for each in self.recorded_causes(step) if each.agent == turn.agent)
            earlier = self.asker_of(step) or next(own, None)
            step = earlier if earlier and earlier.number < step.number else None
