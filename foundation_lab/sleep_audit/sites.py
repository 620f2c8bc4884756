"""Detection of direct sleeps in one module."""

from __future__ import annotations

import ast
import math
import re
from collections.abc import Iterator
from typing import NamedTuple

from foundation_lab.sleep_audit.module import Module, argument, is_self, last_name
from foundation_lab.sleep_audit.project import Defined, Project


class Site(NamedTuple):
    """One sleep in the code.

    Attributes:
        node: The call, the name passed as an argument, the loop, or the use of a fixture.
        kind: One of the values of `Finding.kind`.
        duration: An expression or seconds; ``None`` if the code states no duration.
        unit: The unit of the expression, in seconds.
    """

    node: ast.expr | ast.While | ast.arg
    kind: str
    duration: ast.expr | float | None = None
    unit: float = 1.0


class Sleeper(NamedTuple):
    """A function that sleeps: position and unit of its duration, or its fixed seconds."""

    position: int | None = 0
    unit: float = 1.0
    seconds: float | None = None


def _each(names: str, sleeper: Sleeper) -> dict[str, Sleeper]:
    return dict.fromkeys(names.split(), sleeper)


SLEEPERS = {
    **_each("time.sleep asyncio.sleep asyncio.tasks.sleep anyio.sleep trio.sleep", Sleeper()),
    **_each("gevent.sleep eventlet.sleep curio.sleep tornado.gen.sleep", Sleeper()),
    **_each("anyio.sleep_until anyio.sleep_forever signal.pause signal.sigwait", Sleeper(None)),
    **_each("trio.sleep_until trio.sleep_forever", Sleeper(None)),
    **_each("anyio.lowlevel.checkpoint trio.lowlevel.checkpoint", Sleeper(None, seconds=0.0)),
    **_each("uasyncio.sleep_ms pygame.time.wait pygame.time.delay", Sleeper(unit=1e-3)),
    "twisted.internet.task.deferLater": Sleeper(1),
}
METHODS = _each("wait_for_timeout qWait", Sleeper(unit=1e-3))
"""Methods that sleep on any object: their names are unique to one library."""
NAMES = {"sleep", "asleep", "async_sleep", "sleep_ms", "sleep_forever"}
"""Names that identify a sleeper in code that is not audited."""
MAY_SLEEP = re.compile(
    r"sleep|\.wait\(|select\(|Queue\(|pause|sigwait|call_later|call_at|deferLater|checkpoint"
    r"|qWait|wait_for_timeout|time\.delay"
    r"""|while [^\n]*:\s*(#.*\n\s*)*(pass|continue|\.\.\.|\w+ = |["'])"""
)
"""Files with direct sleeps match this pattern, or contain an alias of a sleeper."""


