"""The tables of a sweep: its settings side by side, all its estimates, and all its runs."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.run_metrics.consumers import FROM_PUBLISHING
from foundation_lab.documents.blocks import Paragraph, Role
from foundation_lab.documents.cells import OutOf, Remarked
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.harness.bounds import rows_in
from foundation_lab.experiments.harness.cells import (
    IN_UNIT_OF_METRIC,
    MOST_SETTINGS,
    DifferenceCell,
    Range,
    Rated,
    Value,
    formatter_of,
    unit_of,
    with_frame,
)
from foundation_lab.experiments.harness.forecasts.ranges import meaning
from foundation_lab.experiments.harness.forecasts.reliability import COLLAPSE_MEANS
from foundation_lab.experiments.harness.settings import VARIANT
from foundation_lab.experiments.sweep.display.verdicts import (
    LEAST_POINTS,
    TONES,
    in_order,
    judged_rows,
    marks_in,
)
from foundation_lab.prose import code, plain
from foundation_lab.recording.objectives.names import split
from foundation_lab.units.values import COUNT, NUMBER, SHARE, TEXT, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    import polars as pl

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.documents.blocks import Block
    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results, SettingRuns

_BRACKETS: Final = "brackets show 95 % confidence intervals"
_MARKED_BY_SIZE: Final = (
    "without a test, a value is marked if it differs from the first row by more than {:g} "
    "percentage points (shares) or {:g} % (other values)"
)


def settings_table(results: Results, shown: Sequence[Judged], *, with_intervals: bool) -> Table:
    """Return a row for each setting. A workbook also has its values, and the other estimates."""
    if not shown:
        return Table()
    labelled = Column("setting", results.labels, TEXT)
    values = results._varied_columns(list(range(len(results.runs))), ["setting"])
    columns = [labelled, *(Column(each.name, each, is_displayed=False) for each in values)]
    for column in shown:
        cells = list(_cells(results, column, with_intervals=with_intervals))
        heading = plain(column.subject)
        columns.append(Column(column.metric.name, cells, unit_of(column.metric), heading))
    names = {column.metric.name for column in shown}
    for metric in (each for each in results.metrics() if each.name not in names):
        estimates = results.summary(metric.name)["estimate"]
        columns.append(Column(metric.name, estimates, unit_of(metric), is_displayed=False))
    # A function may return `met` itself, which the table of objectives does not show.
    returns_met = any("met" in run.figures and not run.verdicts for run in results._outcomes)
    if returns_met and shown[0].rows[0]["met"] is not None:
        counts = [OutOf(row["met"], row["runs"]) for row in shown[0].rows]
        columns.append(Column("limits met", counts, COUNT))
    are_all_tested = is_tested(results) and all(len(runs.outcomes) > 1 for runs in results.runs)
    size = "significant" if are_all_tested else "clear"
    legend = [
        "estimates from all runs" * (len(results) > len(results.runs)),
        f"{size} differences from the first row are marked" * any(each.differs for each in shown),
        _BRACKETS * with_intervals,
    ]
    write, subtitle = formatter_of(results._outcomes), "; ".join(filter(None, legend))
    table = Table(columns, write, name="sweep", title="Settings", subtitle=subtitle)
    return table.head(MOST_SETTINGS)


def variants_table(results: Results) -> Table:
    """Return what each variant changes, which its name does not say."""
    baseline = _scenario(results.runs[0])
    rows = {
        runs.setting[VARIANT]: ", ".join(_changes(baseline, _scenario(runs)))
        for runs in reversed(results.runs)  # a variant's first setting is closest to the baseline
        if runs.setting.get(VARIANT)
    }
    changed = [row for row in reversed(rows.items()) if row[1]]
    return Table.of({"variant": TEXT, "changes": None}, changed, name="variants", title="Variants")


def details_of(results: Results, names: Sequence[str] = ()) -> list[Block]:
    """Return the estimates of some metrics, how far to trust a learned model, and the runs."""
    metrics = results.metrics(*names)
    if not (names or results.chosen):
        metrics = in_order(metrics, results)
    defaults = Paragraph([_on_defaults(results)], Role.FOOTER)
    return [_estimates(results, metrics), defaults, *_trust(results), runs_table(results)]


def is_tested(results: Results) -> bool:
    """Return whether there are enough different runs for intervals and significance tests."""
    return any(len(runs.outcomes) > 1 and not runs.are_all_the_same for runs in results.runs)


def runs_table(results: Results) -> Table:
    """Return `Results.frame` for a workbook."""
    frame = results.frame
    figures = frame.get_columns()[frame.columns.index("digest") + 1 :]
    names = [column.name for column in figures if column.dtype.is_numeric()]
    units = {name: unit_of(results._metric(name)) for name in names}
    write = formatter_of(results._outcomes)
    return Table.of_frame(frame, units, write=write, name="runs", is_displayed=False)


def _cells(
    results: Results, column: Judged, *, with_intervals: bool
) -> Iterator[Value | Rated | Remarked]:
    """Yield a column's values, with a mark for each difference, whichever its direction."""
    for place, mark in enumerate(marks_in(column, results)):
        metric, row = column.metric, column.rows[place]
        value = Value.of(metric, row) if with_intervals else Value(metric, row["estimate"])
        if movement := column.movement(place):
            yield Rated(value, mark, movement, TONES.get(column.verdicts[place]))
        else:
            yield Remarked(value, f" ({mark})") if mark else value


