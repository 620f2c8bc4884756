"""Writes calls of `lab` as code that runs as it is pasted, with its imports.

`faults.as_code` writes the text that recordings store, which names classes that are not public.
"""

from __future__ import annotations

import inspect
import math
import sys
from collections import defaultdict
from datetime import date, timedelta
from enum import Enum
from pathlib import Path
from textwrap import indent
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from foundation_lab.distributions.from_scipy import is_scipy
from foundation_lab.errors import SimulationFailed
from foundation_lab.experiments.harness.arguments import scalar, secrets_in
from foundation_lab.faults import Fault
from foundation_lab.faults.as_code import argument_code, arguments_of
from foundation_lab.faults.fault import SCHEDULE
from foundation_lab.units.formatting import printable

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

_PACKAGE: Final = "foundation_lab"
_LONGEST_LINE: Final = 100

RANDOM: Final = "random"
"""Stands for the hash seed of this process, which no other process can get."""


class NoCode(Exception):
    """No expression creates a value."""


class Name(NamedTuple):
    """A name that is imported from a `module`, or else must be defined where the code is pasted."""

    name: str
    module: str | None = None

    @classmethod
    def of(cls, value: object) -> Name | None:
        """Return the name of a function or a class."""
        is_named = inspect.isfunction(value) or inspect.isclass(value)
        name = getattr(value, "__name__", "")
        if not (is_named and name.isidentifier()):
            return None
        for module in (_PACKAGE, value.__module__):
            is_importable = module != "__main__" and all(map(str.isidentifier, module.split(".")))
            if is_importable and getattr(sys.modules.get(module), name, None) is value:
                return cls(name, module)
        return cls(name)


