"""Constant folding of durations: the bounds of an expression's value."""

from __future__ import annotations

import ast
import math
import operator
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from foundation_lab.sleep_audit.module import Module, last_name
from foundation_lab.sleep_audit.project import MAX_DEPTH, Defined, Project, Target


class Bounds(NamedTuple):
    """The lower and upper bound of a number."""

    low: float
    high: float

    @property
    def exact(self) -> float | None:
        """The number itself if it is known, else ``None``."""
        return self.low if self.low == self.high else None


UNKNOWN = Bounds(-math.inf, math.inf)


def exactly(number: float) -> Bounds:
    """Return the bounds of a known number."""
    return Bounds(number, number)


def total(parts: Iterable[Bounds]) -> Bounds:
    """Return the bounds of a sum."""
    listed = list(parts)
    return Bounds(sum(each.low for each in listed), sum(each.high for each in listed))


def product(*factors: Bounds) -> Bounds:
    """Return the bounds of a product; 0 times infinity is 0."""
    return _binary(ast.Mult(), factors[0], product(*factors[1:])) if factors else exactly(1.0)


class Folding(NamedTuple):
    """Computes expressions of a module; `given` has the values of arguments and loop variables."""

    project: Project
    module: Module
    given: Mapping[str, Bounds]
    depth: int = 0

    def fold(self, node: ast.AST) -> Bounds:  # noqa: PLR0911  (one case for each kind of node)
        """Return the bounds of an expression."""
        fold = self._replace(depth=self.depth + 1).fold
        match node:
            case _ if self.depth > MAX_DEPTH:
                return UNKNOWN
            case ast.Constant(value=int() | float() as number) if abs(number) < _LARGEST:
                return exactly(float(number))
            case ast.Name() if node.id in self.given:
                return self.given[node.id]
            case ast.Name() | ast.Attribute():
                return _hull([self._of(each) for each in self._definitions(node)])
            case ast.UnaryOp(op=ast.USub() | ast.UAdd() as sign):
                return product(exactly(-1 if isinstance(sign, ast.USub) else 1), fold(node.operand))
            case ast.BinOp():
                return _binary(node.op, fold(node.left), fold(node.right))
            case ast.IfExp(body=one, orelse=other) | ast.BoolOp(op=ast.Or(), values=[one, other]):
                return _hull([fold(one), fold(other)])
            case ast.Call(func=ast.Attribute(attr="total_seconds", value=ast.Call() as delta)):
                parts = [*zip(_UNITS, delta.args, strict=False)]
                parts += [(each.arg or "", each.value) for each in delta.keywords]
                seconds = [product(fold(value), _UNITS.get(unit, UNKNOWN)) for unit, value in parts]
                return total(seconds) if last_name(delta.func) == "timedelta" else UNKNOWN
            case ast.Call(keywords=[]):
                return self._call(node, [fold(each) for each in node.args])
        return fold(node.value) if isinstance(node, ast.NamedExpr) else UNKNOWN

    def elements(self, node: ast.AST) -> list[Defined] | None:
        """Return the elements of a literal collection, or ``None``."""
        deeper = self._replace(depth=self.depth + 1)
        match node:
            case ast.List() | ast.Tuple() | ast.Set():
                is_plain = not any(isinstance(each, ast.Starred) for each in node.elts)
                return [Defined(self.module, each) for each in node.elts] if is_plain else None
            case ast.BinOp(op=ast.Add()) if self.depth < MAX_DEPTH:
                left, right = deeper.elements(node.left), deeper.elements(node.right)
                return None if left is None or right is None else left + right
            case ast.Name() | ast.Attribute() if self.depth < MAX_DEPTH:
                found = self._definitions(node)
                if len(found) == 1 and isinstance(found[0], Defined):
                    return deeper._replace(module=found[0].module).elements(found[0].node)
        return None

    def length(self, node: ast.AST) -> float | None:
        """Return the number of elements of an iterable, or ``None`` if it is unknown."""
        match node:
            case ast.Constant(value=str() | bytes() as items) | ast.Dict(keys=items):
                return None if None in list(items) else len(items)
            case ast.Call(func=ast.Name(id="range"), args=[_, *_]):
                ends = [self.fold(each).exact for each in node.args]
                known = [int(end) for end in ends if end is not None and abs(end) < _LARGEST]
                is_valid = len(known) == len(ends) <= 3 and known[2:] != [0]
                return len(range(*known)) if is_valid else None
            case ast.Call(args=[inner, *_]) if last_name(node.func) in _SAME_LENGTH:
                return self.length(inner)
            case ast.BinOp(op=ast.Mult()):
                length, factor = self.length(node.left), self.fold(node.right).exact
                return None if length is None or factor is None else length * factor
        elements = self.elements(node)
        return None if elements is None else len(elements)

    def _definitions(self, node: ast.expr) -> list[Target]:
        """Return the definitions of a name, without assignments further down in its scope."""
        found, scope = self.project.definitions(self.module, node), self.module.scope
        return [
            each
            for each in found
            if not (isinstance(each, Defined) and scope.get(each.node) is scope[node])
            or vars(each.node)["lineno"] <= node.lineno
        ] or found

    def _of(self, target: Target) -> Bounds:
        if not isinstance(target, Defined):
            return exactly(math.pi) if target == "math.pi" else UNKNOWN
        module, node = target
        given = self.given if module is self.module else {}
        return Folding(self.project, module, given, self.depth + 1).fold(
            module.defaults.get(node, node)
        )

    def _call(self, node: ast.Call, values: list[Bounds]) -> Bounds:  # noqa: PLR0911  (as `fold`)
        match last_name(node.func), values:
            case ("float" | "int" | "round" as name, [value]):
                convert = _CONVERSIONS[name]
                return Bounds(
                    *(float(convert(end)) if math.isfinite(end) else end for end in value)
                )
            case ("abs", [value]):
                return Bounds(max(0.0, value.low, -value.high), max(-value.low, value.high))
            case ("max" | "min" as name, [_, _, *_]):
                return Bounds(*map(max if name == "max" else min, *values))
            case ("uniform" | "randint" | "randrange", [low, high]):
                return Bounds(low.low, high.high)
            case ("random", []):
                return Bounds(0.0, 1.0)
            case ("choice", [_]):
                return _hull([self._of(each) for each in self.elements(node.args[0]) or ()])
            case ("len", [_]):
                length = self.length(node.args[0])
                return Bounds(0.0, math.inf) if length is None else exactly(length)
        return UNKNOWN


