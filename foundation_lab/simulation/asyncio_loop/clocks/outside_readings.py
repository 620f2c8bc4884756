"""Finds a deadline or token that a program creates before a run, and then uses in the run.

The clocks are not patched between runs, so such a reading of the clock cannot be observed. Instead,
this module analyses the source of the functions that start the run. Code that merely times a run is
not reported, because no coroutine uses its variable.
"""

from __future__ import annotations

import ast
import inspect
import linecache
from functools import lru_cache
from traceback import walk_stack
from types import BuiltinFunctionType, ClassMethodDescriptorType, FunctionType
from typing import TYPE_CHECKING, Final

from foundation_lab._own_code import is_installed_file

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from types import CodeType, FrameType

OF_THE_DATE: Final = frozenset({"time", "time_ns", "now", "utcnow"})
OF_THE_UPTIME: Final = frozenset({"monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"})

_SCOPES: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.ClassDef)

_lines_of_last_run: Final[dict[tuple[str, str], int]] = {}
"""The line at which each of the user's functions stood when the previous run began."""


def reading_since_last_run(clocks: frozenset[str], *, is_first: bool) -> str | None:
    """Record that a run begins; return the ``file:line`` that read the clock for it, if any.

    Args:
        clocks: The names of the functions whose readings count.
        is_first: Whether this is the first run of its simulation.
    """
    stack = walk_stack(inspect.currentframe())
    callers = [
        (frame, line) for frame, line in stack if not is_installed_file(frame.f_code.co_filename)
    ]
    previous = dict(_lines_of_last_run)
    _lines_of_last_run.clear()
    _lines_of_last_run.update((_name_of(frame.f_code), line) for frame, line in callers)
    continues = not is_first and previous == _lines_of_last_run
    if continues or not clocks:
        return None
    for frame, line in callers:
        code = frame.f_code
        for node in _inputs_of_the_run(_scope_of(code), previous.get(_name_of(code), 0), line):
            if _reads_a_clock(node, frame, clocks):
                return f"{code.co_filename}:{node.lineno}"
    return None


def _name_of(code: CodeType) -> tuple[str, str]:
    """Identify a function or a cell; a notebook compiles each statement of a cell on its own."""
    return code.co_filename, code.co_qualname


@lru_cache(maxsize=256)
def _inputs_of_the_run(scope: ast.AST, previous: int, line: int) -> list[ast.Call | ast.Subscript]:
    """Return the calls and item assignments whose values flow into the run that starts at `line`.

    This is a backward slice over the statements after the line `previous`, where the previous run
    started. It begins with the arguments of the run, and the free variables of the coroutines.
    """
    statements = [node for node in _nodes_of(scope) if isinstance(node, ast.stmt)]
    enclosing = [each for each in statements if each.lineno <= line <= (each.end_lineno or 0)]
    if not enclosing:
        return []
    running = enclosing[-1]
    if previous >= line:  # a loop has repeated, or the function was called again
        loops = (each.lineno for each in enclosing if isinstance(each, ast.For | ast.While))
        is_new_call = previous > line or _runs_once(running)
        previous = max(loops, default=0 if is_new_call else line)
    since = [each for each in statements if previous < each.lineno < running.lineno]
    sources: list[ast.AST] = [
        argument
        for statement in (*(each for each in since if each not in enclosing), running)
        for call in _method_calls(statement, "run_async", "task")
        for argument in call.args
    ]
    coroutines = [each for each in statements if isinstance(each, ast.AsyncFunctionDef)]
    used = {name for each in (*sources, *coroutines) for name in _outer_names(each)}
    items: list[ast.Subscript] = []
    for each in reversed(since):
        if isinstance(each, ast.Assign | ast.AnnAssign) and each.value is not None:
            targets = each.targets if isinstance(each, ast.Assign) else [each.target]
            if any(used & _names(target, ast.expr_context) for target in targets):
                items += [target for target in targets if isinstance(target, ast.Subscript)]
                sources.append(each.value)
                used |= _outer_names(each.value)
    return [*items, *(call for source in sources for call in _calls_in(source))]


def _runs_once(statement: ast.stmt) -> bool:
    repeats = any(isinstance(node, ast.comprehension) for node in ast.walk(statement))
    return not repeats and len(_method_calls(statement, "run_async", "run")) == 1


