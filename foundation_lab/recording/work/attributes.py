"""Selects and splits work by its attributes.

In a simulation, whatever a request causes has that request's attributes. In an import, each row has
its own. Either way, values are compared as text.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.errors import UnknownName
from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.event_causes.request_attributes import is_described
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.traces.attributes import (
    attribute_texts,
    columns_of,
    decoded,
    texts_of,
)
from foundation_lab.telemetry.events import request

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.selections import Selection

PREFIX: Final = "attributes."
"""An attribute that is named like a column, such as ``kind``, is also ``attributes.kind``."""


def attribute_names(run: Events) -> list[str]:
    """Return the names of the attributes that the work of a run has."""
    if not (run.facts.files or is_described(run)):
        return []
    return _distinct(run if run.facts.files else whole_run(run)).columns


def attributes_of(run: Events, rows: pl.DataFrame, names: Sequence[str]) -> pl.DataFrame:
    """Return some attributes of each row of work, finished or not, with null where it has none.

    Raises:
        UnknownName: No work has one of the attributes.
    """
    keys = [_key_of(run, name) for name in names]
    texts = texts_of(run, rows)
    distinct = texts.unique()
    columns = decoded(distinct, keys)
    values = pl.DataFrame({name: columns[key] for name, key in zip(names, keys, strict=True)})
    places = texts.to_frame("text").join(
        distinct.to_frame("text").with_row_index(), "text", nulls_equal=True, maintain_order="left"
    )
    return values[places["index"]]


def positions_by(
    run: Events, rows: pl.DataFrame, names: Sequence[str]
) -> dict[Selection, np.ndarray]:
    """Return the positions of the rows that have each combination of some attributes."""
    values = attributes_of(run, rows, names)
    values.columns = [str(place) for place in range(len(names))]  # none is then named "index"
    groups = values.with_row_index().group_by(values.columns, maintain_order=True).agg("index")
    keys = groups.drop("index").iter_rows()
    return {
        tuple(zip(names, key, strict=True)): positions.to_numpy()
        for key, positions in zip(keys, groups["index"], strict=True)
    }


def values_of_attribute(run: Events, name: str) -> list[str]:
    """Return the values that an attribute has in a simulation, sorted."""
    return _distinct(whole_run(run))[_key_of(run, name)].drop_nulls().unique().sort().to_list()


def require_values(run: Events, where: Selection) -> None:
    """Raise `UnknownName` if no request of a simulation has one of the selected values."""
    for name, value in () if run.facts.files else where:
        known = values_of_attribute(run, name)
        if value is not None and value not in known:
            raise UnknownName.among(name, value, known)


def _key_of(run: Events, name: str) -> str:
    known = attribute_names(run)
    for key in (name, name.removeprefix(PREFIX)):
        if key in known:
            return key
    error = UnknownName.among("attribute", name, known)
    if not known and not run.facts.files:
        error.add_note(f"Give a workload attributes, as in attributes={{{name!r}: 'gold'}}.")
    raise error


@once_per_recording
def _distinct(run: Events) -> pl.DataFrame:
    """Return a row for each set of attributes that occurs."""
    texts = (
        attribute_texts(run) if run.facts.files else run.frame(request.Described, ["attributes"])
    )
    return columns_of(texts["attributes"].cast(pl.String).unique(maintain_order=True))