class SleepSearch:
    """The search for sleeps in a module; `aliases` are the names of sleepers in other modules."""

    def __init__(self, project: Project, module: Module, aliases: set[str]) -> None:
        self._project, self._module = project, module
        known = {name.rpartition(".")[2] for name in SLEEPERS}
        self._names = module.with_aliases({*known, *NAMES, *METHODS, *aliases})

    def sites(self) -> Iterator[Site]:
        """Yield the sleeps."""
        for call in self._module.all(ast.Call):
            if site := self._called(call):
                yield site
            if last_name(call.func) not in _INSPECTING:
                yield from self._passed(call)
        for loop in self._module.all(ast.While):
            if _is_busy_wait(loop):
                yield Site(loop, "busy_wait", self._length(loop.test))

    def _dotted(self, node: ast.AST) -> str:
        origin = self._project.origin(self._module, node)
        return origin if isinstance(origin, str) else ""

    def _sleeper(self, node: ast.expr) -> Sleeper | None:
        name = last_name(node)
        if name not in self._names or name in METHODS:
            return METHODS.get(name)
        dotted = self._dotted(node)
        is_named = dotted.rpartition(".")[2] in NAMES and "()" not in dotted
        return SLEEPERS.get(dotted, Sleeper() if is_named else None)

    def _is_injected(self, node: ast.expr) -> bool:
        """Return whether a ``sleep`` is a parameter outside of tests, or is stored in `self`."""
        targets = self._project.definitions(self._module, node) if last_name(node) in NAMES else []
        found = [each for each in targets if isinstance(each, Defined)]
        if isinstance(node, ast.Attribute):
            return is_self(node.value) and any(isinstance(each.node, ast.expr) for each in found)
        return any(
            isinstance(each, ast.arg) and not module.is_test(module.functions_around(each)[0])
            for module, each in found
            if module.functions_around(each)
        )

    def _called(self, call: ast.Call) -> Site | None:
        name, receiver = last_name(call.func), getattr(call.func, "value", None)
        sleeper = self._sleeper(call.func) or (Sleeper() if self._is_injected(call.func) else None)
        if sleeper is not None:
            kind = "pause" if self._dotted(call.func).startswith("signal.") else "sleep"
            given = None if sleeper.position is None else argument(call, sleeper.position, *_TIMES)
            return Site(call, kind, given or sleeper.seconds, sleeper.unit)
        if name in ("wait", "get") and receiver is not None:
            timeout = argument(call, int(name == "get"), "timeout")
            return Site(call, "wait", timeout) if timeout and self._times_out(call) else None
        if name == "select" and len(call.args) == 4:
            is_pause = all(ast.unparse(each) in ("[]", "()", "None") for each in call.args[:3])
            return Site(call, "select", call.args[3]) if is_pause else None
        if name in ("call_later", "call_at") and len(call.args) > 1 and receiver is not None:
            is_loop = ast.unparse(receiver).removesuffix("()").lower().endswith("loop")
            resumes = is_loop and last_name(call.args[1]) in _RESUMING
            duration = call.args[0] if name == "call_later" else None
            return Site(call, "call_later", duration) if resumes else None
        is_command = name in _SHELLS and self._dotted(call.func).startswith(_SHELL_MODULES)
        if is_command and (seconds := _command_sleep(call)) is not None:
            return Site(call, "process", seconds if _SHELLS[name] else None)
        return None

    def _passed(self, call: ast.Call) -> Iterator[Site]:
        """Yield sleepers that are arguments: ``submit(time.sleep, 1)``, ``f(sleep=time.sleep)``."""
        for value, following in zip(call.args, [*call.args[1:], None], strict=False):
            if not isinstance(value, ast.Call) and (sleeper := self._sleeper(value)):
                yield Site(value, "passed", following, sleeper.unit)
        for keyword in call.keywords:
            if sleeper := self._sleeper(keyword.value):
                of_thread = getattr(argument(call, None, "args"), "elts", None) or [None]
                yield Site(keyword.value, "passed", of_thread[0], sleeper.unit)

    def _times_out(self, call: ast.Call) -> bool:
        """Return whether no other code can end a wait, or the test expects it to time out."""
        module, waited = self._module, getattr(call.func, "value", call)
        if not _WAITABLE.fullmatch(self._dotted(waited)):
            return False
        if isinstance(waited, ast.Call) or is_refuted(module, call):
            return True
        name = last_name(waited)
        bindings = module.lookup(name, waited)
        if not isinstance(waited, ast.Name) or bindings is module.lookup(name, module.tree):
            return False
        uses = [
            module.parents[each]
            for each in module.all(ast.Name)
            if each.id == name and isinstance(each.ctx, ast.Load)
            if module.lookup(name, each) is bindings
        ]
        return all(isinstance(use, ast.withitem) or last_name(use) in _WAITING for use in uses)

    def _length(self, test: ast.expr) -> ast.expr | None:
        """Return 2 for ``time() - start < 2``, and for ``time() < end`` if ``end = time() + 2``."""
        if not isinstance(test, ast.Compare) or len(test.ops) != 1 or not _reads_clock(test):
            return None
        limit, clock = sorted([test.left, *test.comparators], key=_reads_clock)
        if isinstance(clock, ast.BinOp) and isinstance(clock.op, ast.Sub):
            return limit
        end = self._value(limit)
        if isinstance(end, ast.BinOp) and isinstance(end.op, ast.Add):
            sides = [side for side in (end.left, end.right) if not _reads_clock(self._value(side))]
            return sides[0] if len(sides) == 1 else None
        return None

    def _value(self, node: ast.expr) -> ast.AST:
        bindings = self._module.lookup(node.id, node) if isinstance(node, ast.Name) else []
        return bindings[-1] if bindings and isinstance(bindings[-1], ast.AST) else node


