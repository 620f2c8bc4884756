"""The results of experiments as tables for the terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from rich.console import Group
from rich.text import Text

from foundation_lab.cli.printing.terminal import plain_table
from foundation_lab.experiments.consumers import FROM_PUBLISHING
from foundation_lab.experiments.forecasts.ranges import MEANING, range_of
from foundation_lab.experiments.forecasts.trust import COLLAPSE_MEANS
from foundation_lab.experiments.settings import as_text
from foundation_lab.reporting.summary.requests import ONLY_SUCCESSFUL
from foundation_lab.reporting.units import number_text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    import polars as pl
    from rich.console import RenderableType

    from foundation_lab.experiments.forecasts.checked import Checked
    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Results
    from foundation_lab.experiments.search import Found

ONE_SEED = "One seed gives no interval, so a difference may be chance; give --seeds 20."


def render_summary(results: Results, names: Sequence[str] = ()) -> RenderableType:
    """Return a table for each metric, with a row for each setting."""
    summary, metrics = results.summary(*names), results.metrics(*names)
    tables = []
    for metric in metrics:
        rows = zip(results.labels, summary.filter(metric=metric.name).to_dicts(), strict=True)
        tables.append(_table(metric.name, ({"setting": n, **_cells(metric, r)} for n, r in rows)))
    several = any(len(each.outcomes) > 1 for each in results.runs)
    notes = [f"{results.headline}.", "In brackets: 95 % intervals." if several else ONE_SEED]
    if summary["significant"].any():
        notes.append("* differs from the first row, with Holm's correction for all comparisons.")
    if summary["met"].count():
        notes.append("met: runs that met all objectives and limits.")
    if summary["missing"].sum():
        notes.append("no value: runs without one, or with NaN in a list; estimates use the rest.")
    if any(metric.is_latency for metric in metrics):
        notes.append(ONLY_SUCCESSFUL)
    if any(metric.name.rpartition(".")[0] in results.consumers for metric in metrics):
        notes.append(FROM_PUBLISHING)
    return _with_trust(results, tables, notes)


def render_single_runs(results: Results) -> RenderableType:
    """Return the requests of one run of each setting, as one table per client and consumer.

    Separate tables fit into 80 columns without line breaks in the names of the runs.
    """
    subjects = dict.fromkeys(results.clients, "requests") | dict.fromkeys(results.consumers, "jobs")
    tables = []
    for name, what in subjects.items():
        title = f"{what.capitalize()} of {name}"
        columns = {what: "started", "in flight": "in_flight", "success": "success"}
        columns |= {"ok/s": "goodput", "p50": "p50", "p95": "p95", "p99": "p99"}
        tables.append(_table(title, _single_runs(results, name, columns, _value_text)))
        if results.trusts:
            columns = {each: each for each in ("success", "p50", "p95", "p99")}
            rows = _single_runs(results, name, columns, _range_text)
            tables.append(_table(f"{title}: ranges", rows))
    notes = [ONLY_SUCCESSFUL, *([FROM_PUBLISHING] if results.consumers else []), ONE_SEED]
    return _with_trust(results, tables, notes)


def render_found(found: Found) -> RenderableType:
    """Return the steps of a search and its answer."""
    rows = [
        {
            "value": as_text(row["value"]),
            "metric": metric.name,
            "estimate": _interval(metric, row["estimate"], row["low"], row["high"]),
            "range": _range_at(found, row["value"], metric),
            "runs within limit": f"{row['met']} of {row['runs']}",
            "verdict": row["verdict"],
        }
        for row in found.steps.to_dicts()
        for metric in found.results.metrics(row["metric"])
    ]
    notes = [
        f"{found.headline}.",
        *found.remarks,
        "The search assumes that no later value is worse.",
    ]
    notes += ["A larger --max-runs may decide the close cases."] if found.too_close else []
    notes += [MEANING] if found.results.trusts else []
    return Group(_table(found.name, rows), *map(Text, notes))


def render_checked(checked: Checked) -> RenderableType:
    """Return a table for each workload with forecast and truth, and the verdict."""
    by_workload: dict[str, list[dict[str, str]]] = {}
    for row in checked.table():
        by_workload.setdefault(row.pop("workload"), []).append(row)
    tables = [_table(title, rows) for title, rows in by_workload.items()]
    (trust,) = checked.results.trusts
    notes = [checked.headline, f"The busiest resource in the model is: {trust.busiest_text}."]
    notes += [f"Collapsed: {trust.collapsed_text}."] if trust.collapsed else []
    return Group(*tables, *map(Text, [*notes, ONLY_SUCCESSFUL, MEANING, *checked.cautions]))


def render_effects(effects: pl.DataFrame) -> RenderableType:
    """Return the result of `sensitivity` as a table for each metric."""
    tables = [
        _table(
            name,
            (
                {"setting": row.pop("setting")} | {k: number_text(v) for k, v in row.items()}
                for row in part.drop("metric").to_dicts()
            ),
        )
        for (name,), part in effects.group_by("metric", maintain_order=True)
    ]
    note = (
        "effect: the mean size of the change over a setting's range, with its 95 % interval.\n"
        "Latencies are in seconds, shares from 0 to 1."
    )
    return Group(*tables, Text(note))


def _single_runs(
    results: Results, subject: str, columns: dict[str, str], text: Callable[[Metric, Outcome], str]
) -> Iterator[dict[str, str]]:
    """Yield a row for each run that has a client or consumer; `columns` has metrics by heading."""
    metrics = results.metrics(*(f"{subject}.{name}" for name in columns.values()))
    for label, runs in zip(results.labels, results.runs, strict=True):
        for run in runs.finished:
            if metrics[0].name in run.figures:
                cells = (text(metric, run) for metric in metrics)
                yield {"run": label} | dict(zip(columns, cells, strict=True))


def _value_text(metric: Metric, run: Outcome) -> str:
    return metric.text(metric.value(run))


def _range_text(metric: Metric, run: Outcome) -> str:
    return metric.range_text(*range_of(metric, [run]))


def _range_at(found: Found, value: Any, metric: Metric) -> str:
    """Return the range of a learned model's forecast for a value that a search tried."""
    for runs in found.results.runs:
        if runs.basis is not None and runs.setting[found.name] == value:
            return metric.range_text(*range_of(metric, runs.finished))
    return ""


