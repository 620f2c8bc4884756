"""Reads the outcomes that need no import: those in `failed=`, or in a column `outcome`."""

from __future__ import annotations

from typing import Any

import polars as pl

from foundation_lab.analytics.inputs.arguments import require_columns
from foundation_lab.prose import Note, code
from foundation_lab.recording.frames import dataframes
from foundation_lab.tables.roles.failure_marks import marks_in, needed_for
from foundation_lab.tables.roles.log_columns import unnested
from foundation_lab.tables.roles.statuses import of_word
from foundation_lab.units.formatting import count_text, joined


def declared_outcomes(
    rows: pl.DataFrame, frame: Any, failed: Any
) -> tuple[pl.Series | None, list[str]]:
    """Return the `outcome` of each row according to `failed=`, and doubts about the successes."""
    if failed is None:
        return None, []
    rows = unnested(rows).with_columns(rows)
    failed = failed(frame) if callable(failed) else failed
    mask = _failures_in(rows, frame, failed)
    outcome = pl.when(mask).then(pl.lit("error")).otherwise(pl.lit("ok"))
    return pl.select(outcome=outcome).to_series(), _on_gaps(mask, rows, failed)


def with_standard_successes(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows whose `outcome` is ``ok`` in place of a word such as ``success``.

    Any other word counts as a failure. So beside an unknown word such as ``pending``, the rows stay
    as they are, to be refused, unless an ``ok`` shows that they follow our convention.
    """
    if rows.schema.get("outcome") not in (pl.String, pl.Categorical, pl.Enum):
        return rows
    outcomes = rows["outcome"].cast(pl.String)
    meanings = {word: of_word(word) for word in outcomes.drop_nulls().unique()}
    if "ok" not in meanings and None in meanings.values():
        return rows
    synonyms = {word: "ok" for word, meaning in meanings.items() if meaning == "ok" != word}
    return rows.with_columns(outcomes.replace(synonyms)) if synonyms else rows


def on_uncounted_failures(rows: pl.DataFrame) -> list[str]:
    """Return a caution if other columns contradict the successes in `outcome`."""
    successes = rows.filter(pl.col("outcome").cast(pl.String) == "ok")
    marks, count = needed_for(marks_in(rows), successes)
    if not count:
        return []
    names = joined([code(mark.name) for mark in marks])
    statement = f"counted {count_text(count, 'row')} as successful despite a failure in {names}"
    return [Note(statement, "pass `failed=`")]


def _on_gaps(mask: pl.Series, rows: pl.DataFrame, failed: Any) -> list[str]:
    """Return a caution if rows count as successful only because a value is missing."""
    # In pandas, ``NaN >= 500`` is false rather than null. The mask keeps the name of its column.
    source = getattr(failed, "name", None)
    if isinstance(failed, pl.Expr) or source not in rows.columns:
        return []
    marks = marks_in([rows[source]])
    gaps = int((rows[source].is_null() & ~mask).sum())
    if not (gaps and marks and marks[0].states_successes):
        return []
    statement = f"{count_text(gaps, 'row')} with no {code(source)} may have failed"
    remedy = f"include them in `failed=` if they got no response, or else fill in {code(source)}"
    return [Note(statement, remedy)]


def _failures_in(rows: pl.DataFrame, frame: Any, failed: Any) -> pl.Series:
    """Evaluate `failed=` for `rows`, which are all the rows of `frame` in the same order.

    Raises:
        TypeError: It does not give booleans.
        ValueError: It does not match the dataframe.
    """
    if isinstance(failed, str):
        require_columns(rows, "failed", [failed])
        mask = rows[failed]
    elif isinstance(failed, pl.Expr):
        mask = _evaluated(rows, failed)
    elif dataframes.series_name(failed) and dataframes.is_pandas(failed):
        mask = dataframes.to_polars(_aligned(failed, frame).reset_index(drop=True)).to_series()
    elif isinstance(failed, pl.Series | list | tuple) or getattr(failed, "ndim", 0) == 1:
        mask = failed if isinstance(failed, pl.Series) else pl.Series(list(failed), strict=False)
    else:
        raise TypeError(
            "failed= must be a column name, a boolean Series or array, a polars expression or a "
            f"function that takes the dataframe, got {type(failed).__name__}."
        )
    is_binary = mask.dtype.is_numeric() and ((mask == 0) | (mask == 1)).all()
    if mask.dtype != pl.Boolean and not is_binary:
        raise TypeError(
            f"failed= must be boolean, got {mask.dtype}. Pass a condition, such as "
            'failed=df["status"] >= 500'
        )
    if len(mask) != len(rows):
        raise ValueError(
            f"failed= has {len(mask):,} values, but the dataframe has {len(rows):,} rows. Compute "
            "the mask from the same dataframe."
        )
    if mask.has_nulls():
        raise ValueError(
            f"failed= is null for {count_text(mask.null_count(), 'row')}, whose outcome is thus "
            "unknown. Fill the nulls with True or False, or drop those rows."
        )
    return mask.cast(pl.Boolean)


def _evaluated(rows: pl.DataFrame, expression: pl.Expr) -> pl.Series:
    try:
        return rows.with_columns(failed=expression)["failed"]
    except pl.exceptions.PolarsError as error:
        reason = str(error).partition("\n")[0]
        raise ValueError(f"failed= cannot be evaluated on this dataframe: {reason}") from None


def _aligned(mask: Any, frame: Any) -> Any:
    """Match a pandas mask to the rows by index, as ``frame[mask]`` does."""
    if not dataframes.is_pandas(frame) or mask.index.equals(frame.index):
        return mask
    if not (mask.index.is_unique and frame.index.isin(mask.index).all()):
        raise ValueError(
            "The index of failed= does not match the dataframe's index. Compute the mask from the "
            "same dataframe."
        )
    return mask.reindex(frame.index)
