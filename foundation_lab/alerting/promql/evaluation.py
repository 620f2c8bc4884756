"""Evaluation of expressions at many ticks at once."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeAlias, cast

import numpy as np

from foundation_lab.alerting.promql import functions, histograms, over_time
from foundation_lab.alerting.promql.aggregation import aggregated, counted_values, extreme_series
from foundation_lab.alerting.promql.blocks import Block, MetricTable, Piece
from foundation_lab.alerting.promql.labels import NAME, Keys, labels_of
from foundation_lab.alerting.promql.vectors import (
    ARITHMETIC,
    COMPARISONS,
    Vector,
    between,
    empty,
    joined,
    merged,
    stacked,
    with_scalar,
)
from foundation_lab.alerting.promql.windows import Frame, TickWindows
from foundation_lab.telemetry.promql.expression import (
    Aggregation,
    Call,
    Expression,
    Negation,
    Number,
    Operation,
    Text,
    operand_text,
)
from foundation_lab.telemetry.promql.selector import Selector, Subquery, Window

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from foundation_lab.alerting.promql.blocks import Flags, Floats, Integers
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.store import SampleStore
    from foundation_lab.alerting.promql.vectors import Fail

Result: TypeAlias = "Vector | Floats"
"""A vector, or one number for each tick."""

Supplier: TypeAlias = "Callable[[Integers, Fail], Vector]"
"""Returns series at ticks, and marks those at which it has no result."""


@dataclass(frozen=True)
class Supplied(Expression):
    """An expression that is evaluated elsewhere, such as on a server; `walk` does not enter it."""

    expression: Expression
    supplier: Supplier

    def __str__(self) -> str:
        return operand_text(self.expression, 7)


class Evaluation:
    """Evaluates expressions at the same ticks.

    Args:
        store: The samples.
        ticks: Milliseconds, ascending.
        shared: For the ids of expressions that may be calculated once, the id of the first equal
            one.

    Attributes:
        failures: For each reason why an expression had no result, the ticks concerned.
        now: For rules, the time of each evaluation, after which no sample is known. ``None`` for a
            query, which knows all samples.
        delays: For tables that rules write, the milliseconds until a sample is known.
    """

    def __init__(
        self, store: SampleStore, ticks: Integers, shared: Mapping[int, int] | None = None
    ) -> None:
        self.ticks = ticks
        self.failures: dict[str, Flags] = {}
        self.now: Integers | None = None
        self.delays: Mapping[MetricTable, int] = {}
        self._whole = ticks  # of the outermost query
        self._store = store
        self._shared = shared or {}
        self._known: dict[int, tuple[Result, dict[str, Flags]]] = {}
        self._frames: dict[tuple[float, ...], Frame] = {}

    def vector(self, expression: Expression) -> Vector:
        """Return the series of an expression; a number is a series without labels."""
        result = self.result(expression)
        if isinstance(result, Vector):
            return result
        return Vector(Keys([()]), result[None], np.ones((1, len(self.ticks)), bool))

    def result(self, expression: Expression) -> Result:
        """Return the result of an expression."""
        key = self._shared.get(id(expression))
        if key is None:
            return self._result(expression)
        known = self._known.get(key)
        if known is None:
            outer, self.failures = self.failures, {}
            known = self._known[key] = (self._result(expression), self.failures)
            self.failures = outer
        for reason, ticks in known[1].items():
            self._fail(ticks, reason)
        return known[0]

    def _result(self, expression: Expression) -> Result:  # noqa: PLR0911  (one for each kind)
        match expression:
            case Number():
                return np.full(len(self.ticks), float(expression.value))
            case Selector():
                return self._series(expression)
            case Call():
                return self._call(expression)
            case Aggregation():
                return self._aggregation(expression)
            case Operation():
                return self._operation(expression)
            case Supplied():
                return expression.supplier(self.ticks, self._fail)
            case Negation():
                result = self.result(expression.value)
                if isinstance(result, Vector):
                    vector = Vector(result.keys.unnamed, -result.values, result.present)
                    return merged(vector, self._fail)
                return -result
        message = f"{expression} has no value at a single instant; use a function such as rate"
        raise ValueError(message)

    def _aggregation(self, node: Aggregation) -> Vector:
        vector, parameter = self.vector(node.series), None
        if isinstance(node.parameter, Text):
            return counted_values(vector, node)
        if node.parameter is not None:
            parameter = self._number(node.parameter)
            if node.operator in ("topk", "bottomk"):
                self._fail(np.isnan(parameter), f"the parameter of {node.operator} is NaN")
                return extreme_series(vector, node, parameter)
        return aggregated(vector, node, parameter, self._store.version)

    # -- Series --------------------------------------------------------------------------------

    def _refs(self, series: Selector | Subquery) -> Integers:
        """Return the times at which series are read: the ticks, moved by ``@`` and ``offset``."""
        refs = self.ticks
        if isinstance(series.at, str):
            edge = self._whole[0 if series.at == "start" else -1]
            refs = np.full(len(refs), edge) if self.now is None else self.now
        elif series.at is not None:
            refs = np.full(len(refs), round((series.at - self._store.epoch) * 1000))
        return refs - round(series.offset * 1000)

    def _seen(self, selector: Selector, refs: Integers) -> list[tuple[Block, Integers]]:
        """Return the blocks of a selector, each with the times up to which its samples count."""
        if self.now is None:
            self._store.read(int(self._whole[0]), int(refs[-1]))
        now = refs if self.now is None else self.now
        return [
            (block, np.minimum(refs, now - self.delays.get(table, 0)))
            for table in self._store.tables(selector)
            for block in table.blocks
            if block.chosen(selector.matchers, self._store.version)[1]
        ]

    def _series(self, selector: Selector, *, stamps: bool = False) -> Vector:
        refs = self._refs(selector)
        found = [
            self._latest(block, selector, refs, seen, stamps=stamps)
            for block, seen in self._seen(selector, refs)
        ]
        return stacked(found, len(self.ticks))

    def _timestamps(self, argument: Expression) -> Vector:
        """Return the times of samples; for a result of an operator or a function, the tick."""
        if not isinstance(argument, Selector):
            seconds = self.ticks / 1000 + self._store.epoch
            return self._changed(
                self.vector(argument), lambda values: np.broadcast_to(seconds, values.shape)
            )
        return self._changed(self._series(argument, stamps=True), lambda at: at + self._store.epoch)

    def _latest(
        self, block: Block, selector: Selector, refs: Integers, seen: Integers, *, stamps: bool
    ) -> Vector:
        """Return the last sample of each series that is neither stale nor too old, or its time."""
        rows, keys = block.chosen(selector.matchers, self._store.version)
        lookback = block.lookback - self._store.excluded
        last = np.searchsorted(block.times, seen, side="right") - 1
        if last[-1] < 0:
            return empty(len(refs))
        first, end = block.first[rows], block.end[rows]
        if first.max() > last[0] or end.min() <= last[-1]:
            last = np.minimum(last, end[:, None] - 1)
            present = last >= first[:, None]
            last = np.maximum(last, 0)
            present &= refs - block.times[last] <= lookback
        else:
            present = np.broadcast_to(refs - block.times[last] <= lookback, (len(keys), len(refs)))
        least, most = int(last.min()), int(last.max()) + 1
        values = block.values(rows, least, most)
        ends = block.ends(rows, least, most)
        if last.ndim == 2:
            values = np.take_along_axis(values, last - least, axis=1)
            ends = None if ends is None else np.take_along_axis(ends, last - least, axis=1)
        elif most - least != len(refs) or (np.diff(last) != 1).any():
            values = values[:, last - least]
            ends = None if ends is None else ends[:, last - least]
        if stamps:
            values = np.broadcast_to(block.times[last] / 1000, present.shape)
        return Vector(keys, values, present if ends is None else present & (seen < ends))

    # -- Functions -----------------------------------------------------------------------------

    def _call(self, call: Call) -> Result:  # noqa: C901, PLR0911, PLR0912  (one line a family)
        name, arguments = call.function, call.arguments
        if any(isinstance(each, Window | Subquery) for each in arguments):
            return self._over_time(call)
        if name == "time":
            return self.ticks / 1000 + self._store.epoch
        if name == "pi":
            return np.full(len(self.ticks), np.pi)
        if name == "vector":
            return self.vector(arguments[0])
        if name == "timestamp":
            return self._timestamps(arguments[0])
        if name in functions.DATES:
            time = arguments[0] if arguments else Call("time")
            return self._changed(self.vector(time), functions.DATES[name])
        if name.startswith("histogram_"):
            return self._histogram(call)
        vector = self.vector(arguments[0])
        if name in functions.VALUES:
            return self._changed(vector, functions.VALUES[name])
        if name in functions.LIMITS:
            numbers = [self._number(each) for each in arguments[1:]]
            values = functions.LIMITS[name](vector.values, *numbers)
            present = vector.present
            if name == "clamp":
                present = present & ~(numbers[0] > numbers[1])
            return merged(Vector(vector.keys.unnamed, values, present), self._fail)
        if name == "scalar":
            return functions.scalar(vector)
        if name == "absent":
            return functions.absence(vector.present, _labels_of_absence(arguments[0]))
        if name.startswith("sort"):
            return vector
        texts = [cast("Text", each).value for each in arguments[1:]]
        if name == "label_replace":
            return functions.relabelled(vector, texts, self._fail, self._store.version)
        if name == "label_join":
            target, separator, *sources = texts
            return functions.with_joined_label(vector, target, separator, sources, self._fail)
        raise ValueError(f"the function {name!r} is not supported, in {call}")

    def _histogram(self, call: Call) -> Vector:
        """Return a function of histograms; classic ones stand in for native ones."""
        classic = None if self._store.version == 2 else histograms.classic_form(call)
        if call.function in histograms.OF_NATIVE:
            return empty(len(self.ticks)) if classic is None else self.vector(classic)
        *arguments, series = call.arguments
        numbers = np.array([self._number(each) for each in arguments])
        found = histograms.of_buckets(call.function, numbers, self.vector(series), self._fail)
        if found.keys or classic is None:
            return found
        buckets = self.vector(classic.parts[-1])
        return histograms.of_buckets(call.function, numbers, buckets, self._fail)

    def _over_time(self, call: Call) -> Vector:
        """Return a function of the samples in a window."""
        window = next(each for each in call.arguments if isinstance(each, Window | Subquery))
        numbers = [self._number(each) for each in call.arguments if each is not window]
        series = window.series if isinstance(window, Window) else window
        refs = self._refs(series)
        if isinstance(series, Subquery):
            blocks = [(block, refs) for block in self._results(series, refs).blocks]
        else:
            blocks = self._seen(series, refs)
        found = []
        for block, seen in blocks:
            rows, keys = block.chosen(getattr(series, "matchers", ()), self._store.version)
            windows = TickWindows(self._frame(block, refs, seen, window.length), rows)
            values, there = self._of_windows(call.function, windows, numbers)
            found.append(Vector(keys, values, np.broadcast_to(there, values.shape)))
        vector = stacked(found, len(self.ticks))
        if call.function == "absent_over_time":
            return functions.absence(vector.present, _labels_of_absence(series))
        if call.function not in ("first_over_time", "last_over_time"):
            vector = vector._replace(keys=vector.keys.unnamed)
        return merged(vector, self._fail)

    def _of_windows(
        self, name: str, windows: TickWindows, numbers: list[Floats]
    ) -> tuple[Floats, Flags]:
        if not numbers:
            return over_time.FUNCTIONS[name.replace("absent", "present")](windows)
        if name == "quantile_over_time":
            return over_time.quantile(windows, numbers[0])
        if name == "predict_linear":
            # The forecast starts at the tick, not at the end of the window.
            return over_time.trend(windows, numbers[0] + (self.ticks - windows.refs) / 1000)
        for factor in numbers:
            self._fail((factor <= 0) | (factor >= 1), f"a factor of {name} is not between 0 and 1")
        return over_time.smoothed(windows, *numbers)

    def _frame(self, block: Block, refs: Integers, seen: Integers, length: float) -> Frame:
        """Return the windows over a block; functions over the same windows share them."""
        key = (id(block), refs[0], refs[-1], seen[0], seen[-1], length)
        found = self._frames.get(key)
        if found is None or found.block.size != found.columns:
            found = self._frames[key] = Frame(block, refs, seen, length, self._store)
        return found

    def _results(self, query: Subquery, refs: Integers) -> MetricTable:
        """Return the results of a subquery, as samples at the multiples of its step."""
        step = self._store.step if query.step is None else round(query.step * 1000)
        begins = refs - round(query.length * 1000) + self._store.excluded
        ticks = np.arange(-(-int(begins[0]) // step), int(refs[-1]) // step + 1) * step
        table = MetricTable()
        if len(ticks):
            inner = Evaluation(self._store, ticks)
            inner._whole, inner.delays = self._whole, self.delays
            inner.now = None if self.now is None else np.full(len(ticks), self.now[-1])
            keys, values, present = merged(inner.vector(query.series), inner._fail)
            for reason, failed in inner.failures.items():
                places = np.searchsorted(ticks[failed], (begins, refs + 1))
                self._fail(places[0] < places[1], reason)
            rows = zip(keys, values, present, strict=True)
            table.extend(Piece(labels, ticks[there], own[there]) for labels, own, there in rows)
        return table

    def _changed(self, vector: Vector, function: Callable[[Floats], Floats]) -> Vector:
        changed = Vector(vector.keys.unnamed, function(vector.values), vector.present)
        return merged(changed, self._fail)

    # -- Operators -----------------------------------------------------------------------------

    def _operation(self, node: Operation) -> Result:
        left, right = self.result(node.left), self.result(node.right)
        if isinstance(left, Vector) and isinstance(right, Vector):
            if node.operator in ("and", "or", "unless"):
                return joined(node, left, right)
            return between(node, left, right, self._fail, self._store.version)
        if isinstance(left, Vector):
            result = with_scalar(node, left, cast("Floats", right), scalar_left=False)
        elif isinstance(right, Vector):
            result = with_scalar(node, right, left, scalar_left=True)
        elif node.operator in ARITHMETIC:
            return cast("Floats", ARITHMETIC[node.operator](left, right))
        else:
            return cast("Floats", COMPARISONS[node.operator](left, right).astype(float))
        return merged(result, self._fail)

    def _number(self, expression: Expression) -> Floats:
        return cast("Floats", self.result(expression))

    def _fail(self, ticks: Flags, reason: str) -> None:
        if ticks.any():
            known = self.failures.get(reason)
            self.failures[reason] = ticks if known is None else known | ticks


def _labels_of_absence(argument: Expression) -> Labels:
    """Return the labels that a selector requires to have exactly one value."""
    if not isinstance(argument, Selector):
        return ()
    values = {}
    names = [matcher.name for matcher in argument.matchers]
    for matcher in argument.matchers:
        if matcher.operator == "=" and names.count(matcher.name) == 1:
            values[matcher.name] = matcher.value
    return labels_of({**values, NAME: ""})
