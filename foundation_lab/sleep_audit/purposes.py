"""What a sleep waits for: weighted clues in the structure and the words of the code around it."""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from textwrap import shorten
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.sleep_audit.finding import Purpose
from foundation_lab.sleep_audit.module import Function, Loop, ends_early, fixture_name, last_name
from foundation_lab.sleep_audit.sites import is_refuted

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.sleep_audit.durations import Bounds
    from foundation_lab.sleep_audit.wrappers import Place

WORDS = {
    Purpose.SIMULATED_WORK: r"simulat|artificial|pretend|mimic|emulat|long.running|some work|heavy",
    Purpose.BREAKER: r"breaker|circuit|half.?open",
    Purpose.EXPIRY: r"expir|ttl|lease\b|stale|evict|rate.?limit|bucket|window\b|refill|timed?.?out"
    r"|max age|lifetime|cooldown",
    Purpose.RETRY: r"re-?tr(y|ies)|back.?off|reconnect",
    Purpose.TIMER: r"interval|schedul(?!er)|timer|heart.?beat|ticks?\b|pings?\b"
    r"|period|cron|keep.?alive",
    Purpose.PROCESS_RESTART: r"restart|reload|boot|start.?up|shut.?down|kill|terminate\b|popen"
    r"|(server|process|worker|service|daemon|cluster)\b.{0,16}\b(start|stop|ready|up\b|down|exit)",
    Purpose.POOL: r"(get|put)conn|idle|connection pool|pool\b.{0,16}conn",
    Purpose.CLEANUP: r"clean.?up|tear.?down|garbage|gc\b|to be (closed|freed|released)",
    Purpose.PUBLISH: r"publish|deliver|notif|subscri|messages?\b|broadcast|emit\b|propagat",
    Purpose.EXTERNAL_SYSTEM: r"external|database|replica|network|docker|kafka|cluster|eventual"
    r"|kernel|file.?system|index(ed|ing)",
    Purpose.PACING: r"timestamp|distinct|apart\b|stagger|resolution|mtime|elapsed|between",
    Purpose.YIELD: r"yield (to|control)|event loop|context switch",
    Purpose.ASYNC_TASK: r"task|thread|job|future|submit|spawn|start\b|finish|complete|done\b|cancel"
    r"|background|callback|join\b|wait\b|chance|settle",
}
"""Words of each purpose, in comments and in the code next to a sleep; earlier purposes win ties."""

_DENIAL = re.compile(
    r"^(check|verify|ensure|make sure|assert)( that)? no\b|(should|must|does|will|may)(n't| not)\b"
    r"|\b(never|nothing|still|unchanged)\b|^no \w+|\bno (more|further|new)\b|assert.not.called"
)
_SET_EMPTY = re.compile(r"([\w.]+) = (\[\]|\{\}|set\(\)|False|None|0)")
_TEARDOWN = re.compile(r"_?(async)?(tear_?down|clean_?up|finali[sz]e|a?close|stop_)", re.IGNORECASE)
_WAITING = re.compile(r"(^|_)(wait|pause|settle|poll|until|eventually|let)(_|$)", re.IGNORECASE)
_HOLDING = re.compile(r"lock|acquire|time|fail_after|move_on|raises|span|limit|semaphore|measure")
_RECEIVING = re.compile(r"\b(receive|recv\w*|accept|readline)\(")
_CLOCK_ONLY = re.compile(r"(?!.* (and|or) ).*\b(time|monotonic|perf_counter|now)\(\)")
_IDLE = re.compile(r"assert True|['\"]|print\(|log\w*\.|self\.assert\w+\([\d, ]+\)")
_DECISIVE = 4.0
"""Weight from which on only contrary evidence lowers the confidence."""


class Clue(NamedTuple):
    """Evidence for a purpose, with its weight."""

    purpose: Purpose
    weight: float
    words: str


class Verdict(NamedTuple):
    """A purpose, its confidence from 0 to 1, and the evidence in words, the strongest first."""

    purpose: Purpose
    confidence: float
    evidence: tuple[str, ...]


def classify(place: Place, each: Bounds, inherited: Verdict | None) -> Verdict:
    """Return the purpose of a sleep of this duration; `inherited` is that of its wrapper."""
    clues = [*_of_sleep(place, each), *_of_comment(place)]
    if place.site.kind != "fixture":
        clues += [*_of_loop(place), *_of_function(place, each), *_of_neighbours(place)]
    if inherited is not None and inherited.confidence:
        clues.append(Clue(inherited.purpose, 8 * inherited.confidence, "the wrapper waits for it"))
    if not clues:
        return Verdict(Purpose.UNKNOWN, 0.0, ("there is no evidence around it",))
    weights: dict[Purpose, float] = defaultdict(float)
    for clue in clues:
        weights[clue.purpose] += clue.weight
    best = max(weights, key=weights.__getitem__)
    first, second, *_ = [*sorted(weights.values(), reverse=True), 0.0]
    confidence = first / (first + second) * min(1.0, first / _DECISIVE)
    own = sorted((clue for clue in clues if clue.purpose is best), key=lambda clue: -clue.weight)
    return Verdict(best, round(confidence, 2), tuple(dict.fromkeys(c.words for c in own))[:4])


