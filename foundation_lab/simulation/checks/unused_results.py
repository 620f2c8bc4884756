"""Finds the calls in a function's bytecode whose result is at most tested or printed.

If such a call returns a generator, nothing will start it. The same is true if a process mistakes
the generator for the call's answer, and returns or emits it. A result that is stored in an object
or passed to another function counts as used, so a call that is prepared and then not needed is
never reported. Tests are stricter, and also watch the calls whose results go into a container.
"""

from __future__ import annotations

from bisect import bisect
from dataclasses import dataclass, replace
from dis import Instruction, get_instructions, stack_effect
from functools import lru_cache
from inspect import CO_COROUTINE, CO_GENERATOR
from types import CodeType
from typing import Final, NamedTuple

from foundation_lab._user_code.bytecode import ATTRIBUTE_LOADS, CALLS, steps_of, subject_of

_CONSTANTS: Final = ("LOAD_CONST", "LOAD_SMALL_INT", "LOAD_COMMON_CONSTANT")
_COMPARISONS: Final = ("COMPARE_OP", "IS_OP")
_DISCARDS: Final = ("POP_TOP", "POP_JUMP", "TO_BOOL", "UNARY_NOT", "FORMAT_", *_COMPARISONS)
_INSPECTING_FUNCTIONS: Final = frozenset({"len", "print", "str", "repr", "bool"})
_METHODS_THAT_TAKE_DATA: Final = frozenset({"emit", "reply", "complete"})
_DISPLAYS: Final = frozenset(
    {"BUILD_LIST", "BUILD_TUPLE", "BUILD_SET", "BUILD_CONST_KEY_MAP", "BUILD_MAP"}
)
_ADDITIONS: Final = frozenset({"LIST_APPEND", "SET_ADD", "MAP_ADD"})


class CallSite(NamedTuple):
    """A call in a function.

    Attributes:
        name: The name of the function or method that is called.
        is_method: Whether the name follows a dot.
        text: The name with the one before the dot, such as ``db.request``.
        offsets: The values that the frame's `f_lasti` may have during the call.
    """

    name: str
    is_method: bool
    text: str
    offsets: range


class CallSites(NamedTuple):
    """The calls of a function.

    Attributes:
        unused: Those whose results are unused, or only returned or emitted as if they were data.
        lost: Those of them whose results cannot leave the function.
        returned: Those whose results it returns.
        collected: Those whose results become items of a container or a generator expression.
    """

    unused: tuple[CallSite, ...]
    lost: tuple[CallSite, ...]
    returned: tuple[CallSite, ...]
    collected: tuple[CallSite, ...]


@lru_cache(maxsize=4096)
def call_sites(code: CodeType) -> CallSites:
    """Return the calls in a function, without those of its inner functions."""
    reader = _Reader(code, steps_of(code), counts_answers=True)
    instructions = list(get_instructions(code))  # with those that only prepare a call
    strict = replace(reader, counts_answers=False)
    calls = {index: site for index in range(len(reader.steps)) if (site := reader.site_at(index))}
    return CallSites(
        unused=tuple(site for index, site in calls.items() if reader.is_unused(index)),
        lost=tuple(site for index, site in calls.items() if strict.is_unused(index)),
        returned=tuple(site for index, site in calls.items() if reader.is_returned(index)),
        collected=tuple(
            site for site in calls.values() if _is_collected(code, site.offsets.start, instructions)
        ),
    )


def _is_collected(code: CodeType, call: int, steps: list[Instruction]) -> bool:
    """Return whether the value of the call at an offset goes into a container.

    Branches are read one after the other, so a conditional item may be missed.
    """
    above = 0  # the values that lie on the stack above it
    for position in range(bisect(steps, call, key=lambda step: step.offset), len(steps)):
        step = steps[position]
        if step.opname == "YIELD_VALUE" and not above:
            return code.co_name == "<genexpr>"
        above += stack_effect(step.opcode, step.arg, jump=False)
        if (step.opname in _DISPLAYS and above <= 0) or above < 0:
            return step.opname in _DISPLAYS | _ADDITIONS
        if not above and step.opname.startswith((*CALLS, "GET_")):
            return False
    return False


