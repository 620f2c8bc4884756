"""The values that messages and events mention, and those that agents have stored.

Python cannot show which entry of a plain dict a function reads, and a subclass would change what
the model sees. So values are recognised where they turn up again. That is safe for one such as
``"order-17"``, which is *rare*. A *small* number occurs everywhere, and counts only with its key.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from dataclasses import dataclass
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from pydantic_core import from_json

from foundation_lab.experiments.explain.copies import FEW, Opaque, part_of
from foundation_lab.experiments.explain.fates import key_of
from foundation_lab.experiments.explain.history import SENT, Act, is_of_operation
from foundation_lab.experiments.explain.state import ABSENT
from foundation_lab.experiments.harness.arguments import noted
from foundation_lab.telemetry.event import NAMESPACE

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence

    from foundation_lab.experiments.explain.copies import Path
    from foundation_lab.experiments.explain.history import AgentTurn, HistoryEntry
    from foundation_lab.experiments.explain.state import StateEdit
    from foundation_lab.telemetry.record import Record

Mentions = dict["Hashable", list[Any]]
"""Values by their *slot*, which says where they are: a field's name, a position in the body of a
type of message, or the keys of a container."""

_MOST_MEMBERS: Final = 1_000
"""Of a larger container, only the entries are searched whose keys the violating events mention."""

_LEAST_LARGE: Final = 1_000
"""Counters, versions, terms and positions are mostly below this."""

_MOST_POSITIONS: Final = 3
"""A rare value may be at several positions of lists, since that is how replicated logs go wrong."""


@dataclass(eq=False)
class Write:
    """A value that a turn stored at a place, and the turn in which it was replaced or lost."""

    turn: AgentTurn
    path: Path
    value: Any
    end: AgentTurn | None = None

    def is_held_at(self, turn: AgentTurn) -> bool:
        """Return whether the value was there when a turn began."""
        has_ended = self.end is not None and self.end.number < turn.number
        return self.turn.number < turn.number and not has_ended


class Contents:
    """The values in a history.

    Args:
        turns: The history.
        bodies: The bodies that a rerun has seen.
        keys: The keys to look up in very large containers.

    Attributes:
        agents: The names of the agents.
        writes: Each storing of a value, in order, by the value.
    """

    def __init__(
        self, turns: Sequence[AgentTurn], bodies: Mapping[tuple[str, str], Any], keys: Sequence[Any]
    ) -> None:
        self.agents = {turn.agent for turn in turns}
        self.writes: dict[Any, list[Write]] = defaultdict(list)
        self._bodies, self._keys = bodies, keys
        self._of_record: dict[int, Mentions] = {}
        self._is_rare: dict[Any, bool] = {}
        self._held: dict[tuple[str, Path, Any], dict[Path, Write]] = defaultdict(dict)
        self._mentioned: set[Any] = set()
        self._repeated: set[Any] = set()  # in several entries of one container at once
        for turn in turns:
            for entry in turn.entries:
                self._mentioned.update(*self.mentions_of(entry).values())
                for change in entry.changes:
                    self._note(turn, change)

    def mentions_of(self, entry: HistoryEntry) -> Mentions:
        """Return the values in the message or the event of an entry."""
        record = entry.sent or entry.record
        if record is None:
            return {}
        if record.sequence not in self._of_record:
            self._of_record[record.sequence] = self._read(record, entry)
        return self._of_record[record.sequence]

    def values_of(self, *entries: HistoryEntry) -> set[Any]:
        """Return the same without their slots."""
        return set().union(*(e for entry in entries for e in self.mentions_of(entry).values()))

    def values_in(self, path: Path, value: Any) -> Iterator[tuple[Path, Any]]:
        """Yield the values within a copy, each with its place. A tuple is one place."""
        if type(value) in {dict, list}:
            members = value if type(value) is dict else dict(enumerate(value))
            if len(members) > _MOST_MEMBERS:
                members = part_of(value, self._keys)
            for key, member in members.items():
                yield from self.values_in((*path, key), member)
        elif type(value) in {tuple, set, frozenset}:
            for member in islice(_ordered(value), _MOST_MEMBERS):
                yield from ((path, each) for _, each in self.values_in(path, member))
        elif _is_value(value):
            yield path, value

    def keys_in(self, path: Path) -> Iterator[tuple[Hashable, Any]]:
        """Yield the slot and the key of each level of a place."""
        container: Hashable = path[0]
        for key in path[1:]:
            yield ("keys of", container), key
            container = (container, "entry") if self.is_data(key) else key

    def is_data(self, key: Any) -> bool:
        """Return whether a key names one of many entries, rather than a variable or a field."""
        if type(key) is not str:
            return True
        if key in self.agents:
            return False
        return key in self._mentioned or not key.replace("_", "").isalpha()

    def parts_of(self, key: Any) -> set[Any]:
        """Return what a key may be made of, such as ``7`` for ``("bid", 7)`` and ``"bid:7"``."""
        if type(key) is tuple:
            return {key}.union(*map(self.parts_of, key))
        if type(key) is not str or key in self._mentioned or not self.is_data(key):
            return {key}
        numbers = map(int, re.findall(r"(?<![0-9])[0-9]{1,18}(?![0-9])", key))
        return {key, *re.split(r"[\W_]+", key), *re.split(r"[:/]", key, maxsplit=1), *numbers}

    def is_rare(self, value: Any) -> bool:
        """Return whether a value belongs to one entry, so that it is the same wherever it is."""
        if value not in self._is_rare:
            places = {self.entry_of(each.path) for each in self.writes.get(value, ())}
            keys = {place[1] for place in places if place}
            most = _MOST_POSITIONS if all(type(key) is int for key in keys) else 1
            is_special = not (_is_small(value) or value in self.agents or value in self._repeated)
            self._is_rare[value] = is_special and bool(places) and len(keys) <= most
        return self._is_rare[value]

    def entry_of(self, path: Path) -> tuple[Hashable, Any] | None:
        """Return the slot and the key of the entry that a place is in, unless it is a variable."""
        return next((each for each in self.keys_in(path) if self.is_data(each[1])), None)

    def _note(self, turn: AgentTurn, change: StateEdit) -> None:
        before = dict.fromkeys(self.values_in(change.path, change.before))
        after = dict.fromkeys(self.values_in(change.path, change.after))
        for path, value in (each for each in before if each not in after):
            if held := self._held[turn.agent, path[:2], value]:
                # A removal from a list moves the later items, and that is no change of theirs.
                held.pop(path if path in held else next(iter(held))).end = turn
        for path, value in (each for each in after if each not in before):
            held = self._held[turn.agent, path[:2], value]
            if held and next(iter(held))[:3] != path[:3] and self.entry_of(path):
                self._repeated.add(value)
            held[path] = Write(turn, path, value)
            self.writes[value].append(held[path])

    def _read(self, record: Record, entry: HistoryEntry) -> Mentions:
        if record.name == SENT:
            body = self._bodies.get(key_of(record), ABSENT)
            return _mentions_in(_recorded_body(record) if body is ABSENT else body, record["type"])
        if entry.act is Act.EMITS:
            return mentions_of_event(record)
        return {}


def mentions_of_event(record: Record) -> Mentions:
    """Return the values in the fields of an event."""
    fields = record.fields
    if is_of_operation(record):
        key = fields["key"]  # which is not quoted if it is a text
        fields = {name: _literals_in(fields.get(name)) for name in ("key", "argument", "result")}
        if not key.startswith("("):
            fields["key"] = [key, *(e for e in fields["key"] if repr(e) == key)]
    elif record.name.startswith(f"{NAMESPACE}."):
        return {}
    return {
        name: [value for values in _mentions_in(field, name).values() for value in values]
        for name, field in fields.items()
    }


def keys_mentioned_by(events: Iterable[Record], but: Any = None) -> list[Any]:
    """Return the keys and positions that some events may speak of, `but` one of their values.

    An index may count from 1.
    """
    values = [value for e in events for each in mentions_of_event(e).values() for value in each]
    values = [each for each in values if each != but]
    numbers = [int(each) for each in values if type(each) in {int, float} and each % 1 == 0]
    return list(dict.fromkeys([*numbers, *(each - 1 for each in numbers), *values]))


def _is_small(value: Any) -> bool:
    """Return whether a value is a number that may be equal to another by chance."""
    return type(value) in {int, float} and value % 1 == 0 and abs(value) < _LEAST_LARGE


def _is_value(value: Any) -> bool:
    is_flag = value is None or value is ABSENT or type(value) is bool
    return not is_flag and not isinstance(value, Opaque) and value == value  # noqa: PLR0124  (NaN)


def _ordered(members: Any) -> Any:
    """Return the members of a tuple, or those of a set in an order that no hash seed changes."""
    try:
        return members if type(members) is tuple else sorted(members, key=str)
    except ValueError:  # Python refuses to print an integer of thousands of digits
        return sorted(members, key=lambda each: noted(None, each))


def _mentions_in(body: Any, name: str) -> Mentions:
    found: Mentions = defaultdict(list)
    pending: list[tuple[Hashable, Any]] = [((name,), body)]
    for slot, value in pending:  # which grows meanwhile
        members: Iterable[tuple[Hashable, Any]] = ()
        if type(value) is dict and len(value) > FEW:
            found["keys of", slot] += value
            members = (((slot, "entry"), each) for each in value.values())
        elif type(value) is dict:
            members = value.items()
        elif type(value) is tuple or (type(value) is list and slot == (name,) and len(value) < FEW):
            members = (((slot, position), each) for position, each in enumerate(value))
        elif type(value) in {list, set, frozenset}:
            items = value if type(value) is list else _ordered(value)
            members = (((slot, "entry"), each) for each in items)
        elif _is_value(value):
            found[slot].append(value)
        pending += islice(members, max(_MOST_MEMBERS - len(pending), 0))
    return dict(found)


def _recorded_body(sent: Record) -> Any:
    try:
        return from_json(sent["body"] or "null", allow_partial=True)
    except ValueError:
        return sent["body"]


def _literals_in(text: str | None) -> list[Any]:
    """Return the values in the Python text with which an operation is recorded.

    >>> _literals_in("Entry(term=-2, command=('set', 'x'))")
    [-2, ('set', 'x')]
    """
    try:
        pending: list[ast.AST] = [ast.parse(text or "", mode="eval").body]
    except (SyntaxError, ValueError):  # it was shortened
        return []
    found = []
    for node in pending:  # which grows meanwhile
        try:
            found.append(ast.literal_eval(node))
        except (ValueError, TypeError):
            pending += ast.iter_child_nodes(node)
    return found
