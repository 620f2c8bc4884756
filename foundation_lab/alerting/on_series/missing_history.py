"""What rules can know at the beginning of imported data, whose past is missing.

The system ran before the first sample of a download, so a window that reaches further back is
only partly filled. The effect on an alert depends on the expression:

- ``increase(errors[1h]) > 10`` is right whenever it is true, since the past could only add to it.
- ``increase(orders[1h]) < 10`` and ``absent(up)`` can be true just because the past is missing.
  Such a rule is not evaluated until the data fill its windows.
- A mean, or a ratio of two rates, is an estimate from a shorter window. Its alerts get a note,
  unless the first filled window refutes them; see `estimates`.

An `UnsureStart` is derived from the parts of the expression. It assumes that factors are not
negative.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.alerting.promql.spacing import first_samples
from foundation_lab.alerting.promql.vectors import COMPARISONS
from foundation_lab.telemetry.promql.expression import (
    Aggregation,
    Call,
    Negation,
    Number,
    Operation,
    walk,
)
from foundation_lab.telemetry.promql.selector import Selector, Subquery, Window

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.alerting.on_events.alert import Transition
    from foundation_lab.alerting.on_series.plan import PlannedRule
    from foundation_lab.alerting.promql.blocks import Integers
    from foundation_lab.alerting.promql.store import SampleStore
    from foundation_lab.alerting.promql.vectors import Vector
    from foundation_lab.telemetry.promql.expression import Expression

_GROWING: Final = (
    "rate", "increase", "delta", "changes", "resets",
    "count_over_time", "sum_over_time", "max_over_time", "stddev_over_time", "stdvar_over_time",
)  # fmt: skip
"""Functions whose result is too small in a window that is partly filled."""

_OF_LAST_SAMPLES: Final = ("irate", "idelta", "last_over_time")


class UnsureStart(NamedTuple):
    """For how many milliseconds from the beginning of the data a result may be wrong.

    Attributes:
        low: Values may be too low.
        high: Values may be too high.
        extra: The result may have series that it would not have with the past.
        missing: The result may lack series.
        estimated: Values come from a shorter window, without a bias.
        scraping: Some series have not had their first two samples.
    """

    low: int = 0
    high: int = 0
    extra: int = 0
    missing: int = 0
    estimated: int = 0
    scraping: int = 0

    def also(self, **times: int) -> UnsureStart:
        """Return the doubt with further reasons."""
        return _joined([self, UnsureStart(**times)])

    def later(self, delay: int) -> UnsureStart:
        """Return the doubt about the same result when it is read after a delay."""
        return UnsureStart(*(time and time + delay for time in self))._replace(
            scraping=self.scraping
        )

    @property
    def inverted(self) -> UnsureStart:
        """The doubt about the negative or the reciprocal."""
        return self._replace(low=self.high, high=self.low)

    @property
    def biased(self) -> int:
        """How long values may be too low or too high."""
        return max(self.low, self.high)


class Beginning:
    """Keeps the missing past from raising the alerts of one rule; times are in milliseconds.

    Attributes:
        begins: When the data begin.
        known_from: The first time at which the rule is evaluated.
        exact_from: The first time at which its values are not estimates.
        withheld: Whether the condition was true before `known_from`, after the first scrapes.
        guessed: Whether an alert fired that began before `exact_from`.
        estimates: The conditions that a filled window can refute, each with when it is filled.
        refuted_until: The time before which such a condition was refuted, if one was.
    """

    def __init__(
        self, begins: int, doubt: UnsureStart, estimates: Mapping[Expression, int]
    ) -> None:
        self.estimates = estimates
        self.refuted_until: int | None = None
        self.begins = begins
        self.known_from = begins + doubt.extra
        self.exact_from = begins + doubt.estimated
        self.withheld = self.guessed = False
        self._scraped_from = begins + doubt.scraping

    def known(self, ticks: Integers, vector: Vector) -> Vector:
        """Return the result of the rule without the ticks before `known_from`."""
        early = ticks < self.known_from
        if not early.any():
            return vector
        self.withheld |= bool(vector.present[:, early & (ticks > self._scraped_from)].any())
        return vector._replace(present=vector.present & ~early)

    def see(self, changes: Iterable[Transition]) -> None:
        """Note the changes of the rule's alerts."""
        fired = (each for each in changes if each.state == "firing")
        self.guessed |= any(round(each.since * 1000) < self.exact_from for each in fired)


