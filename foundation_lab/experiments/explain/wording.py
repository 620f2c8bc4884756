"""The rows of an explanation. Every value of the model passes through `_Values`, which masks it."""

from __future__ import annotations

import re
from collections import Counter
from itertools import groupby, islice
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pydantic_core import from_json

from foundation_lab.analytics.waterfalls.fault_rows import Strike
from foundation_lab.experiments.explain.fates import key_of
from foundation_lab.experiments.explain.history import Act, HistoryEntry
from foundation_lab.experiments.explain.operations import OperationRow
from foundation_lab.experiments.explain.state import ABSENT, StateEdit
from foundation_lab.experiments.harness.arguments import inner_name, noted, secrets_in
from foundation_lab.recording.texts.possible_results import possible_text
from foundation_lab.telemetry.event import NAMESPACE
from foundation_lab.telemetry.events.history import Invoked, OperationFields, Violated
from foundation_lab.telemetry.masking import without_known
from foundation_lab.units.formatting import first_few, printable

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from foundation_lab.experiments.explain.history import AgentTurn
    from foundation_lab.experiments.explain.problem import Problem
    from foundation_lab.telemetry.record import Record

IMPOSSIBLE: Final = "impossible"
"""The event of the row that follows an impossible result."""

_MOST_CHANGES: Final = 6
_MOST_FIELDS: Final = 12
"""A row counts any further changes, and fields of an event or a message."""


class StoryLine(NamedTuple):
    """A row of `Explanation.frame`, which describes most fields.

    Attributes:
        act: What the row is about; ``None`` for the problem itself.
        reason: Why a message was lost, or has had no effect.
        is_culprit: Whether its event is one of those that break the rule.
        receiver: To whom a message is sent, in the row of its sending.
        message: The number of a message's first event, which its rows have in common.
        fault: The fault that begins in it.
        operation: The id of the operation of a history that it is about.
    """

    time: float
    agent: str
    act: Act | None
    event: str
    text: str = ""
    sender: str | None = None
    sent: float | None = None
    reason: str | None = None
    is_culprit: bool = False
    receiver: str | None = None
    message: int | None = None
    fault: Strike | None = None
    operation: str | None = None

    @property
    def detail(self) -> str:
        """The text, with the sender and the fate of a message."""
        party = "" if self.sender is None else f" from {printable(self.sender)}"
        if self.receiver is not None:
            party = f" to {printable(self.receiver)}"
        return self.text + party + ("" if self.reason is None else f" ({self.reason})")

    @property
    def names(self) -> list[str]:
        """The agents that it mentions."""
        if self.fault is not None:
            return [name for group in self.fault.groups for name in group]
        return list(filter(None, [self.agent, self.sender, self.receiver]))

    def labelled(self, labels: Mapping[str, str]) -> StoryLine:
        """Return it as a table shows it, with the `labels` of long names."""
        if self.fault is not None:
            return self._replace(agent=self.fault.place(labels))
        return self._replace(
            agent=labels.get(self.agent, self.agent),
            sender=self.sender and labels.get(self.sender, self.sender),
            receiver=self.receiver and labels.get(self.receiver, self.receiver),
        )


def lines_of(
    chosen: Sequence[AgentTurn],
    *,
    history: Sequence[AgentTurn],
    problem: Problem,
    bodies: Mapping[tuple[str, str], Any],
    lengths: Mapping[str, float],
    redacted: Callable[[str], str],
) -> list[StoryLine]:
    """Return the rows of some turns.

    Args:
        chosen: The turns to show.
        history: All turns. What any of them holds under a secret's name is masked everywhere.
        problem: The last row.
        bodies: The bodies that a rerun has seen.
        lengths: How long each fault lasted, by its id, if it ended.
        redacted: Removes the model's secret arguments from a text.
    """
    entries = sorted((each for turn in chosen for each in turn.shown), key=lambda each: each.place)
    entries = sorted([*entries, *_early_sendings(entries, lengths)], key=lambda each: each.place)
    values = _Values(history, bodies)
    lines = []
    written: dict[tuple[str, Any], float] = {}  # where each place was last set
    for entry in _with_joined_changes(entries):
        line = _line(entry, values, lengths, written)
        lines.append(line._replace(is_culprit=entry.place in problem.events))
        written |= {(entry.agent, change.path): entry.place for change in entry.changes}
    if problem.has_steps:
        lines.append(_last_line(problem, lines))
    texts = {text: printable(redacted(values.masked(text))) for text in {e.text for e in lines}}
    return [line._replace(text=texts[line.text]) for line in lines]


def _last_line(problem: Problem, lines: Sequence[StoryLine]) -> StoryLine:
    if problem.kind == "exception":  # a recording does not say who raised it
        return StoryLine(problem.time, "", None, "exception", problem.text)
    culprits = [line.agent for line in lines if line.is_culprit] or [""]
    return StoryLine(problem.time, culprits[-1], None, "violation", problem.rule)


