"""One parsed file: parents, scopes and bindings of its syntax nodes, and pytest's conventions."""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any, TypeAlias, TypeVar

Node = TypeVar("Node", bound=ast.AST)
Function: TypeAlias = ast.FunctionDef | ast.AsyncFunctionDef
Loop: TypeAlias = ast.For | ast.AsyncFor | ast.While
Binding: TypeAlias = ast.AST | str | None
"""An assigned value, a parameter, function or class; the dotted name of an import; or unknown."""


class Module:
    """A parsed file.

    Attributes:
        path: The path, as findings show it.
        names: The bindings of names in each scope. ``self.x = 1`` binds ``x`` in the class.
        scope: The module, class, function or lambda that executes each node.
        defaults: The default of each parameter that has one.
        stars: The modules of ``from … import *``.
    """

    def __init__(self, path: str, package: str, text: str, tree: ast.Module) -> None:
        self.path, self.tree, self._package = path, tree, package
        self.lines = text.replace("\r\n", "\n").replace("\r", "\n").split("\n")
        self.names: dict[ast.AST, dict[str, list[Binding]]] = defaultdict(dict)
        self.scope: dict[ast.AST, ast.AST] = {tree: tree}
        self.parents: dict[ast.AST, ast.AST] = {}
        self.defaults: dict[ast.AST, ast.expr] = {}
        self.stars: list[str] = []
        self._nodes: dict[type, list[Any]] = defaultdict(list)
        self._aliases: list[tuple[str, str]] = []
        waiting: list[ast.AST] = [tree]
        while waiting:  # no recursion: code may be nested deeply
            node = waiting.pop()
            self._nodes[type(node)].append(node)
            self._read(node)
            if isinstance(node, ast.Name | ast.Constant):
                continue
            opens = isinstance(node, Function | ast.Lambda | ast.ClassDef)
            for child in reversed([*ast.iter_child_nodes(node)]):
                inside = opens and (isinstance(child, ast.stmt) or child is vars(node)["body"])
                self.parents[child], self.scope[child] = node, node if inside else self.scope[node]
                waiting.append(child)

    def all(self, kind: type[Node]) -> list[Node]:
        """Return the nodes of a class, in the order of the file."""
        return self._nodes[kind]

    def functions(self) -> list[Function]:
        """Return all named functions."""
        return [*self.all(ast.FunctionDef), *self.all(ast.AsyncFunctionDef)]

    def above(self, node: ast.AST) -> Iterator[ast.AST]:
        """Yield the ancestors of a node, the innermost first."""
        while node in self.parents:
            node = self.parents[node]
            yield node

    def steps_up(self, node: ast.AST) -> Iterator[tuple[ast.AST, ast.AST]]:
        """Yield each ancestor within the node's scope, with its child that leads to the node."""
        inner = node
        for outer in self.above(node):
            if outer is self.scope[node]:
                return
            yield outer, inner
            inner = outer

    def functions_around(self, node: ast.AST) -> list[Function]:
        """Return the named functions around a node, the innermost first."""
        return [each for each in self.above(node) if isinstance(each, Function)]

    def class_around(self, node: ast.AST) -> ast.ClassDef | None:
        """Return the innermost class around a node, or ``None``."""
        return next((each for each in self.above(node) if isinstance(each, ast.ClassDef)), None)

    def qualified(self, node: ast.AST) -> str:
        """Return the dotted name of the function or class that is, or contains, a node."""
        chain = reversed([node, *self.above(node)])
        return ".".join(each.name for each in chain if isinstance(each, Function | ast.ClassDef))

    def lookup(self, name: str, node: ast.AST) -> list[Binding]:
        """Return the bindings of a name as a node sees them."""
        own = scope = self.scope[node]
        while scope is not self.tree:
            if name in self.names[scope] and (scope is own or not isinstance(scope, ast.ClassDef)):
                break
            scope = self.scope[scope]
        return self.names[scope].get(name, [])

    def with_aliases(self, names: Iterable[str]) -> set[str]:
        """Return the names and all their aliases in this file."""
        known = set(names)
        while found := {alias for alias, name in self._aliases if name in known} - known:
            known |= found
        return known

    def is_test(self, node: ast.AST) -> bool:
        """Return whether a node is a function named ``test…`` that is not inside another one."""
        named = isinstance(node, Function) and node.name.startswith("test")
        return named and not self.functions_around(node)

    def _read(self, node: ast.AST) -> None:
        scope = self.scope[node]
        match node:
            case ast.Name(ctx=ast.Store()):
                self._bind(scope, node.id, self._assigned(node))
            case ast.Attribute(ctx=ast.Store()) if is_self(node.value):
                self._bind(self.class_around(node) or node, node.attr, self._assigned(node))
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                self._bind(scope, node.name, node)
            case ast.arguments():
                positional = reversed([*node.posonlyargs, *node.args])
                self.defaults.update(zip(positional, reversed(node.defaults), strict=False))
                named = zip(node.kwonlyargs, node.kw_defaults, strict=True)
                self.defaults.update({name: value for name, value in named if value})
            case ast.arg():
                self._bind(self.parents[self.parents[node]], node.arg, node)
            case ast.Import():
                for alias in node.names:
                    top = alias.name.partition(".")[0]
                    self._bind(scope, alias.asname or top, alias.name if alias.asname else top)
            case ast.ImportFrom():
                package = self._package.rsplit(".", node.level - 1)[0] if node.level else ""
                base = ".".join(filter(None, [package, node.module]))
                self.stars += [base] if node.names[0].name == "*" else []
                for alias in node.names:
                    self._bind(scope, alias.asname or alias.name, f"{base}.{alias.name}")

    def _bind(self, scope: ast.AST, name: str, binding: Binding) -> None:
        self.names[scope].setdefault(name, []).append(binding)
        value = self.defaults.get(binding, binding) if isinstance(binding, ast.AST) else binding
        original = value.rpartition(".")[2] if isinstance(value, str) else last_name(value)
        if original not in ("", name):
            self._aliases.append((name, original))

    def _assigned(self, target: ast.expr) -> ast.expr | None:
        """Return the value of a target, also in ``a, b = 1, 2``; ``None`` if it is unknown."""
        above = self.parents[target]
        if isinstance(above, ast.Assign | ast.AnnAssign | ast.NamedExpr):
            return above.value
        if isinstance(above, ast.Tuple | ast.List):
            values = getattr(self._assigned(above), "elts", [])
            return values[above.elts.index(target)] if len(values) == len(above.elts) else None
        return None


