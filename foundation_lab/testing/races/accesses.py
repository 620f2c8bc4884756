"""What a line reads and changes, judged by its names: attributes and variables that are not local.

Two threads can only race where one changes what the other uses. Names merely hint at that, since
objects share them and local variables hide them. So they rank lines, and exclude none.
"""

from __future__ import annotations

import builtins
import dis
from collections import defaultdict, deque
from collections.abc import Collection
from contextlib import suppress
from functools import lru_cache
from types import CodeType
from typing import Final, NamedTuple

_CHANGING_METHODS: Final = frozenset(
    {"add", "append", "appendleft", "clear", "discard", "extend", "insert", "pop", "popitem"}
    | {"popleft", "remove", "setdefault", "update", "move_to_end", "sort"}
)

_NOT_DATA: Final = frozenset(
    name for place in (builtins, dict, list, set, str, deque) for name in dir(place)
) - {"count", "index"} | {"self", "cls"}
"""Names of Python's own functions and methods, except those that programs often give to data."""


class Access(NamedTuple):
    """The names that a line uses, those that it may change, and whether it iterates."""

    used: frozenset[str] = frozenset()
    changed: frozenset[str] = frozenset()
    iterates: bool = False


class Traits(NamedTuple):
    """What runs have shown of a line.

    Attributes:
        is_contested: Whether it seems to conflict with another thread; see `contested_lines`.
        used: The names that it uses.
        just_changed: The names that its thread has changed in the line before.
        iterates: Whether it is the head of a ``for`` loop, or has a comprehension.
    """

    is_contested: bool = False
    used: frozenset[str] = frozenset()
    just_changed: frozenset[str] = frozenset()
    iterates: bool = False

    def joined(self, other: Traits) -> Traits:
        """Return the traits that either has."""
        return Traits(
            self.is_contested or other.is_contested,
            self.used | other.used,
            self.just_changed | other.just_changed,
            self.iterates or other.iterates,
        )


def access_of(code: CodeType, number: int) -> Access:
    """Return what a line of a function uses and changes."""
    return _accesses(code).get(number, Access())


def size_of(owner: object, name: str) -> int | None:
    """Return the size of an attribute, if it is a container that must not change during a loop.

    No code of the program runs for this.
    """
    with suppress(AttributeError):
        attributes = object.__getattribute__(owner, "__dict__")
        container = attributes if name == "__dict__" else attributes.get(name)
        for kind in (dict, set, deque):
            if issubclass(type(container), kind):
                return kind.__len__(container)
    return None


def contested_lines(lines: Collection[tuple[object, CodeType, int]]) -> set[tuple[CodeType, int]]:
    """Return the lines that use what another thread changes, or change what another one uses.

    Args:
        lines: The thread, the function and the number of each line that has run.
    """
    users: defaultdict[str, set[object]] = defaultdict(set)
    changers: defaultdict[str, set[object]] = defaultdict(set)
    for thread, code, number in lines:
        access = access_of(code, number)
        for name in access.used:
            users[name].add(thread)
        for name in access.changed:
            changers[name].add(thread)
    contested = set()
    for thread, code, number in lines:
        used, changed, _ = access_of(code, number)
        rivals = [*(changers[name] for name in used), *(users[name] for name in changed)]
        if any(threads - {thread} for threads in rivals):
            contested.add((code, number))
    return contested


@lru_cache(maxsize=2**12)
def _accesses(code: CodeType) -> dict[int | None, Access]:
    lines: defaultdict[int | None, list[dis.Instruction]] = defaultdict(list)
    for instruction in dis.get_instructions(code):
        lines[instruction.positions and instruction.positions.lineno].append(instruction)
    accesses = {number: _access(instructions) for number, instructions in lines.items()}
    if code.co_name == "__init__":  # no other thread has the object yet
        return {number: one._replace(changed=frozenset()) for number, one in accesses.items()}
    return accesses


def _access(instructions: list[dis.Instruction]) -> Access:
    used, changed, changes_a_container = set(), set(), False
    for instruction in instructions:
        verb, _, kind = instruction.opname.partition("_")
        is_change = verb in {"STORE", "DELETE"}
        if kind in {"ATTR", "METHOD", "GLOBAL", "DEREF"}:
            used.add(instruction.argval)
            if is_change:
                changed.add(instruction.argval)
        changes_a_container |= is_change and kind in {"SUBSCR", "SLICE"}
    if changes_a_container or not used.isdisjoint(_CHANGING_METHODS):
        changed = used
    iterates = any(instruction.opname == "FOR_ITER" for instruction in instructions)
    return Access(frozenset(used - _NOT_DATA), frozenset(changed - _NOT_DATA), iterates)
