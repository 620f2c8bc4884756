"""The table of an application's own event, with the columns that a simulation would give it."""

from __future__ import annotations

from collections import Counter
from typing import Any, Final

import msgspec
import polars as pl

from foundation_lab.recording.manifest.schema import TableFacts
from foundation_lab.recording.storage.dtypes import KINDS
from foundation_lab.recording.storage.large_integers import NumericField
from foundation_lab.recording.traces.attributes import MAX_COLUMNS
from foundation_lab.telemetry.event import RESERVED_FIELDS

_NO_UNIT: Final = "1"


def table_of_event(rows: pl.DataFrame) -> tuple[pl.DataFrame, TableFacts]:
    """Return a column for each frequent key of the JSON in `attributes`, and the table's facts.

    Numbers become measurements. A field with values of several types becomes text.

    >>> rows = pl.DataFrame({"sequence": [0, 1], "attributes": ['{"amount": 2}', '{"new": true}']})
    >>> table_of_event(rows)[0].rows()
    [(0, 2.0, None), (1, None, True)]
    """
    events = [msgspec.json.decode(text or "{}") for text in rows["attributes"]]
    counts = Counter(key for each in events for key, value in each.items() if value is not None)
    frequent = {key for key, _ in counts.most_common(MAX_COLUMNS)}
    columns, units, as_json = [rows["sequence"]], {}, []
    for key in filter(frequent.__contains__, counts):
        name = f"attributes.{key}" if key in RESERVED_FIELDS else key
        if name != key and name in frequent:
            continue
        values = [each.get(key) for each in events]
        types = {type(value) for value in values if value is not None}
        if types <= {int, float}:
            units[name] = _NO_UNIT
            field = NumericField("float")
            field.add(values)
            columns.append(pl.Series(name, values, KINDS[field.kind("float")], strict=False))
        elif types == {bool}:
            columns.append(pl.Series(name, values, pl.Boolean))
        else:
            if types <= {list, dict}:
                as_json.append(name)
            columns.append(pl.Series(name, list(map(_text, values)), pl.String))
    return pl.DataFrame(columns), TableFacts(len(rows), units, json=tuple(as_json))


def _text(value: Any) -> str | None:
    if value is None or isinstance(value, str):
        return value
    return msgspec.json.encode(value, order="sorted").decode()
