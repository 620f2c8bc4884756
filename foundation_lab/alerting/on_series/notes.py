"""Notes on rules that cannot work as intended, such as those with a wrong metric or label."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.alerting.on_series.plan import ALERTS, SINCE
from foundation_lab.alerting.promql.blocks import LOOKBACK_MS
from foundation_lab.alerting.promql.functions import VALUES
from foundation_lab.alerting.promql.histograms import classic_form
from foundation_lab.alerting.promql.labels import BOUNDS, NAME
from foundation_lab.alerting.promql.over_time import FUNCTIONS
from foundation_lab.alerting.promql.spacing import step_of
from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.promql.expression import Aggregation, Call, Operation, Text, walk
from foundation_lab.telemetry.promql.notation import duration_text, quoted
from foundation_lab.telemetry.promql.selector import LOOKBACK, Selector, Window
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.alerting.on_series.plan import PlannedRule
    from foundation_lab.alerting.promql.blocks import Block
    from foundation_lab.alerting.promql.store import SampleStore
    from foundation_lab.telemetry.promql.expression import Expression
    from foundation_lab.units.clock import WallClock

_NEED_TWO: Final = ("rate", "irate", "increase", "delta", "idelta", "deriv", "predict_linear")
_SHOWN: Final = 5
"""The number of label values, or of rules, that a note lists."""


def notes_on(steps: Sequence[PlannedRule], store: SampleStore, clock: WallClock) -> list[str]:
    """Return the notes on rules that have been evaluated; each names the rules concerned."""
    found: dict[str, dict[str, None]] = {}
    names = store.names
    for step in steps:
        for note in (*_notes(step.expression, store, names), *_on_beginning(step, clock)):
            found.setdefault(note, {})[repr(step.rule.name)] = None
    return [f"{note} (in {some(list(rules))})" for note, rules in found.items()]


def _on_beginning(step: PlannedRule, clock: WallClock) -> Iterator[str]:
    """Yield the notes on the missing past of imported data; see `missing_history`."""
    if step.beginning is None:
        return
    if step.beginning.withheld:
        yield (
            f"no alert is raised before {time_text(clock, step.beginning.known_from)}: the "
            "condition was true earlier, but may be so only because its window reaches before the "
            "beginning of the data; import data from further back"
        )
    if step.beginning.refuted_until is not None:
        yield (
            "a condition raises no alert where it held only in a partly filled window, before "
            f"{time_text(clock, step.beginning.refuted_until)}; import data from further back"
        )
    if step.beginning.guessed:
        yield (
            f"an alert that began before {time_text(clock, step.beginning.exact_from)} may be "
            "false, because its window reaches before the beginning of the data; import data from "
            "further back"
        )
    offset = max((each.offset for each in step.selectors), default=0.0)
    if offset > clock.length - step.beginning.begins / 1000:
        yield f"offset {duration_text(offset)} finds nothing, because the data are shorter"


def time_text(clock: WallClock, milliseconds: float) -> str:
    """Return a time for a note: with its date if the data have one, or else in seconds."""
    seconds = milliseconds / 1000
    return f"{clock.text(seconds, date=True)} {clock.zone}" if clock.start else f"{seconds:g} s"


def _notes(node: Expression, store: SampleStore, names: Sequence[str]) -> Iterator[str]:
    match node:
        case (Selector() as series) | Window(series):
            if series.name not in (ALERTS, SINCE):
                yield from _on_selector(Selector(series.name, series.matchers), store, names)
            if series is node:  # a window reads samples without the lookback
                yield from _on_long_step(series, store)
            return
        case Call(name, (Window() as window, *_) | (_, Window() as window)):
            yield from _on_window(name, window, store)
        case Call(name) if name.startswith("histogram_") and store.version > 2:
            classic = classic_form(node)
            if classic is not None and not _has_series(node, store) and _has_series(classic, store):
                yield f"{node} needs native histograms in production; here it reads classic ones"
                return
    if remover := _reads_removed_name(node):
        yield (
            f"{node} reads {NAME}, which {remover} has removed; the feature "
            "promql-delayed-name-removal is not supported"
        )
    for part in node.parts:
        yield from _notes(part, store, names)


def _on_window(function: str, window: Window, store: SampleStore) -> Iterator[str]:
    blocks = [block for block in store.blocks(window.series) if block.size > 1]
    length = round(window.length * 1000)
    needed = 2 if function in _NEED_TWO else 1
    gap = min((int(np.diff(block.times).min()) for block in blocks), default=0)
    if needed == 2 and gap + store.excluded > length:
        yield (
            f"{window} never has the two samples that {function} needs in Prometheus "
            f"{store.version}; make the window at least {duration_text(2 * gap / 1000)}"
        )
    elif store.imported:
        step = round(min(map(step_of, blocks), default=0) / 1000)  # whole seconds hide jitter
        if needed * step > window.length:
            yield (
                f"{function} has no result at some ticks, because {window} has a sample only every "
                f"{duration_text(step)}; export a shorter step, or make the window at least "
                f"{duration_text(needed * step)}"
            )


def _on_long_step(selector: Selector, store: SampleStore) -> Iterator[str]:
    if not store.imported:
        return
    series = Selector(selector.name, selector.matchers)
    for block in store.blocks(selector):
        step = round(step_of(block) / 1000)
        if step <= LOOKBACK:
            continue
        if block.lookback > LOOKBACK_MS:
            yield (
                f"{series} has a sample only every {duration_text(step)}, so each value is taken "
                "to hold until the next; export a shorter step for exact times"
            )
        elif block.ends(slice(None), 0, block.size) is None:
            yield (
                f"{series} has samples more than {duration_text(LOOKBACK)} apart, and no value in "
                "between, which ends its alerts; export a shorter step, or use last_over_time"
            )


def _reads_removed_name(node: Expression) -> str:
    """Return the function that removes the metric's name before an expression reads it, if any."""
    match node:
        case Aggregation(without=False) if NAME in node.labels:
            return _remover(node.series)
        case Call("label_replace", (series, _, _, source, _)) if source == Text(NAME):
            return _remover(series)
        case Call("label_join", (series, _, _, *sources)) if Text(NAME) in sources:
            return _remover(series)
    return ""