def _with_trust(results: Results, tables: list[RenderableType], notes: list[str]) -> RenderableType:
    """Return tables and notes, and for a learned model how far to trust them."""
    if not results.trusts:
        return Group(*tables, *map(Text, notes))
    rows = (
        {"setting": label, "busiest": trust.busiest_text, "collapsed": trust.collapsed_text}
        for label, trust in zip(results.labels, results.trusts, strict=True)
    )
    meanings = [MEANING, *([COLLAPSE_MEANS] if any(t.collapsed for t in results.trusts) else [])]
    lines = [*notes, *meanings, *results.cautions]
    return Group(*tables, _table("Resources and their utilisation", rows), *map(Text, lines))


def _cells(metric: Metric, row: dict[str, Any]) -> dict[str, str]:
    difference = [row[f"difference{end}"] for end in ("", "_low", "_high")]
    lowest, highest = metric.text(row["lowest"]), metric.text(row["highest"])
    spread = f"{lowest.removesuffix(_unit(highest))} to {highest}"
    is_forecast = "range_low" in row
    shows_runs = row["met"] is None and row["low"] is not None and not is_forecast
    return {
        "estimate": _interval(metric, row["estimate"], row["low"], row["high"]),
        "range": metric.range_text(row["range_low"], row["range_high"]) if is_forecast else "",
        "difference": ""
        if difference[0] is None
        else _interval(metric, *difference, signed=True) + (" *" if row["significant"] else ""),
        "met": "" if row["met"] is None else f"{row['met']} of {row['runs']}",
        "single runs": spread if shows_runs else "",
        "failed": str(row["failed"] or ""),
        "no value": str(row["missing"] or ""),
    }


def _interval(metric: Metric, *values: float | None, signed: bool = False) -> str:
    """Return an estimate with its interval, in which the same unit is not repeated."""
    estimate, *ends = (metric.text(value, signed=signed) for value in values)
    unit = _unit(estimate)
    if all(end.endswith(unit) for end in ends):
        ends = [end.removesuffix(unit).lstrip("+") for end in ends]
    return estimate if None in values else f"{estimate} [{', '.join(ends)}]"


def _unit(text: str) -> str:
    return " " + text.rpartition(" ")[2]


def _table(title: str, rows: Iterable[dict[str, str]]) -> RenderableType:
    """Return a table without its empty columns; a narrow terminal wraps the cells."""
    rows = list(rows)
    names = [name for first in rows[:1] for name in first if any(row[name] for row in rows)]
    table = plain_table(title, names[:1], ())
    for name in names[1:]:
        is_number = not any("[" in row[name] for row in rows)
        table.add_column(name, justify="right" if is_number else "left", overflow="fold")
    for row in rows:
        table.add_row(*(Text(row[name]) for name in names))
    return table
