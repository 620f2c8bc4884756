"""The audited files as a project, and the resolution of names between them."""

from __future__ import annotations

import ast
import re
import warnings
from collections.abc import Container, Iterator
from functools import cached_property
from pathlib import Path
from typing import NamedTuple, TypeAlias

from foundation_lab.sleep_audit.finding import Problem
from foundation_lab.sleep_audit.module import Binding, Module, is_self, last_name

MAX_DEPTH = 12
"""Largest number of aliases, imports and base classes that are followed; they may form cycles."""


class Defined(NamedTuple):
    """A value, parameter, function or class in an audited file."""

    module: Module
    node: ast.AST


Target: TypeAlias = Defined | str | None
"""What a name refers to: audited code, the dotted name of other code, or something unknown."""


class Project:
    """Files that may import each other; they are parsed when they are needed.

    Args:
        texts: The source code by path.
        external: Dotted names that are never looked for in the audited files.
    """

    def __init__(self, texts: dict[str, str], external: Container[str]) -> None:
        self.texts, self._external = texts, external
        self.problems: dict[str, Problem] = {}
        self._modules: dict[str, Module | None] = {}
        self._names = {path: _module_name(Path(path)) for path in texts}
        self._paths: dict[str, str] = {}
        for path, name in self._names.items():
            # Without an `__init__.py`, parent folders may still be part of the imported name.
            folders = Path(path).parts[: -1 - name.count(".")]
            for start in range(len(folders)):
                self._paths.setdefault(".".join([*folders[start:], name]), path)
        self._paths |= {name: path for path, name in self._names.items()}
        self._with_tests = {Path(path).parent for path in texts if _TEST_FILE.search(path)}

    @cached_property
    def words(self) -> dict[str, set[str]]:
        """The words of each file."""
        return {path: set(re.findall(r"\w+", text)) for path, text in self.texts.items()}

    def parse(self, path: str) -> ast.Module | None:
        """Return the syntax tree of a file, or note the problem and return ``None``."""
        try:
            with warnings.catch_warnings(action="ignore"):  # such as invalid escapes in strings
                return ast.parse(self.texts[path], path)
        except SyntaxError as error:
            line, reason = error.lineno or 0, f"not valid Python: {error.msg}"
        except (RecursionError, MemoryError, ValueError):
            line, reason = 0, "nested too deeply"
        self.problems[path] = Problem(path, line, f"not audited: {reason}")
        return None

    def module(self, path: str) -> Module | None:
        """Return the module of a file, or ``None`` if it cannot be parsed."""
        if path not in self._modules:
            tree, name = self.parse(path), self._names[path]
            package = name if path.endswith("__init__.py") else name.rpartition(".")[0]
            self._modules[path] = Module(path, package, self.texts[path], tree) if tree else None
        return self._modules[path]

    def is_test_code(self, path: str) -> bool:
        """Return whether a file is in a test folder, or in the same folder as test files."""
        folder = Path(path).parent
        return folder in self._with_tests or not _TEST_FOLDERS.isdisjoint(folder.absolute().parts)

    def origin(self, module: Module, node: ast.AST, depth: int = 0) -> Target:  # noqa: PLR0911
        """Return what an expression refers to, through all aliases and imports.

        After ``import time as t``, ``t.sleep`` gives ``time.sleep``. An instance of an audited
        class gives the class; another call gives a name such as ``queue.Queue()``.
        """
        match node:
            case _ if depth > MAX_DEPTH:
                return None
            case ast.Call(args=[ast.Constant(value=str(name)), *_]) if (
                last_name(node.func) in _IMPORTERS
            ):
                return name
            case ast.Call() if not last_name(node):
                made = self.origin(module, node.func, depth + 1)
                if isinstance(made, Defined):
                    return made if isinstance(made.node, ast.ClassDef) else None
                return made and f"{made}()"
            case ast.Name() | ast.Attribute() | ast.Call():
                targets = reversed(self.definitions(module, node, depth))
                found: Iterator[Target] = (
                    self.origin(*t, depth + 3) if isinstance(t, Defined) else t for t in targets
                )
                return next((each for each in found if each), None)
            case ast.arg() if node in module.defaults:
                return self.origin(module, module.defaults[node], depth + 1)
        return None if isinstance(node, ast.expr) else Defined(module, node)

    def definitions(self, module: Module, node: ast.expr, depth: int = 0) -> list[Target]:
        """Return everything that is bound to a name or attribute, through imports only."""
        if isinstance(node, ast.Name):
            return self._bound(module, node.id, module.lookup(node.id, node), depth)
        base = node.args[0] if isinstance(node, ast.Call) else getattr(node, "value", node)
        around = module.class_around(node) if is_self(base) else None
        owner = Defined(module, around) if around else self.origin(module, base, depth + 1)
        return self._members(owner, last_name(node), depth)

    def _bound(self, module: Module, name: str, found: list[Binding], depth: int) -> list[Target]:
        targets: list[Target] = []
        for each in found or [f"{star}.{name}" for star in module.stars]:
            if isinstance(each, str):
                targets += self._imported(each, depth + 1)
            else:
                targets.append(Defined(module, each) if each else None)
        # Any name may come from a star import of unaudited code: definitions count first.
        return targets if found else sorted(targets, key=lambda each: isinstance(each, Defined))

    def _members(self, owner: Target, name: str, depth: int) -> list[Target]:
        if isinstance(owner, str):
            return self._imported(f"{owner}.{name}", depth + 1)
        if owner is None or not isinstance(owner.node, ast.ClassDef) or depth > MAX_DEPTH:
            return []
        module, cls = owner.module, owner.node
        if name in module.names[cls]:
            return self._bound(module, name, module.names[cls][name], depth)
        bases = (self.origin(module, base, depth + 1) for base in cls.bases)
        inherited = (self._members(b, name, depth + 1) for b in bases if isinstance(b, Defined))
        return next(filter(None, inherited), [])

    def _imported(self, dotted: str, depth: int) -> list[Target]:
        home, _, name = dotted.rpartition(".")
        if home not in self._paths or dotted in self._external:
            return [dotted]
        module = self.module(self._paths[home]) if depth <= MAX_DEPTH else None
        found = module.lookup(name, module.tree) if module else []
        if dotted in self._paths and found in ([], [dotted]):
            return [dotted]  # a module of a package
        return self._bound(module, name, found, depth) if module else []


def _module_name(path: Path) -> str:
    parts = [] if path.stem == "__init__" else [path.stem]
    folder = path.parent
    while (folder / "__init__.py").exists() and folder.name:
        parts.insert(0, folder.name)
        folder = folder.parent
    return ".".join(parts) or path.parent.name


_IMPORTERS = {"__import__", "import_module", "importorskip"}
_TEST_FILE = re.compile(r"(^|/)(test_[^/]*|[^/]*_tests?|tests?|conftest)\.py$")
_TEST_FOLDERS = {"tests", "test", "t", "testing", "spec", "specs", "integration", "e2e"}
