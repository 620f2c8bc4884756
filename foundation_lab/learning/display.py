"""The tables that a learned model displays."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.documents.cells import Worded
from foundation_lab.documents.table import Column, Table
from foundation_lab.units.formatting import share_text
from foundation_lab.units.values import COUNT, SECONDS, SHARE, TEXT

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.learning.system import System

_BASIS_PREFIXES: Final = {
    "observed": ("", ""),
    "estimated": ("about ", "about "),
    "unknown": ("at least ", "at most "),
}
"""The words before the number of workers and before the utilisation."""


def fit_table(fit: pl.DataFrame) -> Table:
    """Return each figure of the traces, followed by that of the model."""
    endpoint, requests, *figures = fit
    columns = [Column("endpoint", endpoint, TEXT), Column("requests", requests, COUNT)]
    for traced, modelled in zip(figures[::2], figures[1::2], strict=True):
        unit, label = (SHARE, "errors") if traced.name == "error_rate" else (SECONDS, None)
        columns.append(Column(traced.name, traced, unit, label))
        columns.append(Column(modelled.name, modelled, unit, "model"))
    return Table(columns, name="fit")


def services_table(services: pl.DataFrame, system: System) -> Table:
    """Return the capacity and the load of each service, in words that say how certain they are."""
    rows = []
    for row in services.iter_rows(named=True):
        name, number, peak = row["service"], row["at_least"], row["utilisation"]
        workers, utilisation = Worded(None, "no limit"), Worded(None, "")
        if name not in system.on_demand:
            of_workers, of_utilisation = _BASIS_PREFIXES[row["basis"]]
            shared = " shared" if system.find_shared_slots(name) else ""
            workers = Worded(number, f"{of_workers}{number}{shared}")
            utilisation = Worded(peak, of_utilisation + whole_percent(peak))
        rows.append((name, workers, utilisation, round(row["work_share"], 2), row["replicas"]))
    units = {
        "service": TEXT,
        "workers": COUNT,
        "peak utilisation": SHARE,
        "share of work": SHARE,
        "replicas": COUNT,
    }
    table = Table.of(units, rows, name="services")
    return table if (services["replicas"] > 1).any() else table.without({"replicas"})


def whole_percent(share: float) -> str:
    """Return a share without decimals, since the traces give no more than an estimate."""
    return share_text(round(share, 2))