def _early_sendings(
    entries: Iterable[HistoryEntry], lengths: Mapping[str, float]
) -> Iterable[HistoryEntry]:
    """Return the sending of each message that would mislead if it seemed to be sent just now.

    It was overtaken, or delayed by a fault that is over, or its sender has crashed or been paused
    since. Replies overtake each other all the time, which matters only if their sender's state has
    changed meanwhile. Any other message has only the row of its arrival.
    """
    halts: dict[str, float] = {}
    changes: dict[str, float] = {}
    delays: list[Strike] = []
    newest: dict[str, float] = {}  # when the newest message that each agent has got was sent
    sendings: dict[int, HistoryEntry] = {}
    for entry in entries:
        kind = entry.record["kind"] if entry.record and entry.act is Act.FAULT else None
        if entry.act is Act.CRASHES or kind == "pause":
            halts[entry.agent] = entry.place
        elif entry.act is Act.CHANGES:
            changes[entry.agent] = entry.place
        elif entry.record and kind == "latency":
            delays.append(Strike.of(entry.record, lengths))
        if (sent := entry.sent) is None:
            continue
        has_halted = halts.get(sent["from"], -1) > sent.sequence
        was_delayed = any(
            each.start <= sent.time < each.end <= entry.time
            and each.groups[0] in ([entry.agent], [sent["from"], entry.agent])
            for each in delays
        )
        is_overtaken = False
        if entry.act is Act.RECEIVES:
            newest[entry.agent] = max(newest.get(entry.agent, sent.time), sent.time)
            is_overtaken = newest[entry.agent] > sent.time
            if sent["type"] == "reply":
                is_overtaken = changes.get(sent["from"], -1) > sent.sequence
        if has_halted or was_delayed or is_overtaken:
            sending = HistoryEntry(sent.sequence, sent.time, sent["from"], Act.SENDS, sent, sent)
            sendings[sent.sequence] = sending
    return sendings.values()


def _with_joined_changes(entries: Iterable[HistoryEntry]) -> Iterable[HistoryEntry]:
    """Make one entry of the changes that an agent made between its sending of several messages."""
    for (_, _, act), group in groupby(entries, lambda each: (each.time, each.agent, each.act)):
        first, *others = group
        if act is Act.CHANGES:
            yield first._replace(changes=[one for each in (first, *others) for one in each.changes])
        else:
            yield from (first, *others)


def _line(
    entry: HistoryEntry,
    values: _Values,
    lengths: Mapping[str, float],
    written: Mapping[tuple[str, Any], float],
) -> StoryLine:
    line, record = StoryLine(entry.time, entry.agent, entry.act, entry.act.value), entry.record
    if record is None:
        return line._replace(text=values.changes(entry.changes, "removed"))
    if entry.act is Act.CRASHES:
        # Of all that is lost, the reader needs most what the rows just above have set.
        lost = sorted(entry.changes, key=lambda each: -written.get((entry.agent, each.path), -1))
        losses = values.changes([each for each in lost if each.before is not None], "lost")
        reason = "" if record["reason"] == "crashed" else record["reason"]
        event = "stops" if record["to"] == "stopped" else line.event
        return line._replace(event=event, text="; ".join(filter(None, [reason, losses])))
    if entry.act is Act.FAULT:
        strike = Strike.of(record, lengths)
        return line._replace(text=strike.text, fault=strike)
    if entry.act in {Act.EMITS, Act.ACTION}:
        return _of_event(line, record, values)
    if entry.act is Act.RESTARTS:
        return line
    return _of_message(line, entry, record, values)


def _of_event(line: StoryLine, record: Record, values: _Values) -> StoryLine:
    if isinstance(record.event, OperationFields):
        return _of_operation(line, record)
    if line.act is Act.ACTION:
        return line._replace(text=record["label"])
    fields = {name: value for name, value in record.fields.items() if value != line.agent}
    name = record.name.removeprefix(f"{NAMESPACE}.")
    if name != record.name:  # the optional fields of a built-in event
        fields = {field: value for field, value in fields.items() if value is not None}
    return line._replace(event=name, text=values.fields(fields))


def _of_operation(line: StoryLine, record: Record) -> StoryLine:
    operation = OperationRow.of(record)
    line = line._replace(agent=operation.client)
    if isinstance(record.event, Violated):
        return line._replace(event=IMPOSSIBLE, text=possible_text(record["possible"]))
    line = line._replace(operation=record["operation_id"])
    if isinstance(record.event, Invoked):
        return line._replace(event="begins", text=operation.call(with_key=True))
    event = "ends" if operation.result is None else "returns"
    return line._replace(event=event, text=operation.words(with_key=True))


