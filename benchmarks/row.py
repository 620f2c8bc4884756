"""A row of results: what was measured, how it compares, and whether it meets its bar."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class Row:
    """One result.

    Attributes:
        what: What was measured.
        unit: In which unit.
        ours: The value here; ``None`` if it cannot be measured.
        theirs: The value of what it is compared with.
        beside: What that is.
        spread: The factors by which the ratio may be lower and higher, from `Times.spread`;
            ``None`` if it was measured once, or is a count.
        at_least: The bar for the ratio theirs / ours: how many times less it takes here.
        at_most: The bar for the value here.
        note: What else is to be known.
        reason: Why the bar is out of reach, according to a profile; shown only if it is missed.
    """

    what: str
    unit: str
    ours: float | None
    theirs: float | None = None
    beside: str = ""
    spread: tuple[float, float] | None = None
    at_least: float | None = None
    at_most: float | None = None
    note: str = ""
    reason: str = ""

    @property
    def ratio(self) -> float | None:
        """How many times less it takes here."""
        if self.ours is None or self.theirs is None or self.ours <= 0:
            return None
        return self.theirs / self.ours

    @property
    def ratio_range(self) -> tuple[float, float] | None:
        """The lowest and the highest ratio within the spread."""
        if self.ratio is None or self.spread is None:
            return None
        return self.ratio * self.spread[0], self.ratio * self.spread[1]

    @property
    def has_bar(self) -> bool:
        """Whether the measurement has a target."""
        return self.at_least is not None or self.at_most is not None

    @property
    def verdict(self) -> str:
        """One of `VERDICTS`; empty without a bar. A bar is missed only outside the spread."""
        if self.at_least is not None and self.ratio is not None:
            low, high = self.ratio_range or (self.ratio, self.ratio)
            if low < self.at_least <= high:
                return "within the spread"
            return "met" if low >= self.at_least else "not met"
        if self.at_most is not None and self.ours is not None:
            return "met" if self.ours <= self.at_most else "not met"
        return "not measured" if self.has_bar else ""

    @property
    def cells(self) -> tuple[str, ...]:
        """The row as texts, in the order of `HEADINGS`."""
        bar = ""
        if self.at_least is not None:
            bar = f"≥ {number(self.at_least)}×"
        elif self.at_most is not None:
            bar = f"≤ {quantity(self.at_most, self.unit)}"
        theirs = quantity(self.theirs, self.unit)
        return (
            self.what,
            quantity(self.ours, self.unit),
            f"{theirs} ({self.beside})" if theirs and self.beside else theirs,
            "" if self.ratio is None else f"{number(self.ratio)}×",
            " to ".join(map(number, self.ratio_range or ())),
            bar,
            self.verdict,
            self.note,
        )


HEADINGS = ("measurement", "ours", "baseline", "ratio", "spread", "target", "result", "note")
VERDICTS = ("met", "within the spread", "not met", "not measured")


def number(value: float) -> str:
    """Return a number as a reader wants it: three digits that count, or all of a large one."""
    if abs(value) >= 100 or value == int(value):
        return f"{value:,.0f}"
    if abs(value) >= 10:
        return f"{value:.1f}"
    return f"{value:.2f}" if abs(value) >= 1 else f"{value:.3f}"


def quantity(value: float | None, unit: str) -> str:
    """Return a number with its unit; an empty text for ``None``."""
    return "" if value is None else f"{number(value)} {unit}".rstrip()


def as_lines(rows: list[Row]) -> list[str]:
    """Return rows as lines for a terminal, in columns."""
    table = [HEADINGS, *(row.cells for row in rows)]
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    return [
        "  ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True)).rstrip()
        for cells in table
    ]


def missed_targets(rows: list[Row]) -> list[str]:
    """Return a Markdown list of the rows that miss their bar, with one item for each reason."""
    names: dict[str, list[str]] = {}
    for row in rows:
        if row.verdict == "not met":
            names.setdefault(row.reason or "The reason is not known.", []).append(row.what)
    return [f"- **{'; '.join(each)}.** {reason}" for reason, each in names.items()]


def as_markdown(groups: dict[str, list[Row]]) -> list[str]:
    """Return the lines of one Markdown table; the first row of each group has its name."""
    table = [("program", *HEADINGS), ("---",) * (1 + len(HEADINGS))]
    for name, rows in groups.items():
        table += [("" if place else name, *row.cells) for place, row in enumerate(rows)]
    return ["|" + "|".join(cells) + "|" for cells in table]
