"""Implements `Recording.with_failures`.

The condition is evaluated once, and only its verdicts are stored, so loading a recording never
evaluates an expression. Spans and events get their outcomes from these verdicts when they are read.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

import polars as pl
from msgspec.structs import replace

from foundation_lab.errors import UnknownName
from foundation_lab.recording.calls.table import imported_calls
from foundation_lab.recording.declared_outcomes import imported
from foundation_lab.recording.excerpt import copy_of
from foundation_lab.recording.manifest.declared_failures import with_verdicts
from foundation_lab.recording.source_model import Redeclaring, made_by, model_of
from foundation_lab.recording.work.custom_events import own_ends, own_work_of
from foundation_lab.recording.work.disputes import CALLS
from foundation_lab.recording.work.kinds import main_work
from foundation_lab.recording.work.rows import CORE
from foundation_lab.tables.roles.statuses import BOOLEANS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.manifest.followed_work import FollowedWork

_SHARED: Final = {*CORE, "work"}
"""The columns that every kind of work has."""

_EXAMPLE: Final = 'such as pl.col("status") >= 500'


def with_failures(run: AnyRun, failed: object) -> AnyRun:
    """Implement `Recording.with_failures`."""
    condition = pl.col(failed) if isinstance(failed, str) else failed
    if not isinstance(condition, pl.Expr):
        raise TypeError(
            f"with_failures() takes a polars expression, {_EXAMPLE}, or the name of a boolean "
            f"field, got {type(failed).__name__}."
        )
    fields = set(condition.meta.root_names())
    tables = _tables(run, fields)
    _require_fields(run, tables, fields)
    declared, model = _declared(run, tables, condition), model_of(run)
    if isinstance(model, Redeclaring):
        return made_by(model.with_failures(condition), declared)
    return declared if model is None else made_by(model, declared)


def redeclared(rerun: AnyRun, conditions: Iterable[pl.Expr]) -> AnyRun:
    """Apply the conditions of a run to its rerun, in which a field may never have been set."""
    for condition in conditions:
        rerun = _declared(rerun, _tables(rerun, set(condition.meta.root_names())), condition)
    return rerun


def _tables(run: Events, fields: set[str]) -> list[pl.DataFrame]:
    """Return the finished work of each kind whose outcomes can be declared."""
    ends = {name: own_ends(run, work) for name, work in own_work_of(run).items()}
    tables = [rows.with_columns(work=pl.lit(name)) for name, rows in ends.items() if len(rows)]
    return [*tables, imported.calls_with(run, fields)] if imported_calls(run) else tables


def _require_fields(run: Events, tables: list[pl.DataFrame], fields: set[str]) -> None:
    main = main_work(run)
    is_built_in = main is not None and not main.kind.is_own and not imported_calls(run)
    if not tables or (is_built_in and fields <= CORE.keys()):
        remedy = (
            'Select a span or an event, as in pl.when(pl.col("work") == "NAME").then(...)'
            if tables
            else "Wrap the work in telemetry.span(), or raise a ServiceError in the model"
        )
        raise ValueError(
            "with_failures() applies to finished spans, custom events with a duration and imported "
            f"calls, but not to a simulation's built-in work. {remedy}."
        )
    known = dict.fromkeys(name for rows in tables for name in rows.columns)
    if unknown := sorted(fields - known.keys()):
        raise UnknownName.among("field", unknown[0], [name for name in known if name[:2] != "__"])


def _declared(run: AnyRun, tables: list[pl.DataFrame], condition: pl.Expr) -> AnyRun:
    fields = set(condition.meta.root_names()) - _SHARED
    dtypes = {name: dtype for rows in tables for name, dtype in rows.schema.items()}
    # A test for a missing status must not fail the spans that never have one.
    concerned = [rows for rows in tables if not fields or fields.intersection(rows.columns)]
    failures, errors = run.facts.failures, []
    kinds: set[str] = set()
    for rows in concerned:
        absent = {name: pl.lit(None, dtypes.get(name)) for name in fields - {*rows.columns}}
        try:
            verdicts = imported.for_any_status(rows.with_columns(**absent), condition, _verdicts)
        except pl.exceptions.PolarsError as error:  # another span's `status` may be text
            errors.append(str(error).partition("\n")[0].rstrip("."))
        else:
            failures = with_verdicts(failures, rows["sequence"], verdicts)
            kinds.update(rows["work"].filter(verdicts.is_not_null()).head(1))
    if errors and len(errors) == len(concerned):
        raise ValueError(
            f"with_failures() cannot evaluate the condition: {errors[0]}. See run.work() for the "
            "types of the fields, or run.with_attributes() for an import."
        )
    followed = (_in_doubt(each) if each.kind in kinds else each for each in run.facts.followed)
    facts = replace(run.facts, failures=failures, followed=tuple(followed))
    if any(rows["work"][0] == CALLS and "parent" in rows for rows in concerned):
        return imported.with_declared_calls(run, facts)
    declared = copy_of(run)
    declared.facts = facts
    return declared


def _in_doubt(followed: FollowedWork) -> FollowedWork:
    """Make the outcomes of the work that ended after the run unknown; its fields are lost."""
    if followed.is_ordinary:  # as harmless as if it had not been followed
        return replace(followed, items={}, failures=())
    items = dict(followed.items)
    late = items.pop("LATE_OK", b"") + items.pop("LATE_FAILED", b"")
    items["DRAINING"] = items.get("DRAINING", b"") + late
    return replace(followed, items=items, failures=())


def _verdicts(rows: pl.DataFrame, condition: pl.Expr) -> pl.Series:
    """Evaluate a condition. If it does not fit the stored types, the fields are parsed first."""
    with suppress(pl.exceptions.PolarsError, TypeError):
        return _evaluated(rows, condition)
    parsed = (_parsed(rows[name]) for name in set(condition.meta.root_names()))
    return _evaluated(rows.with_columns(parsed), condition)


def _evaluated(rows: pl.DataFrame, condition: pl.Expr) -> pl.Series:
    verdicts = rows.with_columns(__failed=condition)["__failed"]
    is_binary = verdicts.dtype.is_numeric() and ((verdicts == 0) | (verdicts == 1)).all()
    if verdicts.dtype not in (pl.Boolean, pl.Null) and not is_binary:
        raise TypeError(
            f"with_failures() needs a boolean condition, {_EXAMPLE}, got {verdicts.dtype}."
        )
    return verdicts.cast(pl.Boolean)


def _parsed(column: pl.Series) -> pl.Series:
    """Return a field as the user wrote it: a file has text, and a span stores 500 as 500.0."""
    if column.dtype.is_float():
        whole = column.cast(pl.Int64, strict=False)
        return whole if whole.eq_missing(column).all() else column
    if column.dtype != pl.String:
        return column
    truths = column.str.to_lowercase().replace_strict(
        BOOLEANS, default=None, return_dtype=pl.Boolean
    )
    readings = (_parsed(column.cast(pl.Float64, strict=False)), truths, column)
    return next(each for each in readings if each.count() == column.count())