def last_name(node: ast.AST | None) -> str:
    """Return the last part of a name: ``sleep`` for ``time.sleep`` or its ``getattr`` form."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=ast.Name(id="getattr"), args=[_, ast.Constant(value=str(name)), *_]):
            return name
    return ""


def is_self(node: ast.AST) -> bool:
    """Return whether an expression is ``self`` or ``cls``."""
    return isinstance(node, ast.Name) and node.id in ("self", "cls")


def argument(call: ast.Call, position: int | None, *keywords: str) -> ast.expr | None:
    """Return an argument of a call by its position or one of its names, or ``None``."""
    if position is not None and position < len(call.args):
        return call.args[position]
    return next((each.value for each in call.keywords if each.arg in keywords), None)


def parameters(function: Function) -> list[ast.arg]:
    """Return the named parameters of a function."""
    return [*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs]


def fixture_options(function: ast.AST) -> dict[str | None, ast.expr] | None:
    """Return the keywords of a function's ``fixture`` decorator; ``None`` if it has none."""
    for decorator in getattr(function, "decorator_list", ()):
        if last_name(getattr(decorator, "func", decorator)) in ("fixture", "yield_fixture"):
            return {each.arg: each.value for each in getattr(decorator, "keywords", ())}
    return None


def fixture_option(function: ast.AST, name: str, default: object = None) -> object:
    """Return a literal option of a fixture; ``None`` for other values and other functions."""
    options = fixture_options(function)
    if options is None:
        return None
    return getattr(options[name], "value", None) if name in options else default


def fixture_name(function: ast.AST) -> str:
    """Return the name of a function as a fixture; empty if it is not one."""
    return str(fixture_option(function, "name", getattr(function, "name", "")) or "")


def ends_early(loop: Loop) -> bool:
    """Return whether a ``break`` or ``return`` can end a loop."""
    waiting: list[tuple[ast.AST, bool]] = [(each, False) for each in loop.body]
    while waiting:
        node, nested = waiting.pop()
        if isinstance(node, ast.Return) or (isinstance(node, ast.Break) and not nested):
            return True
        if not isinstance(node, Function):
            waiting += [(e, nested or isinstance(node, Loop)) for e in ast.iter_child_nodes(node)]
    return False
