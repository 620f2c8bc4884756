"""The results of experiments as texts with units, the same in a terminal and in a notebook."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.documents import markup
from foundation_lab.documents.card import Card, html_of
from foundation_lab.documents.cells import Strong
from foundation_lab.documents.titled_tables import Detailed, Table, Tables
from foundation_lab.experiments.bounds import rows_in
from foundation_lab.experiments.comparison.conclusion import MOST_COLUMNS, cards_of
from foundation_lab.experiments.comparison.verdicts import (
    LARGE_DIFFERENCE,
    findings,
    in_order,
    is_marked,
)
from foundation_lab.experiments.consumers import FROM_PUBLISHING
from foundation_lab.experiments.forecasts.ranges import meaning, range_of
from foundation_lab.experiments.forecasts.reliability import COLLAPSE_MEANS
from foundation_lab.experiments.metrics import note_on_limits
from foundation_lab.experiments.settings import as_text
from foundation_lab.prose import Note
from foundation_lab.recording.objectives.names import split
from foundation_lab.units.formatting import count_text, number_text
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    import polars as pl

    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Results
    from foundation_lab.experiments.search import Found

KIND_OF_UNIT: Final = {"s": "seconds", "1/s": "rate", "%": "share", "": "number"}
"""How a frame displays the values of a metric, by `Metric.unit`."""

_BRACKETS: Final = "Brackets show 95 % confidence intervals."
_MARKED_BY_TEST: Final = "A * marks a significant difference from the first row (Holm-corrected)."
_MARKED_BY_SIZE: Final = f"A * marks a value that differs from the first row by {LARGE_DIFFERENCE}."


def cell_of(results: Results) -> str:
    """Return a notebook cell or a report section: the card, and the table of each metric."""
    cards, details = results._cards, _details(results)
    lacks_requested = bool(results.chosen) and len(details.tables) > MOST_COLUMNS
    if lacks_requested or results.trusts:  # a forecast needs its range
        return html_of(cards) + details.html()
    if results.chosen and _BRACKETS in details.notes:  # a PDF omits the folded tables
        *first, last = cards_of(results, findings(results), text=estimate_text)
        cards = [*first, replace(last, footer=[*last.footer, _BRACKETS])]
    folded = markup.folded("All metrics, with confidence intervals", details.html())
    return html_of(cards) + folded


def of_summary(results: Results, names: Sequence[str] = (), *, cli: bool = False) -> Detailed:
    """Return the card of a sweep, and a table for each metric; `cli` selects the remedies."""
    return Detailed(cards_of(results, findings(results, names), cli=cli), _details(results, names))


def metric_cards(
    results: Results, names: Sequence[str], summary: pl.DataFrame
) -> list[tuple[str, Card]]:
    """Return the table of each metric in a `Results.summary` by title, and then the notes."""
    details = _details(results, names, summary)
    cards = [(table.title, replace(table.card(), headline="")) for table in details.tables]
    return [*cards, ("", Card("", footer=details.notes))]


def _details(
    results: Results, names: Sequence[str] = (), summary: pl.DataFrame | None = None
) -> Tables:
    metrics = results.metrics(*names)
    if summary is None:
        summary = results.summary(*(metric.name for metric in metrics))
    rows_of = {
        metric: rows_in(summary.filter(metric=metric.name))
        for metric in (metrics if names or results.chosen else in_order(metrics, results))
    }
    tables = [_table_of(results, metric, rows) for metric, rows in rows_of.items()]

    is_tested = any(len(runs.outcomes) > 1 and not runs.are_all_the_same for runs in results.runs)
    notes = [_BRACKETS] if is_tested else []
    if any(is_marked(metric, row, rows[0]) for metric, rows in rows_of.items() for row in rows):
        notes.append(_MARKED_BY_TEST if is_tested else _MARKED_BY_SIZE)
    if summary["met"].count():
        notes.append(
            "The column 'all limits met' counts the runs that met all objectives and limits."
        )
    if summary["missing"].sum():
        notes.append(
            "The column 'no value' counts the runs that returned no value, or a list containing "
            "NaN. The estimates use the remaining values."
        )
    if any(split(metric.name)[0] in results.consumers for metric in metrics):
        notes.append(FROM_PUBLISHING)
    return _with_trust(results, Tables(tables, notes=notes))


def of_single_runs(results: Results) -> Detailed:
    """Return the requests of one run of each setting, as one table per client and consumer.

    Separate tables fit into 80 columns without line breaks in the names of the runs.
    """
    subjects = dict.fromkeys(results.clients, "requests") | dict.fromkeys(results.consumers, "jobs")
    tables = []
    for name, what in subjects.items():
        title = f"{what.capitalize()} of {name}"
        counts = {what: "started", "in flight": "in_flight"}
        figures = {"success": "success", "ok/s": "throughput"}
        figures |= {each: each for each in ("p50", "p95", "p99")}
        rows = _single_runs(results, name, counts | figures, _value_text, figures.values())
        tables.append(Table.of(title, rows))
        if results.trusts:
            columns = {each: each for each in ("success", "p50", "p95", "p99")}
            rows = _single_runs(results, name, columns, _range_text)
            tables.append(Table.of(f"{title}: ranges", rows))
    notes = [FROM_PUBLISHING] if results.consumers else []
    cells = (row[each] for table in tables for row in table.rows for each in table.headings[1:])
    if any(isinstance(cell, Strong) for cell in cells):
        notes.append(_MARKED_BY_SIZE)
    cards = cards_of(results, findings(results), cli=True)
    return Detailed(cards, _with_trust(results, Tables(tables, notes=notes)))


def of_search(found: Found, *, cli: bool = False) -> Card:
    """Return the steps of a search and its answer; `cli` selects the remedies."""
    rows = [
        {
            "value": as_text(row["value"]),
            "metric": metric.name,
            "estimate": _interval(metric, row["estimate"], row["low"], row["high"]),
            "range": _range_at(found, row["value"], metric),
            "runs within limit": f"{row['met']} of {row['runs']}",
            "verdict": row["verdict"],
        }
        for row in rows_in(found.steps)
        for metric in found.results.metrics(row["metric"])
    ]
    results, cautions = found.results, found.cautions
    option = "--max-runs" if cli else "max_runs"
    lacks_remedy = bool(found.too_close) and not found._remedy
    footer = [
        f"{count_text(len(results), 'run')}, assuming that later values are never worse",
        Note("", f"a larger `{option}` may resolve the close cases") if lacks_remedy else "",
        *results.notes,
        meaning(results.runs[0].basis) if results.trusts else "",
    ]
    remarks = [remark for remark in found.remarks if remark not in cautions]
    remarks += filter(None, [note_on_limits(results.limits, results._outcomes)])
    table = Table.of(found.name, rows).layout()
    advisories = results._advisories
    return Card(found.headline, table, footer, cautions, findings=remarks, advisories=advisories)


def of_effects(effects: pl.DataFrame) -> Tables:
    """Return the result of `sensitivity` as a table for each metric."""
    tables = [
        Table.of(
            name,
            (
                {"setting": row.pop("setting")} | {k: number_text(v) for k, v in row.items()}
                for row in part.drop("metric").to_dicts()
            ),
        )
        for (name,), part in effects.group_by("metric", maintain_order=True)
    ]
    notes = [
        (
            "The effect is the mean absolute change over a parameter's range, with its 95 % "
            "confidence interval."
        ),
        "Latencies are in seconds, and fractions range from 0 to 1.",
    ]
    return Tables(tables, notes=notes)


def estimate_text(metric: Metric, row: dict[str, Any]) -> str:
    """Return the estimate in a row of `Results.summary`, with its interval."""
    return _interval(metric, row["estimate"], row["low"], row["high"])


def difference_text(metric: Metric, row: dict[str, Any]) -> str:
    """Return the difference from the baseline with its interval; an empty text if there is none."""
    if row["difference"] is None:
        return ""
    difference, ends = row["difference"], (row["difference_low"], row["difference_high"])
    if difference == 0 or not metric.is_negligible(difference, row["estimate"]):
        return _interval(metric, difference, *ends, signed=True)
    if all(end is None or metric.is_negligible(end, row["estimate"]) for end in ends):
        return "about 0"
    return f"about 0 [{', '.join(metric.text(end, signed=True) for end in ends)}]"


def _table_of(results: Results, metric: Metric, rows: list[dict[str, Any]]) -> Table:
    texts = (
        {"setting": label, **_cells(metric, row, baseline=rows[0])}
        for label, row in zip(results.labels, rows, strict=True)
    )
    return Table.of(metric.name, texts)


def _single_runs(
    results: Results,
    subject: str,
    columns: dict[str, str],
    text: Callable[[Metric, Outcome], str],
    compared: Iterable[str] = (),
) -> Iterator[dict[str, str]]:
    """Yield a row for each run that has a client or consumer; `columns` has metrics by heading.

    The `compared` metrics get a mark where they differ much from the first setting.
    """
    metrics = results.metrics(*(f"{subject}.{name}" for name in columns.values()))
    marks: dict[tuple[str, int], bool] = {}
    for name in compared:
        (metric,) = results.metrics(f"{subject}.{name}")
        rows = rows_in(results.summary(metric.name))
        for place, row in enumerate(rows):
            marks[metric.name, place] = is_marked(metric, row, rows[0])

    for place, runs in enumerate(results.runs):
        for run in runs.finished:
            if subject in run.streams:
                cells = (
                    Strong(f"* {text(each, run)}")
                    if marks.get((each.name, place))
                    else text(each, run)
                    for each in metrics
                )
                yield {"run": results.labels[place]} | dict(zip(columns, cells, strict=True))


def _value_text(metric: Metric, run: Outcome) -> str:
    return metric.text(metric.figure(run))


def _range_text(metric: Metric, run: Outcome) -> str:
    return metric.range_text(*range_of(metric, [run]))


def _range_at(found: Found, value: Any, metric: Metric) -> str:
    """Return the range of a learned model's forecast for a value that a search tried."""
    for runs in found.results.runs:
        if runs.basis is not None and runs.setting[found.name] == value:
            return metric.range_text(*range_of(metric, runs.finished))
    return ""


