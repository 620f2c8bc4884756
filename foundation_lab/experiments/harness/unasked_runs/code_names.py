"""The variables, attributes and imports that bytecode names."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import lru_cache
from itertools import pairwise, takewhile
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab._user_code.bytecode import ATTRIBUTE_LOADS, steps_of, with_inner_code

if TYPE_CHECKING:
    from dis import Instruction
    from types import CodeType

_GLOBAL_LOADS: Final = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
_ATTRIBUTE_STORES: Final = ("STORE_ATTR", "DELETE_ATTR")


class Import(NamedTuple):
    """An import statement. A relative `module` begins with its dots."""

    module: str
    members: tuple[str, ...]


@dataclass
class CodeNames:
    """What some code names. The examples are from ``global n; n = np.random.rand(self.k).sum()``.

    Attributes:
        paths: Each global variable that is read, with the attributes that directly follow it:
            ``("np", "random", "rand")``.
        of_self: The attributes of a variable `self`: ``k``.
        of_others: The attributes of objects that only a run would show: ``sum``.
        set_attributes: The attributes that are assigned or deleted.
        set_globals: The same for global variables: ``n``.
        set_nonlocals: The same for closure variables.
        texts: The string constants, which `getattr` or a class pattern may use as attributes.
        imports: The import statements.
        functions: The names of the function and its inner functions.
    """

    paths: set[tuple[str, ...]] = field(default_factory=set)
    of_self: set[str] = field(default_factory=set)
    of_others: set[str] = field(default_factory=set)
    set_attributes: set[str] = field(default_factory=set)
    set_globals: set[str] = field(default_factory=set)
    set_nonlocals: set[str] = field(default_factory=set)
    texts: set[str] = field(default_factory=set)
    imports: set[Import] = field(default_factory=set)
    functions: set[str] = field(default_factory=set)


@lru_cache(maxsize=1024)
def names_in(code: CodeType) -> CodeNames:
    """Return the names in a function and its inner functions, or at the top level of a module."""
    names = CodeNames()
    for each in [code] if code.co_name == "<module>" else with_inner_code(code):
        names.functions.add(each.co_name)
        names.texts.update(text for text in each.co_consts if isinstance(text, str))
        steps = steps_of(each)
        _add_variables(names, steps)
        _add_attributes(names, steps)
    return names


def _add_variables(names: CodeNames, steps: list[Instruction]) -> None:
    for index, step in enumerate(steps):
        if step.opname in _GLOBAL_LOADS and step.argval.isidentifier():  # pytest adds others
            later = map(steps.__getitem__, range(index + 1, len(steps)))
            attributes = [each.argval for each in takewhile(_continues_a_path, later)]
            names.paths.add((step.argval, *attributes))
        elif step.opname in {"STORE_GLOBAL", "DELETE_GLOBAL"}:
            names.set_globals.add(step.argval)
        elif step.opname in {"STORE_DEREF", "DELETE_DEREF"}:
            names.set_nonlocals.add(step.argval)
        elif step.opname == "IMPORT_NAME":
            # The two steps before it load the number of dots and the names after `from`.
            dots, members = steps[index - 2].argval, steps[index - 1].argval
            names.imports.add(Import("." * dots + step.argval, members or ()))
        elif step.opname == "MATCH_CLASS":
            names.of_others.update(steps[index - 1].argval)


def _add_attributes(names: CodeNames, steps: list[Instruction]) -> None:
    is_in_path = False
    for before, step in pairwise(steps):
        is_in_path = (is_in_path or before.opname in _GLOBAL_LOADS) and _continues_a_path(step)
        if step.opname in _ATTRIBUTE_STORES:
            names.set_attributes.add(step.argval)
        if is_in_path or step.opname not in ATTRIBUTE_LOADS + _ATTRIBUTE_STORES:
            continue
        if _loads_self(before) and not step.is_jump_target:
            names.of_self.add(step.argval)
        else:
            names.of_others.add(step.argval)


def _continues_a_path(step: Instruction) -> bool:
    # In `(a if ready else b).save`, the attribute directly follows `b`, but may be that of `a`.
    return step.opname in {"LOAD_ATTR", "LOAD_METHOD"} and not step.is_jump_target


def _loads_self(step: Instruction) -> bool:
    if "LOAD_FAST" not in step.opname and step.opname != "LOAD_DEREF":
        return False
    # From Python 3.13 on, one step may name two variables.
    last = step.argval[-1] if isinstance(step.argval, tuple) else step.argval
    return bool(last == "self")
