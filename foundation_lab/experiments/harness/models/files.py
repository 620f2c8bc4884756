"""Imports the model function that a string such as ``model.py:shop`` names.

The file is imported like a module, and can import the modules beside it. Workers normally import it
themselves. However, one process may load two files named ``model.py``, or two versions of one file.
If a module's name is already in use, the new modules are kept out of `sys.modules`. Workers then
get them by value, as they get the functions of a notebook.

Importing runs code. So pass only references that the user gave, never one from a stored file.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from importlib.machinery import PathFinder
from importlib.util import module_from_spec, spec_from_file_location
from operator import attrgetter
from os import PathLike
from pathlib import Path
from types import ModuleType
from typing import Any, Final, NamedTuple

from foundation_lab._user_code.own_code import is_own_module
from foundation_lab.errors import InvalidFile, UnknownName, warn
from foundation_lab.experiments.harness.failures import error_text
from foundation_lab.output.reservation import expanded
from foundation_lab.simulation.parallel_runs.turns import private_modules, replaced, turn

_REFERENCE: Final = re.compile(r"(.+\.py)::?([^:/\\]*)", re.IGNORECASE)
"""Two colons are accepted because pytest writes them."""

_SYS_EXIT_REASON: Final = (
    'it calls sys.exit(). Move the script\'s main code under `if __name__ == "__main__":`'
)


class Reference(NamedTuple):
    """A Python file, and the name of a function in it."""

    file: str
    name: str


class _Import(NamedTuple):
    """A model's module, and the contents of the user's files that were imported with it."""

    module: ModuleType
    sources: dict[Path, bytes]

    def is_current(self) -> bool:
        sources = self.sources.items()
        return all(file.is_file() and file.read_bytes() == content for file, content in sources)


_IMPORTS: Final[dict[Path, _Import]] = {}


def reference_in(given: object) -> Reference | None:
    """Return the file and the function that a text or a path names, if it has that form.

    >>> reference_in("C:/code/model.py:shop"), reference_in("C:/code/model.py")
    (Reference(file='C:/code/model.py', name='shop'), None)
    """
    match = _REFERENCE.fullmatch(str(given)) if isinstance(given, str | PathLike) else None
    return None if match is None else Reference(*match.groups())


def function_at(reference: Reference) -> Callable[..., Any]:
    """Return a function as its file defines it now.

    Raises:
        InvalidFile: The file is missing, cannot be imported, or has no such function.
    """
    file = expanded(reference.file).resolve()
    if not file.is_file():
        raise InvalidFile(
            f"{reference.file}: no such file. Specify the path and the function, as in "
            "dir/model.py:shop."
        )
    try:
        with turn():  # the import changes `sys.path` and `sys.modules`
            if file not in _IMPORTS or not _IMPORTS[file].is_current():
                _IMPORTS[file] = _import_file(file)
    except (Exception, SystemExit) as error:  # the user's file may raise anything
        reason = _SYS_EXIT_REASON if isinstance(error, SystemExit) else error_text(error)
        raise InvalidFile(f"{reference.file} cannot be imported: {reason}") from error
    module = _IMPORTS[file].module
    try:
        function: Callable[..., Any] = attrgetter(reference.name)(module)
    except AttributeError:
        functions = inspect.getmembers(module, inspect.isfunction)
        own = [name for name, each in functions if each.__module__ == module.__name__]
        unknown = UnknownName.among("function", reference.name, own)
        raise InvalidFile(f"{reference.file}: {unknown}") from None
    if not callable(function):
        raise InvalidFile(
            f"{reference.file}: {reference.name} is of type {type(function).__name__}, not a "
            "function. Specify the function that builds the simulation."
        )
    return function


def _import_file(file: Path) -> _Import:
    """Import a file and the user's modules beside it afresh, without replacing loaded modules."""
    root = next((each for each in file.parents if not _is_package(each)), file.parent)
    name = ".".join(file.relative_to(root).with_suffix("").parts)
    if "." in file.stem or name == "__main__" or not is_own_module(name):  # such as queue.py
        name = "__model__"
    folders = list(dict.fromkeys([root, file.parent]))
    neighbours = {each.name.removesuffix(".py") for folder in folders for each in folder.iterdir()}
    packages = (neighbours | {_package(name)}) - {"__main__"}

    # Workers and imports within functions need the folders later. They go to the end of the path,
    # where they cannot shadow other modules.
    sys.path.extend([str(each) for each in folders if str(each) not in sys.path])
    importlib.invalidate_caches()
    with (
        _without_modules(packages),
        replaced(sys, "path", [*map(str, folders), *sys.path]),
        replaced(sys, "dont_write_bytecode", True),  # noqa: FBT003  (caches miss quick edits)
    ):
        module = _execute_module(name, file)
        modules, search_path = _own_modules(packages), list(sys.path)
    sys.path.extend([each for each in search_path if each not in sys.path])  # the file added them

    files = [Path(path) for each in modules.values() if (path := vars(each).get("__file__"))]
    sources = {each: each.read_bytes() for each in files}
    taken = {each for each in packages if _is_taken(each, folders)}
    if name != "__model__" and taken.isdisjoint(map(_package, modules)):
        sys.modules.update(modules)
    _warn_of_late_imports(sources, taken)
    return _Import(module, sources)


def _execute_module(name: str, file: Path) -> ModuleType:
    if package := name.rpartition(".")[0]:
        importlib.import_module(package)
        return importlib.import_module(name)
    spec = spec_from_file_location(name, file)
    module = sys.modules[name] = ModuleType(name) if spec is None else module_from_spec(spec)
    code = compile(file.read_bytes(), str(file), "exec", dont_inherit=True)
    exec(code, vars(module))  # noqa: S102  (the user has asked for this file to run)
    return module


@contextmanager
def _without_modules(packages: set[str]) -> Iterator[None]:
    """Let the block import the user's packages anew, and restore the earlier ones afterwards."""
    with private_modules(lambda: _own_modules(packages)):
        for name in _own_modules(packages):
            del sys.modules[name]
        yield


def _own_modules(packages: set[str]) -> dict[str, ModuleType]:
    names = [name for name in list(sys.modules) if _package(name) in packages]
    return {name: sys.modules[name] for name in names if is_own_module(name)}


def _is_taken(package: str, folders: list[Path]) -> bool:
    """Return whether `import` would give another module than the file that is now in `folders`."""
    if package in sys.modules:
        return is_own_module(package)
    spec = None if "." in package else PathFinder.find_spec(package)
    if spec is None or spec.origin is None:
        return False
    file = Path(spec.origin).resolve()
    return (file.parent if spec.submodule_search_locations else file).parent not in folders


def _warn_of_late_imports(sources: dict[Path, bytes], taken: set[str]) -> None:
    """Warn if a function imports a neighbour whose name belongs to another module by then."""
    for file, source in sources.items():
        if taken and file.suffix == ".py":
            for name in sorted(taken.intersection(_late_imports(source))):
                warn(
                    f"{file.name} imports {name} inside a function, which may load a stale or "
                    "unrelated module with that name. Move the import to the top of the file, or "
                    "restart Python."
                )


def _late_imports(source: bytes) -> Iterator[str]:
    for function in ast.walk(ast.parse(source)):
        if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
            for node in ast.walk(function):
                if isinstance(node, ast.Import):
                    yield from (_package(each.name) for each in node.names)
                elif isinstance(node, ast.ImportFrom) and node.module:
                    yield _package(node.module)


def _is_package(folder: Path) -> bool:
    return folder.name.isidentifier() and (folder / "__init__.py").is_file()


def _package(module: str) -> str:
    return module.partition(".")[0]
