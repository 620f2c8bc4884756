"""Reads and writes the bits in which a recording keeps the outcomes that the user declared."""

from __future__ import annotations

from typing import Final

import numpy as np
import polars as pl
from msgspec.structs import replace

from foundation_lab.recording.manifest.schema import DeclaredFailures

ERROR: Final = "declared failure"
"""The `error` of work that is a failure only by declaration."""


def verdicts_on(declared: DeclaredFailures | None, sequences: pl.Series) -> pl.Series:
    """Return whether the work that each event ends was declared to have failed, or else null."""
    if declared is None or sequences.is_empty():
        return pl.Series(dtype=pl.Boolean).clear(len(sequences))
    places = sequences.to_numpy()
    decided, failed = (
        pl.Series(_unpacked(bits, places)[places]) for bits in (declared.decided, declared.failed)
    )
    return pl.select(pl.when(decided).then(failed)).to_series()


def with_verdicts(
    declared: DeclaredFailures | None, sequences: pl.Series, verdicts: pl.Series
) -> DeclaredFailures:
    """Return a declaration with further verdicts. Where one is null, the earlier one stays."""
    earlier = declared or DeclaredFailures()
    places = sequences.filter(verdicts.is_not_null()).to_numpy()
    decided, failed = _unpacked(earlier.decided, places), _unpacked(earlier.failed, places)
    decided[places], failed[places] = True, verdicts.drop_nulls().to_numpy()
    return DeclaredFailures(np.packbits(decided).tobytes(), np.packbits(failed).tobytes())


def renumbered(declared: DeclaredFailures | None, kept: pl.Series) -> DeclaredFailures | None:
    """Return the declaration for an excerpt, which numbers the `kept` events from 0."""
    if declared is None:
        return None
    own = with_verdicts(None, pl.int_range(len(kept), eager=True), verdicts_on(declared, kept))
    return replace(own, is_applied=declared.is_applied)


def with_outcomes(rows: pl.DataFrame, declared: DeclaredFailures | None) -> pl.DataFrame:
    """Apply a declaration to `outcome` and `error`. A recorded failure keeps its kind."""
    if declared is None:
        return rows
    failed, error = pl.lit(verdicts_on(declared, rows["sequence"])), pl.col("error")
    is_new = failed & (pl.col("outcome") == "ok")
    return rows.with_columns(
        outcome=pl.when(is_new)
        .then(pl.lit("error"))
        .when(~failed)
        .then(pl.lit("ok"))
        .otherwise("outcome"),
        # Like an imported 404, an expected failure keeps the name of its error.
        error=pl.when(is_new)
        .then(error.fill_null(ERROR))
        .when(~failed)
        .then(error.replace(ERROR, None))
        .otherwise(error),
    )


def _unpacked(packed: bytes, places: np.ndarray) -> np.ndarray:
    """Return the bits, padded so that all `places` exist."""
    padded = packed.ljust(int(places.max(initial=0)) // 8 + 1, b"\0")
    return np.unpackbits(np.frombuffer(padded, np.uint8)).view(bool)