@dataclass
class _Reader:
    """Follows the value that a bytecode instruction, or *step*, produces."""

    code: CodeType
    steps: list[Instruction]
    counts_answers: bool

    def site_at(self, index: int) -> CallSite | None:
        """Return the call that a step makes, if it calls something by name."""
        steps = self.steps
        subject = subject_of(steps, index) if steps[index].opname in CALLS else None
        if subject is None:
            return None
        name, owner = str(steps[subject].argval), steps[subject - 1].argval
        is_method = steps[subject].opname in ATTRIBUTE_LOADS
        text = f"{owner}.{name}" if is_method and isinstance(owner, str) else name
        return CallSite(name, is_method, text, range(steps[index].offset, steps[index + 1].offset))

    def is_returned(self, index: int) -> bool:
        """Return whether the function returns the value of a step."""
        return self.steps[index + 1].opname == "RETURN_VALUE"

    def is_unused(self, index: int, followed: tuple[str, ...] = ()) -> bool:
        """Return whether the value of a step is unused; `followed` are the variables it was in."""
        consumer = self.steps[index + 1]
        if (
            consumer.opname in _CONSTANTS
        ):  # the other side of a comparison, or the names of keywords
            is_taken_next = self.steps[index + 2].opname in {*_COMPARISONS, "CALL_KW"}
            return is_taken_next and self.is_unused(index + 1, followed)
        if self.is_returned(index):
            return self.counts_answers and bool(self.code.co_flags & (CO_GENERATOR | CO_COROUTINE))
        if consumer.opname == "STORE_FAST":
            return self._is_unused_variable(consumer.argval, followed)
        call = self.site_at(index + 1)
        if call is None:
            return consumer.opname.startswith(_DISCARDS) or self._is_left_of_and(index)
        return self._is_unused_argument(call, index + 1, followed)

    def _is_left_of_and(self, index: int) -> bool:
        """Return whether a step is `a` in ``a and b``, which discards a generator as it is true."""
        names = [each.opname for each in self.steps[index + 1 : index + 5]]
        names = [name for name in names if name != "TO_BOOL"]
        # Python 3.12 replaced the first form with the second.
        return names[0] == "JUMP_IF_FALSE_OR_POP" or names[:2] == ["COPY", "POP_JUMP_IF_FALSE"]

    def _is_unused_argument(self, call: CallSite, index: int, followed: tuple[str, ...]) -> bool:
        if call.name == "append":
            variable = self._own_list(index)
            return variable is not None and self._is_unused_variable(variable, followed)
        if call.is_method:
            return self.counts_answers and call.name in _METHODS_THAT_TAKE_DATA
        return call.name in _INSPECTING_FUNCTIONS

    def _is_unused_variable(self, name: str, followed: tuple[str, ...]) -> bool:
        if name in followed or "locals" in self.code.co_names:
            return False
        return all(
            self.steps[index].argval == name  # and not a superinstruction with two variables
            and (self._is_appended_to(index) or self.is_unused(index, (*followed, name)))
            for index in self._steps_with(name, "LOAD_FAST")
        )

    def _is_appended_to(self, index: int) -> bool:
        following = self.steps[index + 1]
        return following.opname in ATTRIBUTE_LOADS and following.argval == "append"

    def _own_list(self, append: int) -> str | None:
        """Return the variable to which a step appends, if the function has created that list."""
        method = subject_of(self.steps, append)
        if method is None or self.steps[method - 1].opname not in {"LOAD_FAST", "LOAD_FAST_BORROW"}:
            return None
        name: str = self.steps[method - 1].argval
        is_new = all(
            self.steps[index - 1].opname == "BUILD_LIST" and not self.steps[index].is_jump_target
            for index in self._steps_with(name, "STORE_FAST")
        )
        parameters = self.code.co_varnames[: self.code.co_argcount + self.code.co_kwonlyargcount]
        return name if is_new and name not in parameters else None

    def _steps_with(self, variable: str, operation: str) -> list[int]:
        return [
            index
            for index, step in enumerate(self.steps)
            if operation in step.opname
            and variable in (step.argval if isinstance(step.argval, tuple) else [step.argval])
        ]