def is_refuted(module: Module, wait: ast.AST) -> bool:
    """Return whether a test expects a wait to time out: ``assert not event.wait(1)``."""
    for outer, _ in module.steps_up(wait):
        if (
            isinstance(outer, ast.Assert)
            or last_name(getattr(outer, "func", None)) == "assertFalse"
        ):
            return bool(re.search(r"^assert not |(is|==) False|assertFalse", ast.unparse(outer)))
        if any(re.search(r"aises.*Empty", ast.unparse(i)) for i in getattr(outer, "items", ())):
            return True
    return False


def only_queries(condition: ast.AST) -> bool:
    """Return whether a condition reads a state, and calls only functions that change nothing."""
    nodes = list(ast.walk(condition))
    calls = [last_name(each.func) for each in nodes if isinstance(each, ast.Call)]
    acts = any(isinstance(each, ast.Await | ast.Yield | ast.NamedExpr) for each in nodes)
    reads = any(isinstance(each, ast.Name) for each in nodes)
    return reads and not acts and all(name.startswith(_QUERIES) for name in calls)


def _is_busy_wait(loop: ast.While) -> bool:
    idle = all(
        isinstance(each, ast.Pass | ast.Continue)
        or (isinstance(each, ast.Expr) and isinstance(each.value, ast.Constant))
        or (isinstance(each, ast.Assign) and _reads_clock(each.value))
        for each in loop.body
    )
    return idle and (_reads_clock(loop.test) or only_queries(loop.test))


def _reads_clock(node: ast.AST) -> bool:
    calls = (each for each in ast.walk(node) if isinstance(each, ast.Call) and not each.args)
    return any(last_name(call.func).removesuffix("_ns") in _CLOCKS for call in calls)


def _command_sleep(call: ast.Call) -> float | None:
    """Return the seconds of ``sleep 5`` in a command: infinite if unknown, ``None`` without one."""
    given = call.args or [each.value for each in call.keywords if each.arg in ("args", "cmd")]
    parts = [part for each in given for part in getattr(each, "elts", [each])]
    command = " ".join(str(each.value) if isinstance(each, ast.Constant) else "?" for each in parts)
    if len(parts) > 1 and not re.match(r"(\S*/)?(sleep|sh|bash|timeout|env) ", command):
        return None
    found = re.findall(
        r"(?:^|[;&|]|\bthen|\bdo|-c)\s*(?:exec\s+)?(?:\S*/)?sleep\s+([^;&|]+)", command
    )
    times = [re.fullmatch(r"['\"]?(\d*\.?\d+)([smhd]?)['\"]?", w) for w in " ".join(found).split()]
    seconds = [float(time[1]) * _SUFFIXES[time[2]] if time else math.inf for time in times]
    return sum(seconds) if found else None


_TIMES = ("seconds", "delay", "secs", "duration", "timeout", "ms")
_WAITING = {"wait", "get", "acquire"}
_RESUMING = {"set_result", "set", "stop", "set_exception"}
_SHELL_MODULES = ("os.", "subprocess.", "asyncio.create_subprocess")
_SHELLS = {
    **dict.fromkeys(("system", "run", "call", "check_call", "check_output", "getoutput"), True),
    **dict.fromkeys(("Popen", "popen", "create_subprocess_exec", "create_subprocess_shell"), False),
    "getstatusoutput": True,
}
"""Functions that start a command, and whether they wait for it."""
_SUFFIXES = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400}
_WAITABLE = re.compile(
    r"(threading|multiprocessing|asyncio|queue|gevent\.\w+)\.(Event|Condition|Barrier|\w*Queue)\(\)"
)
_CLOCKS = {"time", "monotonic", "perf_counter", "process_time", "now", "utcnow"}
_QUERIES = ("is_", "has_", "qsize", "empty", "done", "locked", "len", "exists", "poll")
_INSPECTING = {"isinstance", "getattr", "hasattr", "id", "repr", "callable", "create_autospec"}
