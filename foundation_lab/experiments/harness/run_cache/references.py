"""What the code of a function names: variables, modules, and sources of values outside Python."""

from __future__ import annotations

import dis
import inspect
import os
import re
import sys
from contextlib import suppress
from functools import lru_cache
from importlib.util import resolve_name
from types import CodeType, FunctionType, ModuleType
from typing import Any, Final

from foundation_lab._user_code.bytecode import enclosed_by

_CODE_AT_RUN_TIME: Final = frozenset({"globals", "eval", "exec", "__import__"})
_IMPORTS_AT_RUN_TIME: Final = frozenset({"import_module", "__import__"})
_READS_ENVIRONMENT: Final = frozenset({"environ", "getenv"})
_READS_ARGUMENTS: Final = frozenset({"argv", "parse_args", "parse_known_args"})

_COMPILED_READERS: Final = {
    "polars": re.compile(r"(read|scan)_\w+"),
    "pyarrow": re.compile(r"(read|open)_\w+|dataset|memory_map|Parquet(File|Dataset)"),
    "duckdb": re.compile(r"read_\w+|connect|execute|query|sql"),
    "pandas": re.compile(r"read_(parquet|feather|orc|hdf)"),
    "h5py": re.compile(r"File"),
}
"""Functions that open files in compiled code, where `inputs.InputWatch` cannot see it."""

_READERS_OF_PATHLIB: Final = frozenset({"read_text", "read_bytes"})

_PYTEST_ASSERTIONS: Final = "@pytest_ar"
"""A name in functions whose assertions pytest has rewritten."""

_USES_HASHES: Final = frozenset({"set", "frozenset", "hash", "keys"})
"""The keys of a dict give a set in ``a.keys() - b``."""


class Uses:
    """The names in a function and its inner functions.

    Attributes:
        variables: The names of the global variables that it reads.
    """

    def __init__(self, function: FunctionType) -> None:
        self.variables: list[str] = []
        self._namespace = function.__globals__
        self._imports: list[str] = []
        self._names: set[str] = set()
        self._texts: set[str] = set()
        self._builds_set = False
        self._add(function.__code__)
        self._values = [self._namespace.get(name) for name in self.variables]
        self._values += enclosed_by(function).values()

    @property
    def is_rewritten(self) -> bool:
        """Whether pytest has rewritten its assertions; a worker imports them unchanged."""
        return _PYTEST_ASSERTIONS in self._names

    @property
    def reads_arguments(self) -> bool:
        """Whether it may read the arguments of the program."""
        return self._names_any(_READS_ARGUMENTS)

    @property
    def uses_hashes(self) -> bool:
        """Whether it may make a set or call `hash`, which differ between processes."""
        return self._builds_set or self._names_any(_USES_HASHES)

    def imports(self) -> list[str]:
        """Return the names of the modules that it may import."""
        if not self._chooses_modules():
            return self._imports
        named = [text for text in self._texts if text in sys.modules]
        return self._imports + sorted(named)

    def environment(self) -> dict[str, str]:
        """Return the environment variables that it may read, with their values."""
        if not self._names_any(_READS_ENVIRONMENT):
            return {}
        global_texts = {value for value in self._values if isinstance(value, str)}
        named = os.environ.keys() & (self._texts | global_texts)
        return {name: os.environ[name] for name in sorted(named)}

    def unchecked(self) -> list[str]:
        """Return its actions whose results cannot be checked later, each with a remedy."""
        builtins = set(self.variables) - self._namespace.keys()
        reasons = [
            f"calls {name}, so its dependencies cannot be tracked; reference the code directly"
            for name in sorted(builtins & _CODE_AT_RUN_TIME)
        ]
        if self._chooses_modules():
            reasons.append("imports modules dynamically; use import statements")
        if "__subclasses__" in self._names:
            reasons.append("looks up subclasses dynamically; list them explicitly")
        modules = self._imports + [_module_of(value) for value in self._values]
        routines = filter(inspect.isroutine, self._values)  # from 3.14 on, also a nameless partial
        renamed = {getattr(routine, "__name__", "") for routine in routines}
        return reasons + compiled_reading(modules, self._names | renamed)

    # -- Private -------------------------------------------------------------------------------

    def _names_any(self, names: frozenset[str]) -> bool:
        return not self._names.isdisjoint(names)

    def _chooses_modules(self) -> bool:
        has_sys = "sys" in self._names or any(value is sys for value in self._values)
        reads_sys_modules = has_sys and "modules" in self._names
        return reads_sys_modules or self._names_any(_IMPORTS_AT_RUN_TIME)

    def _add(self, code: CodeType) -> None:
        self._names.update(code.co_names)
        self._builds_set |= dis.opmap["BUILD_SET"] in code.co_code[::2]
        operands: list[Any] = []
        for instruction in _instructions_of(code):
            name = instruction.argval
            if instruction.opname in {"LOAD_GLOBAL", "LOAD_NAME"} and name.isidentifier():
                self.variables.append(name)
            elif instruction.opname == "IMPORT_NAME":
                # The two instructions before it load the number of dots and the names after `from`.
                dots, members = operands[-2:]
                self._add_import("." * dots + name, members or ())
            if instruction.opname != "EXTENDED_ARG":
                operands.append(name)
        for constant in code.co_consts:
            if isinstance(constant, str):
                self._texts.add(constant)
            elif isinstance(constant, CodeType):
                self._add(constant)

    def _add_import(self, module: str, members: tuple[str, ...]) -> None:
        with suppress(ImportError):  # a relative import outside a package; the run reports it
            module = resolve_name(module, self._namespace.get("__package__"))
            self._imports.append(module)
            self._imports += [f"{module}.{member}" for member in members]
            if not members:  # `import shop.prices` gives the function the name `shop`
                self._imports.append(module.partition(".")[0])


def compiled_reading(modules: list[str], functions: set[str]) -> list[str]:
    """Return a reason with a remedy for each function of these modules that reads files unseen."""
    packages = {module.partition(".")[0] for module in modules}
    return [
        f"reads data with {name} from {package}; load the data before the sweep"
        for package, readers in _COMPILED_READERS.items()
        if package in packages
        for name in sorted(functions - _READERS_OF_PATHLIB)
        if readers.fullmatch(name)
    ]


@lru_cache(maxsize=1024)
def _instructions_of(code: CodeType) -> tuple[dis.Instruction, ...]:
    return tuple(dis.get_instructions(code))


def _module_of(value: Any) -> str:
    if isinstance(value, ModuleType):
        return value.__name__
    if callable(value):
        return str(getattr(value, "__module__", ""))
    return ""
