"""What a result knows about itself, so that a notebook, `plot` and a report need nothing else.

A result stays a plain frame of numbers, with an `About` attached. Only the result itself has it: a
frame that is derived from it, or changed in place, may hold other rows, and has no caption.
`kept_units` says which units a derived frame keeps.
"""

from __future__ import annotations

import functools
import re
import weakref
from collections.abc import Callable, Collection, Mapping
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

import polars as pl

from foundation_lab._interface.suggestions import explains_keywords, unknown_attribute
from foundation_lab.analytics.kept_units import Units, hand_on
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.recording import dataframes, overview

Result = TypeVar("Result")

_STATISTIC: Final = re.compile(
    r"mean|min|max|p[\d_]+(low|high)?|value|low|high|first|second|difference|before|after"
)
"""The columns of results that have the unit of the analysed column."""

_MOST_COLUMNS: Final = 9
"""With more columns, those that an analysis adds lie beyond the edge of a notebook."""

_TIME: Final = re.compile(r"mean_(time|wait|wait_served)")
_SHARES: Final = (
    "share",
    "errors",
    "error_ratio",
    "usual_error_ratio",
    "stream_error_ratio",
    "utilisation",
    "own_work",
    "waiting",
)


class Period(NamedTuple):
    """A length of time with a name, by which slopes are given."""

    name: str
    seconds: int


_PERIODS: Final = (Period("day", 86_400), Period("hour", 3_600), Period("minute", 60))
_SECOND: Final = Period("second", 1)
_MODEL_UNIT: Final = Period("unit of model time", 1)


@dataclass(frozen=True)
class About:
    """What a result is, and what it rests on.

    Attributes:
        analysis: The name of the function that computed it.
        title: What it shows, in words: "Percentiles of duration by service".
        rows: What it rests on, in words: "1,480 requests, 273 failed".
        column: The analysed column; empty if there is none.
        is_seconds: Whether that column is known to hold seconds.
        seconds: The columns of the result that hold seconds.
        moments: Those that hold times, in seconds since the start of the run.
        shares: Those that hold shares, beside the ones whose names say so.
        groups: The columns of `by`.
        main_columns: Those that a notebook shows of a wide result; by default all.
        main_rows: Likewise, the condition of the rows that it shows, if any row meets it.
        time: The name of the time column that was analysed.
        series: The analysed rows, if they are the background of the result: the groups, `column`,
            and `time` with the type of the result's times.
        start: The date of second 0 in ISO 8601, if the rows are of a recording that has one.
        backdrop: The period and the faults of the run that the rows are of, if that is known.
        span: The seconds from the first analysed row to the last.
        in_model_time: Whether its times are those of a SimPy model, which states no unit.
        lead: What a reader most likely wants to know, if the result itself shows something else.
        notes: What else a reader must know, such as where the data are if the result is empty.
        parts: The result for each stream or series on its own, by name, which a plot draws.
        outcome: Whether the analysis found what it looks for; ``None`` if it tests nothing.
        cautions: Why the figures alone would mislead. Unlike notes, they are also printed and
            drawn. A plot has room only for the words before a semicolon, so advice follows one.
    """

    analysis: str = ""
    title: str = ""
    rows: str = ""
    _: KW_ONLY
    column: str = ""
    is_seconds: bool = False
    seconds: Collection[str] = ()
    moments: Collection[str] = ()
    shares: Collection[str] = ()
    groups: tuple[str, ...] = ()
    main_columns: tuple[str, ...] = ()
    main_rows: pl.Expr | None = field(default=None, compare=False, repr=False)
    time: str = "time"
    series: pl.DataFrame | None = field(default=None, compare=False, repr=False)
    start: str | None = None
    backdrop: dataframes.Backdrop | None = field(default=None, compare=False, repr=False)
    span: float = 0.0
    in_model_time: bool = False
    lead: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    parts: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)
    outcome: Outcome | None = None
    cautions: tuple[str, ...] = ()

    @property
    def period(self) -> Period:
        """The longest of second, minute, hour and day that the analysed rows span."""
        if self.in_model_time:
            return _MODEL_UNIT
        return next((each for each in _PERIODS if each.seconds <= self.span), _SECOND)

    @property
    def caption(self) -> str:
        """The lead, the title, the rows, the cautions and the notes as sentences.

        >>> About("cdf", "Distribution of duration", "5 requests", notes=("one is late",)).caption
        'Distribution of duration: 5 requests. One is late.'
        """
        heading = ": ".join(filter(None, [self.title, self.rows]))
        parts = [*self.lead, heading, *self.cautions, *self.notes]
        parts += ["times are in the model's own unit"] * self.in_model_time
        return " ".join(_sentence(part) for part in parts if part)


def _sentence(clause: str) -> str:
    return f"{clause[0].upper()}{clause[1:]}."


class Conclusion(NamedTuple):
    """Result of `conclusion`.

    Attributes:
        outcome: ``"found"``, ``"not found"`` or ``"undecided"``; ``None`` if nothing was tested.
            An effect is undecided if it is large, but the data cannot tell it from chance.
        cautions: The sentences that say why the figures alone would mislead.
        caption: All that a notebook says above the figures.
    """

    outcome: str | None
    cautions: tuple[str, ...]
    caption: str


