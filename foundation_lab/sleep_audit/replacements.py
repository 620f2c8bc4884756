"""Replacements of sleeps: code that runs where the sleep stands, with the names in scope there."""

from __future__ import annotations

import ast
import math
from typing import TYPE_CHECKING

from foundation_lab.sleep_audit.finding import Purpose, Replacement
from foundation_lab.sleep_audit.module import argument, last_name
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


def replacement(place: Place, each: Bounds, purpose: Purpose) -> Replacement:
    """Return the replacement of the statement with a sleep of this duration and purpose."""
    statement, site = place.statement, place.site
    value = getattr(statement, "value", None)
    is_awaited = isinstance(value, ast.Await)
    is_whole = isinstance(statement, ast.Expr) and site.node in (
        value,
        getattr(value, "value", None),
    )
    is_plain = is_whole and site.kind == "sleep" and site.unit == 1 and site.duration is not None
    if is_plain and isinstance(site.node, ast.Call) and isinstance(site.duration, ast.expr):
        condition = _asserted_next(place) if purpose in _FOR_A_STATE else None
        if _has_simulation(place):
            code = f"sim.run(until=sim.now + {ast.unparse(site.duration)})"
            return Replacement("Advance the simulation, which takes no real time.", code)
        if condition and last_name(site.node.func) != "deferLater":
            limit = max(5, math.ceil(2 * each.low))
            sleep = f"{'await ' * is_awaited}{ast.unparse(site.node.func)}({1 / _POLLS_PER_SECOND})"
            return Replacement(
                "Wait for the condition that the test asserts, not for a guessed time.",
                f"for _ in range({limit * _POLLS_PER_SECOND}):  # at most {limit} s\n"
                f"    if {condition}:\n        break\n    {sleep}",
            )
    is_simple = not hasattr(statement, "body") or site.kind == "busy_wait"
    code = ast.unparse(statement if is_simple else site.node)
    if purpose is Purpose.YIELD:
        return Replacement(
            "Keep it: it takes no time.", f"{code}  # lab: allow-sleep takes no time"
        )
    if purpose is Purpose.EXTERNAL_SYSTEM or site.kind in ("process", "pause", "busy_wait"):
        advice = "Virtual time does not shorten it: replace it by a test double, or allow it."
        return Replacement(advice, f"# lab: allow-sleep needs real time\n{code}")
    advice = "Keep it, and give the test the fixture virtual_time, or run pytest --lab-virtual."
    return Replacement(advice, f"{code}  # takes no time with the fixture virtual_time")


def _has_simulation(place: Place) -> bool:
    """Return whether a sleep is a step of a synchronous test that has the fixture `sim`."""
    function = place.scope
    is_test = isinstance(function, ast.FunctionDef) and place.module.is_test(function)
    return is_test and isinstance(place.module.names[function].get("sim", [None])[0], ast.arg)


def _asserted_next(place: Place) -> str | None:
    """Return the condition of the assertion after a sleep, if repeated checks do no harm."""
    match place.neighbours()[1]:
        case [ast.Assert(test=test), *_] if only_queries(test):
            return ast.unparse(test)
        case [ast.Expr(value=ast.Call() as call), *_] if all(map(_is_harmless, call.args)):
            one, other = (ast.unparse(argument(call, n) or ast.Constant(None)) for n in (0, 1))
            forms = {"assertTrue": one, "assertEqual": f"({one}) == ({other})"}
            return forms.get(last_name(call.func))
    return None


def _is_harmless(node: ast.expr) -> bool:
    return isinstance(node, ast.Constant) or only_queries(node)
