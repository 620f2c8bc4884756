"""Finds uses of the kernel's private attributes outside the kernel; `make static` runs it.

Ruff's SLF001 forbids all private attributes or none, so this check goes by names. It reports

- any private attribute of something that is called `sim`, `env` or `process`,
- the kernel's own attributes on anything else, also through `getattr` and the like,
- assignments to a simulation's clock or active process.

As in ruff, a class may use its own attributes through `self`.
"""

import ast
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

PACKAGE = Path(__file__).parents[1] / "foundation_lab"
KERNEL = ("simulation/kernel/", "simulation/engine.py", "simulation/environment.py")

OWNER = re.compile(r"(.*\.)?_?(sim|simulation|env|process|active_process)")
ATTRIBUTES = {
    *("_now", "_active_proc", "_living", "_holds", "_has_holds"),
    *("_queue", "_later", "_ready", "_urgent", "_eid"),
    *("_value", "_waiter", "_ok", "_defused"),
    *("_target", "_generator", "_resume", "_wait_for", "_stop_waiting", "_is_being_resumed"),
}
READ_ONLY = {"now", "active_process"}

NAMESAKES = {
    "alerting/notifying/secret.py": {"other._value"},
    "lab/application": {"run._now", "simulation._clock"},
    "services/queue/ordering.py": {"turn._value"},
    "simulation/drain/engines.py": {"alarm._ok", "alarm._value", "self.env._queue"},
    "telemetry": {"each._generator", "newer._generator", "simulation._guard", "simulation._share"},
    "testing": {"loop._ready", "other._value", "thread._target"},
    "virtual_runtime": {"loop._ready", "semaphore._value", "thread._target"},
    "virtual_runtime/threads/scheduler.py": {"jobs._queue", "pool._work_queue._queue"},
    # These two do mean the kernel. One cannot import it, and the other counts reads of that name.
    "telemetry/application/caller.py": {"running._generator"},
    "testing/clocks/clock_polling.py": {"plain._now"},
}
"""Attributes of other classes, such as threads and plain SimPy's, by folder or file."""

HOT_PATHS = {
    "Emitting an event; the C versions read the same names: 3.1 % for three tiers of services": (
        "telemetry/bus.py::running",
        "telemetry/sink.py::fast_emitter",
    ),
    "Taking and releasing a resource: 5.0 % for a queue in SimPy's spelling": (
        "simulation/resources/resources.py",
    ),
    "Queueing for a slot, partly with C versions: 1.6 % for a busy backend with `Fair`": (
        "simulation/resources/slots.py::claim",
        "simulation/resources/slots.py::release",
        "simulation/resources/fair.py::popleft",
        "simulation/resources/fair.py::_charge",
        "simulation/resources/shedding.py::_take",
    ),
    "Starting a request, and drawing for it: 0.8 % for a backend with draws per request": (
        "workloads/workload.py::_start",
        "simulation/randomness/request_draws.py::random",
    ),
    "Waking an agent for a message: 0.7 % for two agents that answer each other": (
        "agents/agent.py::deliver",
        "agents/agent.py::_live",
    ),
    "Each callback and timer of asyncio: 4.0 % for tasks that sleep with a timeout": (
        "virtual_runtime/asyncio_loop/loop.py::call_later",
        "virtual_runtime/asyncio_loop/loop.py::_schedule",
        "virtual_runtime/asyncio_loop/loop.py::_on_event",
        "virtual_runtime/asyncio_loop/standalone.py::_add_to_next_iteration",
        "virtual_runtime/tasks/handles.py::cancel",
    ),
    "Switching virtual threads: 0.6 % for the same tasks in a thread": (
        "virtual_runtime/asyncio_loop/loop.py::_run_in_a_thread",
        "virtual_runtime/threads/scheduler.py::_suspend",
    ),
    "A second run loop, which chooses among the ready entries: 1.3 % for a backend": (
        "testing/trials/exploration.py",
    ),
    "Each line that the race search traces: 4.2 % of `on_line`, for two threads that count": (
        "testing/races/threads.py::on_line",
        "testing/races/threads.py::can_switch",
    ),
    "Watching plain SimPy, whose `now` is a property: 3.7 % for a recorded model with stores": (
        "simulation/resources/watching/shared_resources.py::_granter",
        "simulation/resources/watching/watch.py",
        "simulation/simpy_recording",
    ),
}
"""Folders, files and functions that may inline the interface, by reason.

A figure is the increase in a model's bytecodes, in pure Python 3.11, if each access there costs a
function call. Before you add a place, count both ways with `counted` in benchmarks/instructions.py.
"""


class Use(NamedTuple):
    file: str
    line: int
    function: str
    code: str


def problems(
    package: Path, hot_paths: Mapping[str, tuple[str, ...]], namesakes: Mapping[str, set[str]]
) -> list[str]:
    """Return a message for each forbidden use, and for each exception that is no longer needed."""
    allowed = {place for places in hot_paths.values() for place in places}
    allowed |= {f"{place} {code}" for place, codes in namesakes.items() for code in codes}
    found, needed = [], set()
    for use in uses_in(package):
        parts = use.file.split("/")
        places = {"/".join(parts[:depth]) for depth in range(1, len(parts) + 1)}
        excuses = allowed & {
            *places,
            f"{use.file}::{use.function}",
            *(f"{place} {use.code}" for place in places),
        }
        needed |= excuses
        if not excuses:
            found.append(
                f"{package.name}/{use.file}:{use.line}: {use.code} belongs to the kernel. Use a "
                "public name or simulation/kernel/lowlevel.py."
            )
    return found + [f"{place} needs no exception. Remove it." for place in sorted(allowed - needed)]


def uses_in(package: Path) -> Iterator[Use]:
    for path in sorted(package.rglob("*.py")):
        file = path.relative_to(package).as_posix()
        if not file.startswith(KERNEL):
            yield from _uses(ast.parse(path.read_text(encoding="utf-8")), file, "")


def _uses(parent: ast.AST, file: str, function: str) -> Iterator[Use]:
    for node in ast.iter_child_nodes(parent):
        match node:
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) if not function:
                yield from _uses(node, file, name)
                continue
            case ast.Attribute(owner, name, context):
                is_write = not isinstance(context, ast.Load)
            case ast.Call(
                ast.Name("getattr" | "hasattr" | "setattr" as builtin),
                [owner, ast.Constant(str(name)), *_],
            ):
                is_write = builtin == "setattr"
            case _:
                name = ""
        if name and _is_forbidden(owner, name, is_write=is_write):
            yield Use(file, node.lineno, function, f"{ast.unparse(owner)}.{name}")
        yield from _uses(node, file, function)


def _is_forbidden(owner: ast.expr, name: str, *, is_write: bool) -> bool:
    if name in ATTRIBUTES:
        return ast.unparse(owner) not in {"self", "super()"}
    is_private = name.startswith("_") and not name.startswith("__")
    is_guarded = is_private or (is_write and name in READ_ONLY)
    return is_guarded and OWNER.fullmatch(ast.unparse(owner)) is not None


if __name__ == "__main__":
    sys.exit("\n".join(problems(PACKAGE, HOT_PATHS, NAMESAKES)) or 0)