def _of_message(line: StoryLine, entry: HistoryEntry, record: Record, values: _Values) -> StoryLine:
    if (sent := entry.sent) is not None:
        line = line._replace(text=values.body(sent), sent=sent.time, message=sent.sequence)
    line = line._replace(text=f"{record['type']} {line.text}".strip(), sender=record["from"])
    if entry.act is Act.SENDS:
        reason = "still on its way" if entry.is_waiting else None
        return line._replace(receiver=record["to"], reason=reason)
    return line._replace(reason="not yet handled" if entry.is_waiting else record.get("reason"))


class _Values:
    """Shows values by the rule for a model's arguments, and remembers the secrets among them."""

    def __init__(self, history: Sequence[AgentTurn], bodies: Mapping[tuple[str, str], Any]) -> None:
        self._bodies = bodies
        self._secrets: dict[str, str] = {}
        for entry in (entry for turn in history for entry in turn.entries):
            for change in entry.changes:
                self._secrets |= secrets_in(_name_of(change.path), change.after)

    def masked(self, text: str) -> str:
        """Return a text without the known secrets, which it may show under a harmless name."""
        return without_known(text, self._secrets)

    def changes(self, changes: Sequence[StateEdit], verb: str) -> str:
        """Return the first few changes. The `verb` says what became of a value that is gone."""
        texts = [self._change(each, verb) for each in _variables_in_turn(changes)[:_MOST_CHANGES]]
        return first_few([*texts, *[""] * (len(changes) - len(texts))], _MOST_CHANGES)

    def _change(self, change: StateEdit, verb: str) -> str:
        keys = (self._key(change.path[:level], key) for level, key in enumerate(change.path))
        place, name = ".".join(keys), _name_of(change.path)
        if change.after is ABSENT:
            return f"{place} {verb} (was {self._text(name, change.before)})"
        if isinstance(change.before, set) and isinstance(change.after, set):
            added, removed = change.after - change.before, change.before - change.after
            if not (added and removed) or len(change.after) > len(added) + len(removed):
                parts = ((sign, part) for sign, part in (("+", added), ("-", removed)) if part)
                return ", ".join(
                    f"{place} {sign}= {self._text(name, part)}" for sign, part in parts
                )
        return f"{place}={self._text(name, change.after)}"

    def fields(self, fields: Mapping[Any, Any], outer: object = None) -> str:
        texts = [
            f"{self._key((outer,), name)}={self._text(inner_name(outer, name), value)}"
            for name, value in islice(fields.items(), _MOST_FIELDS)
        ]
        return first_few([*texts, *[""] * (len(fields) - len(texts))], _MOST_FIELDS, " ")

    def body(self, sent: Record) -> str:
        """Return the body of a message, whose beginning the recording has, mostly as JSON."""
        text, name = sent["body"], sent["type"]
        seen = self._bodies.get(key_of(sent))
        self._secrets |= secrets_in(name, seen)
        if text is None or type(seen) is bool:  # which is not recorded as JSON
            return "" if seen is None else self._content(name, seen)
        is_cut = sent["size"] > len(text.encode())
        if is_cut:  # a secret that is cut in two could not be recognised
            text = re.sub(r"[^\s,\[{]*$", "", text)
        try:
            body = from_json(text, allow_partial=is_cut)
        except ValueError:
            body = {"True": True, "False": False}.get(text, text)
        shown = self._content(name, body)
        return f"{shown.rstrip(']}')}…" if is_cut else shown

    def _content(self, name: str, body: Any) -> str:
        return self.fields(body, name) if isinstance(body, dict) else self._text(name, body)

    def _key(self, path: tuple[Any, ...], key: object) -> str:
        """Show a key, which may itself be a secret, as in a dict of sessions."""
        is_name = isinstance(key, str) and key.isidentifier() and not secrets_in("key", key)
        text = self._text(None if is_name or type(key) is int else _name_of(path), key)
        return text.strip("'") if isinstance(key, str) else text

    def _text(self, name: object, value: Any) -> str:
        secrets = secrets_in(name, value)
        self._secrets |= secrets
        if isinstance(value, float):  # the fields of a model's own events are stored as floats
            return noted(name, int(value) if value.is_integer() else float(f"{value:.7g}"))
        text = noted(name, value)
        if secrets and isinstance(value, bytes):  # not even its length is shown
            return text
        if isinstance(value, list | tuple | set | dict | str | bytes) and text.startswith("<"):
            return f"<{type(value).__name__} of {len(value):,}>"
        return text


def _variables_in_turn(changes: Sequence[StateEdit]) -> list[StateEdit]:
    """Put each variable's first change first, so that a collection cannot crowd out the others."""
    counts: Counter[tuple[Any, ...]] = Counter()
    ranked = []
    for change in changes:
        counts[change.path[:2]] += 1
        ranked.append((counts[change.path[:2]], change))
    return [change for _, change in sorted(ranked, key=itemgetter(0))]


def _name_of(path: tuple[Any, ...]) -> object:
    """Return the key that says whether a value is secret, as ``password`` in any of its parents."""
    name: object = None
    for key in path:
        if isinstance(key, str):
            name = inner_name(name, key)
    return name