def _of_sleep(place: Place, each: Bounds) -> Iterator[Clue]:
    """Yield the clues in the kind of a sleep, its duration, and the code that receives it."""
    module, (node, kind, duration, _), above = place.module, place.site, place.module.parents
    outer = above[above[node]] if isinstance(above[node], ast.keyword) else above[node]
    taker = last_name(outer.func) if isinstance(outer, ast.Call) else ""
    if kind == "busy_wait":
        yield Clue(Purpose.POLLING, 8, "it spins until its condition holds")
    elif kind == "process":
        yield Clue(Purpose.SIMULATED_WORK, 6, "a command that sleeps simulates one that works")
    elif kind == "wait" and is_refuted(module, node):
        yield Clue(Purpose.NEGATIVE_WAIT, 12, "the test fails if the wait succeeds")
    elif kind == "passed" and "sleep" in str(getattr(above[node], "arg", "")):
        yield Clue(Purpose.RETRY, 3, f"{taker}() uses it to sleep between attempts")
    elif kind == "call_later" or taker == "run_until_complete":
        yield Clue(Purpose.ASYNC_TASK, 4, "the event loop runs meanwhile")
    elif kind != "wrapper" and (taker or isinstance(outer, ast.ListComp | ast.List | ast.Tuple)):
        yield Clue(Purpose.SIMULATED_WORK, 6, "other code runs it")
    elif each.exact == 0 and not isinstance(duration, ast.Name):
        yield Clue(Purpose.YIELD, 7.5, "it sleeps for 0 s, which only lets other code run once")
    elif isinstance(outer, ast.Await) and module.is_test(place.scope):
        yield Clue(Purpose.ASYNC_TASK, 1, "other tasks run while it is awaited")
    if isinstance(duration, ast.expr):
        yield from _of_words(ast.unparse(duration), 3, "it sleeps for")


def _of_loop(place: Place) -> Iterator[Clue]:
    """Yield the clues in the loop, `try` or `with` statement around a sleep."""
    after_error = False
    for outer, inner in place.module.steps_up(place.site.node):
        after_error = after_error or isinstance(outer, ast.ExceptHandler)
        if isinstance(outer, ast.Try) and inner in outer.finalbody:
            yield Clue(Purpose.CLEANUP, 5, "it is in a finally")
        if isinstance(outer, ast.With | ast.AsyncWith) and outer.body[0] is place.statement:
            head = ", ".join(ast.unparse(item.context_expr) for item in outer.items)
            if len(outer.body) <= 2 and _HOLDING.search(head.lower()):
                yield Clue(Purpose.SIMULATED_WORK, 7, f"it is the content of 'with {head}'")
        if isinstance(outer, Loop) and inner in outer.body:
            if _polls(outer):
                yield Clue(Purpose.POLLING, 9, "it is in a loop that ends when a condition holds")
            elif after_error:
                yield Clue(Purpose.RETRY, 5, "it is in a loop, and follows an error")
            else:
                yield Clue(Purpose.PACING, 3.5, "it separates the rounds of a loop")
            return


def _polls(loop: Loop) -> bool:
    """Return whether a loop waits for a condition, rather than counting, serving or working."""
    if _RECEIVING.search(ast.unparse(loop.body[0])):
        return False
    if not isinstance(loop, ast.While) or isinstance(loop.test, ast.Constant):
        return ends_early(loop) or any(map(_updates_its_condition, loop.body))
    condition = ast.unparse(loop.test)
    counters = [ast.unparse(each.target) for each in loop.body if isinstance(each, ast.AugAssign)]
    is_fixed = _CLOCK_ONLY.match(condition) or condition.split()[0] in counters
    works = len(loop.body) > 2 and re.fullmatch(
        r"[\w. ]*(stop|running|closed|quit)[\w.()]*", condition
    )
    return ends_early(loop) or not (is_fixed or works)


def _updates_its_condition(branch: ast.stmt) -> bool:
    """Return whether a statement has the form ``if not done: sleep(1); done = …``."""
    if not isinstance(branch, ast.If):
        return False
    assigned = {last_name(name) for each in branch.body for name in getattr(each, "targets", ())}
    return any(isinstance(each, ast.Name) and each.id in assigned for each in ast.walk(branch.test))