def _with_trust(results: Results, shown: Tables) -> Tables:
    """Return tables and notes that say how far to trust a learned model."""
    if not results.trusts:
        return shown
    rows = (
        {"setting": label, "busiest": trust.busiest_text, "collapsed": trust.collapsed_text}
        for label, trust in zip(results.labels, results.trusts, strict=True)
    )
    tables = [*shown.tables, Table.of("Resources and their utilisation", rows)]
    meanings = [meaning(results.runs[0].basis)]
    if any(each.collapsed for each in results.trusts):
        meanings.append(COLLAPSE_MEANS)
    return Tables(tables, shown.headline, [*shown.notes, *meanings])


def _cells(metric: Metric, row: dict[str, Any], baseline: dict[str, Any]) -> dict[str, str]:
    is_forecast = "range_low" in row
    shows_runs = row["met"] is None and row["low"] is not None and not is_forecast
    shows_runs &= not isinstance(row["estimate"], OpenFigure)
    mark = " *" if is_marked(metric, row, baseline) else ""
    return {
        "estimate": estimate_text(metric, row),
        "range": metric.range_text(row["range_low"], row["range_high"]) if is_forecast else "",
        "difference": difference_text(metric, row) + mark,
        "all limits met": "" if row["met"] is None else f"{row['met']} of {row['runs']}",
        "single runs": metric.range_text(row["lowest"], row["highest"]) if shows_runs else "",
        "failed": str(row["failed"] or ""),
        "no value": str(row["missing"] or ""),
    }


def _interval(metric: Metric, *values: float | None, signed: bool = False) -> str:
    """Return an estimate with its interval, in which the same unit is not repeated."""
    estimate, *ends = (metric.text(value, signed=signed) for value in values)
    if isinstance(values[0], OpenFigure):  # its bounds are the interval
        return estimate
    unit = _unit(estimate)
    if all(end.endswith(unit) for end in ends):
        ends = [end.removesuffix(unit).lstrip("+") for end in ends]
    return estimate if None in values else f"{estimate} [{', '.join(ends)}]"


def _unit(text: str) -> str:
    return " " + text.rpartition(" ")[2]
