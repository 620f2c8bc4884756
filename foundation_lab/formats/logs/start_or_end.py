"""Decide whether the time in a log is the start or the end of a request, where servers differ.

The lines of Apache and of Tomcat look the same, but Apache logs the start and Tomcat the end. Ends
never go back in time, and neither do starts that were sorted. Only the order of the lines within
one second distinguishes the two.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.assembly.consistency import SECOND, role_by_order
from foundation_lab.formats.tabular.call_tables import has_number, instants_of
from foundation_lab.tables.agreement import agreed, first_known
from foundation_lab.tables.headings import named_unit
from foundation_lab.tables.roles.columns import choose

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.options import Options
    from foundation_lab.tables.roles.dialects import Dialect
    from foundation_lab.tables.table import Table

_NOTES: Final = {
    "start": "the order of the lines shows that the logged time is the start of a request",
    "time": "the order of the lines shows that the logged time is the end of a request; if the "
    "file was sorted by its times, and they are starts, set start=time",
    None: "the order of the lines does not show whether the logged time is the start of a request "
    "(start=time, as in Apache) or its end (time=time, as in gunicorn and Tomcat's %t)",
}
_REMEDY: Final = "set start=time (as for Apache) or time=time (as for gunicorn and Tomcat's %t)"
_DOUBTS: Final = {
    "start": (
        "timestamps were read as request start times, but the lines appear to be sorted, so their "
        f"order cannot confirm this; {_REMEDY}"
    ),
    "time": (
        "timestamps were read as request end times because they never decrease, but they could "
        f"also be sorted start times; {_REMEDY}"
    ),
}

_SAMPLE: Final = 10_000
"""The number of lines whose text is compared."""

_FEWEST_PAIRS: Final = 10
"""So many pairs of lines are in one order by chance in one of a thousand logs."""

_FEWEST_LONG: Final = 3
"""Fewer long requests are often the last of their seconds by chance."""


class StartOrEnd:
    """The meaning of the column ``time`` in one file, which is read in parts.

    The first part whose order shows the meaning decides for the rest. Earlier parts keep the
    dialect's meaning; they have hardly any long requests, so little depends on it.
    """

    def __init__(self, options: Options) -> None:
        self._options = options
        self._role: str | None = None
        self._matters = False
        self._is_doubtful = False
        self._is_sorted_by_text = False

    def compare(self, lines: pl.Series) -> None:
        """Look for signs of ``sort``, which orders the lines of one second by their text."""
        if self._role is not None:
            return
        lines = lines.head(_SAMPLE)
        times = lines.str.extract(r"\[([^\]]*)\]")
        for texts in (lines, lines.str.extract(r"\](.*)")):
            differ = (times == times.shift()) & (texts != texts.shift())
            ascend = (texts > texts.shift()).filter(differ)
            self._is_sorted_by_text |= len(ascend) >= _FEWEST_PAIRS and ascend.all()

    def apply(self, dialect: Dialect, table: Table) -> Dialect:
        """Return the dialect for the next part of the file."""
        is_open = self._role is None or self._is_doubtful
        if is_open and self._options.headings.keys().isdisjoint(("start", "time")):
            self._examine(dialect, table)
        role = agreed("start or end", self._role, first_known)
        if role is None:
            return dialect
        others = [each for each in dialect.columns.split() if not each.endswith("=time")]
        return dialect._replace(columns=" ".join([f"{role}=time", *others]))

    def explain(self, path: Path, contents: Contents) -> None:
        """Say what the decision rests on, if it moves any request by over a second."""
        if not self._matters:
            return
        role = agreed("start or end", self._role, first_known)
        is_sure = agreed("start or end is sure", bool(self._role) and not self._is_doubtful, any)
        if role is not None and not is_sure:
            contents.doubt(path, _DOUBTS[role])
        else:
            contents.note(path, _NOTES[role])

    def _examine(self, dialect: Dialect, table: Table) -> None:
        heading = choose(table.headings, dialect, self._options.headings).get("duration")
        unit = named_unit(self._options.unit or dialect.unit or "")
        if heading is None or unit is None or "time" not in table.headings:
            return
        seconds = table.column(heading, "duration").cast(pl.Float64, strict=False) * unit
        if not (seconds > 1).any():  # shorter requests vanish in the rounding of the times
            return
        self._matters = True
        durations = (seconds * SECOND).round().cast(pl.Int64, strict=False)
        known = durations.is_not_null() & has_number(table.column("time", "time"))
        if known.any():
            logged, _ = instants_of(table.where(known), "time", "time")
            self._role = self._role or role_by_order(logged, durations.filter(known))
            if self._role == "time" and "start" in dialect.roles():
                self._consider_sorting(logged, durations.filter(known))

    def _consider_sorting(self, logged: pl.Series, durations: pl.Series) -> None:
        """Doubt that times are ends, unless a long request precedes a short one in its second.

        A stable sort of starts leaves the requests of each second in the order of their ends.
        """
        changes = durations.diff().filter(logged.diff() == 0)
        long_first, long_last = (changes < -SECOND).sum(), (changes > SECOND).sum()
        seems_sorted = self._is_sorted_by_text or (not long_first and long_last >= _FEWEST_LONG)
        if seems_sorted and not self._is_doubtful:  # else earlier parts were read as ends
            self._role = "start"
        self._is_doubtful = seems_sorted or not long_first
