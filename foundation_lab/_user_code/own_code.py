"""Which code is installed, and which is the user's own."""

from __future__ import annotations

import os
import sys
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import CodeType, FrameType

PRODUCT: Final = "foundation_lab"

CYTHON: Final = "_cython_"
"""The start of the name of a module without a file, which has the type of Cython's functions."""

PRODUCT_FOLDER: Final = Path(__file__).parents[1]
FOLDERS_OF_PACKAGES: Final = frozenset({"site-packages", "dist-packages"})
_LIBRARY_OF_PYTHON: Final = Path(os.__file__).parent
_OF_PYTHON: Final = (_LIBRARY_OF_PYTHON, _LIBRARY_OF_PYTHON.with_name("DLLs"))
"""Windows keeps the compiled modules of the standard library in a folder of their own."""


@lru_cache(maxsize=1024)
def is_installed_file(path: str) -> bool:
    """Return whether a file belongs to Python, an installed package, or foundation-lab's source."""
    file = Path(path)
    if file.is_relative_to(PRODUCT_FOLDER):
        return file.suffix == ".py"
    is_of_python = any(map(file.is_relative_to, _OF_PYTHON))
    return is_of_python or not FOLDERS_OF_PACKAGES.isdisjoint(file.parts)


def is_own_module(name: str) -> bool:
    """Return whether a module is the user's own: not Python's, installed, or foundation-lab's."""
    package = name.partition(".")[0]
    if package == "__main__":  # its file is that of the launcher in a notebook
        return True
    if package == PRODUCT or package.startswith(CYTHON):
        return False
    location = _location(package)
    if location is None:
        return package not in sys.stdlib_module_names
    return not is_installed_file(location)


def place_text(code: CodeType, line: int) -> str:
    """Return a line of a function in words, such as ``order (shop.py:12)``."""
    file = Path(code.co_filename)
    is_cell = file.stem.isdigit() or file.name.startswith("<")  # Jupyter numbers its files
    return f"{code.co_name} ({'line ' if is_cell else f'{file.name}:'}{line})"


def place_of_users_code(stack: Iterable[tuple[FrameType, int]]) -> str:
    """Return the last line of the user's code in a stack, as `` in order (shop.py:12)``, if any."""
    places = [
        place_text(frame.f_code, line)
        for frame, line in stack
        if not is_installed_file(frame.f_code.co_filename)
    ]
    return f" in {places[-1]}" if places else ""


def _location(package: str) -> str | None:
    """Return the file or folder of a package, also if it has not been imported yet."""
    from importlib.util import find_spec  # noqa: PLC0415  (workers import this module early)

    if package in sys.modules:
        names = getattr(sys.modules[package], "__dict__", {})
        file, folders = names.get("__file__"), names.get("__path__")
    elif package.isidentifier() and (spec := find_spec(package)):
        file, folders = spec.origin if spec.has_location else None, spec.submodule_search_locations
    else:
        return None
    location = file or next(iter(folders or ()), None)
    return None if location is None else str(location)


def is_built_in(thing: object) -> bool:
    """Return whether this package defines a class or a function."""
    return str(getattr(thing, "__module__", "")).startswith(f"{PRODUCT}.")
