"""Guess what a sleep waits for, from the structure and the words of the code around it.

Each clue has a weight, and the purpose with the largest sum of weights wins.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from math import inf
from textwrap import shorten
from typing import TYPE_CHECKING, Final, NamedTuple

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


class Clue(NamedTuple):
    """Evidence for a purpose, with its weight."""

    purpose: Purpose
    weight: float
    words: str

    def about(self, subject: str) -> Clue:
        """Return the clue with a piece of the audited code in its words."""
        return self._replace(words=self.words.format(subject))


class _Clues:
    """The kinds of clue; a plain number is the weight of one whose purpose or weight varies.

    The weights are judgements, not probabilities. They were adjusted to the model-labelled sleeps
    of `tests/sleep_audit/test_labels.py`, so run that test after a change. Only their ratios
    matter. They fall into three groups.
    """

    # The structure shows what the sleep does. These outweigh any one word in a comment.
    WAIT_THAT_MUST_FAIL: Final = Clue(
        Purpose.NEGATIVE_WAIT, 12, "the test fails if the wait succeeds"
    )
    POLLING_LOOP: Final = Clue(
        Purpose.POLLING, 9, "it is in a loop that ends when a condition holds"
    )
    BUSY_WAIT: Final = Clue(Purpose.POLLING, 8, "it spins until its condition holds")
    VERDICT_OF_WRAPPER: Final = 8  # times the confidence of that verdict
    ZERO_DURATION: Final = Clue(
        Purpose.YIELD, 7.5, "it sleeps for 0 s, which only lets other code run once"
    )
    HOLDS_LOCK_OR_TIME_LIMIT: Final = Clue(
        Purpose.SIMULATED_WORK, 7, "it is the content of 'with {}'"
    )

    # The author states the purpose, or the place usually has only one. Each of these gives
    # full confidence, unless another clue contradicts it.
    # A denial counts more than a word, since "no retry follows" has a word of RETRY.
    DENIAL_IN_COMMENT: Final = Clue(Purpose.NEGATIVE_WAIT, 6.5, "the comment says {}")
    WORD_IN_COMMENT: Final = 6
    SLEEPING_COMMAND: Final = Clue(
        Purpose.SIMULATED_WORK, 6, "a command that sleeps simulates one that works"
    )
    RUN_BY_OTHER_CODE: Final = Clue(Purpose.SIMULATED_WORK, 6, "other code runs it")
    IN_TEARDOWN: Final = Clue(Purpose.CLEANUP, 6, "it is in the teardown of {}")
    IN_FINALLY: Final = Clue(Purpose.CLEANUP, 5, "it is in a finally")
    IN_LOOP_AFTER_ERROR: Final = Clue(Purpose.RETRY, 5, "it is in a loop, and follows an error")
    IN_INNER_FUNCTION: Final = 5
    BETWEEN_EQUAL_CALLS: Final = Clue(Purpose.PACING, 4.5, "{}() is called before and after it")
    ASSERTS_NO_CHANGE: Final = Clue(
        Purpose.NEGATIVE_WAIT, 4.5, "the test then asserts that nothing has changed"
    )
    IN_OTHER_FUNCTION: Final = 4
    WHOLE_TEST: Final = Clue(Purpose.SIMULATED_WORK, 4, "the test does nothing else")
    RUNS_EVENT_LOOP: Final = Clue(Purpose.ASYNC_TASK, 4, "the event loop runs meanwhile")
    FULL_CONFIDENCE: Final = 4.0  # a smaller sum lowers the confidence in proportion

    # These also occur with other purposes, so none of them alone gives full confidence.
    IN_OTHER_LOOP: Final = Clue(Purpose.PACING, 3.5, "it separates the rounds of a loop")
    PASSED_AS_SLEEP_FUNCTION: Final = Clue(
        Purpose.RETRY, 3, "{}() uses it to sleep between attempts"
    )
    WORD_IN_DURATION: Final = 3
    VERY_LONG: Final = 2  # added to that of the function
    WORD_IN_NEIGHBOURS: Final = (2, 1.4)  # the nearest statement on each side, and the next one
    IN_WAITING_FUNCTION: Final = Clue(Purpose.ASYNC_TASK, 1.5, "{} waits for its callers")
    AWAITED_IN_TEST: Final = Clue(Purpose.ASYNC_TASK, 1, "other tasks run while it is awaited")
    ASSERTS_RESULT: Final = Clue(Purpose.ASYNC_TASK, 0.9, "the test then asserts a result")


_FACTOR_FOR_TASK_WORDS: Final = 0.6
"""Nearly every wait is also one for background work, so the words of that purpose count less."""

_FACTOR_FOR_WRAPPERS: Final = 0.4
"""A function that calls a wrapper counts less, so that the wrapper's own verdict can prevail."""