def _of_function(place: Place, each: Bounds) -> Iterator[Clue]:
    """Yield the clues in the role of the function around a sleep."""
    module, function = place.module, place.scope
    name = f"{getattr(function, 'name', 'lambda')}()"
    if module.is_test(function):
        steps = [each for each in vars(function)["body"] if not _IDLE.match(ast.unparse(each))]
        if steps == [place.statement] and place.wrapper is None:
            yield Clue(Purpose.SIMULATED_WORK, 4, "the test does nothing else")
    elif fixture_name(function) or _TEARDOWN.match(name):
        yields = [node.lineno for node in ast.walk(function) if isinstance(node, ast.Yield)]
        if not fixture_name(function) or min(yields, default=1e9) < place.site.node.lineno:
            yield Clue(Purpose.CLEANUP, 6, f"it is in the teardown of {name}")
    elif _WAITING.search(name.removesuffix("()")):
        yield Clue(Purpose.ASYNC_TASK, 1.5, f"{name} waits for its callers")
    elif not _is_test_body(place) and not re.match("_?(set_?up|start)", name, re.IGNORECASE):
        is_inner = isinstance(function, ast.Lambda) or module.functions_around(function)
        weight = (5 if is_inner else 4) * (0.4 if place.wrapper else 1) + 2 * (each.low >= 30)
        where = "at module level" if function is module.tree else f"in {name}, which is not a test"
        yield Clue(Purpose.SIMULATED_WORK, weight, f"it is {where}")


def _is_test_body(place: Place) -> bool:
    """Return whether the function around a sleep contains assertions, as a part of a test does."""
    return isinstance(place.scope, Function) and any(
        isinstance(node, ast.Assert) or last_name(node).startswith(("assert", "raises"))
        for node in ast.walk(place.scope)
    )


def _of_neighbours(place: Place) -> Iterator[Clue]:
    """Yield the clues in the two statements before and the two after a sleep."""
    before, after = ([_first_line(each) for each in side[:2]] for side in place.neighbours())
    for lines, where in ((before, "it is preceded by"), (after, "it is followed by")):
        for line, weight in zip(lines, (2, 1.4), strict=False):
            yield from _of_words(line, weight, where)
    called = [
        re.match(r"(?:await )?(?!\S*assert|print|log)([\w.]+)\(", each[0])
        for each in (before, after)
        if each
    ]
    if len(called) == 2 and called[0] and called[1] and called[0][1] == called[1][1]:
        yield Clue(Purpose.PACING, 4.5, f"{called[0][1]}() is called before and after it")
    claims = {re.sub(r"^([\w.]+) = ", r"assert \1 == ", line) for line in before}
    claims |= {f"assert not {found[1]}" for found in map(_SET_EMPTY.fullmatch, before) if found}
    if after and "assert" in after[0]:
        if after[0] in claims or _DENIAL.search(after[0]):
            yield Clue(Purpose.NEGATIVE_WAIT, 4.5, "the test then asserts that nothing has changed")
        else:
            yield Clue(Purpose.ASYNC_TASK, 0.9, "the test then asserts a result")


def _of_comment(place: Place) -> Iterator[Clue]:
    """Yield the clues in the comment at the end of a sleep's line, or else right above it."""
    lines, number = place.module.lines, place.site.node.lineno - 1
    found = re.findall(r"#\s*(?!\s*(?:lab|noqa|type|pragma)\b)([^#]+)$", lines[number])
    if not found:
        while number > 0 and lines[number - 1].lstrip().startswith("#"):
            number -= 1
            found.insert(0, lines[number].strip("# \t"))
    comment = " ".join(found)
    yield from _of_words(comment, 6, "the comment says")
    if _DENIAL.search(re.split(r"otherwise|or else|if not", comment.lower())[0]):
        yield Clue(Purpose.NEGATIVE_WAIT, 6.5, f"the comment says {_quoted(comment)}")


def _of_words(text: str, weight: float, where: str) -> Iterator[Clue]:
    words = re.sub(r"(?<=[a-z])(?=[A-Z])|_", " ", text).lower()
    for purpose, pattern in WORDS.items():
        if re.search(rf"\b({pattern})", words):
            # Nearly every wait is also one for background work, so these words count less.
            factor = 0.6 if purpose is Purpose.ASYNC_TASK else 1.0
            yield Clue(purpose, weight * factor, f"{where} {_quoted(text)}")


def _first_line(statement: ast.stmt) -> str:
    is_text = isinstance(getattr(statement, "value", None), ast.Constant)
    return (
        "" if is_text and isinstance(statement, ast.Expr) else ast.unparse(statement).split("\n")[0]
    )


def _quoted(text: str) -> str:
    return f"'{shorten(text, 80, placeholder='…')}'"