def beginnings(
    steps: Sequence[PlannedRule], store: SampleStore, begins: int
) -> dict[PlannedRule, Beginning]:
    """Return the `Beginning` of each alert rule, once the store has read the samples."""
    analysis = _Analysis(steps, store, begins)
    return {
        step: Beginning(begins, analysis.of_rule(step), dict(analysis.estimates(step.expression)))
        for step in steps
        if step.alerts
    }


class _Analysis:
    """Follows expressions down to their selectors, also through recording rules."""

    def __init__(self, steps: Sequence[PlannedRule], store: SampleStore, begins: int) -> None:
        self._store, self._begins = store, begins
        self._known: dict[PlannedRule, UnsureStart] = {}
        self._writers: dict[str, list[PlannedRule]] = {}
        for step in steps:
            if step.alerts is None:
                self._writers.setdefault(step.rule.name, []).append(step)

    def of_rule(self, step: PlannedRule) -> UnsureStart:
        if step not in self._known:
            self._known[step] = UnsureStart()  # for rules that read each other
            self._known[step] = self._of(step.expression)
        return self._known[step]

    def estimates(self, node: Expression) -> Iterator[tuple[Expression, int]]:
        """Yield the conditions that raise an alert from one window, and when that is filled.

        A condition with a second window or a latest value, such as ``x > avg_over_time(x[1h])``,
        is about a moment, of which a later window says nothing.
        """
        if not isinstance(node, Operation):
            return
        if node.operator in ("and", "or", "unless"):
            yield from self.estimates(node.left)
            if node.operator != "unless":
                yield from self.estimates(node.right)
        elif node.operator in COMPARISONS and not node.as_number:
            windows = self._windows(node, ())
            if len(windows) == 1 and 0 not in windows and (estimated := self._of(node).estimated):
                yield node, self._begins + estimated

    def _windows(self, node: Expression, within: tuple[PlannedRule, ...]) -> set[float]:
        """Return the lengths of the windows that an expression reads; 0 for a latest value."""
        if isinstance(node, Selector):
            writers = [each for each in self._writers.get(node.name, ()) if each not in within]
            found = (self._windows(each.expression, (*within, each)) for each in writers)
            return set().union(*found) or {0}
        inner: set[float] = set().union(*(self._windows(part, within) for part in node.parts))
        if isinstance(node, Call) and node.function in _OF_LAST_SAMPLES:
            return {0}
        length = node.length if isinstance(node, Window | Subquery) else 0
        return {each + length for each in inner}

    def _of(self, node: Expression) -> UnsureStart:
        if isinstance(node, Operation):
            return _of_operation(node, self._of(node.left), self._of(node.right))
        inner = (
            self._series(node) if isinstance(node, Selector) else _joined(map(self._of, node.parts))
        )
        match node:
            case Selector() | Subquery():
                return inner.later(_offset(node)).also(missing=_offset(node))
            case Call():
                if node.function == "abs" and any(map(self._is_shifted, walk(node))):
                    inner = inner.also(low=inner.biased, high=inner.biased)
                return _of_call(node, inner)
            case Aggregation():
                return _of_aggregation(node.operator, inner)
            case Negation():
                return inner.also(low=inner.high, high=inner.low)
        return inner

    def _is_shifted(self, node: Expression) -> bool:
        """Return whether the missing past can move a sum or difference away from 0."""
        if not isinstance(node, Operation) or node.operator not in ("+", "-"):
            return False
        return self._of(node.left).biased != self._of(node.right).biased

    def _series(self, selector: Selector) -> UnsureStart:
        if writers := self._writers.get(selector.name):
            # A recorded value stays in use until the next evaluation of its rule.
            return _joined(self.of_rule(each).later(each.schedule.interval) for each in writers)
        first, second = first_samples(self._store.blocks(selector), self._begins)
        return UnsureStart(missing=first - self._begins, scraping=second - self._begins)