_VERY_LONG_SECONDS: Final = 30
"""A test would hardly wait this long, so such a sleep probably stands for work that is cut short.
The value is a judgement."""

_MOST_STATEMENTS_OF_A_WAIT: Final = 2
"""A block that exists for its sleep has at most one other statement; a longer one does work."""

_MOST_REASONS: Final = 4
_LONGEST_QUOTE: Final = 80
"""These two limits keep the evidence of a finding to a few lines."""


class PurposeGuess(NamedTuple):
    """A purpose, its confidence from 0 to 1, and the evidence in words, the strongest first."""

    purpose: Purpose
    confidence: float
    evidence: tuple[str, ...]


def classify(place: Place, each: Bounds, inherited: PurposeGuess | None) -> PurposeGuess:
    """Return the purpose of a sleep of this duration; `inherited` is that of its wrapper."""
    clues = [*_of_sleep(place, each), *_of_comment(place)]
    if place.site.kind != "fixture":
        clues += [*_of_loop(place), *_of_function(place, each), *_of_neighbours(place)]
    if inherited is not None and inherited.confidence:
        weight = _Clues.VERDICT_OF_WRAPPER * inherited.confidence
        clues.append(Clue(inherited.purpose, weight, "the wrapper waits for it"))
    if not clues:
        return PurposeGuess(Purpose.UNKNOWN, 0.0, ("there is no evidence around it",))
    weights: dict[Purpose, float] = defaultdict(float)
    for clue in clues:
        weights[clue.purpose] += clue.weight
    best = max(weights, key=weights.__getitem__)
    first, second, *_ = [*sorted(weights.values(), reverse=True), 0.0]
    confidence = first / (first + second) * min(1.0, first / _Clues.FULL_CONFIDENCE)
    own = sorted((clue for clue in clues if clue.purpose is best), key=lambda clue: -clue.weight)
    reasons = tuple(dict.fromkeys(clue.words for clue in own))
    return PurposeGuess(best, round(confidence, 2), reasons[:_MOST_REASONS])


def _of_sleep(place: Place, each: Bounds) -> Iterator[Clue]:
    """Yield the clues in the kind of a sleep, its duration, and the code that receives it."""
    module, (node, kind, duration, _), above = place.module, place.site, place.module.parents
    outer = above[above[node]] if isinstance(above[node], ast.keyword) else above[node]
    taker = last_name(outer.func) if isinstance(outer, ast.Call) else ""
    if kind == "busy_wait":
        yield _Clues.BUSY_WAIT
    elif kind == "process":
        yield _Clues.SLEEPING_COMMAND
    elif kind == "wait" and is_refuted(module, node):
        yield _Clues.WAIT_THAT_MUST_FAIL
    elif kind == "passed" and "sleep" in str(getattr(above[node], "arg", "")):
        yield _Clues.PASSED_AS_SLEEP_FUNCTION.about(taker)
    elif kind == "call_later" or taker == "run_until_complete":
        yield _Clues.RUNS_EVENT_LOOP
    elif kind != "wrapper" and (taker or isinstance(outer, ast.ListComp | ast.List | ast.Tuple)):
        yield _Clues.RUN_BY_OTHER_CODE
    elif each.exact == 0 and not isinstance(duration, ast.Name):
        yield _Clues.ZERO_DURATION
    elif isinstance(outer, ast.Await) and module.is_test(place.scope):
        yield _Clues.AWAITED_IN_TEST
    if isinstance(duration, ast.expr):
        yield from _of_words(ast.unparse(duration), _Clues.WORD_IN_DURATION, "it sleeps for")


