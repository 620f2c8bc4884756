"""Waterfalls as data for ``waterfall.js``.

As HTML, hundreds of them would make a page too large. So each row is a string of whole numbers in
letters, in which a text is its number in a list, and a sentence the numbers of its words.
"""

from __future__ import annotations

from functools import lru_cache
from itertools import chain
from string import ascii_lowercase, ascii_uppercase
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.charts.drawing.scales import multiples
from foundation_lab.charts.palette import variable
from foundation_lab.charts.shapes.waterfall import MODEL_TIME, Phase
from foundation_lab.charts.svg.page import picture
from foundation_lab.prose import sentences
from foundation_lab.telemetry.masking import shown_text
from foundation_lab.units.formatting import nice_width, printable

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.charts.shapes.waterfall import Waterfall, WaterfallChart, WaterfallRow

_WHOLE: Final = 1000
"""Positions are thousandths of the axis, which is about one for each pixel."""

_AXIS_STEPS: Final = 6
"""With more labels, the axis would not fit on a narrow screen."""

_PADDING: Final = 20

_PHASES: Final = {phase: number for number, phase in enumerate(Phase)}


class Packer(dict[int | str, str]):
    """Packs the waterfalls of a page. It maps each value that it has seen to its letters.

    Attributes:
        texts: The texts, by their numbers.
    """

    def __init__(self) -> None:
        self.texts: list[str] = []

    def __missing__(self, value: int | str) -> str:
        if isinstance(value, str):
            self[value] = _letters(len(self.texts))
            self.texts.append(printable(value))
        else:
            self[value] = _letters(int(value))
        return self[value]

    def row(self, values: Iterable[int | str]) -> str:
        """Return numbers and texts as letters."""
        return "".join(map(self.__getitem__, values))

    def waterfall(self, waterfall: Waterfall) -> str:
        """Return the rows of a waterfall: its three texts, its columns, its axis and its spans."""
        texts = waterfall.context, waterfall.verdict, sentences(waterfall.remarks)
        rows = [
            *(shown_text(text).split(" ") for text in texts),
            waterfall.columns,
            _axis(waterfall.length, waterfall.unit),
            *(_span(span, waterfall.length) for span in waterfall.spans),
        ]
        return " ".join(map(self.row, rows))

    def data(self) -> dict[str, Any]:
        """Return what the script needs to read all that was packed."""
        return {"texts": self.texts, "phases": [phase.value for phase in Phase]}


def figure_of_waterfall(chart: WaterfallChart) -> tuple[str, int, dict[str, Any]]:
    """Return a picture, its height, and the data from which the script replaces it."""
    packer = Packer()
    data = {"waterfall": packer.waterfall(chart.waterfall), **packer.data()}
    if chart.title != chart.waterfall.title:  # it is the user's
        data["title"] = printable(chart.title)
    return f'<div class="drawn">{picture(chart)}</div>', chart.height + _PADDING, data


def _span(span: WaterfallRow, length: float) -> list[int | str]:
    scale = _WHOLE / (length or 1)

    def place(time: float) -> int:
        position = round(time * scale)
        return position if 0 <= position <= _WHOLE else min(max(position, 0), _WHOLE)

    bars: dict[tuple[int, int, int], None] = {}
    for phase, start, end in span.parts:
        if start < length:
            left = place(start)
            bars[_PHASES[phase], left, place(end) - left] = None
    return [
        *(span.depth, span.rank, span.is_aside, span.outlasts(length), place(span.end)),
        *(span.name, span.detail, span.failure, variable(span.colour), *span.figures),
        *chain.from_iterable(bars),
    ]


def _axis(length: float, unit: str) -> list[int | str]:
    """Return the distance between two labels in hundredths of a percent, then the labels."""
    if length <= 0:
        return [10_000, "0"]
    step, suffix = nice_width(length, _AXIS_STEPS), "" if unit == MODEL_TIME else f" {unit}"
    _, *ticks = multiples(0, length, step)
    return [round(10_000 * step / length), "0", *(f"{tick:,.10g}{suffix}" for tick in ticks)]


@lru_cache(maxsize=4 * _WHOLE)
def _letters(number: int) -> str:
    """Return a whole number in base 26, with its last digit as a capital.

    >>> [_letters(number) for number in (0, 25, 26, 1000)]
    ['A', 'Z', 'bA', 'bmM']
    """
    rest, last = divmod(number, len(ascii_lowercase))
    return (_letters(rest).lower() if rest else "") + ascii_uppercase[last]
