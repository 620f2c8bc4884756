"""Label values of events: which events a condition selects, and which series they belong to."""

from __future__ import annotations

from collections.abc import Iterable
from math import prod
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.telemetry.metrics.metric import label_value, recorded_forms

if TYPE_CHECKING:
    from collections.abc import Sequence

    from numpy.typing import NDArray

    from foundation_lab.recording.aggregates.tally import Texts

    Ints = NDArray[np.int64]
    Flags = NDArray[np.bool_]

Labels = tuple[str | None, ...]
"""The label values of a series; a missing label and an empty text are the same."""

_MOST: Final = 1024
"""The largest number of combinations of label values for which `Numbering` has tables."""


def matches(texts: Texts, wanted: Any) -> Flags:
    """Return for each event whether its field has the wanted value, or one of several."""
    several = isinstance(wanted, Iterable) and not isinstance(wanted, str)
    listed = wanted if several else (wanted,)
    values = {label_value(form) for value in listed for form in recorded_forms(value)}
    present = np.unique(texts.codes)
    return np.isin(texts.codes, [code for code in present.tolist() if _text(texts, code) in values])


class Numbering:
    """Numbers the series of a metric by the label values of its events.

    The texts of a running simulation keep their codes, so the numbers of known codes come from
    tables.

    Args:
        known: The number of each series by its label values; new ones are added.
    """

    def __init__(self, known: dict[Labels, int]) -> None:
        self._known = known
        self._texts: list[Sequence[str]] = []
        self._codes: dict[tuple[int, ...], int] = {}  # the number of each series by its codes
        # `_numbers` has a dimension for each field. A table gives for each code its part of the
        # place there, which is beyond the end for unknown codes.
        self._tables: list[Ints] = []
        self._numbers = np.empty(0, np.int64)

    def numbers(self, fields: Sequence[Texts], count: int) -> Ints:
        """Return the number of the series of each event, from the values of each label."""
        if not fields:
            return np.full(count, self._known.setdefault((), len(self._known)))
        if list(map(id, self._texts)) == [id(texts.texts) for texts in fields]:
            found = self._looked_up(fields)
            if found is not None:
                return found
        rows, groups = _distinct(fields[0].codes.astype(np.int64) + 1)
        for texts in fields[1:]:
            rows, groups = _distinct(groups * (int(texts.codes.max()) + 2) + texts.codes + 1)
        numbers = []
        for row in rows.tolist():
            labels = tuple(_text(texts, texts.codes[row]) for texts in fields)
            numbers.append(self._known.setdefault(labels, len(self._known)))
        self._remember(fields, rows, numbers)
        return np.array(numbers)[groups]

    def _looked_up(self, fields: Sequence[Texts]) -> Ints | None:
        """Return the numbers from the tables; ``None`` if there are new values."""
        places: Ints | int = 0
        try:
            for table, texts in zip(self._tables, fields, strict=True):
                places = places + table[texts.codes + 1]
            numbers: Ints = self._numbers[places]
        except IndexError:
            return None
        return None if numbers.min() < 0 else numbers

    def _remember(self, fields: Sequence[Texts], rows: Ints, numbers: Sequence[int]) -> None:
        """Write the tables anew, with the series of some events."""
        texts = [each.texts for each in fields]
        if list(map(id, self._texts)) != list(map(id, texts)):
            self._texts, self._codes = texts, {}
        codes = zip(*((each.codes[rows] + 1).tolist() for each in fields), strict=True)
        self._codes.update(zip(codes, numbers, strict=True))
        values = [sorted(set(each)) for each in zip(*self._codes, strict=True)]
        size = prod(map(len, values))
        if size > _MOST:
            self._texts = []
            return
        self._numbers, self._tables, step = np.full(size, -1), [], 1
        for each in values:
            table = np.full(each[-1] + 1, size)
            table[each] = np.arange(len(each)) * step
            self._tables.append(table)
            step *= len(each)
        places = [
            sum(int(table[code]) for table, code in zip(self._tables, own, strict=True))
            for own in self._codes
        ]
        self._numbers[places] = list(self._codes.values())


def _distinct(keys: Ints) -> tuple[Ints, Ints]:
    """Return a row of each distinct key, and for each row the number of its key.

    Keys are 0 or more. If their range is small, a table is faster than sorting them.
    """
    if (keys == keys[0]).all():
        return np.zeros(1, dtype=np.int64), np.zeros(len(keys), dtype=np.int64)
    size = int(keys.max()) + 1
    if size > 4 * len(keys) + 1024:
        _, rows, numbers = np.unique(keys, return_index=True, return_inverse=True)
        return rows, numbers
    rows = np.full(size, -1)
    rows[keys] = np.arange(len(keys))
    present = np.flatnonzero(rows >= 0)
    numbers = np.empty(size, dtype=np.int64)
    numbers[present] = np.arange(len(present))
    return rows[present], numbers[keys]


def _text(texts: Texts, code: int) -> str | None:
    return None if code < 0 else texts.texts[code] or None