def _method_calls(node: ast.AST, *names: str) -> list[ast.Call]:
    return [call for call in _calls_in(node) if getattr(call.func, "attr", None) in names]


def _reads_a_clock(
    node: ast.Call | ast.Subscript, frame: FrameType, clocks: frozenset[str]
) -> bool:
    """Return whether a call reads a clock, or an item is stored in a container that has one."""
    if isinstance(node, ast.Call):
        function = _value_of(node.func, frame.f_globals, frame)
        return _is_a_clock(function, clocks) or _makes_a_deadline(function, clocks)
    container = type(_value_of(node.value, frame.f_globals, frame))
    defaults = getattr(container.__init__, "__defaults__", None) or ()
    return any(_is_a_clock(each, clocks) for each in defaults)  # as in ``timer=time.monotonic``


def _is_a_clock(function: object, clocks: frozenset[str]) -> bool:
    built_in = (BuiltinFunctionType, ClassMethodDescriptorType)
    return isinstance(function, built_in) and function.__name__ in clocks


def _makes_a_deadline(function: object, clocks: frozenset[str]) -> bool:
    """Return whether a plain function or a class of the user reads a clock and adds something."""
    if isinstance(function, type):
        function = inspect.getattr_static(function, "__init__")
    if not isinstance(function, FunctionType) or inspect.isgeneratorfunction(function):
        return False
    if is_installed_file(function.__code__.co_filename):
        return False
    nodes = list(_nodes_of(_scope_of(function.__code__)))
    called = (_value_of(n.func, function.__globals__) for n in nodes if isinstance(n, ast.Call))
    adds = any(isinstance(node, ast.BinOp) and isinstance(node.op, ast.Add) for node in nodes)
    return adds and any(_is_a_clock(each, clocks) for each in called)


def _value_of(
    node: ast.expr, names: Mapping[str, object], frame: FrameType | None = None
) -> object:
    """Return the value of a dotted name without running any code, or ``None``."""
    if isinstance(node, ast.Attribute):
        return inspect.getattr_static(_value_of(node.value, names, frame), node.attr, None)
    if not isinstance(node, ast.Name):
        return None
    if frame is not None and node.id not in frame.f_code.co_names:
        return frame.f_locals.get(node.id)
    return names.get(node.id)


def _outer_names(node: ast.AST) -> set[str]:
    """Return the free variables of a node: the names that it reads but does not bind."""
    parameters = {each.arg for each in ast.walk(node) if isinstance(each, ast.arg)}
    return _names(node, ast.Load) - _names(node, ast.Store) - parameters


def _names(node: ast.AST, use: type[ast.expr_context]) -> set[str]:
    names = (each for each in ast.walk(node) if isinstance(each, ast.Name))
    return {name.id for name in names if isinstance(name.ctx, use)}


def _calls_in(node: ast.AST) -> list[ast.Call]:
    nodes = () if isinstance(node, _SCOPES) else (node, *_nodes_of(node))
    return [each for each in nodes if isinstance(each, ast.Call)]


def _nodes_of(scope: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes below one, without the contents of nested functions and classes."""
    for node in ast.iter_child_nodes(scope):
        yield node
        if not isinstance(node, _SCOPES):
            yield from _nodes_of(node)


def _scope_of(code: CodeType) -> ast.AST:
    """Return the syntax tree of a module or a plain function; for other code, an empty one."""
    scopes = _scopes_in("".join(linecache.getlines(code.co_filename)))
    return scopes.get(0 if code.co_name == "<module>" else code.co_firstlineno, ast.Pass())


@lru_cache(maxsize=16)
def _scopes_in(source: str) -> dict[int, ast.AST]:
    """Return the plain functions of a module by their first lines, and the module itself at 0."""
    try:
        module = ast.parse(source)
    except (SyntaxError, ValueError):  # the file has been edited
        return {}
    scopes: dict[int, ast.AST] = {0: module}
    for node in ast.walk(module):
        if isinstance(node, ast.FunctionDef):
            scopes[min((each.lineno for each in node.decorator_list), default=node.lineno)] = node
    return scopes
