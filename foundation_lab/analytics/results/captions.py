"""What a result knows about itself, so that a notebook, `plot` and a report need nothing else.

A result is a frame of numbers with an `About` as its caption; see `documents.frames`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from foundation_lab.documents import frames, text
from foundation_lab.documents.blocks import Context
from foundation_lab.documents.card import Card
from foundation_lab.prose import sentence, statement_of
from foundation_lab.recording import reprs
from foundation_lab.recording.frames import dataframes
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import Unit, printable
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE, TIME, Formatter

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.table import Units

Result = TypeVar("Result")

_STATISTIC: Final = re.compile(r"mean|min|max|p[\d_]+(low|high)?|value|low|high")
"""The columns of results that have the unit of the analysed column."""

_IN_UNIT_OF_ROW: Final = frozenset({"value", "low", "high"})
"""The columns that a column `unit` describes. In a slow model, their numbers are hard to read."""

_MOST_COLUMNS: Final = 9
"""With more columns, those that an analysis adds lie beyond the edge of a notebook."""

_SHARES: Final = ("share", "errors", "error_ratio", "utilisation", "own_work", "waiting")


@dataclass(frozen=True)
class About:
    """What a result is, and what it rests on.

    Attributes:
        analysis: The name of the function that computed it.
        title: What it shows, in words: "Mean of duration by service".
        rows: What it rests on, in words: "1,480 requests, 273 failed".
        population: The start of `rows`, for a table of series: "1,480 requests".
        windows: Its end: "windows of 5 s".
        column: The analysed column; empty if there is none.
        is_seconds: Whether that column is known to hold seconds.
        seconds: The columns of the result that hold seconds.
        moments: Those that hold times, in seconds since the start of the run.
        shares: Those that hold shares, beside the ones whose names say so.
        groups: The columns of `by`.
        main_columns: Those that a notebook shows of a wide result; by default all.
        time: The name of the time column that was analysed.
        start: The date of second 0 in ISO 8601, if the rows are of a recording that has one.
        backdrop: The period and the faults of the run that the rows are of, if that is known.
        span: The seconds from the first analysed row to the last.
        in_model_time: Whether its times are those of a SimPy model, which states no unit.
        clock_unit: The unit of their `WallClock`, if there is no `backdrop` to tell it.
        lead: The findings. The first is the headline, and the title of the plot.
        notes: What else a reader must know, such as where the data are if the result is empty.
        parts: What else its plot draws, by name.
        cautions: Why the figures alone would mislead. Unlike notes, they are also printed and
            drawn. Plots and reports omit the advice of each `Note`.
        scope: What the analysis could not see. It is printed and drawn, but is not a caution.
    """

    analysis: str = ""
    title: str = ""
    rows: str = ""
    _: KW_ONLY
    population: str = ""
    windows: str = ""
    column: str = ""
    is_seconds: bool = False
    seconds: Collection[str] = ()
    moments: Collection[str] = ()
    shares: Collection[str] = ()
    groups: tuple[str, ...] = ()
    main_columns: tuple[str, ...] = ()
    time: str = "time"
    start: str | None = None
    backdrop: dataframes.Backdrop | None = field(default=None, compare=False, repr=False)
    span: float = 0.0
    in_model_time: bool = False
    clock_unit: Unit | None = None
    lead: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    parts: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)
    cautions: tuple[str, ...] = ()
    scope: str = ""

    @property
    def shown_unit(self) -> Unit | None:
        """The unit in which points in time are shown, if it is that of a `WallClock`."""
        return self.clock_unit or dataframes.unit_in(self.backdrop)

    @property
    def headline(self) -> str:
        """The main finding as a sentence; empty if there is none."""
        return sentence(statement_of(self.lead[0])) if self.lead else ""

    @property
    def units(self) -> dict[str, str]:
        """The unit of each column that has one."""
        units = dict.fromkeys((*_SHARES, *self.shares), SHARE)
        if self.shown_unit:
            units |= dict.fromkeys(frames.TIMESTAMPS, TIME) | {"rate": PER_SECOND}
        return units | dict.fromkeys(self.seconds, SECONDS) | dict.fromkeys(self.moments, TIME)

    @property
    def write(self) -> Formatter:
        """Formats the values, with times since the start."""
        if unit := self.shown_unit:
            return Formatter(WallClock(unit=unit))
        return Formatter(decimals=3)

    def blocks_of(self, result: Any, most_rows: int) -> list[Block]:
        """Return the result with its caption. One without a finding is headed by its title."""
        frame = dataframes.to_polars(result)
        sample = reprs.text_of_sample_rate(dataframes.sample_rate_of(result))
        units: dict[str, Units] = dict(self.units)
        if self.shown_unit and "unit" in frame.columns:
            by_row = frame["unit"].fill_null(NUMBER).to_list()
            units = dict.fromkeys(_IN_UNIT_OF_ROW, by_row) | units
            frame = frame.drop("unit")
        table = replace(frames.table_with_units(frame, units, self.write), name=self.title)
        if self.main_columns and frame.width > _MOST_COLUMNS:
            table = table.showing(self.main_columns)

        heading = ": ".join(filter(None, [self.title, self.rows]))
        headline, *details = self.lead or [heading]
        if frame.is_empty() and not self.notes:
            details.append("no rows")
        facts = [heading if self.lead else "", f"based on {sample}" if sample else ""]
        footer = [
            *(note for note in self.notes if note not in self.cautions),
            self.scope,
            "times are in the model's own unit" if self.in_model_time else "",
        ]
        card = Card(sentence(headline), table.head(most_rows), footer, self.cautions, details)
        return replace(card, context=Context("", facts)).blocks()

    def around(self, table: str) -> str:
        """Return the text of a result between its headline and its cautions."""
        ending = text.render(Card("", footer=[self.scope], cautions=self.cautions).blocks())
        return "\n".join(filter(None, [printable(self.headline), table, ending]))


def described(result: Result, about: About) -> Result:
    """Return a result that has an `About`, and displays its caption and units."""
    if about.in_model_time:
        about = replace(about, is_seconds=False, seconds=(), moments=())
    return cast("Result", frames.with_caption(result, about))


def about_of(result: object) -> About | None:
    """Return what a result knows about itself; ``None`` for any other value."""
    return cast("About | None", frames.caption_of(result))


def statistics_of(result: pl.DataFrame) -> list[str]:
    """Return the columns of a result that have the unit of the analysed column."""
    return [name for name in result.columns if _STATISTIC.fullmatch(name)]
