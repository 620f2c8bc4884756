"""A hash that changes when a model changes, so that a resumed experiment uses no outdated runs.

A pickle would not do: it names imported functions without their code, contains the file names of
notebook cells, and orders sets differently in each process.
"""

from __future__ import annotations

import dis
import hashlib
import inspect
import sys
from collections.abc import Iterator
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any, Final

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})


def fingerprint(value: object) -> str:
    """Return the SHA-256 of a value and of everything that it refers to.

    The user's functions count with their code, defaults, closures and the global variables that
    they read, and the user's modules with all that they define. Installed packages are not
    followed.
    """
    return _Hashes().of(value).hex()


class _Hashes:
    def __init__(self) -> None:
        # The objects are kept, so that no other object gets their id.
        self._known: dict[int, tuple[object, bytes]] = {}

    def of(self, value: Any) -> bytes:
        if value is None or type(value) in {bool, int, float, complex, str, bytes}:
            data = b"b" + value if isinstance(value, bytes) else ascii(value).encode()
            return hashlib.sha256(data).digest()
        if id(value) not in self._known:
            self._known[id(value)] = value, b"cycle"
            parts = [self.of(part) for part in _parts(value)]
            if isinstance(value, set | frozenset):
                parts.sort()
            data = b"".join([type(value).__name__.encode(), *parts])
            self._known[id(value)] = value, hashlib.sha256(data).digest()
        return self._known[id(value)][1]


def _parts(value: Any) -> list[Any]:
    if isinstance(value, list | tuple | set | frozenset):
        return list(value)
    if isinstance(value, dict):
        return list(value.items())
    if isinstance(value, CodeType | FunctionType | ModuleType | type | property):
        return _parts_of_code(value)
    if hasattr(value, "__wrapped__"):
        return [value.__wrapped__]
    try:
        state = value.__reduce_ex__(4)
    except Exception:  # noqa: BLE001  (locks, files and the like count by their type)
        return []
    return [list(each) if isinstance(each, Iterator) else each for each in state]


def _parts_of_code(value: CodeType | FunctionType | ModuleType | type | property) -> list[Any]:
    if isinstance(value, CodeType):
        return [value.co_code, value.co_names, value.co_varnames, value.co_consts]
    if isinstance(value, property):
        return [value.fget]
    if isinstance(value, ModuleType):
        names = vars(value).items() if _is_own(value.__name__) else ()
        return [value.__name__, *(each for each in names if not each[0].startswith("__"))]
    own = _is_own(value.__module__)
    if isinstance(value, type):
        members = vars(value).items() if own else ()
        defined = [(n, v) for n, v in members if not n.startswith("__") or inspect.isfunction(v)]
        # The function that evaluates annotations (Python 3.14) refers to the class's line number.
        defined = [(n, v) for n, v in defined if n != "__annotate_func__"]
        return [value.__qualname__, value.__bases__, defined]
    closure = [_content(cell) for cell in value.__closure__ or ()]
    read = [value.__globals__.get(name) for name in _globals(value.__code__)] if own else []
    return [value.__code__, value.__defaults__, value.__kwdefaults__, closure, read]


def _content(cell: Any) -> Any:
    try:
        return cell.cell_contents
    except ValueError:  # a variable that has no value yet
        return None


def _globals(code: CodeType) -> Iterator[str]:
    for instruction in dis.get_instructions(code):
        if instruction.opname in {"LOAD_GLOBAL", "LOAD_NAME"}:
            yield instruction.argval
    for inner in filter(inspect.iscode, code.co_consts):
        yield from _globals(inner)


def _is_own(module: str | None) -> bool:
    """Return whether a module is the user's own, not part of Python or an installed package."""
    package = (module or "").partition(".")[0]
    file = getattr(sys.modules.get(module or ""), "__file__", None) or ""
    known = package == "foundation_lab" or package in sys.stdlib_module_names
    return not known and _INSTALLED.isdisjoint(Path(file).parts)
