"""Declares the failures among imported calls.

Their outcomes are the importer's reading of the files, and dozens of analyses scan those columns
directly. So a declaration rewrites the columns, as another `client_errors=` would.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import polars as pl
from msgspec.structs import replace

from foundation_lab.recording.calls.table import IMPORTED
from foundation_lab.recording.manifest.declared_failures import with_outcomes
from foundation_lab.recording.manifest.schema import FAILED_CALLS
from foundation_lab.recording.storage.parts import FramePart
from foundation_lab.recording.traces.attributes import with_attributes
from foundation_lab.recording.work.disputes import CALLS
from foundation_lab.tables.roles.columns import find
from foundation_lab.tables.roles.statuses import FIELDS, is_client_error, of_http
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import share_text

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.manifest.schema import Facts

_UNLESS_FAILED: Final = pl.col("outcome").fill_null("ok")
"""A declaration names the failures, so a call of unknown outcome that it omits has succeeded."""

_RESTORED: Final = "__restored"
"""The column that names the restored status column, if there is one."""


def calls_with(run: Events, fields: set[str]) -> pl.DataFrame:
    """Return the calls with their attributes, and with an HTTP status if `fields` asks for it.

    An import consumes the status column, but codes from 400 on survive as errors: ``HTTP 404``.
    """
    calls = with_attributes(run, run.calls).with_columns(work=pl.lit(CALLS))
    headings = [name for name in FIELDS["outcome"] if name not in FIELDS["grpc"]]
    name = find(sorted(fields - {*calls.columns}), headings)
    if name is None or run.facts.unknown_outcomes:
        return calls
    status = pl.col("error").str.extract(r"^HTTP (\d{3})$").cast(pl.Int64)
    return calls.with_columns(status.alias(name), pl.lit(name).alias(_RESTORED))


def for_any_status(
    rows: pl.DataFrame, condition: pl.Expr, evaluate: Callable[[pl.DataFrame, pl.Expr], pl.Series]
) -> pl.Series:
    """Evaluate a condition, which must not depend on a status that the import has dropped.

    Raises:
        ValueError: The statuses that a successful call may have had give different verdicts.
    """
    if _RESTORED not in rows.columns:
        return evaluate(rows, condition)
    name = rows[_RESTORED][0]

    def assuming(code: int) -> pl.Series:
        # A 404 is only hidden if the file has its own text for the error.
        is_possible = pl.col("error").is_not_null() | (of_http(code) == "ok")
        guess = pl.when(is_possible).then(code).otherwise(int(HTTPStatus.OK))
        status = pl.col(name).fill_null(pl.when(outcome="ok").then(guess))
        return evaluate(rows.with_columns(status), condition)

    codes = (int(code) for code in HTTPStatus if code >= HTTPStatus.OK)
    verdicts = assuming(next(codes))
    if all(
        assuming(code).equals(verdicts)
        for code in codes
        if of_http(code) == "ok" or is_client_error(code)
    ):
        return verdicts
    raise ValueError(
        f"The condition depends on the exact {name!r} of successful calls, which an import does "
        f"not keep. Use a threshold such as pl.col({name!r}) >= 500, or analyse the file as a "
        "dataframe with failed=."
    )


def with_declared_calls(run: AnyRun, facts: Facts) -> AnyRun:
    """Return an import whose calls have the outcomes of `facts.failures`."""
    tables = {name: run.lazy_table(StoredName(name)).collect() for name in run.counts}
    calls = {
        name: with_outcomes(tables[name].with_columns(_UNLESS_FAILED), facts.failures)
        for name in IMPORTED
        if name in tables
    }
    has_failed = pl.concat(rows["outcome"] != "ok" for rows in calls.values())
    failed, total = int(has_failed.sum()), len(has_failed)
    count = f"{FAILED_CALLS} {failed:,} of {total:,} ({share_text(failed / total)}), as declared"
    notes = tuple(
        count if note.startswith(FAILED_CALLS) else note
        for note in facts.notes
        if note not in facts.unknown_outcomes
    )
    part = FramePart(run.events, tables | calls, run.tables)
    return type(run)([part], replace(facts, notes=notes), versions=run._versions)
