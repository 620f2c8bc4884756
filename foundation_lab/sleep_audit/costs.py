"""The cost of a sleep: duration, number of repetitions, and total."""

from __future__ import annotations

import ast
import itertools
import math
import re
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.sleep_audit.durations import UNKNOWN, Bounds, Folding, exactly, product, total
from foundation_lab.sleep_audit.module import (
    argument,
    ends_early,
    fixture_option,
    fixture_options,
    last_name,
    parameters,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.sleep_audit.module import Function
    from foundation_lab.sleep_audit.project import Project
    from foundation_lab.sleep_audit.wrappers import Place, Wrapper

_SOME = Bounds(1.0, math.inf)
_ANY_TIME = Bounds(0.0, math.inf)
_AROUND_EACH_TEST = re.compile(r"(async)?(setup|teardown)(_method)?", re.IGNORECASE)
_MAX_ROWS = 2_000  # combinations of parameters that are evaluated one by one, to bound the time
_MAX_WRAPPERS = 8  # nested wrappers of a sleep that are followed, likewise


class Cost(NamedTuple):
    """Seconds of one sleep, number of repetitions, and total seconds."""

    each: Bounds
    times: Bounds
    total: Bounds


class Axis(NamedTuple):
    """A cause of repetitions, such as a loop: each row of values is repeated `times`."""

    times: Bounds
    rows: tuple[dict[str, Bounds], ...] = ({},)


def cost(place: Place, project: Project) -> Cost:
    """Return the cost of a sleep, with the loops around it and the parameters of its test."""
    folding = Folding(project, place.module, {})
    axes = [*_loops(place, folding), *_runs_of_function(place, folding)]
    times = product(*(product(axis.times, exactly(len(axis.rows))) for axis in axes))
    return Cost(_once(place, folding, ()), times, _repeated(place, axes, folding, ()))


def _once(place: Place, folding: Folding, callers: tuple[Wrapper, ...]) -> Bounds:
    wrapper, duration = place.wrapper, place.site.duration
    if wrapper is not None and wrapper not in callers and len(callers) < _MAX_WRAPPERS:
        inner = Folding(folding.project, wrapper.module, _arguments(place, wrapper, folding))
        return total(
            _repeated(each, [*_loops(each, inner)], inner, (*callers, wrapper))
            for each in wrapper.places
        )
    if duration is None:
        return _ANY_TIME
    bounds = folding.fold(duration) if isinstance(duration, ast.expr) else exactly(duration)
    low, high = (max(0.0, end * place.site.unit) for end in bounds)
    return _ANY_TIME if low == math.inf else Bounds(low, high)  # an endless sleep is interrupted


def _repeated(
    place: Place, axes: list[Axis], folding: Folding, callers: tuple[Wrapper, ...]
) -> Bounds:
    """Return the seconds of a sleep, summed over all combinations of the axes."""
    if math.prod(len(axis.rows) for axis in axes) > _MAX_ROWS:
        axes = [_unlisted(product(a.times, exactly(len(a.rows))), *a.rows[0]) for a in axes]
    parts = []
    for rows in itertools.product(*(axis.rows for axis in reversed(axes))):
        given = {name: value for row in (folding.given, *rows) for name, value in row.items()}
        parts.append(_once(place, folding._replace(given=given), callers))
    return product(total(parts), *(axis.times for axis in axes))


def _arguments(place: Place, wrapper: Wrapper, folding: Folding) -> Mapping[str, Bounds]:
    call = place.site.node
    if not isinstance(call, ast.Call):
        return {}
    names = [each.arg for each in parameters(wrapper.function) if each.arg not in ("self", "cls")]
    if any(isinstance(each, ast.Starred) for each in call.args):
        return dict.fromkeys(names, UNKNOWN)
    given = [*zip(names, call.args, strict=False), *((k.arg or "", k.value) for k in call.keywords)]
    return {name: folding.fold(value) for name, value in given}


def _loops(place: Place, folding: Folding) -> Iterator[Axis]:
    """Yield the loops around a sleep; one that may end early counts as entered at least once."""
    for outer, inner in place.module.steps_up(place.site.node):
        if isinstance(outer, ast.While) and inner in outer.body:
            yield Axis(_SOME)
        elif isinstance(outer, ast.For | ast.AsyncFor) and inner in outer.body:
            names = [each.id for each in ast.walk(outer.target) if isinstance(each, ast.Name)]
            times = _length(outer.iter, folding)
            shorter = _unlisted(Bounds(min(1.0, times.low), times.high), *names)
            yield shorter if ends_early(outer) else _over(names, outer.iter, folding)
        for each in getattr(outer, "generators", ()):
            if each is not inner:
                yield Axis(_SOME if each.ifs else _length(each.iter, folding))


def _runs_of_function(place: Place, folding: Folding) -> Iterator[Axis]:
    """Yield what repeats the function around a sleep: parameters, or the tests that it sets up."""
    module = place.module
    for function in module.functions_around(place.site.node)[-1:]:
        owner, options = module.class_around(function), fixture_options(function) or {}
        if module.is_test(function):
            yield from _marks(function, folding)
        if "params" in options:
            yield Axis(_length(options["params"], folding))
        if owner and _AROUND_EACH_TEST.fullmatch(function.name):
            tests = sum(map(module.is_test, owner.body))
            yield Axis(exactly(tests) if tests else _SOME)
        is_narrow = fixture_option(function, "scope", "function") == "function"
        if is_narrow and fixture_option(function, "autouse"):
            reach = module.path.removesuffix("conftest.py")
            texts = [text for path, text in folding.project.texts.items() if path.startswith(reach)]
            code = ast.unparse(owner) if owner else "\n".join(texts)
            tests = len(re.findall(r"^\s*(?:async )?def test", code, re.MULTILINE))
            yield Axis(Bounds(max(1, tests), math.inf))  # parametrized tests are more


def _marks(test: Function, folding: Folding) -> Iterator[Axis]:
    for holder in (test, *folding.module.above(test)):
        assigned = folding.module.names[holder].get("pytestmark", [])
        marks = [mark for each in assigned for mark in getattr(each, "elts", [each])]
        for mark in (*getattr(holder, "decorator_list", ()), *marks):
            name = last_name(mark.func) if isinstance(mark, ast.Call) else ""
            if name == "parametrize" and (values := argument(mark, 1, "argvalues")):
                names = re.findall(r"\w+", ast.unparse(argument(mark, 0, "argnames") or values))
                yield _over(names, values, folding)
            elif name in ("repeat", "flaky_repeat") and mark.args:
                yield Axis(Bounds(*(max(1.0, end) for end in folding.fold(mark.args[0]))))


def _over(names: list[str], iterable: ast.expr, folding: Folding) -> Axis:
    """Return the axis on which names take the values of an iterable."""
    rows = []
    for module, element in folding.elements(iterable) or ():
        values = getattr(element, "elts", []) if len(names) > 1 else [element]
        if isinstance(element, ast.Call) and last_name(element.func) == "param":
            values = element.args
        folded = map(
            folding._replace(module=module).fold, values if len(values) == len(names) else ()
        )
        rows.append(dict.fromkeys(names, UNKNOWN) | dict(zip(names, folded, strict=False)))
    return (
        Axis(exactly(1.0), tuple(rows)) if rows else _unlisted(_length(iterable, folding), *names)
    )


def _unlisted(times: Bounds, *names: str) -> Axis:
    return Axis(times, (dict.fromkeys(names, UNKNOWN),))


def _length(iterable: ast.expr, folding: Folding) -> Bounds:
    length = folding.length(iterable)
    return _SOME if length is None else exactly(length)
