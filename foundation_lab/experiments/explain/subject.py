"""The keys that a violation is about, and whether a message, an event or a change concerns them.

A stale read of ``"b"`` has nothing to do with ``"a"``. But the key has several forms: a field of an
event, the first item of a message, a key on `disk`. These *slots* are found by their agreement. If
the turns that handle ``pay 3`` and ``pay 4`` set ``ram.paid.3`` and ``ram.paid.4``, the body of
``pay`` is a key of ``paid``. An amount that happens to be 3 once does not agree in the other turns.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.experiments.explain.contents import mentions_of_event
from foundation_lab.experiments.explain.history import Act, is_of_operation
from foundation_lab.experiments.explain.state import ABSENT, StateEdit

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence

    from foundation_lab.experiments.explain.contents import Contents, Write
    from foundation_lab.experiments.explain.copies import Path
    from foundation_lab.experiments.explain.history import AgentTurn, HistoryEntry
    from foundation_lab.experiments.explain.links import Links
    from foundation_lab.telemetry.record import Record

_LEAST_AGREEMENT: Final = 0.9
"""A turn may end the work on one key and begin that on the next, so two slots can differ."""

_FEWEST_ENTRIES: Final = 3
"""A shorter list may be a record, such as ``[version, value]``."""


class _Key(NamedTuple):
    """One kind of key.

    Attributes:
        slots: Where it occurs.
        wanted: The keys of the violation.
        known: All keys that are mentioned.
        fields: The slots in which the violating events have it, if they do.
    """

    slots: set[Hashable]
    wanted: set[Any]
    known: set[Any]
    fields: set[Hashable]


class Relevance:
    """What the violating `events` are about. Without any key, everything may concern them.

    Attributes:
        values: The rare values that the violating events got from the agents' state.
    """

    def __init__(self, events: Sequence[Record], links: Links, contents: Contents) -> None:
        self.values: set[Any] = set()
        self._links, self._contents = links, contents
        self._keys: list[_Key] = []
        self._rivals: set[Any] = set()  # the rare values of other entries
        self._turns_with: dict[Hashable, list[dict[Hashable, set[Any]]]] = defaultdict(list)
        self._stored: set[Hashable] = set()  # the slots of keys in `ram` and `disk`
        for turn in links.turns:
            slots = self._slots_of(turn)
            for slot in slots:
                self._turns_with[slot].append(slots)
        for key in self._keys_of(events):
            self._add(key)

    def has_key(self, value: Any) -> bool:
        """Return whether a value is one of the keys."""
        return any(value in key.wanted for key in self._keys)

    def include(self, writes: Iterable[Write]) -> None:
        """Add the entries from which the violating events got their values."""
        for write in writes:
            if self._contents.is_rare(write.value):
                self.values.add(write.value)
            if (entry := self._contents.entry_of(write.path)) and self._has_many(*entry):
                self._include_entry(*entry)
        self._rivals = {
            value
            for value, writes in self._contents.writes.items()
            if self._contents.is_rare(value)
            and value not in self.values
            and any(self.concerns_place(each.path) is False for each in writes)
        }

    def concerns_place(self, path: Path) -> bool | None:
        """Return whether a place is under one of the keys, or `None` if it is under no such key."""
        verdict = None
        for level, (slot, name) in enumerate(self._contents.keys_in(path)):
            if name in self._rivals and self._contents.is_data(name):
                return False
            for key in (each for each in self._keys if slot in each.slots):
                parts = self._contents.parts_of(name)
                if parts & key.wanted:
                    verdict = True
                elif level or parts & key.known or type(name) is not str:  # else it is a variable
                    return False
        return verdict

    def concerns(self, entry: HistoryEntry) -> bool | None:
        """Return whether a message or an event is about the keys, or `None` if it names no key."""
        mentions = self._contents.mentions_of(entry)
        values = self._contents.values_of(entry)
        if values & self.values:
            return True
        verdicts = [
            not key.wanted.isdisjoint(named)
            for key in self._keys
            if (named := [each for slot in mentions.keys() & key.slots for each in mentions[slot]])
        ]
        if verdicts:
            return all(verdicts)
        if values & self._rivals:
            return False
        return None

    def concerns_message(self, turn: AgentTurn) -> bool | None:
        """Return the same of a turn's message. An answer is about what its question was about."""
        verdict = self.concerns(turn.entries[0])
        answerer = self._links.sender_of(turn)
        if verdict is None and answerer and self._links.asker_of(turn):
            return self.concerns(answerer.entries[0])
        return verdict

    def is_unrelated(self, turn: AgentTurn) -> bool:
        """Return whether a turn deals with other keys, and with none of the violation's."""
        verdicts = {self.concerns(each) for each in turn.entries if each.act is Act.EMITS}
        if turn.entries[0].sent is not None:
            verdicts.add(self.concerns_message(turn))
        sent = {self.concerns(each) for each in turn.entries if each.act is Act.UNSHOWN}
        # A new leader sends entries under other keys, but its election is not about these.
        verdicts |= sent - {False} if verdicts else sent
        if turn.act is not Act.CRASHES:
            changes = (change for entry in turn.entries for change in entry.changes)
            verdicts.update(map(self._concerns_change, changes))
        return False in verdicts and True not in verdicts

    def narrowed(self, turn: AgentTurn, violating: Collection[int]) -> AgentTurn:
        """Return a turn without what it does about other keys, or for other operations."""
        entries = []
        for entry in turn.entries:
            changes = [part for change in entry.changes for part in self.related(change)]
            is_other = entry.act is Act.EMITS and entry.place not in violating
            if is_other and entry.record:
                is_other = turn.has_operation or self.concerns(entry) is False
            if not is_other and (changes or entry.act is not Act.CHANGES):
                entries.append(entry._replace(changes=changes))
        # A message about another key stays if it had an effect that matters.
        is_other = turn.act is Act.RECEIVES and self.concerns_message(turn) is False
        changes = [change for entry in entries for change in entry.changes]
        has_effect = any(e.place in violating for e in entries) or any(
            map(self._concerns_change, changes)
        )
        if is_other and not has_effect:
            del entries[0]
        return replace(turn, entries=entries)

    def _concerns_change(self, change: StateEdit) -> bool | None:
        for value in (change.before, change.after):
            if any(each in self.values for _, each in self._contents.values_in((), value)):
                return True
        return self.concerns_place(change.path)

    def related(self, change: StateEdit) -> Iterator[StateEdit]:
        """Yield a change unless it is under another key, and of a whole container its entries."""
        if self._concerns_change(change) is False:
            return
        is_gone = change.after is ABSENT
        value = change.before if is_gone else change.after
        members = dict(enumerate(value)) if type(value) is list else value
        if type(members) is not dict or not self._has_other_keys(change.path, members):
            yield change
            return
        for key, member in members.items():
            values = (member, ABSENT) if is_gone else (ABSENT, member)
            if self._concerns_change(part := StateEdit((*change.path, key), *values)):
                yield part

    def _has_other_keys(self, path: Path, members: Iterable[Any]) -> bool:
        return bool(self._keys) and any(self.concerns_place((*path, e)) is False for e in members)

    # -- Finding the keys --------------------------------------------------------------------------

    def _slots_of(self, turn: AgentTurn) -> dict[Hashable, set[Any]]:
        slots: dict[Hashable, set[Any]] = defaultdict(set)
        answerer = self._links.asker_of(turn) and self._links.sender_of(turn)
        question = answerer.entries[:1] if answerer else []  # the answer rarely repeats its key
        for entry in (*question, *turn.entries):
            for slot, values in self._contents.mentions_of(entry).items():
                slots[slot].update(values)
        for entry in turn.entries:
            for change in entry.changes:
                for slot, key in self._contents.keys_in(change.path):
                    if self._contents.is_data(key):
                        slots[slot] |= self._contents.parts_of(key)
                        self._stored.add(slot)
        return slots

    def _keys_of(self, events: Sequence[Record]) -> list[_Key]:
        """Return the keys among the fields in which all events agree, as under a rule's `by`."""
        mentions = list(map(mentions_of_event, events))
        names = list(mentions[0]) if mentions else []
        if any(map(is_of_operation, events)):
            names = ["key"]
        found = []
        for name in names:
            values = mentions[0][name]
            if all(each.get(name) == values for each in mentions):
                own = self._telling(name, values)
                found += [(self._key_in({name}, [each]), name, each) for each in own]
        stored = [key for key, _, _ in found if key.slots & self._stored]
        if stored or len(events) == 1 or not found:
            return stored
        # The state does not show it, so take the field that the fewest other events share.
        shares = [sum(value in e[name] for e in self._turns_with[name]) for _, name, value in found]
        return [found[shares.index(min(shares))][0]]

    def _telling(self, slot: Hashable, parts: Sequence[Any]) -> list[Any]:
        """Return the parts of a key without those that all have, as ``("user", 7)`` may."""
        own = [each for each in parts if each not in self._contents.agents]
        turns = self._turns_with[slot]
        return [each for each in own if any(each not in turn[slot] for turn in turns)] or own

    def _key_in(self, slots: set[Hashable], wanted: Sequence[Any]) -> _Key:
        """Return a key with all slots that agree with some. A text needs to agree only once."""
        fields = slots - self._stored
        if texts := {each for each in wanted if type(each) is str}:
            for slot, turns in self._turns_with.items():
                if any(texts & each[slot] for each in turns):
                    slots.add(slot)
        pending = list(slots)
        while pending:
            agreeing = self._agreeing_with(pending.pop()) - slots
            slots |= agreeing
            pending += agreeing
        mentioned = (each[slot] for slot in slots - self._stored for each in self._turns_with[slot])
        return _Key(slots, set(wanted), set().union(*mentioned), fields)

    def _agreeing_with(self, slot: Hashable) -> set[Hashable]:
        # Each combination counts once, or an idle phase would make any two counters agree.
        pairs = {
            (other, frozenset(values), frozenset(slots[slot]))
            for slots in self._turns_with[slot]
            for other, values in slots.items()
        }
        together = Counter(other for other, _, _ in pairs)
        agreed = Counter(other for other, values, own in pairs if values & own)
        shared = Counter(other for other, _ in {(e, one) for e, a, b in pairs for one in a & b})
        return {
            other
            for other, count in agreed.items()
            if count >= _LEAST_AGREEMENT * together[other] and shared[other] > 1
        }

    def _include_entry(self, slot: Hashable, name: Any) -> None:
        parts = self._contents.parts_of(name)
        if any(slot in each.slots and parts & each.wanted for each in self._keys):
            return
        key = self._key_in(
            {slot}, [name, *self._telling(slot, name if type(name) is tuple else ())]
        )
        for other in self._keys:
            # A log's index may count from 1, and its positions from 0. A field such as "the last
            # entry before these" then agrees with both, so it identifies neither.
            if type(name) is int and name + 1 in other.wanted and other.fields:
                other.slots.intersection_update(other.fields)
                key.slots.intersection_update(self._stored)
        self._add(key)

    def _has_many(self, slot: Hashable, key: Any) -> bool:
        keys = set().union(*(each[slot] for each in self._turns_with[slot]))
        return type(key) is not int or len(keys) >= _FEWEST_ENTRIES

    def _add(self, key: _Key) -> None:
        for other in [each for each in self._keys if each.slots & key.slots]:
            self._keys.remove(other)
            key = _Key(*map(set.union, key, other))
        self._keys.append(key)