def _scenario(runs: SettingRuns) -> Any:
    return json.loads(getattr(runs.model, "json", None) or "{}")


def _changes(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[str]:
    """Yield the keys of a scenario that differ, with their new values if these are simple."""
    for key, value in new.items():
        before = old.get(key)
        if value == before:
            continue
        if isinstance(value, dict) and isinstance(before, dict):
            yield from _changes(before, value)
        elif isinstance(value, dict) and "kind" in value:
            yield f"{key}={value['kind']}"
        elif isinstance(value, dict | list):
            yield key
        else:
            yield f"{key}={json.dumps(value)}"


def _on_defaults(results: Results) -> str:
    """Return a clause on the arguments of a model function that nobody has set."""
    if (call := results.runs[0].call) is None:
        return ""
    varied = {name for runs in results.runs for name in runs.setting}
    left = (name for name in call.arguments if name in call.defaults and name not in varied)
    values = ", ".join(code(f"{name}={call.arguments[name]}") for name in left)
    return values and f"all runs have {values}"


def _estimates(results: Results, metrics: Sequence[RunMetric]) -> Table:
    """Return `Results.summary`, with a group of rows for each metric."""
    summary = results.summary(*(metric.name for metric in metrics))
    rows, settings = rows_in(summary), len(results.runs)
    of_rows = [metric for metric in metrics for _ in results.runs]
    pairs = list(zip(of_rows, rows, strict=True))
    units = list(map(unit_of, of_rows))
    judged = [
        judged_rows(metric, rows[at * settings : (at + 1) * settings], results)
        for at, metric in enumerate(metrics)
    ]
    differences = [
        DifferenceCell(each.metric, row, each.movement(at), TONES.get(each.verdicts[at]))
        for each in judged
        for at, row in enumerate(each.rows)
    ]

    def cells(name: str, cell: Any) -> list[Any]:
        return ["" if row.get(name) is None else cell(metric, row) for metric, row in pairs]

    ranges = cells("range_low", lambda one, row: Range(one, row["range_low"], row["range_high"]))
    met = cells("met", lambda _, row: OutOf(row["met"], row["runs"]))
    columns = [
        Column("metric", summary["metric"], TEXT),
        Column("setting", results.labels * len(metrics), TEXT),
        Column("estimate", [Value.of(*pair) for pair in pairs], units),
        Column("range_low", ranges, units, "range"),
        Column("difference", differences if summary["difference"].count() else (), units),
        Column("met", met, COUNT, "all limits met"),
        Column("lowest", _spreads(pairs), units, "single runs"),
        Column("failed", summary["failed"] if summary["failed"].sum() else (), COUNT),
        Column(
            "missing", summary["missing"] if summary["missing"].sum() else (), COUNT, "no value"
        ),
    ]
    return with_frame(
        columns,
        summary,
        dict.fromkeys(IN_UNIT_OF_METRIC, units)
        | {"met_low": SHARE, "met_high": SHARE, "p_value": NUMBER},
        write=formatter_of(results._outcomes),
        name="settings",
        title="All metrics",
        notes=list(_legend(results, summary, is_marked=any(each.differs for each in judged))),
        excerpt=[at for at in range(len(rows)) if at % settings < MOST_SETTINGS],
        selection=f"for the first {MOST_SETTINGS} settings",
        is_grouped=True,
    )


def _spreads(pairs: Sequence[tuple[RunMetric, dict[str, Any]]]) -> list[Range]:
    """Return the ranges across seeds, unless a forecast's range or the verdicts take their room."""
    if any(row["met"] is not None or "range_low" in row for _, row in pairs):
        return []
    if all(row["low"] is None or isinstance(row["estimate"], OpenFigure) for _, row in pairs):
        return []
    return [Range(metric, row["lowest"], row["highest"]) for metric, row in pairs]


def _legend(results: Results, summary: pl.DataFrame, *, is_marked: bool) -> Iterator[str]:
    if is_tested(results):
        yield _BRACKETS
        yield from ["▲▼ mark significant differences (Holm-corrected)"] * is_marked
    elif is_marked:
        yield _MARKED_BY_SIZE.format(100 * LEAST_POINTS, 100 * results._thresholds.harm)
    if summary["met"].count():
        yield "the column 'all limits met' counts the runs that met all objectives and limits"
    if summary["missing"].sum():
        yield (
            "the column 'no value' counts the runs that returned no value, or a list containing "
            "NaN. The estimates use the remaining values"
        )
    if any(split(name)[0] in results.consumers for name in summary["metric"].unique()):
        yield FROM_PUBLISHING


def _trust(results: Results) -> list[Block]:
    """Return how far to trust the forecasts of a learned model."""
    if not results.trusts:
        return []
    columns = [
        Column("setting", results.labels, TEXT),
        Column("busiest", [trust.busiest_text for trust in results.trusts], TEXT),
    ]
    notes = [meaning(results.runs[0].basis)]
    if any(trust.collapsed for trust in results.trusts):
        columns.append(Column("collapsed", [each.collapsed_text for each in results.trusts], TEXT))
        notes.append(COLLAPSE_MEANS)
    title = "Resources and their utilisation"
    return [Table(columns, name="resources", title=title, notes=notes).head(MOST_SETTINGS)]
