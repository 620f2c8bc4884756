"""Expressions over series, as in PromQL.

Python operators build them: ``errors.increase("5m").sum() / requests.increase("5m").sum() > 0.1``.
`str` returns the same expression as PromQL. `foundation_lab.alerting.promql` evaluates it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias

from foundation_lab.telemetry.promql.notation import label_text, number_text, quoted
from foundation_lab.units.quantities import as_number

Names: TypeAlias = str | Sequence[str]
"""One name of a label, or several."""


class Operators:
    """The operators that metrics share with expressions."""

    def __add__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined("+", other)

    def __sub__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined("-", other)

    def __mul__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined("*", other)

    def __truediv__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined("/", other)

    def __gt__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined(">", other)

    def __ge__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined(">=", other)

    def __lt__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined("<", other)

    def __le__(self, other: Operators | float) -> Operation:
        return as_expression(self).combined("<=", other)


class Expression(Operators):
    """Base class of all expressions: operators, functions of one vector, and aggregations."""

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The expressions that this one is made of."""
        return ()

    def combined(
        self,
        operator: str,
        other: Operators | float,
        *,
        on: Names | None = None,
        ignoring: Names | None = None,
        group_left: Names | None = None,
        group_right: Names | None = None,
        as_number: bool = False,
    ) -> Operation:
        """Return the result of an operator, with control over the matching of series.

        Args:
            operator: An arithmetic operator or a comparison of PromQL, or ``and``, ``or``,
                ``unless``.
            other: The right operand.
            on: The only labels to match by.
            ignoring: Labels to leave out of the matching.
            group_left: Several series on the left match one on the right; the labels to copy from
                the right, if any.
            group_right: The same with exchanged sides.
            as_number: Whether a comparison returns 1 or 0 instead of filtering (``bool``).
        """
        if on is not None and ignoring is not None:
            message = (
                f"on={on!r} and ignoring={ignoring!r} are mutually exclusive. Pass only one of "
                "them."
            )
            raise ValueError(message)
        if operator not in PRECEDENCE:
            raise ValueError(
                f"Unknown operator {operator!r}. Expected one of {' '.join(PRECEDENCE)}."
            )
        many: Literal["", "left", "right"] = ""
        if group_left is not None or group_right is not None:
            many = "right" if group_left is None else "left"
        copied = group_left if group_right is None else group_right
        return Operation(
            operator,
            self,
            as_expression(other),
            _names(on) if on is not None else None if ignoring is None else _names(ignoring),
            on is not None,
            many,
            () if copied is None else _names(copied),
            as_number,
        )

    def __radd__(self, other: float) -> Operation:
        return Number(other).combined("+", self)

    def __rsub__(self, other: float) -> Operation:
        return Number(other).combined("-", self)

    def __rmul__(self, other: float) -> Operation:
        return Number(other).combined("*", self)

    def __rtruediv__(self, other: float) -> Operation:
        return Number(other).combined("/", self)

    def __mod__(self, other: Expression | float) -> Operation:
        return self.combined("%", other)

    def __pow__(self, other: Expression | float) -> Operation:
        return self.combined("^", other)

    def eq(self, other: Expression | float) -> Operation:
        """Return the series whose value equals the other one (``==``)."""
        return self.combined("==", other)

    def ne(self, other: Expression | float) -> Operation:
        """Return the series whose value differs from the other one (``!=``)."""
        return self.combined("!=", other)

    def __and__(self, other: Expression) -> Operation:
        return self.combined("and", other)

    def __or__(self, other: Expression) -> Operation:
        return self.combined("or", other)

    def unless(self, other: Expression) -> Operation:
        """Return the series without a match on the other side."""
        return self.combined("unless", other)

    def __neg__(self) -> Negation:
        return Negation(self)

    def __bool__(self) -> bool:
        raise TypeError(
            f"{self} has no truth value. Combine conditions with & and |, and put each one in "
            "parentheses."
        )

    def call(self, function: str, *arguments: float) -> Call:
        """Return a function of PromQL with this expression as its first argument."""
        return Call(function, (self, *map(Number, arguments)))

    def abs(self) -> Call:
        """Return the absolute values."""
        return self.call("abs")

    def clamp(self, least: float, most: float) -> Call:
        """Return the values, limited to a range."""
        return self.call("clamp", least, most)

    def absent(self) -> Call:
        """Return 1 while there is no series."""
        return self.call("absent")

    def histogram_quantile(self, quantile: float) -> Call:
        """Return a quantile of histograms whose buckets have the label ``le``."""
        return Call("histogram_quantile", (Number(quantile), self))

    def aggregate(
        self,
        operator: str,
        *,
        by: Names | None = None,
        without: Names | None = None,
        parameter: float | None = None,
    ) -> Aggregation:
        """Return an aggregate over series; one for each combination of the labels, if given."""
        if by is not None and without is not None:
            message = (
                f"by={by!r} and without={without!r} are mutually exclusive. Pass only one of them."
            )
            raise ValueError(message)
        labels = without if by is None else by
        return Aggregation(
            operator,
            self,
            _names(() if labels is None else labels),
            without is not None,
            None if parameter is None else Number(parameter),
        )

    def sum(self, by: Names | None = None, without: Names | None = None) -> Aggregation:
        """Return the sum over series."""
        return self.aggregate("sum", by=by, without=without)

    def avg(self, by: Names | None = None, without: Names | None = None) -> Aggregation:
        """Return the mean over series."""
        return self.aggregate("avg", by=by, without=without)

    def min(self, by: Names | None = None, without: Names | None = None) -> Aggregation:
        """Return the minimum over series."""
        return self.aggregate("min", by=by, without=without)

    def max(self, by: Names | None = None, without: Names | None = None) -> Aggregation:
        """Return the maximum over series."""
        return self.aggregate("max", by=by, without=without)

    def count(self, by: Names | None = None, without: Names | None = None) -> Aggregation:
        """Return the number of series."""
        return self.aggregate("count", by=by, without=without)


