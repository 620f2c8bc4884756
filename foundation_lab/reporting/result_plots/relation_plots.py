"""Plots of relations: correlations of series, and the calls and events of requests."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.correlations.correlation_significance import SIGNIFICANT
from foundation_lab.analytics.analyses.correlations.pairs import as_stated
from foundation_lab.analytics.analyses.correlations.stream_pairs import IS_OF_A_STREAM
from foundation_lab.analytics.display import About
from foundation_lab.analytics.frames import Timed
from foundation_lab.analytics.runs import RUN
from foundation_lab.formatting import (
    count_text,
    duration_text,
    event_text,
    unit_of,
)
from foundation_lab.presentation.prose import plain, sentence
from foundation_lab.reporting.drawing.canvas import MAX_POINTS, Canvas, empty_chart
from foundation_lab.reporting.drawing.chart import Axis, Chart
from foundation_lab.reporting.drawing.labels import labels_of, numbered, row_labels
from foundation_lab.reporting.drawing.marks import (
    Bars,
    Heat,
    Line,
    Marker,
    Points,
    vertical_rule,
)
from foundation_lab.reporting.drawing.texts import call_name, shortened
from foundation_lab.reporting.drawing.timeline import TimeColumn
from foundation_lab.reporting.palette import (
    BLUE,
    GREY,
    ORANGE,
    OUTCOME_COLOURS,
    translucent,
)
from foundation_lab.reporting.result_plots.named_series_plots import one_above_another
from foundation_lab.reporting.result_plots.parts import (
    MOST_ROWS,
    PANEL_HEIGHT,
    floats,
    groups_of,
    in_rows,
)

_CORRELATION_COLOURS: Final = (
    (0, translucent(ORANGE, 0.65)),
    (0.5, translucent(ORANGE, 0)),
    (0.5, translucent(BLUE, 0)),
    (1, translucent(BLUE, 0.65)),
)
"""Even the strongest colours are pale enough for the numbers on them."""


_MOST_BY_CHANCE: Final = 8
"""A few pairs show how strong chance alone makes a correlation."""


def correlations(pairs: pl.DataFrame, about: About) -> Chart:
    """Return the leading pair over time; without one, the matrix of all correlations.

    If no pair is significant, the matrix would have no colour. The strongest pairs are shown then.
    """
    if RUN not in pairs.columns and about.series is not None:
        finding = plain(sentence(about.lead[0])).removesuffix(".")
        return one_above_another(finding, about.series, about)
    if len(of_streams := pairs.filter(IS_OF_A_STREAM)):
        pairs = of_streams
    pairs = as_stated(pairs)
    if RUN in pairs.columns:
        chart = _correlations_by_run(pairs, about)
    elif (pairs["p_value"] < SIGNIFICANT).any():
        chart = _matrix(pairs, about)
    else:
        chart = _strongest_by_chance(pairs, about)
    return replace(chart, title=about.title or chart.title)


def lags(rows: pl.DataFrame, about: About) -> Chart:
    """Return the correlation at each lag; of several runs, only Pearson's."""
    x, y = Axis(f"lag ({_unit(about)})"), Axis("correlation", range=(-1.05, 1.05))
    if about.shown_unit:
        unit = unit_of(float(np.abs(floats(rows["lag"])).max(initial=0)))
        x = Axis(f"lag ({unit.symbol})", drawn_in=unit)
    canvas = Canvas("Correlation by lag", x, y, panel_height=PANEL_HEIGHT)
    if RUN in rows.columns:
        for name, own, colour in groups_of(canvas, rows, [RUN]):
            canvas.add(Line(name, floats(own["lag"]), floats(own["pearson"]), colour))
        return canvas.finish(has_joint_tooltip=True)
    for name, colour in (("pearson", BLUE), ("spearman", ORANGE)):
        if name in rows.columns:
            canvas.add(Line(name, floats(rows["lag"]), floats(rows[name]), colour))
    return canvas.finish(has_joint_tooltip=True)


