"""A chart as data: panels with axes, the marks in them, and what happened during its time.

A chart says what is shown, and a back end decides how. Reports use the SVG back end alone, because
plotly takes longer to load than all other steps of a short run.
"""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass, replace
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

from foundation_lab.charts.drawing.texts import LONGEST_TOOLTIP, shortened
from foundation_lab.charts.palette import BLACK, GRID
from foundation_lab.prose import code, plain, statement_of, statements_of
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.marks import Guide, Mark, Value
    from foundation_lab.units.clock import WallClock

ScaleName: TypeAlias = Literal["linear", "log", "date", "category"]
Arrangement: TypeAlias = Literal["stack", "group", "overlay"]
"""Bars at the same place stand on each other, side by side, or in front of each other."""

Form: TypeAlias = Literal["plain", "chart", "strip", "substrip", "text", "section"]
"""The kind of a panel. All but ``plain`` are rows of a timeline: a ``chart`` with a heading, a low
``strip`` and the ``substrip`` below it with a word beside them, or just a line of ``text`` or the
heading of a ``section``."""

_SUFFIXES: Final = {
    **{symbol: f" {symbol}" for symbol in ("µs", "ms", "s", "min", "h", "d", "%")},
    "per second": "/s",
    "per hour": "/h",
    "per day": "/d",
}
_MOST_RUNS: Final = 3


class RunTime(NamedTuple):
    """The seconds of a run at the two ends of an axis, and the clock that writes them."""

    clock: WallClock
    start: float
    end: float


@dataclass(frozen=True)
class Axis:
    """An axis. Marks and `range` give plain values, also on a logarithmic scale.

    Attributes:
        title: What the axis shows, with the unit.
        scale: How values become positions.
        range: The values at the start and the end. For None, the axis ends just behind the data.
        from_zero: Whether an automatic range includes 0.
        is_reversed: Whether an automatic range runs from high to low, as rows are read.
        categories: The order of the categories; by default that of their first use.
        ticks: The values that are labelled; by default round ones.
        tick_labels: The labels of `ticks`; by default the values.
        step: The distance between automatic ticks.
        unit: That of its values, such as ``ms``. A title names it too, but no axis has only that.
        has_values: Whether `tick_labels` are values with their units, and not names.
        grid: The colour of the grid lines, if there are any.
        is_visible: Whether the axis has a grid and labels.
        is_labelled: Whether its ticks have labels.
        is_fixed: Whether zooming leaves the axis as it is.
        time: The part of a run that `range` spans. A page labels such axes by the run's clock,
            and links their zoom.
        dated_by: For an axis of time, whether work is drawn at its ``start`` or at its ``end``.
    """

    title: str = ""
    scale: ScaleName = "linear"
    _: KW_ONLY
    range: tuple[Value | None, Value | None] = (None, None)
    from_zero: bool = False
    is_reversed: bool = False
    categories: Sequence[str] = ()
    ticks: Sequence[Value] = ()
    tick_labels: Sequence[str] = ()
    step: float | None = None
    unit: str = ""
    has_values: bool = False
    grid: str | None = GRID
    is_visible: bool = True
    is_labelled: bool = True
    is_fixed: bool = False
    time: RunTime | None = None
    dated_by: str = ""

    @property
    def has_names(self) -> bool:
        """Whether it labels rows or columns."""
        return self.scale == "category" or (bool(self.tick_labels) and not self.has_values)

    @property
    def suffix(self) -> str:
        """The unit as it follows a number, or nothing if it is too long for a tick."""
        return _SUFFIXES.get(self.unit, "")

    @property
    def full_title(self) -> str:
        """The title as it is displayed."""
        is_dated = self.title and self.dated_by
        return f"{self.title}, work dated by its {self.dated_by}" if is_dated else self.title


class Caption(NamedTuple):
    """A label to the right of a panel, such as "■ **web** peak 1.2 s". It replaces a legend.

    Attributes:
        name: Its bold part.
        note: The words after that.
        colour: That of its key, if it has one.
        at: The value at which its line ends. Without one, it follows the caption above it.
        is_dashed: Whether its line is.
        lead: The words before the name.
    """

    name: str
    note: str = ""
    colour: str = ""
    at: float | None = None
    is_dashed: bool = False
    lead: str = ""

    @property
    def text(self) -> str:
        """All its words."""
        return " ".join(filter(None, [self.lead, self.name, self.note]))


