"""What the code of a test's predicate shows without being run."""

from __future__ import annotations

import dis
from collections.abc import Iterator
from itertools import pairwise, takewhile
from types import FunctionType
from typing import Any, Final

_CONSTANTS: Final = frozenset({"LOAD_CONST", "LOAD_SMALL_INT"})
_READS: Final = frozenset({"LOAD_ATTR", "LOAD_METHOD"}) | _CONSTANTS
_BETWEEN: Final = frozenset({"BINARY_SUBSCR", "BINARY_OP", "PRECALL", "CALL"})
"""The instructions of ``[...]`` and of a call, in the supported versions of Python."""

_WAYS_TO_A_FIELD: Final = frozenset({"event", "fields", "get"})


def uses_only_its_argument(function: object) -> bool:
    """Return whether a function can be called again without an effect on the test."""
    if not isinstance(function, FunctionType) or function.__closure__ or function.__defaults__:
        return False
    return all(each.opname != "LOAD_GLOBAL" for each in dis.get_instructions(function))


def returns_nothing(function: object) -> bool:
    """Return whether a function returns ``None`` on every path, as one without ``return`` does."""
    if not isinstance(function, FunctionType):
        return False
    steps = list(dis.get_instructions(function))
    results = []
    for before, step in pairwise(steps):
        if step.opname == "RETURN_CONST":
            results.append(step.argval is None)
        elif step.opname == "RETURN_VALUE":
            is_none = before.opname == "LOAD_CONST" and before.argval is None
            results.append(is_none and not step.is_jump_target)
    return bool(results) and all(results)


def compared_texts(
    function: object, field: str | None = None, *, is_sole: bool = False
) -> Iterator[tuple[str, Any]]:
    """Yield each field that a predicate compares with a fixed text, and that text.

    The predicate takes a record, or else the value of `field`. With `is_sole`, it must consist of
    one test for equality, and the text may also be a number.

    >>> list(compared_texts(lambda record: record["to"] == "open" or record.event.to != "shut"))
    [('to', 'open'), ('to', 'shut')]
    >>> list(compared_texts(lambda state: state != "open", "to"))
    [('to', 'open')]
    """
    if not isinstance(function, FunctionType) or not function.__code__.co_argcount:
        return
    argument = function.__code__.co_varnames[0]
    steps = list(dis.get_instructions(function))
    if is_sole and (steps[-2].argval != "==" or any(each.is_jump_target for each in steps)):
        return
    for start, step in enumerate(steps, 1):
        if not (step.opname.startswith("LOAD_FAST") and step.argval == argument):
            continue
        chain = list(takewhile(lambda each: each.opname in _READS | _BETWEEN, steps[start:]))
        after = steps[start + len(chain)]
        if after.opname != "COMPARE_OP" or after.argval not in {"==", "!="} or not chain:
            continue
        *path, text = [each.argval for each in chain if each.opname in _READS] or [None]
        names = [field, *path] if field else [each for each in path if each not in _WAYS_TO_A_FIELD]
        is_fixed = isinstance(text, str) or (is_sole and isinstance(text, int | float))
        if len(names) == 1 and chain[-1].opname in _CONSTANTS and is_fixed:
            yield names[0], text
