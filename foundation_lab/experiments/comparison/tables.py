"""The tables that follow the cards of a sweep: all its estimates, and all its runs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.run_figures.consumers import FROM_PUBLISHING
from foundation_lab.documents.blocks import Section
from foundation_lab.documents.cells import OutOf
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.bounds import rows_in
from foundation_lab.experiments.cells import (
    IN_UNIT_OF_METRIC,
    MOST_SETTINGS,
    Difference,
    Range,
    Value,
    formatter_of,
    unit_of,
    with_frame,
)
from foundation_lab.experiments.comparison.conclusion import BRACKETS, MOST_COLUMNS, cards_of
from foundation_lab.experiments.comparison.verdicts import (
    LEAST_POINTS,
    findings,
    has_mark,
    in_order,
)
from foundation_lab.experiments.forecasts.ranges import meaning
from foundation_lab.experiments.forecasts.reliability import COLLAPSE_MEANS
from foundation_lab.recording.objectives.names import split
from foundation_lab.units.values import COUNT, NUMBER, SHARE, TEXT, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    import polars as pl

    from foundation_lab.analytics.run_figures.metrics import Metric
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card
    from foundation_lab.experiments.results import Results

ALL_METRICS: Final = "All metrics, with confidence intervals"

_MARKED_BY_TEST: Final = "a * marks a significant difference from the first row (Holm-corrected)"
_MARKED_BY_SIZE: Final = (
    "a * marks a value that differs from the first row by more than {:g} percentage points "
    "(shares) or {:g} % (other values)"
)


def for_notebook(results: Results) -> list[Block]:
    """Return the cards of a sweep. Its other tables are folded, unless they are essential."""
    cards, details = results._cards, details_of(results)
    if are_details_essential(results):
        return [*blocks_of(cards), *details]
    if results.chosen and is_tested(results):  # a PDF omits the folded tables
        cards = cards_of(results, results._findings, with_intervals=True)
    return [*blocks_of(cards), Section(ALL_METRICS, details, is_folded=True)]


def are_details_essential(results: Results) -> bool:
    """Return whether the cards lack a requested metric, or the range of a forecast."""
    return bool(results.trusts) or (bool(results.chosen) and len(results.metrics()) > MOST_COLUMNS)


def for_terminal(results: Results, names: Sequence[str] = ()) -> list[Block]:
    """Return the cards of a sweep and all its estimates, with remedies for the command line."""
    cards = cards_of(results, findings(results, names), cli=True)
    return [*blocks_of(cards), *details_of(results, names)]


def blocks_of(cards: Sequence[Card]) -> list[Block]:
    """Return some cards, one below the other."""
    first, *others = cards
    return [*first.blocks(), *(Section("", card.blocks()) for card in others)]


def details_of(
    results: Results, names: Sequence[str] = (), sheet: str = "intervals"
) -> list[Block]:
    """Return the estimates of some metrics, how far to trust a learned model, and the runs."""
    metrics = results.metrics(*names)
    if not (names or results.chosen):
        metrics = in_order(metrics, results)
    return [_estimates(results, metrics, sheet), *_trust(results), runs_table(results)]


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


def _estimates(results: Results, metrics: Sequence[Metric], sheet: str) -> Table:
    """Return `Results.summary`, with a group of rows for each metric."""
    summary = results.summary(*(metric.name for metric in metrics))
    rows, settings = rows_in(summary), len(results.runs)
    of_rows = [metric for metric in metrics for _ in results.runs]
    pairs = list(zip(of_rows, rows, strict=True))
    units = list(map(unit_of, of_rows))
    differences = [
        Difference(
            metric, row, has_mark(metric, row, rows[at - at % settings], results._thresholds)
        )
        for at, (metric, row) in enumerate(pairs)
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
        name=sheet,
        notes=list(_legend(results, summary, differences)),
        excerpt=[at for at in range(len(rows)) if at % settings < MOST_SETTINGS],
        selection=f"for the first {MOST_SETTINGS} settings",
        is_grouped=True,
    )


def _spreads(pairs: Sequence[tuple[Metric, dict[str, Any]]]) -> list[Range]:
    """Return the ranges across seeds, unless a forecast's range or the verdicts take their room."""
    if any(row["met"] is not None or "range_low" in row for _, row in pairs):
        return []
    if all(row["low"] is None or isinstance(row["estimate"], OpenFigure) for _, row in pairs):
        return []
    return [Range(metric, row["lowest"], row["highest"]) for metric, row in pairs]


def _legend(
    results: Results, summary: pl.DataFrame, differences: Iterable[Difference]
) -> Iterator[str]:
    if is_tested(results):
        yield BRACKETS
    if any(each.is_marked for each in differences):
        by_size = _MARKED_BY_SIZE.format(100 * LEAST_POINTS, 100 * results._thresholds.harm)
        yield _MARKED_BY_TEST if is_tested(results) else by_size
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
    table = Table(columns, name="resources", notes=notes).head(MOST_SETTINGS)
    return [Section("Resources and their utilisation", [table])]