@dataclass(frozen=True)
class ChartPanel:
    """A pair of axes. On a page, panels with the same `upward` form a row, which can wrap.

    Attributes:
        heading: The text above the panel.
        remark: Follows the heading in a lighter type, such as ``log scale``.
        form: Its kind.
        captions: The labels to its right.
        across: Its left and right edge, as shares of the area of all panels.
        upward: Likewise, its lower and upper edge.
        follows: The panel whose horizontal range this panel shares.
        is_overlay: Whether it lies over the panel that it follows, as that of the alerts does.
    """

    x: Axis
    y: Axis
    heading: str = ""
    _: KW_ONLY
    remark: str = ""
    form: Form = "plain"
    captions: Sequence[Caption] = ()
    across: tuple[float, float] = (0, 1)
    upward: tuple[float, float] = (0, 1)
    follows: int | None = None
    is_overlay: bool = False

    @property
    def is_strip(self) -> bool:
        """Whether its heading stands beside it."""
        return self.form in {"strip", "substrip"}

    @property
    def is_text(self) -> bool:
        """Whether it has only a heading."""
        return self.form in {"text", "section"}


class Lane(NamedTuple):
    """Something that happened, named once on the ruler and marked through all panels.

    Attributes:
        what: Such as "`db` outage". Without it, there are only the marks.
        times: When it happened, in words.
        spans: A period is a grey band, and a moment is a line. They are in seconds, until
            `incidents.placed` makes them positions on the axis of a chart.
        runs: The runs that have it, unless all do.
        colour: That of its bar on the ruler. Red is a violation.
        is_action: Whether it is of actions. Their periods stand for many moments, and have no band.
    """

    what: str
    times: str
    spans: tuple[tuple[Any, Any], ...]
    runs: tuple[str, ...] = ()
    colour: str = BLACK
    is_action: bool = False

    @property
    def name(self) -> str:
        """All its words, for a sentence: "`db` outage (20–35 s) in `after`"."""
        return f"{self.what} ({self.times}){self._in_runs}"

    @property
    def note(self) -> str:
        """The words that follow `what` on the ruler."""
        return plain(self.times + self._in_runs)

    @property
    def _in_runs(self) -> str:
        if self.runs in {("before",), ("after",)}:  # they would read as prepositions
            return f" in the '{self.runs[0]}' run"
        return f" in {first_few(map(code, self.runs), _MOST_RUNS)}" if self.runs else ""


class AlertSpan(NamedTuple):
    """An alert; `start` and `end` are positions on the time axis. It has no end while it fires."""

    rule: str
    description: str
    start: Value
    end: Value | None


class Margins(NamedTuple):
    """The pixels around the area of all panels."""

    left: int = 60
    right: int = 24
    top: int = 80
    bottom: int = 60


USUAL_MARGINS: Final = Margins()


@dataclass(frozen=True, eq=False, kw_only=True)
class Chart:
    """A chart; `Canvas` builds one.

    Attributes:
        title: The topic.
        finding: What the data say about it. A picture has this as its title, and the topic below.
            A report leaves it out, because it has its own findings.
        notes: What the chart rests on and what it leaves out.
        cautions: Why the result may mislead. A picture shows them; a report has its own.
        panels: The panels, from top to bottom.
        marks: The data, in the order of drawing.
        guides: Boxes, lines, texts and arrows.
        lanes: Faults, the warm-up and other events of a run.
        alerts: Shown where they fire and where they are resolved.
        bars: How bars at the same place are arranged.
        has_joint_tooltip: Whether one tooltip lists all marks at a horizontal position.
        height: The height in pixels.
        width: The width in pixels; by default that of the page.
        least_width: The pixels that a panel needs on a page. A narrower page scrolls it sideways.
        margins: The room for the title and the labels of the axes.
    """

    title: str
    finding: str = ""
    notes: Sequence[str] = ()
    cautions: Sequence[str] = ()
    panels: Sequence[ChartPanel]
    marks: Sequence[Mark] = ()
    guides: Sequence[Guide] = ()
    lanes: Sequence[Lane] = ()
    alerts: Sequence[AlertSpan] = ()
    bars: Arrangement = "stack"
    has_joint_tooltip: bool = False
    height: int
    width: int | None = None
    least_width: int = 0
    margins: Margins = USUAL_MARGINS

    def __post_init__(self) -> None:
        """Drop the markup and the advice of sentences, since a picture shows neither."""
        object.__setattr__(self, "finding", plain(statement_of(self.finding)).removesuffix("."))
        object.__setattr__(self, "notes", tuple(map(plain, statements_of(self.notes))))

    def retitled(self, title: str | None) -> Chart:
        """Return the chart with the user's title, if any. It must not hide the finding."""
        if title is None:
            return self
        notes = (self.finding or self.title, *self.notes)
        return replace(self, title=shortened(str(title), LONGEST_TOOLTIP), finding="", notes=notes)

    def dated_by(self, moment: str) -> Chart:
        """Return the chart with time axes that say whether work is drawn at its start or end."""
        panels = [replace(each, x=replace(each.x, dated_by=moment)) for each in self.panels]
        return replace(self, panels=panels)

    @property
    def subtitle(self) -> str:
        """The notes in one line."""
        return " · ".join(self.notes)