class Script:
    """Collects the imports of the code that it writes."""

    def __init__(self) -> None:
        self._imports: dict[str | None, set[str]] = defaultdict(set, {_PACKAGE: {"lab"}})

    def asserting_gate(
        self, model: object, arguments: Mapping[str, Any], hash_seed: str | None = None
    ) -> str:
        """Return a test, which makes its runs with any `hash_seed` or else fails."""
        if hash_seed == RANDOM:
            call = self._call("assert lab.gate", model, {**arguments, "workers": 0})
            return self._with_imports(self._requiring(hash_seed), call)
        call = self._call("assert lab.gate", model, arguments)
        if hash_seed is None:
            return self._with_imports(call)
        patch, environ = self.code(Name("patch", "unittest.mock")), self.code(Name("environ", "os"))
        block = f"with {patch}.dict({environ}, PYTHONHASHSEED={hash_seed!r}):  # for the workers"
        return self._with_imports(block, indent(call, "    "))

    def analysing_run(
        self,
        analysis: str,
        model: object,
        arguments: Mapping[str, Any],
        hash_seed: str | None,
        *,
        raises: bool,
    ) -> str:
        """Return a program that makes a run, and prints the result of a function of `lab`."""
        lines = [self._call("run = lab.run", model, arguments)]
        if raises:
            failure = self.code(Name.of(SimulationFailed))
            handler = f"except {failure} as error:\n    run = error.recording"
            lines = ["try:", indent(lines[0], "    "), handler]
        if hash_seed is not None:
            lines.insert(0, self._requiring(hash_seed))
        return self._with_imports(*lines, f"print(lab.{analysis}(run))")

    def sweeping(self, model: object, arguments: Mapping[str, Any]) -> str:
        """Return a program that prints a fault sweep."""
        call = self._call("found = lab.fault_sweep", model, arguments)
        return self._with_imports(call, "print(found)")

    def listing(self, faults: Iterable[Fault]) -> str:
        """Return the definition of a list for `inject=`."""
        self._imports.pop(_PACKAGE)  # it needs no `lab`
        lines = [f"    {printable(self.code(fault))}," for fault in faults]
        return self._with_imports("faults = [", *lines, "]", origin="run")

    def _requiring(self, hash_seed: str) -> str:
        """Return an assertion that the process has a hash seed."""
        if hash_seed == RANDOM:
            advice = "This needs the process that found it. Sort the sets, and search again."
            return f"assert hash('seed') == {hash('seed')}, (\n    {advice!r}\n)"
        environ = self.code(Name("environ", "os"))
        advice = f"Start Python with PYTHONHASHSEED={hash_seed}."
        return f"assert {environ}.get('PYTHONHASHSEED') == {hash_seed!r}, {advice!r}"

    def _call(self, start: str, model: object, arguments: Mapping[str, Any]) -> str:
        """Return a call. A long one has a line for each argument, and for each fault."""
        texts = {name: self._code_or_name(name, value) for name, value in arguments.items()}
        call = ", ".join([self.code(model), *(f"{name}={text}" for name, text in texts.items())])
        if len(f"{start}({call})") <= _LONGEST_LINE:
            return f"{start}({call})"
        if len(arguments.get("inject", ())) > 1:
            faults = "".join(f"        {self.code(each)},\n" for each in arguments["inject"])
            texts["inject"] = f"[\n{faults}    ]"
        parts = [self.code(model), *(f"{name}={text}" for name, text in texts.items())]
        return f"{start}(\n" + "".join(f"    {part},\n" for part in parts) + ")"

    def _with_imports(self, *lines: str, origin: str = "fault sweep") -> str:
        given = sorted(self._imports.pop(None, ()))
        imports = [
            f"from {module} import {', '.join(sorted(names))}"
            for module, names in sorted(self._imports.items(), key=str)
        ]
        if given:
            imports.append(f"# Define {', '.join(given)} as for the {origin}.")
        return "\n".join([*imports, "", *lines])

    def code(self, value: Any) -> str:
        """Return an expression for a value, or raise `NoCode`."""
        value = scalar(value)
        if isinstance(value, Name):
            self._imports[value.module].add(value.name)
            return value.name
        if type(value) is float and not math.isfinite(value):
            return f"float('{value}')"
        if value is None or type(value) in {bool, int, float, str, bytes, range}:
            return repr(value)
        if type(value) in {dict, list, tuple, set, frozenset}:
            return self._collection(value)
        if isinstance(value, msgspec.Struct):
            return self._struct(value)
        return self._object(value)

    def _collection(self, value: Any) -> str:
        if isinstance(value, dict):
            items = (f"{self.code(key)}: {self.code(each)}" for key, each in value.items())
            return f"{{{', '.join(items)}}}"
        texts = [self.code(each) for each in value]
        if isinstance(value, list):
            return f"[{', '.join(texts)}]"
        if isinstance(value, tuple):
            return f"({', '.join(texts)}{',' * (len(value) == 1)})"
        return f"{type(value).__name__}([{', '.join(sorted(texts))}])"

    def _object(self, value: Any) -> str:
        if type(value) in {timedelta, date}:
            self._imports["datetime"].add(type(value).__name__)
            return repr(value).removeprefix("datetime.")
        if isinstance(value, Path):
            return f"{self.code(Name('Path', 'pathlib'))}({value.as_posix()!r})"
        if isinstance(value, Enum):
            return f"{self.code(Name.of(type(value)))}({self.code(value.value)})"
        if is_scipy(value) and _is_in_scipy(value):
            given = [*map(self.code, value.args)]
            given += [f"{name}={self.code(each)}" for name, each in value.kwds.items()]
            return f"{self.code(Name('stats', 'scipy'))}.{value.dist.name}({', '.join(given)})"
        if (name := Name.of(value)) and name.module:
            return self.code(name)
        raise NoCode

    def _struct(self, value: msgspec.Struct) -> str:
        fields = {name: getattr(value, name) for name in arguments_of(value)}
        maker: object = type(value)
        if isinstance(value, Fault):
            texts = {name: self._of_fault(name, each) for name, each in fields.items()}
        else:
            texts = {name: self.code(each) for name, each in fields.items()}
            if type(value).__module__.startswith(f"{_PACKAGE}."):
                maker = _public_maker(value, fields)
        keywords = ", ".join(f"{name}={text}" for name, text in texts.items())
        return f"{self.code(Name.of(maker))}({keywords})"

    def _of_fault(self, name: str, value: object) -> str:
        """Return an argument of a fault. Its name stands for a secret, or a value without code."""
        if isinstance(value, float):
            return argument_code(name, value)
        if name == "groups" and isinstance(value, tuple):
            return self.code([list(group) for group in value])
        if name not in SCHEDULE and secrets_in(name, value):
            return self.code(Name(name))
        return self._code_or_name(name, value)

    def _code_or_name(self, name: str, value: object) -> str:
        try:
            return self.code(value)
        except NoCode:
            return self.code(Name(name))


def _is_in_scipy(value: Any) -> bool:
    """Return whether a distribution is one of SciPy's named families, with frozen parameters."""
    family = getattr(value, "dist", None)
    return type(getattr(sys.modules["scipy.stats"], getattr(family, "name", ""), 0)) is type(family)


def _public_maker(value: msgspec.Struct, fields: Mapping[str, object]) -> object:
    """Return the function that makes one of our values, as `exponential` does, or its class."""
    function = getattr(sys.modules[_PACKAGE], type(value).__name__.lower(), None)
    try:
        if callable(function) and function(**fields) == value:
            return function
    except (TypeError, ValueError):  # its parameters differ from the fields
        pass
    return type(value)