def _hull(values: list[Bounds]) -> Bounds:
    if not values:
        return UNKNOWN
    return Bounds(min(each.low for each in values), max(each.high for each in values))


def _binary(sign: ast.operator, left: Bounds, right: Bounds) -> Bounds:
    """Apply an operator to bounds; return `UNKNOWN` where it is undefined."""
    divides_by_0 = isinstance(sign, ast.Div | ast.FloorDiv) and right.low <= 0 <= right.high
    is_erratic = isinstance(sign, ast.Mod | ast.Pow) and None in (left.exact, right.exact)
    try:
        corners = [float(_OPERATORS[type(sign)](a, b)) for a in left for b in right]
    except (KeyError, ArithmeticError, ValueError):
        return UNKNOWN
    corners = [0.0 if math.isnan(each) else each for each in corners]  # 0 times infinity
    return UNKNOWN if divides_by_0 or is_erratic else Bounds(min(corners), max(corners))


_OPERATORS: dict[type[ast.operator], Callable[[float, float], float]] = {
    ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.Div: operator.truediv,
    ast.FloorDiv: operator.floordiv, ast.Mod: operator.mod, ast.Pow: math.pow,
}  # fmt: skip
_CONVERSIONS: dict[str, Callable[[float], float]] = {"float": float, "int": int, "round": round}
_UNITS = {
    "days": exactly(86400), "seconds": exactly(1), "microseconds": exactly(1e-6),
    "milliseconds": exactly(1e-3), "minutes": exactly(60), "hours": exactly(3600),
    "weeks": exactly(604800),
}  # fmt: skip
"""The arguments of `timedelta`, in their order."""
_SAME_LENGTH = {"enumerate", "list", "tuple", "reversed", "sorted", "iter"}
_LARGEST = 1e15
"""Larger numbers are not durations or counts."""