# -- Numbers, functions and operators --------------------------------------------------------------


@dataclass(frozen=True)
class Number(Expression):
    """A constant."""

    value: float

    def __post_init__(self) -> None:
        number = as_number(self.value)
        if number is None or isinstance(number, bool):
            raise TypeError(f"{self.value!r} is neither a number nor an expression")
        object.__setattr__(self, "value", number)

    def __str__(self) -> str:
        return number_text(self.value)


@dataclass(frozen=True)
class Text(Expression):
    """A text argument of a function."""

    value: str

    def __str__(self) -> str:
        return quoted(self.value)


@dataclass(frozen=True)
class Call(Expression):
    """A function of PromQL and its arguments."""

    function: str
    arguments: tuple[Expression, ...] = ()

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The arguments."""
        return self.arguments

    def __str__(self) -> str:
        return f"{self.function}({', '.join(map(str, self.arguments))})"


@dataclass(frozen=True)
class Aggregation(Expression):
    """An aggregate over series, by some labels or, if `without`, by all others."""

    operator: str
    series: Expression
    labels: tuple[str, ...] = ()
    without: bool = False
    parameter: Expression | None = None

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The series, after the parameter if there is one."""
        return (self.series,) if self.parameter is None else (self.parameter, self.series)

    def __str__(self) -> str:
        word = "without" if self.without else "by"
        grouping = f" {word} ({_listed(self.labels)}) " if self.labels or self.without else ""
        return f"{self.operator}{grouping}({', '.join(map(str, self.parts))})"


@dataclass(frozen=True)
class Operation(Expression):
    """A binary operator.

    Attributes:
        operator: As in PromQL.
        left: The left operand.
        right: The right operand.
        labels: The labels to match by or, unless `on`, to ignore; ``None`` for all labels.
        on: Whether `labels` are those to match by.
        many: The side on which several series may match one on the other side.
        copied: Labels copied from the side with one series.
        as_number: Whether a comparison returns 1 or 0 instead of filtering.
    """

    operator: str
    left: Expression
    right: Expression
    labels: tuple[str, ...] | None = None
    on: bool = False
    many: Literal["", "left", "right"] = ""
    copied: tuple[str, ...] = ()
    as_number: bool = False

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The operands."""
        return (self.left, self.right)

    def __str__(self) -> str:
        words = [self.operator]
        if self.as_number:
            words.append("bool")
        if self.labels is not None:
            words.append(f"{'on' if self.on else 'ignoring'} ({_listed(self.labels)})")
        if self.many:
            words.append(f"group_{self.many} ({_listed(self.copied)})")
        level = PRECEDENCE[self.operator]
        right_first = self.operator == "^"
        left = operand_text(self.left, level + right_first)
        return f"{left} {' '.join(words)} {operand_text(self.right, level + (not right_first))}"


@dataclass(frozen=True)
class Negation(Expression):
    """The negative values."""

    value: Expression

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The negated expression."""
        return (self.value,)

    def __str__(self) -> str:
        return f"-{operand_text(self.value, PRECEDENCE['^'])}"


PRECEDENCE: Final = {
    "or": 1,
    "and": 2,
    "unless": 2,
    **dict.fromkeys(("==", "!=", "<=", "<", ">=", ">"), 3),
    **dict.fromkeys("+-", 4),
    **dict.fromkeys(("*", "/", "%", "atan2"), 5),
    "^": 6,
}
"""How strongly each operator binds."""


def as_expression(value: Expression | float | Any) -> Expression:
    """Return an expression as it is, a metric as its series, and a number as a constant.

    Raises:
        TypeError: The value is none of these.
    """
    value = getattr(value, "operand", value)
    return value if isinstance(value, Expression) else Number(value)


def walk(expression: Expression) -> Iterator[Expression]:
    """Yield an expression and all its parts."""
    yield expression
    for part in expression.parts:
        yield from walk(part)


def operand_text(part: Expression, level: int) -> str:
    """Return an operand of an operator that binds as strongly as `level`, in PromQL."""
    binds = PRECEDENCE[part.operator] if isinstance(part, Operation) else 7
    if isinstance(part, Negation) or (isinstance(part, Number) and part.value < 0):
        binds = 5
    return f"({part})" if binds < level else str(part)


def _names(names: Names) -> tuple[str, ...]:
    return (names,) if isinstance(names, str) else tuple(names)


def _listed(labels: Sequence[str]) -> str:
    return ", ".join(map(label_text, labels))
