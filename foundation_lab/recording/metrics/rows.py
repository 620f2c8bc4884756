"""The events of one name as the columns that metrics read."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.aggregates.tally import Texts
from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.recording.storage.numbers import numbers_of
from foundation_lab.recording.storage.row_numbers import codes_among
from foundation_lab.telemetry.metrics.metric import decoded, label_value
from foundation_lab.telemetry.pattern import StoredName, stored_names

if TYPE_CHECKING:
    from collections.abc import Sequence

    from numpy.typing import NDArray

    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.events import Events


class NamedEvents(NamedTuple):
    """Events of one name, in order of sequence.

    Attributes:
        times: The virtual time of each event.
        texts: The values of fields that are labels or conditions.
        numbers: The values of measurements; NaN for nulls.
        unusable: The fields with values that cannot be read as labels, or as numbers.
    """

    times: Floats
    texts: dict[str, Texts]
    numbers: dict[str, Floats]
    unusable: Wanted


class Wanted(NamedTuple):
    """The fields of an event that metrics read, as texts and as numbers."""

    texts: set[str]
    numbers: set[str]


def recorded_rows(recording: Events, event: str, wanted: Wanted) -> NamedEvents | None:
    """Return the recorded events of one name, or ``None`` if there are none."""
    tables, parts, sequences = recording.tables, [], []
    for name in stored_names(event, tables):
        fields = (wanted.texts | wanted.numbers) & (recording.schema(name).keys() - {*STAMPS})
        stored = recording._as_stored(name).lazy_frame(StoredName(name))  # labels keep their digits
        frame = stored.select("sequence", "time", *fields).collect()
        rows = empty_rows(frame["time"].to_numpy())
        for field in wanted.texts:
            values = frame[field] if field in fields else None
            read_labels(rows, field, values, is_json=field in tables[name].json)
        for field in wanted.numbers:
            read_numbers(rows, field, frame[field] if field in fields else None)
        parts.append(rows)
        sequences.append(frame["sequence"].to_numpy())
    return interleaved(parts, sequences) if parts else None


def empty_rows(times: Floats) -> NamedEvents:
    """Return rows without fields, for `read_labels` and `read_numbers` to fill."""
    return NamedEvents(times, {}, {}, Wanted(set(), set()))


def read_labels(rows: NamedEvents, field: str, values: pl.Series | None, *, is_json: bool) -> None:
    """Add a field to `rows` as labels; `values` is ``None`` if the events lack it."""
    if values is None or values.dtype == pl.List:
        rows.texts[field] = Texts(np.full(len(rows.times), -1), ())
    else:
        labels = _as_labels(values, is_json=is_json)
        texts = labels.drop_nulls().unique(maintain_order=True)
        rows.texts[field] = Texts(codes_among(labels, texts), texts.to_list())
    if values is not None and (rows.texts[field].codes < 0).sum() > values.null_count():
        rows.unusable.texts.add(field)


def read_numbers(rows: NamedEvents, field: str, values: pl.Series | None) -> None:
    """Add a field to `rows` as numbers; `values` is ``None`` if the events lack it."""
    if values is None:
        rows.numbers[field] = np.full(len(rows.times), np.nan)
        return
    numbers = numbers_of(values)
    rows.numbers[field] = numbers.fill_null(np.nan).to_numpy()
    if numbers.null_count() > values.null_count():
        rows.unusable.numbers.add(field)


def interleaved(parts: Sequence[NamedEvents], sequences: Sequence[NDArray[Any]]) -> NamedEvents:
    """Return the rows of the one or two tables of a name, in order of their `sequences`."""
    if len(parts) == 1:
        return parts[0]
    one, other = parts
    order = np.concatenate(sequences).argsort()

    def joined(first: NDArray[Any], second: NDArray[Any]) -> NDArray[Any]:
        return np.concatenate([first, second])[order]

    texts = {}
    for field, first in one.texts.items():
        second = other.texts[field]  # its texts follow those of `first`, so its codes shift
        shifted = np.where(second.codes < 0, -1, second.codes.astype(np.int64) + len(first.texts))
        texts[field] = Texts(joined(first.codes, shifted), [*first.texts, *second.texts])
    numbers = {field: joined(each, other.numbers[field]) for field, each in one.numbers.items()}
    unusable = Wanted(*map(set.union, one.unusable, other.unusable))
    return NamedEvents(joined(one.times, other.times), texts, numbers, unusable)


def _as_labels(values: pl.Series, *, is_json: bool) -> pl.Series:
    if not (is_json or values.dtype.is_float()):
        return values.cast(pl.String)
    distinct = values.drop_nulls().unique()
    labels = [_label(decoded(each) if is_json else each) for each in distinct]
    found = values.replace_strict(distinct, pl.Series(labels, dtype=pl.String), default=None)
    return found.cast(pl.String)


def _label(value: object) -> str | None:
    # `emit` stores status=502 as a float. A fraction is no label: each would be a new series.
    is_fraction = isinstance(value, float) and not value.is_integer()
    return None if is_fraction or isinstance(value, list | dict) else label_value(value)