def _of_loop(place: Place) -> Iterator[Clue]:
    """Yield the clues in the loop, `try` or `with` statement around a sleep."""
    after_error = False
    for outer, inner in place.module.steps_up(place.site.node):
        after_error = after_error or isinstance(outer, ast.ExceptHandler)
        if isinstance(outer, ast.Try) and inner in outer.finalbody:
            yield _Clues.IN_FINALLY
        if isinstance(outer, ast.With | ast.AsyncWith) and outer.body[0] is place.statement:
            head = ", ".join(ast.unparse(item.context_expr) for item in outer.items)
            if len(outer.body) <= _MOST_STATEMENTS_OF_A_WAIT and _HOLDING.search(head.lower()):
                yield _Clues.HOLDS_LOCK_OR_TIME_LIMIT.about(head)
        if isinstance(outer, Loop) and inner in outer.body:
            if _polls(outer):
                yield _Clues.POLLING_LOOP
            elif after_error:
                yield _Clues.IN_LOOP_AFTER_ERROR
            else:
                yield _Clues.IN_OTHER_LOOP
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
    works = len(loop.body) > _MOST_STATEMENTS_OF_A_WAIT and re.fullmatch(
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
            yield _Clues.WHOLE_TEST
    elif fixture_name(function) or _TEARDOWN.match(name):
        yields = [node.lineno for node in ast.walk(function) if isinstance(node, ast.Yield)]
        if not fixture_name(function) or min(yields, default=inf) < place.site.node.lineno:
            yield _Clues.IN_TEARDOWN.about(name)
    elif _WAITING.search(name.removesuffix("()")):
        yield _Clues.IN_WAITING_FUNCTION.about(name)
    elif not _is_test_body(place) and not re.match("_?(set_?up|start)", name, re.IGNORECASE):
        is_inner = isinstance(function, ast.Lambda) or module.functions_around(function)
        weight: float = _Clues.IN_INNER_FUNCTION if is_inner else _Clues.IN_OTHER_FUNCTION
        if place.wrapper:
            weight *= _FACTOR_FOR_WRAPPERS
        if each.low >= _VERY_LONG_SECONDS:
            weight += _Clues.VERY_LONG
        where = "at module level" if function is module.tree else f"in {name}, which is not a test"
        yield Clue(Purpose.SIMULATED_WORK, weight, f"it is {where}")


def _is_test_body(place: Place) -> bool:
    """Return whether the function around a sleep contains assertions, as a part of a test does."""
    return isinstance(place.scope, Function) and any(
        isinstance(node, ast.Assert) or last_name(node).startswith(("assert", "raises"))
        for node in ast.walk(place.scope)
    )


def _of_neighbours(place: Place) -> Iterator[Clue]:
    """Yield the clues in the statements just before and just after a sleep."""
    reach = len(_Clues.WORD_IN_NEIGHBOURS)
    before, after = ([_first_line(each) for each in side[:reach]] for side in place.neighbours())
    for lines, where in ((before, "it is preceded by"), (after, "it is followed by")):
        for line, weight in zip(lines, _Clues.WORD_IN_NEIGHBOURS, strict=False):
            yield from _of_words(line, weight, where)
    called = [
        re.match(r"(?:await )?(?!\S*assert|print|log)([\w.]+)\(", each[0])
        for each in (before, after)
        if each
    ]
    if len(called) == 2 and called[0] and called[1] and called[0][1] == called[1][1]:
        yield _Clues.BETWEEN_EQUAL_CALLS.about(called[0][1])
    claims = {re.sub(r"^([\w.]+) = ", r"assert \1 == ", line) for line in before}
    claims |= {f"assert not {found[1]}" for found in map(_SET_EMPTY.fullmatch, before) if found}
    if after and "assert" in after[0]:
        if after[0] in claims or _DENIAL.search(after[0]):
            yield _Clues.ASSERTS_NO_CHANGE
        else:
            yield _Clues.ASSERTS_RESULT


def _of_comment(place: Place) -> Iterator[Clue]:
    """Yield the clues in the comment at the end of a sleep's line, or else right above it."""
    lines, number = place.module.lines, place.site.node.lineno - 1
    found = re.findall(r"#\s*(?!\s*(?:lab|noqa|type|pragma)\b)([^#]+)$", lines[number])
    if not found:
        while number > 0 and lines[number - 1].lstrip().startswith("#"):
            number -= 1
            found.insert(0, lines[number].strip("# \t"))
    comment = " ".join(found)
    yield from _of_words(comment, _Clues.WORD_IN_COMMENT, "the comment says")
    if _DENIAL.search(re.split(r"otherwise|or else|if not", comment.lower())[0]):
        yield _Clues.DENIAL_IN_COMMENT.about(_quoted(comment))


def _of_words(text: str, weight: float, where: str) -> Iterator[Clue]:
    words = re.sub(r"(?<=[a-z])(?=[A-Z])|_", " ", text).lower()
    for purpose, pattern in WORDS.items():
        if re.search(rf"\b({pattern})", words):
            factor = _FACTOR_FOR_TASK_WORDS if purpose is Purpose.ASYNC_TASK else 1.0
            yield Clue(purpose, weight * factor, f"{where} {_quoted(text)}")


def _first_line(statement: ast.stmt) -> str:
    is_text = isinstance(getattr(statement, "value", None), ast.Constant)
    return (
        "" if is_text and isinstance(statement, ast.Expr) else ast.unparse(statement).split("\n")[0]
    )


def _quoted(text: str) -> str:
    return f"'{shorten(text, _LONGEST_QUOTE, placeholder='…')}'"