def critical_path(given: pl.DataFrame, _about: About) -> Chart:
    """Return the steps of a request as bars over time, in the rows of their services."""
    steps = Timed.of(given, column="duration", also=["start"]).rows
    begin = steps["start"].min() or 0.0
    unit = unit_of(float(steps["duration"].sum()))
    labels = _service_labels(steps)
    order = list(dict.fromkeys(_services(steps.sort("start"), labels)))
    time = Axis(f"time since the start ({unit.symbol})")
    canvas = in_rows("What the request waited for", time, order, row_height=30)
    for outcome, colour in OUTCOME_COLOURS.items():
        own = steps.filter(outcome=outcome)
        if own.is_empty():
            continue
        bars = Bars(
            outcome,
            _services(own, labels),
            floats(own["duration"] / unit.seconds),
            colour,
            is_horizontal=True,
            starts=floats((own["start"] - begin) / unit.seconds),
            labels=[duration_text(each) for each in own["duration"]],
        )
        canvas.add(bars)
    return canvas.finish(bars="overlay")


def events(rows: pl.DataFrame, about: About) -> Chart:
    """Return events over time, in the rows of their services."""
    shown = rows.head(MAX_POINTS)
    names = row_labels(shown["service"].fill_null("-").to_list())
    time = TimeColumn(shown["time"], in_model_time=about.in_model_time, unit=about.shown_unit)
    canvas = in_rows("Events", time.axis, list(dict.fromkeys(names)), row_height=30)
    if len(shown) < len(rows):
        canvas.notes.append(f"the first {len(shown):,} of {len(rows):,} events")
    texts = [shortened(event_text(name)) for name in shown["event"]]
    canvas.add(Points("", time.at(shown["time"]), names, marker=Marker(size=9), texts=texts))
    return canvas.finish()


def self_times(calls: pl.DataFrame, _about: About) -> Chart:
    """Return the sum of the self times of each service, the largest first."""
    totals = (
        calls.group_by("kind", "service")
        .agg(pl.col("self_time").sum())
        .sort("self_time", "kind", "service", descending=[True, False, False])
    )
    shown = totals.head(MOST_ROWS)
    names = _services(shown, _service_labels(shown))
    unit = unit_of(float(shown["self_time"].max() or 0.0))  # type: ignore[arg-type]
    x = Axis(f"sum of the self times ({unit.symbol})")
    canvas = in_rows("Self time of the services", x, names)
    if len(shown) < len(totals):
        canvas.notes.append(f"the first {len(shown)} of {len(totals)} services")
    canvas.add(Bars("", names, floats(shown["self_time"] / unit.seconds), is_horizontal=True))
    return canvas.finish()


# -- private ---------------------------------------------------------------------------------------


class _Cell(NamedTuple):
    """A cell of a matrix of correlations; `shade` sets its colour."""

    shade: float = np.nan
    label: str = ""
    tooltip: str = ""


def _matrix(pairs: pl.DataFrame, about: About) -> Chart:
    """Return the matrix of correlations; only the significant ones have a colour."""
    names = list(dict.fromkeys([*pairs["first"], *pairs["second"]]))
    places = {name: place for place, name in enumerate(names)}
    cells = {(place, place): _Cell() for place in places.values()}
    for pair in pairs.drop_nulls("correlation").iter_rows(named=True):
        first, second = pair["first"], pair["second"]
        mirrored = pair | {"first": second, "second": first, "lag": -(pair["lag"] or 0)}
        cells[places[first], places[second]] = _cell(pair, about)
        cells[places[second], places[first]] = _cell(mirrored, about)
    shown = row_labels(names)
    return _grid(pairs, shown, shown, cells).finish()


def _strongest_by_chance(pairs: pl.DataFrame, about: About) -> Chart:
    """Return the strongest of some pairs of which none is significant."""
    known = pairs.drop_nulls("correlation")
    if known.is_empty():
        reason = (
            About(lead=about.lead[:1]).caption
            or "No pair of series has enough variation to correlate."
        )
        return empty_chart("Correlations", reason)
    shown = known.sort(pl.col("correlation").abs(), descending=True, maintain_order=True).head(
        _MOST_BY_CHANCE
    )
    names = _pair_labels(shown.select("first", "second").rows())
    canvas = in_rows("Correlations", Axis("correlation", range=(-1.05, 1.05)), names)
    if not about.lead:  # otherwise the analysis has its own words
        canvas.finding = "No significant correlation"
    strongest = f"the strongest {len(shown)} of " if len(shown) < len(known) else ""
    canvas.notes.append(
        f"{strongest}{count_text(len(known), 'pair')}; none is significant (p ≥ {SIGNIFICANT})"
    )
    tooltips = [_cell(pair, about).tooltip for pair in shown.iter_rows(named=True)]
    canvas.add(
        Points("", floats(shown["correlation"]), names, GREY, marker=Marker(9), texts=tooltips)
    )
    canvas.annotate(vertical_rule(0, GREY))
    return canvas.finish()


