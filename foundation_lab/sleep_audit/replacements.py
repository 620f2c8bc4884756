"""Replacements of sleeps: code that runs where the sleep stands, with the names in scope there."""

from __future__ import annotations

import ast
import math
import re
from itertools import takewhile
from typing import TYPE_CHECKING

from foundation_lab.sleep_audit.finding import Purpose, Replacement
from foundation_lab.sleep_audit.module import last_name, parameters
from foundation_lab.sleep_audit.obstacles import why_real
from foundation_lab.sleep_audit.sites import only_queries

if TYPE_CHECKING:
    from foundation_lab.sleep_audit.durations import Bounds
    from foundation_lab.sleep_audit.wrappers import Place

_FOR_A_STATE = {
    Purpose.PROCESS_RESTART, Purpose.ASYNC_TASK, Purpose.PUBLISH, Purpose.POOL, Purpose.CLEANUP,
    Purpose.EXTERNAL_SYSTEM,
}  # fmt: skip
"""Purposes whose sleep guesses how long something takes."""
_POLLS_PER_SECOND = 100
_UNCHANGED = re.compile(
    r"not (?!.*alive).*|(?!not ).*alive\(\)|.* (<=?|not in) .*|.* is (None|False)"
    r"|(?!.*poll\(\))(.* == (0|False|None|\[\])|(0|False|None|\[\]) == .*)"
)
"""Conditions that may hold before the work has begun; a loop would end at once."""


def replacement(place: Place, each: Bounds, purpose: Purpose) -> Replacement:
    """Return the replacement of the statement with a sleep of this duration and purpose."""
    statement, site = place.statement, place.site
    value = getattr(statement, "value", None)
    is_awaited = isinstance(value, ast.Await)
    is_whole = isinstance(statement, ast.Expr) and site.node in (
        value,
        getattr(value, "value", None),
    )
    obstacle = why_real(place)
    is_plain = is_whole and site.kind == "sleep" and site.unit == 1 and site.duration is not None
    if is_plain and isinstance(site.node, ast.Call) and isinstance(site.duration, ast.expr):
        condition = _asserted_next(place) if purpose in _FOR_A_STATE else None
        is_simulated = _has_simulation(place) and not (obstacle or _starts_threads(place))
        if is_simulated and purpose is not Purpose.YIELD:
            code = f"sim.run(until=sim.now + {ast.unparse(site.duration)})"
            return Replacement("Advance the simulation, which takes no real time.", code)
        if condition and last_name(site.node.func) != "deferLater":
            limit = max(5, math.ceil(2 * each.low))
            sleep = f"{'await ' * is_awaited}{ast.unparse(site.node.func)}({1 / _POLLS_PER_SECOND})"
            remedy = "wait for the condition that the test asserts, not for a guessed time."
            is_real = obstacle or purpose is Purpose.EXTERNAL_SYSTEM
            return Replacement(
                remedy.capitalize() if is_real else f"{_virtual_time(place)}. Or {remedy}",
                f"for _ in range({limit * _POLLS_PER_SECOND}):  # at most {limit} s\n"
                f"    if {condition}:\n        break\n    {sleep}",
            )
    is_simple = not hasattr(statement, "body") or site.kind == "busy_wait"
    above = place.module.parents[site.node]
    expression = above if isinstance(above, ast.Await) else site.node
    code = ast.unparse(statement if is_simple else expression)
    if purpose is Purpose.YIELD:
        return Replacement(
            "Keep it: it takes no time.", f"{code}  # lab: allow-sleep takes no time"
        )
    is_outside = purpose is Purpose.EXTERNAL_SYSTEM or site.kind in (
        "process",
        "pause",
        "busy_wait",
    )
    if is_outside or obstacle:
        why = f", because {obstacle}" if obstacle else ""
        advice = f"Virtual time does not shorten it{why}: replace it by a test double, or allow it."
        return Replacement(advice, f"# lab: allow-sleep needs real time\n{code}")
    how = "the fixture virtual_time" if _takes_sim(place) else "--lab-virtual"
    return Replacement(f"{_virtual_time(place)}.", f"{code}  # takes no time with {how}")


def _virtual_time(place: Place) -> str:
    """Return the advice to use virtual time; ``--lab-virtual`` leaves out tests that take `sim`."""
    if _takes_sim(place):
        return "Keep it, and give the test the fixture virtual_time"
    return "Keep it, and run pytest --lab-virtual"


def _takes_sim(place: Place) -> bool:
    tests = filter(place.module.is_test, place.module.functions_around(place.site.node))
    return any(parameter.arg == "sim" for test in tests for parameter in parameters(test))


def _starts_threads(place: Place) -> bool:
    """Return whether a function has threads, which a run of its simulation would not wait for."""
    names = map(last_name, ast.walk(place.scope))
    return not {"Thread", "Timer", "ThreadPoolExecutor"}.isdisjoint(names)


def _has_simulation(place: Place) -> bool:
    """Return whether a sleep is a step of a synchronous test that has the fixture `sim`."""
    function = place.scope
    is_test = isinstance(function, ast.FunctionDef) and place.module.is_test(function)
    return is_test and isinstance(place.module.names[function].get("sim", [None])[0], ast.arg)


def _asserted_next(place: Place) -> str | None:
    """Return the condition of the assertions after a sleep, if a loop can wait for it."""
    found = [each for each in takewhile(bool, map(_condition, place.neighbours()[1])) if each]
    if not found or any(_UNCHANGED.fullmatch(ast.unparse(each)) for each in found):
        return None
    return ast.unparse(ast.BoolOp(ast.And(), found) if len(found) > 1 else found[0])


def _condition(statement: ast.stmt) -> ast.expr | None:
    """Return the condition of an assertion, if repeated checks do no harm."""
    match statement:
        case ast.Assert(test=test) if only_queries(test):
            return test
        case ast.Expr(value=ast.Call(func=func, args=args)) if all(map(_is_harmless, args)):
            match last_name(func), args:
                case "assertTrue", [one, *_]:
                    return one
                case "assertEqual", [one, other, *_]:
                    return ast.Compare(one, [ast.Eq()], [other])
    return None


def _is_harmless(node: ast.expr) -> bool:
    return isinstance(node, ast.Constant) or only_queries(node)