@explains_keywords
def conclusion(result: object) -> Conclusion:
    """Return what a notebook says about the result of an analysis, for use in a script or a test.

    Raises:
        ValueError: It is not the result of an analysis, or it was filtered or changed since.

    Examples:
        >>> import polars as pl
        >>> from foundation_lab import analytics
        >>> conclusion(analytics.cdf(pl.DataFrame({"duration": [1.0, 2.0]}))).cautions
        ()
    """
    about = about_of(result)
    if about is None:
        raise ValueError(
            f"this {type(result).__name__} has no conclusion; give the result of an analysis such "
            "as analytics.anomalies, before it is filtered, changed or saved"
        )
    outcome = None if about.outcome is None else about.outcome.value
    return Conclusion(outcome, tuple(map(_sentence, about.cautions)), about.caption)


class Redirecting:
    """The base of results that refuse an unknown attribute, such as `plot`, with what works."""

    __slots__ = ()

    if not TYPE_CHECKING:  # a type checker would then accept any attribute

        def __getattr__(self, name: str) -> object:
            if hasattr(type(self), name):  # the error came from a property or an empty slot
                return object.__getattribute__(self, name)
            raise unknown_attribute(f"this {type(self).__name__}", name, dir(type(self)))


class Described(Redirecting):
    """The base of results that are not frames. Their `About` is not compared, nor pickled."""

    __slots__ = ("_about",)

    def __str__(self) -> str:
        return with_cautions(repr(self), self)


def described(result: Result, about: About) -> Result:
    """Return the result itself, which from now on has an `About`, and shows a caption and units."""
    if about.in_model_time:
        about = replace(about, is_seconds=False, seconds=(), moments=())
    if isinstance(result, (Described, pl.LazyFrame)):
        object.__setattr__(result, "_about", lambda: about)
        return result
    frame: Any = result
    computed = frame.copy() if dataframes.is_pandas(frame) else frame.clone()
    shown = weakref.ref(frame)  # a cycle would keep large results in memory
    kinds = dict.fromkeys((*_SHARES, *about.shares), "share")
    kinds |= dict.fromkeys(about.seconds, "seconds") | dict.fromkeys(about.moments, "time")
    sample = overview.text_of_sample_rate(dataframes.sample_rate_of(frame))

    def if_unchanged() -> About | None:
        now = shown()
        return about if now is None or now.equals(computed) else None

    def as_html(**options: int) -> str | None:
        if if_unchanged() is None:
            plain: str | None = type(computed)._repr_html_(shown())
            return plain
        rows = dataframes.to_polars(computed)
        is_wide = about.main_columns and rows.width > _MOST_COLUMNS
        hidden = set(rows.columns) - set(about.main_columns) if is_wide else ()
        main = rows if about.main_rows is None else rows.filter(about.main_rows)
        caption = about.caption
        if 0 < len(main) < len(rows):
            caption += f" The table shows {len(main):,} of the {len(rows):,} rows."
            rows = main
        cell = overview.cells().frame_cell
        return str(cell(rows, kinds, sample, caption, hidden=hidden, **options))

    # Unlike a subclass, an attribute changes neither the type nor what is pickled or derived.
    object.__setattr__(frame, "_about", if_unchanged)
    object.__setattr__(frame, "_repr_html_", as_html)
    if isinstance(frame, pl.DataFrame):
        hand_on(frame, Units(computed, kinds))
    if about.cautions:
        _print_cautions_of(frame.__class__)
    return result


def with_cautions(text: str, result: object) -> str:
    """Return the text of a result, followed by a line for each of its cautions."""
    about = about_of(result)
    return text if about is None else "\n".join([text, *map(_sentence, about.cautions)])


@functools.cache
def _print_cautions_of(frame_class: Any) -> None:
    """Make `print` show the cautions of the results of a class; other frames print as before.

    Python looks for `__str__` only in the class. A column cannot carry the caution of a result
    without rows, and a subclass would fail comparisons with plain frames.
    """
    plain: Callable[[Any], str] = frame_class.__str__

    @functools.wraps(plain)
    def as_text(frame: object) -> str:
        return with_cautions(plain(frame), frame)

    frame_class.__str__ = as_text


def as_sentence(sentence: str, about: About | None = None) -> str:
    """Return the HTML of a result that one sentence says, with what it rests on."""
    basis = "" if about is None else replace(about, title="").caption
    return str(overview.cells().sentence_cell(sentence, basis))


def as_table(figures: Any, caption: str) -> str:
    """Return the HTML of a named tuple of figures, whose names say which are times and shares."""
    row = figures._asdict()
    kinds = {name: "seconds" for name in row if _TIME.fullmatch(name)}
    kinds |= {name: "share" for name in row if name.endswith(("probability", "utilisation"))}
    return str(overview.cells().frame_cell(pl.DataFrame([row]), kinds, caption=caption))


def about_of(result: object) -> About | None:
    """Return what a result knows about itself; ``None`` for any other value."""
    try:
        about: About | None = object.__getattribute__(result, "_about")()
    except AttributeError:
        return None
    return about


def statistics_of(result: pl.DataFrame) -> list[str]:
    """Return the columns of a result that have the unit of the analysed column."""
    return [name for name in result.columns if _STATISTIC.fullmatch(name)]
