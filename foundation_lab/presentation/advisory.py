"""The form of an advisory, and how those of several runs become one sentence."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from foundation_lab.formatting import first_few
from foundation_lab.presentation.prose import code

if TYPE_CHECKING:
    from collections.abc import Iterable


class Varying(NamedTuple):
    """An advisory with a count or a name in the middle, which may differ from run to run."""

    before: str
    value: int | str
    after: str


Advisory: TypeAlias = str | Varying


def merged(advisories: Iterable[Advisory]) -> list[str]:
    """Return each advisory once, with the range of its counts or the first few of its names.

    >>> merged([Varying("a run has ", count, " journeys") for count in (1020, 998, 1003)])
    ['a run has 998 to 1,020 journeys']
    """
    values: dict[tuple[str, str], set[int | str]] = {}
    for each in advisories:
        before, value, after = (each, "", "") if isinstance(each, str) else each
        values.setdefault((before, after), set()).add(value)
    return [before + _text_of(own) + after for (before, after), own in values.items()]


def _text_of(values: set[int | str]) -> str:
    if counts := [each for each in values if isinstance(each, int)]:
        return " to ".join(f"{count:,}" for count in sorted({min(counts), max(counts)}))
    return first_few([code(name) for name in sorted(map(str, values)) if name], 3)
