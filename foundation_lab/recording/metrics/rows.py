"""The events of one name as the columns that metrics read."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.errors import UnknownName
from foundation_lab.recording.aggregates.tally import Texts
from foundation_lab.recording.schema import STAMPS

if TYPE_CHECKING:
    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.recording import Recording


class Rows(NamedTuple):
    """Events of one name, in order of sequence.

    Attributes:
        times: The virtual time of each event.
        texts: The values of fields that are labels or conditions.
        numbers: The values of measurements; NaN for nulls.
    """

    times: Floats
    texts: dict[str, Texts]
    numbers: dict[str, Floats]


class Wanted(NamedTuple):
    """The fields of an event that metrics read, as texts and as numbers."""

    texts: set[str]
    numbers: set[str]


def recorded_rows(recording: Recording, event: str, wanted: Wanted) -> Rows | None:
    """Return the recorded events of one name, or ``None`` if there are none.

    Raises:
        UnknownName: The events have no such field; the message lists the nearest names.
    """
    facts = recording.tables.get(event)
    if facts is None:
        return None
    rows = recording.lazy_frame(event)
    known = [name for name in rows.collect_schema().names() if name not in STAMPS]
    fields = {*wanted.texts, *wanted.numbers}
    for field in fields:
        if field not in known:
            raise UnknownName.among(f"field of {event}", field, known)
    frame = rows.select("time", *fields).collect()
    return Rows(
        frame["time"].to_numpy(),
        {field: _texts(frame[field], is_json=field in facts.json) for field in wanted.texts},
        {field: _numbers(frame[field]) for field in wanted.numbers},
    )


def _texts(values: pl.Series, *, is_json: bool) -> Texts:
    if is_json or not (values.dtype in {pl.String, pl.Boolean} or values.dtype.is_integer()):
        return Texts(np.full(len(values), -1), ())
    values = values.cast(pl.String)
    texts = values.drop_nulls().unique(maintain_order=True)
    codes = values.cast(pl.Enum(texts)).to_physical().cast(pl.Int64).fill_null(-1)
    return Texts(codes.to_numpy(), texts.to_list())


def _numbers(values: pl.Series) -> Floats:
    if not values.dtype.is_numeric():
        return np.full(len(values), np.nan)
    return values.cast(pl.Float64).fill_null(np.nan).to_numpy()
