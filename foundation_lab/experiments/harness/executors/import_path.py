"""Lets a worker import the same modules as its caller.

`sys.path` alone is not enough. In a notebook or an interactive Python it contains the working
directory, so after `os.chdir` it no longer leads to the modules that were imported before.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass
from importlib.machinery import ModuleSpec, PathFinder
from inspect import getattr_static
from pathlib import Path
from typing import Self

from foundation_lab._user_code.own_code import is_installed_file


@dataclass(frozen=True)
class ImportPath:
    """Where a process finds its modules. Once installed, it acts as a finder in `sys.meta_path`.

    Attributes:
        entries: The process's `sys.path`.
        folders: The folders from which it imported the user's top-level modules, by module name.
            Modules in one of the absolute `entries` are omitted.
    """

    entries: list[str]
    folders: dict[str, list[str]]

    @classmethod
    def current(cls) -> Self:
        """Return the import path of this process."""
        names = [name for name in sys.modules.copy() if "." not in name and name != "__main__"]
        folders = {name: _folders_of(name) for name in names}
        entries = [*sys.path]
        return cls(entries, {name: own for name, own in folders.items() if {*own} - {*entries}})

    def install(self) -> None:
        """Install this import path in the current process, replacing any earlier one."""
        others = [each for each in sys.meta_path if not isinstance(each, ImportPath)]
        sys.path[:], sys.meta_path[:] = self.entries, [self, *others]

    def find_spec(self, name: str, _path: object, _target: object = None, /) -> ModuleSpec | None:
        """Find a module where the caller has found it."""
        return PathFinder.find_spec(name, self.folders[name]) if name in self.folders else None


def _folders_of(name: str) -> list[str]:
    """Return the folder that contains a user's module; a namespace package may have several."""
    spec = getattr_static(sys.modules.get(name), "__spec__", None)  # leaves a lazy module unloaded
    if not isinstance(spec, ModuleSpec):
        return []
    files = [spec.origin] if spec.has_location and spec.origin else []
    places = spec.submodule_search_locations or files
    return [str(Path(place).parent) for place in places if not is_installed_file(place)]
