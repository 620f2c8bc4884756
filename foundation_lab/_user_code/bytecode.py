"""Inspects the bytecode of functions, whose source is missing in workers and interactive shells."""

from __future__ import annotations

import dis
from collections.abc import Iterator, Sequence
from contextlib import suppress
from types import CodeType, FunctionType
from typing import Any, Final

_PREPARATORY_OPCODES: Final = frozenset({"EXTENDED_ARG", "NOP", "PRECALL", "KW_NAMES", "PUSH_NULL"})

CALLS: Final = ("CALL", "CALL_KW", "CALL_FUNCTION_EX")
ATTRIBUTE_LOADS: Final = ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR")
VARIABLE_LOADS: Final = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF", "LOAD_FAST")


def with_inner_code(code: CodeType) -> Iterator[CodeType]:
    """Yield a function's code, and that of the functions and classes that it defines."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from with_inner_code(constant)


def enclosed_by(function: FunctionType) -> dict[str, Any]:
    """Return a function's variables of enclosing scopes, except those that have no value yet."""
    variables = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):
            variables[name] = cell.cell_contents
    return variables


def steps_of(code: CodeType) -> list[dis.Instruction]:
    """Return the instructions, without those that only prepare another one."""
    return [step for step in dis.get_instructions(code) if step.opname not in _PREPARATORY_OPCODES]


def subject_of(steps: Sequence[dis.Instruction], index: int) -> int | None:
    """Return the index of the step that names `f` in a step such as ``f(x)`` or ``f[x] = y``.

    Both begin at the same place in the source, however many steps the arguments take.
    """
    start = _start_of(steps[index])
    for earlier in reversed(range(index) if start else ()):
        if _start_of(steps[earlier]) == start:
            if steps[earlier].opname.startswith(ATTRIBUTE_LOADS + VARIABLE_LOADS):
                return earlier
            if steps[earlier].opname.startswith("BINARY_") or steps[earlier].opname in CALLS:
                break  # an expression, as in ``handlers[name](x)``
    return None


def parts_of(whole: dis.Instruction, steps: Sequence[dis.Instruction]) -> Iterator[dis.Instruction]:
    """Yield the steps that compute the operand of a step such as ``yield f(x)``."""
    start, end = _start_of(whole), _end_of(whole)
    for step in steps:
        first, last = _start_of(step), _end_of(step)
        if start and end and first and last and start < first and last <= end:
            yield step


def _end_of(step: dis.Instruction) -> tuple[int | None, int] | None:
    where = step.positions
    if where is None or where.end_col_offset is None:
        return None
    return where.end_lineno, where.end_col_offset


def _start_of(step: dis.Instruction) -> tuple[int | None, int] | None:
    where = step.positions
    return None if where is None or where.col_offset is None else (where.lineno, where.col_offset)