def _of_call(call: Call, inner: UnsureStart) -> UnsureStart:
    name = call.function
    for window in call.arguments:
        if isinstance(window, Window | Subquery):
            inner = _over_time(name, window, inner)
    if name.startswith("absent"):
        return UnsureStart(extra=inner.missing, missing=inner.extra, scraping=inner.scraping)
    if name in ("histogram_quantile", "histogram_fraction", "histogram_avg"):
        return inner._replace(low=0, high=0).also(estimated=inner.biased)
    return inner


def _over_time(name: str, window: Window | Subquery, inner: UnsureStart) -> UnsureStart:
    """Return the doubt about a function of a window, from that about the window's series."""
    length = round(window.length * 1000)
    filled = length + inner.missing
    sampled_twice = inner.missing + inner.scraping
    if name in _OF_LAST_SAMPLES:
        return inner if name == "last_over_time" else inner.also(missing=sampled_twice)
    # A wrong value has an effect for as long as it is in the window.
    doubt = inner.later(length)._replace(missing=inner.missing)
    if name in ("absent_over_time", "present_over_time"):
        return doubt.also(missing=filled)
    if name in _GROWING:
        # Unlike `filled`, this is equal for all series, so a ratio of equal windows is recognised.
        offset = _offset(window.series if isinstance(window, Window) else window)
        return doubt.also(low=length + offset, missing=sampled_twice)
    return doubt.also(high=filled) if name == "min_over_time" else doubt.also(estimated=filled)


def _offset(series: Selector | Subquery) -> int:
    return max(round(series.offset * 1000), 0)


def _of_aggregation(operator: str, inner: UnsureStart) -> UnsureStart:
    if operator in ("count", "count_values"):
        return inner._replace(low=inner.missing, high=inner.extra)
    if operator in ("sum", "max"):
        return inner.also(low=inner.missing, high=inner.extra)
    if operator == "min":
        return inner.also(low=inner.extra, high=inner.missing)
    return inner.also(estimated=max(inner.missing, inner.extra))


def _of_operation(node: Operation, left: UnsureStart, right: UnsureStart) -> UnsureStart:
    operator, both = node.operator, _joined([left, right])
    if operator == "or":  # a series on the right takes the place of a missing one on the left
        return both.also(low=left.missing)
    if operator in ("and", "unless"):
        if operator == "unless":
            right = right._replace(extra=right.missing, missing=right.extra)
        return _joined([left, right._replace(low=0, high=0)])
    if operator in ("+", "*"):
        return both
    if operator not in ("-", "/", *COMPARISONS):
        return both.also(low=both.high, high=both.low)
    if left.low == right.low:  # both sides lack the same part of their windows
        opposed = _joined([left._replace(low=0), right._replace(low=0).inverted])
        opposed = (
            opposed.also(low=left.low) if operator == "-" else opposed.also(estimated=left.low)
        )
    else:
        opposed = _joined([left, right.inverted])
    return _of_comparison(node, opposed, both) if operator in COMPARISONS else opposed


def _of_comparison(node: Operation, difference: UnsureStart, operands: UnsureStart) -> UnsureStart:
    """Return the doubt about a comparison, from that about its left minus its right side."""
    threshold = node.right.value if isinstance(node.right, Number) else None
    if threshold is not None and threshold < 0:  # a fall in a shorter window is smaller, too
        difference = difference.inverted
    if node.operator in (">", ">=") or (node.operator, threshold) == ("!=", 0):
        wrongly_true, wrongly_false = difference.high, difference.low
    elif node.operator in ("<", "<="):
        wrongly_true, wrongly_false = difference.low, difference.high
    else:
        wrongly_true = wrongly_false = difference.biased
    if node.as_number:
        return difference._replace(low=wrongly_false, high=wrongly_true)
    return operands.also(extra=wrongly_true, missing=wrongly_false, estimated=difference.estimated)


def _joined(doubts: Iterable[UnsureStart]) -> UnsureStart:
    return UnsureStart(*map(max, zip(UnsureStart(), *doubts, strict=True)))
