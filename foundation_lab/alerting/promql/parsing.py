"""PromQL text as an expression, by recursive descent; accepts the syntax of Prometheus 2 and 3."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final, TypeVar

from foundation_lab.alerting.promql.histograms import OF_NATIVE, classic_form
from foundation_lab.alerting.promql.labels import NAME
from foundation_lab.alerting.promql.signatures import AGGREGATIONS, CALLS, check
from foundation_lab.alerting.promql.tokens import Token, Tokens
from foundation_lab.errors import nearest
from foundation_lab.telemetry.promql.expression import (
    PRECEDENCE,
    Aggregation,
    Call,
    Expression,
    Negation,
    Number,
    Operation,
    Text,
)
from foundation_lab.telemetry.promql.notation import LABEL_NAME
from foundation_lab.telemetry.promql.selector import Matcher, Selector, Subquery, Window

T = TypeVar("T")

_KEYWORDS: Final = ("bool", "on", "ignoring", "group_left", "group_right", "atan2")
"""Words that are never the name of a metric."""

_UNSUPPORTED: Final = ("histogram_stddev", "histogram_stdvar", "histogram_quantiles", "info")
"""Functions of Prometheus that are not to be taken for typing errors."""

_ONE_OPERAND: Final = max(PRECEDENCE.values()) + 1


def parse(text: str) -> Expression:
    """Return the expression that a PromQL text describes.

    Raises:
        ValueError: The text is not PromQL, or uses a part of it that is not supported; the message
            names that part and its column.

    Examples:
        >>> print(parse('sum(rate(requests_total{outcome!="ok"}[5m])) by (client) > 1'))
        sum by (client) (rate(requests_total{outcome!="ok"}[5m])) > 1
    """
    tokens = Tokens(text)
    try:
        found = _expression(tokens)
    except RecursionError:
        raise tokens.unsupported(
            tokens.next, "Nesting this deep", "Split the expression into recording rules."
        ) from None
    if tokens.next.kind != "end":
        raise tokens.unexpected("an operator or the end of the expression")
    return found


def _expression(tokens: Tokens, level: int = 0) -> Expression:
    """Return an expression with the operators that bind at least as strongly as `level`."""
    left = _operand(tokens)
    while PRECEDENCE.get(tokens.word, -1) >= level:
        at = tokens.take()
        operator, modifiers = at.text.lower(), _modifiers(tokens)
        right = _expression(tokens, PRECEDENCE[operator] + (operator != "^"))
        left = _checked(tokens, at, Operation(operator, left, right, **modifiers))
    return left


def _modifiers(tokens: Tokens) -> dict[str, Any]:
    """Return the arguments of `Operation` that stand after its operator."""
    found: dict[str, Any] = {"as_number": bool(tokens.accept("bool"))}
    if matching := tokens.accept("on", "ignoring"):
        found |= {"on": matching == "on", "labels": _labels(tokens)}
        if side := tokens.accept("group_left", "group_right"):
            found["many"] = side.removeprefix("group_")
            found["copied"] = _labels(tokens) if tokens.word == "(" else ()
    return found


def _operand(tokens: Tokens) -> Expression:
    at = tokens.next
    if sign := tokens.accept("+", "-"):
        value = _expression(tokens, PRECEDENCE["^"])
        negative = _checked(tokens, at, Negation(value))
        if sign == "+":
            return value
        return Number(-value.value) if isinstance(value, Number) else negative
    found = _primary(tokens)
    enclosed = at.text == "("
    while tokens.word in ("[", "offset", "@"):
        suffix = _window if tokens.word == "[" else _moved
        found, enclosed = suffix(tokens, found, enclosed=enclosed), False
    if tokens.word in ("anchored", "smoothed"):
        raise tokens.unsupported(tokens.next, f"The modifier {tokens.word!r}")
    return found


def _primary(tokens: Tokens) -> Expression:
    at = tokens.next
    if tokens.accept("("):
        inner = _expression(tokens)
        tokens.expect(")")
        return inner
    if at.kind == "number" or tokens.word in ("inf", "nan"):
        return Number(tokens.number())
    if at.kind == "text":
        return Text(tokens.text())
    if at.text != "{":
        if at.kind != "name" or tokens.word in _KEYWORDS:
            raise tokens.unexpected("a metric, a function or a number")
        tokens.take()
        aggregates = at.text.lower() in (*AGGREGATIONS, "limitk", "limit_ratio")
        if aggregates and tokens.word in ("(", "by", "without"):
            return _aggregation(tokens, at)
        if tokens.word == "(":
            return _call(tokens, at)
    return _selector(tokens, at)


def _call(tokens: Tokens, name: Token) -> Expression:
    if name.text in ("fill", "fill_left", "fill_right"):
        raise tokens.unsupported(name, f"The modifier {name.text}")
    if name.text not in CALLS:
        near = nearest(name.text, [*CALLS, *AGGREGATIONS])
        hint = f"Did you mean {near[0]!r}?" if near and name.text not in _UNSUPPORTED else ""
        raise tokens.unsupported(name, f"The function {name.text!r}", hint)
    call = Call(name.text, _list(tokens, "()", _expression))
    _checked(tokens, name, call)
    if name.text in OF_NATIVE and classic_form(call) is None:
        part = f"{name.text!r} on this expression"
        raise tokens.unsupported(name, part, "Use the _sum and _count metrics instead.")
    return call


def _aggregation(tokens: Tokens, name: Token) -> Expression:
    operator = name.text.lower()
    if operator not in AGGREGATIONS:
        raise tokens.unsupported(name, f"The aggregation {operator!r}")
    grouping = tokens.accept("by", "without")
    labels = _labels(tokens) if grouping else ()
    arguments = _list(tokens, "()", _expression)
    if not grouping and (grouping := tokens.accept("by", "without")):
        labels = _labels(tokens)
    if len(arguments) != (count := len(AGGREGATIONS[operator])):
        raise tokens.invalid(
            name,
            f"wrong number of arguments for {operator!r}: expected {count}, got {len(arguments)}",
        )
    parameter = arguments[0] if count == 2 else None
    found = Aggregation(operator, arguments[-1], labels, grouping == "without", parameter)
    return _checked(tokens, name, found)


def _selector(tokens: Tokens, at: Token) -> Selector:
    name = at.text if at.kind == "name" else ""
    matchers = list(_list(tokens, "{}", _matcher)) if tokens.word == "{" else []
    names = [each for each in matchers if each.name == NAME]
    if name and names:
        raise tokens.invalid(at, f"the metric name {name!r} is specified twice. Remove {names[0]}.")
    if not name and all(each.accepts("") for each in matchers):
        raise tokens.invalid(
            at, "the selector matches all series. Add a metric name or a non-empty label matcher."
        )
    if len(names) == 1 and names[0].operator == "=" and names[0].value:
        name = names[0].value
        matchers.remove(names[0])
    matchers.sort(key=lambda each: (each.name, each.operator, each.value))
    return Selector(name, tuple(matchers))


def _matcher(tokens: Tokens) -> Matcher:
    quoted, name = tokens.next.kind == "text", _label(tokens)
    if quoted and tokens.word in (",", "}"):
        return Matcher(NAME, "=", name)
    operator = tokens.expect("=", "!=", "=~", "!~")
    at, value = tokens.next, tokens.text()
    if tokens.word == "or":
        part = "'or' between label matchers"
        raise tokens.unsupported(tokens.next, part, "Use a regular expression instead.")
    try:
        return Matcher(name, operator, value)
    except ValueError as error:
        raise tokens.invalid(at, str(error)) from None


def _window(tokens: Tokens, series: Expression, *, enclosed: bool) -> Expression:
    at, length = tokens.take(), _length(tokens)
    if tokens.accept_colon():
        step = None if tokens.word == "]" else _length(tokens)
        tokens.expect("]")
        return _checked(tokens, at, Subquery(series, length, step))
    tokens.expect("]")
    if enclosed or not isinstance(series, Selector):
        raise tokens.invalid(at, "'[' must follow a selector. For a subquery, use [5m:].")
    if series.offset or series.at is not None:
        raise tokens.invalid(at, "'[' must come before 'offset' and '@'")
    return Window(series, length)


def _length(tokens: Tokens) -> float:
    at, length = tokens.next, round(tokens.duration(), 3)
    if length <= 0:
        raise tokens.invalid(at, "the duration must be positive")
    return length


def _moved(tokens: Tokens, series: Expression, *, enclosed: bool) -> Any:
    """Return a selector, window or subquery with its ``offset`` or ``@``."""
    if isinstance(series, Window):
        return replace(series, series=_moved(tokens, series.series, enclosed=enclosed))
    at = tokens.take()
    if enclosed or not isinstance(series, Selector | Subquery):
        raise tokens.invalid(at, f"{at.text!r} must follow a selector or a subquery")
    if series.at is not None if at.text == "@" else series.offset:
        raise tokens.invalid(at, f"{at.text!r} is specified twice")
    if at.text != "@":
        return replace(series, offset=tokens.duration(_ONE_OPERAND))
    if edge := tokens.accept("start", "end"):
        tokens.expect("(")
        tokens.expect(")")
    return replace(series, at=edge or tokens.duration(_ONE_OPERAND))


def _labels(tokens: Tokens) -> tuple[str, ...]:
    return _list(tokens, "()", _label)


def _label(tokens: Tokens) -> str:
    if tokens.next.kind == "text":
        return tokens.text()
    if not LABEL_NAME.fullmatch(tokens.word):
        raise tokens.unexpected("a label name")
    return tokens.take().text


def _list(tokens: Tokens, brackets: str, entry: Callable[[Tokens], T]) -> tuple[T, ...]:
    tokens.expect(brackets[0])
    found = []
    while not tokens.accept(brackets[1]):
        found.append(entry(tokens))
        if tokens.expect(",", brackets[1]) != ",":
            break
    return tuple(found)


def _checked(tokens: Tokens, at: Token, node: Expression) -> Expression:
    try:
        check(node)
    except ValueError as error:
        raise tokens.invalid(at, str(error)) from None
    return node