def _correlations_by_run(pairs: pl.DataFrame, about: About) -> Chart:
    """Return a row for each pair, the most significant first, and a column for each run."""
    runs = pairs[RUN].unique(maintain_order=True).to_list()
    places: dict[tuple[str, ...], int] = {}
    cells = {}
    order = [name for name in ("is_repeat", "p_value") if name in pairs.columns]
    for pair in pairs.sort(order, nulls_last=True, maintain_order=True).iter_rows(named=True):
        # The order within a pair is that of first appearance, which differs among runs.
        row = places.setdefault(tuple(sorted([pair["first"], pair["second"]])), len(places))
        if pair["correlation"] is not None:
            cells[row, runs.index(pair[RUN])] = _cell(pair, about)
    names = _pair_labels(list(places)[:MOST_ROWS])
    canvas = _grid(pairs, names, row_labels([str(run) for run in runs]), cells)
    if len(names) < len(places):
        canvas.notes.append(f"the first {len(names)} of {len(places):,} pairs")
    return canvas.finish()


def _pair_labels(pairs: Sequence[Sequence[str]]) -> list[str]:
    labels = labels_of(name for pair in pairs for name in pair)
    return [" with ".join(labels[name] for name in pair) for pair in pairs]


def _cell(pair: dict[str, Any], about: About) -> _Cell:
    value, lag = pair["correlation"], pair["lag"] or 0
    order = f"{shortened(pair['second'])} follows {shortened(pair['first'])}"
    length = duration_text(lag) if about.shown_unit else f"{lag:.3g} {_unit(about)}"
    tooltip = f"{order} by {length}: {value:.2f}"
    if not lag:
        tooltip = f"{shortened(pair['second'])} with {shortened(pair['first'])}: {value:.2f}"
    if pair["p_value"] < SIGNIFICANT:
        return _Cell(value, f"{value:.2f}", tooltip)
    return _Cell(0.0, f"({value:.2f})", tooltip)


def _grid(
    pairs: pl.DataFrame, rows: list[str], columns: list[str], cells: dict[tuple[int, int], _Cell]
) -> Canvas:
    """Return a canvas with cells by row and column; a dash marks those that are missing."""
    shades = np.full((len(rows), len(columns)), np.nan)
    labels = np.full(shades.shape, "—", dtype=object)
    tooltips = np.full(shades.shape, "", dtype=object)
    for place, cell in cells.items():
        if place[0] < len(rows):
            shades[place], labels[place], tooltips[place] = cell
    x = Axis(scale="category", grid=None)
    y = Axis(scale="category", grid=None, is_reversed=True)
    canvas = Canvas("Correlations", x, y, panel_height=80 + 36 * len(rows))
    canvas.notes.append(f"in brackets: not significant (p ≥ {SIGNIFICANT})")
    if pairs["lag"].ne(0).any():
        canvas.notes.append("pairs with a clear lag are compared at that lag")
    heat = Heat("", columns, rows, shades, _CORRELATION_COLOURS, lowest=-1, highest=1)
    canvas.add(replace(heat, labels=labels, cell_texts=tooltips))
    return canvas


def _unit(about: About) -> str:
    return "model units" if about.in_model_time else "s"


def _services(rows: pl.DataFrame, labels: Mapping[tuple[Any, ...], str]) -> list[str]:
    return [labels[_called(call)] for call in rows.iter_rows(named=True)]


def _service_labels(rows: pl.DataFrame) -> dict[tuple[Any, ...], str]:
    names = {_called(call): call_name(call) for call in rows.iter_rows(named=True)}
    return dict(zip(names, numbered([*names.values()]), strict=True))


def _called(call: dict[str, Any]) -> tuple[Any, ...]:
    """Return what `call_name` tells apart, at its full length."""
    has_operation = call.get("operation") not in {None, "", call["service"]}
    return call["service"], call["operation" if has_operation else "kind"]