def _remover(node: Expression) -> str:
    match node:
        case Call(name) if name in (*VALUES, *FUNCTIONS) and not name.startswith(("first", "last")):
            return name
        case Operation(operator="or"):
            return _remover(node.left) or _remover(node.right)
    return ""


def _on_selector(selector: Selector, store: SampleStore, names: Sequence[str]) -> Iterator[str]:
    if blocks := store.blocks(selector):
        for each in selector.matchers:
            if each.name in BOUNDS and each.operator == "=":
                stored = _values(blocks).get(each.name, set())
                if each.value not in stored and f"{each.value}.0" in stored:
                    yield f'{each} matches here, but Prometheus 3 stores "{each.value}.0"'
    elif not selector.name:
        yield f"{selector} matches no series"
    elif blocks := store.blocks(Selector(selector.name)):
        values = sorted(_values(blocks).items())
        labels = [f"{n} ({some(sorted(map(quoted, own)))})" for n, own in values if n != NAME]
        existing = f"the labels {', '.join(labels)}" if labels else "no labels"
        yield f"{selector} matches no series; the metric has {existing}"
    elif selector.name in names:
        yield f"{selector} matches no series; the metric has no samples"
    elif f"{selector.name}_bucket" in names:
        yield (
            f"{selector} is a native histogram, which is not supported here; use "
            f"{selector.name}_bucket, _sum or _count"
        )
    else:
        yield str(UnknownName.among("metric", selector.name, names))


def _has_series(node: Expression, store: SampleStore) -> bool:
    return any(store.blocks(part) for part in walk(node) if isinstance(part, Selector))


def _values(blocks: Iterable[Block]) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for name, value in {pair for block in blocks for labels in block.labels for pair in labels}:
        found.setdefault(name, set()).add(value)
    return found


def some(texts: Sequence[str]) -> str:
    """Return the first few texts, and the number of the others."""
    return first_few(texts, _SHOWN)
