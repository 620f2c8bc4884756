"""Finds the sleeps that virtual time cannot shorten, so that the audit does not advise it there."""

from __future__ import annotations

import ast
from typing import TYPE_CHECKING, Final

from foundation_lab.sleep_audit.module import Function, last_name, parameters

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.sleep_audit.module import Module
    from foundation_lab.sleep_audit.wrappers import Place

_OF_PROCESSES: Final = frozenset(
    {
        *("Process", "ProcessPool", "ProcessPoolExecutor", "get_reusable_executor", "Popen"),
        *("fork", "create_subprocess_exec", "create_subprocess_shell", "open_process"),
        *("multiprocessing.Pool", "multiprocessing.pool.Pool", "billiard.Pool"),
        *("concurrent.process", "asynchronous.process"),  # the decorators of pebble
    }
)
"""The ends of the names of classes and functions that start a process which goes on running."""

_OWN_CLOCKS: Final = frozenset({"trio", "curio", "gevent", "eventlet", "twisted", "pygame"})
"""Libraries whose sleeps stay in real time."""

_WAITING_IN_C: Final = frozenset({"wait_for_timeout", "qWait"})
"""The sleeps of browsers and of Qt."""


def why_real(place: Place) -> str | None:
    """Return why a sleep takes real time even in virtual time, or ``None`` if it does not."""
    module, node = place.module, place.site.node
    called = _dotted(module, getattr(node, "func", node))
    if called.partition(".")[0] in _OWN_CLOCKS or called.rpartition(".")[2] in _WAITING_IN_C:
        return "its library has a clock of its own"
    definitions = [outer for outer in module.above(node) if hasattr(outer, "decorator_list")]
    marks = (mark for outer in definitions for mark in outer.decorator_list)
    if any(last_name(mark) == "real_time" for mark in marks):
        return "the test is marked real_time"
    if any(_starts_a_process(module, part) for part in _related_code(module, node)):
        return "a child process runs in real time"
    return None


def _related_code(module: Module, node: ast.AST) -> Iterator[ast.AST]:
    """Yield the code that may start a process in which a sleep runs, or for which it waits."""
    owner = module.class_around(node)
    yield from owner.bases if owner is not None else ()
    for function in module.functions_around(node)[-1:]:
        yield from _with_set_up(module, function)
        # A function that is passed on, and not called, may be the target of a process.
        for name in module.all(ast.Name):
            is_called = getattr(module.parents[name], "func", None) is name
            if name.id == function.name and not is_called:
                for user in module.functions_around(name)[-1:]:
                    yield from _with_set_up(module, user)


def _with_set_up(module: Module, function: Function) -> Iterator[Function]:
    """Yield a function, the fixtures of its file that it takes, and the ``setUp`` of its class."""
    yield function
    fixtures = {parameter.arg for parameter in parameters(function)}
    owner = module.class_around(function)
    for other in module.functions():
        is_set_up = other.name.lower().replace("_", "").startswith("setup")
        if other.name in fixtures or (is_set_up and module.class_around(other) is owner):
            yield other


def _starts_a_process(module: Module, code: ast.AST) -> bool:
    """Return whether code calls such a function, or names it as a decorator or a base class."""
    used = [node.func for node in ast.walk(code) if isinstance(node, ast.Call)]
    used += getattr(code, "decorator_list", [code])
    names = {f".{_dotted(module, node)}" for node in used} - {".psutil.Process"}
    return any(name.endswith(f".{end}") for name in names for end in _OF_PROCESSES)


def _dotted(module: Module, node: ast.AST) -> str:
    """Return a name as its import spells it, such as ``multiprocessing.Pool`` for ``mp.Pool``."""
    if isinstance(node, ast.Attribute):
        return f"{_dotted(module, node.value)}.{node.attr}"
    if isinstance(node, ast.Call):  # multiprocessing.get_context("spawn").Pool
        return _dotted(module, node.func).removesuffix(".get_context")
    if not isinstance(node, ast.Name):
        return ""
    return next(
        (found for found in module.lookup(node.id, node) if isinstance(found, str)), node.id
    )
