"""Recognition of code whose result depends on the time of day, such as ``time.time() // 60``.

Most code only subtracts or compares readings, and runs alike whenever the clock starts. This module
looks at what the reading function does with the value. It serves a warning only, and does not
follow the value into other functions.
"""

from __future__ import annotations

import dis
import re
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from foundation_lab.virtual_runtime.patching.dispatch import reading_frame

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import CodeType

_CONVERSIONS: Final = r"(?:call |\.timestamp )*"  # as in ``int(now.timestamp())``
_DIVISOR: Final = r"load:\S+ (?:\.\w+ )*"
_WINDOW: Final = rf"{_CONVERSIONS}(?:{_DIVISOR}(?://|/|%)|\.(?:hour|minute|second|weekday)) "


def caller_computes_a_window() -> bool:
    """Return whether the code that reads the date divides it, or takes a field such as the hour."""
    frame = reading_frame()
    return _computes_a_window(frame.f_code, frame.f_lasti)


@lru_cache(maxsize=1024)
def _computes_a_window(code: CodeType, call: int) -> bool:
    if "time_ns" in code.co_names:  # they are divided to change the unit, as for an identifier
        return False
    later = (each for each in dis.get_instructions(code) if each.offset > call)
    steps = "".join(f"{word} " for each in later for word in _words(each))
    variable = re.match(rf"{_CONVERSIONS}store:(\w+) ", steps)
    value = "^" if variable is None else f"load:{variable[1]} "
    return re.search(value + _WINDOW, steps) is not None


def _words(instruction: dis.Instruction) -> Iterator[str]:
    """Yield what an instruction does, in words that are the same for all versions of Python."""
    name, argument = instruction.opname, instruction.argval
    if name in {"LOAD_ATTR", "LOAD_METHOD"}:
        yield f".{argument}"
    elif name == "BINARY_OP":
        yield instruction.argrepr
    elif accesses := re.findall(r"load|store", name.lower()):  # there may be two, from 3.13 on
        arguments = argument if len(accesses) > 1 else [argument]
        yield from map("{}:{}".format, accesses, arguments)
    elif name not in {"PRECALL", "EXTENDED_ARG"}:
        yield name.lower()
