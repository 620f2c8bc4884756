"""Several runs in one result.

Each run of a dict is analysed on its own, so its rows are those that the analysis gives for that
run alone. The results are stacked, with the keys of the dict in a first column `run`.

The runs of a sweep differ only by their seeds and settings, so they are combined instead. That
needs the sweep's workers, which lie in a higher layer; `Sweep` is the way there.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from numbers import Real
from typing import Any, Final, Protocol, TypeAlias, runtime_checkable

import polars as pl

from foundation_lab.analytics.inputs.frames import Frame, Rows
from foundation_lab.analytics.inputs.repeats import Found, Repeats
from foundation_lab.analytics.results.captions import About, about_of, described
from foundation_lab.prose import prefixed
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.frames.dataframes import backdrop_of_runs
from foundation_lab.recording.reprs import text_of_sample_rate
from foundation_lab.units.formatting import count_text, first_few

Runs: TypeAlias = Mapping[Any, Rows[Frame]]
"""Recordings or frames by their names, or by the values of a parameter."""

RUN: Final = "run"
"""The column with the keys of the runs."""

_MOST_DESCRIBED: Final = 6
"""A caption describes at most this many runs. With more, it would be longer than the table."""


@runtime_checkable
class Sweep(Protocol):
    """The results of `lab.sweep`, which this package cannot import."""

    @property
    def name(self) -> str:
        """The name of the model."""

    def __len__(self) -> int:
        """Return the number of runs."""

    def _repeat(self, examine: Callable[[Any], Found]) -> Repeats[Found]:
        """Return what a function finds in each run, which is a recording or a frame of lists."""

    def _warm_up(self, batch: int) -> pl.DataFrame:
        """Return the result of `analytics.warm_up`, which reruns the model from time 0."""

    def _waiting_clients(self) -> tuple[str, ...]:
        """Return the clients that are no publishers in some run; see `streams.end_to_end`."""

    def _survey(self, query: Any, examine: Callable[..., object]) -> Any:
        """Return the summary of each run; see `toolkit.dispatch.survey_of`."""

    def _chart(self, *metrics: str, **options: Any) -> Any:
        """Return the chart that `lab.plot` draws, given the arguments of the method `plot`."""


@dataclass(frozen=True, kw_only=True)
class AcrossSeeds(About):
    """What a result of a sweep is about, with what its plot needs.

    Attributes:
        settings: For each row, the name of its setting; empty names if there is only one.
        lines: Means across seeds over time: `series`, `unit`, `setting`, `time`, `value`, the ends
            `low` and `high` of its interval, and the `group` of the rows that it belongs to.
    """

    settings: tuple[str, ...] = ()
    lines: pl.DataFrame | None = field(default=None, compare=False, repr=False)


def for_each_run(analysis: Callable[..., object], runs: Mapping[Any, object], by: Any) -> object:
    """Return the stacked results of an analysis. Its errors name their run.

    Raises:
        ValueError: There is no run, or the results do not fit into one frame.
        TypeError: A run is neither a recording nor a frame.
    """
    require_runs(runs)
    groups, results = None if by is None else _without_run(by), {}
    for name, run in runs.items():
        try:
            results[name] = analysis(run, by=groups)
        except ValueError as error:
            error.add_note(f"Raised while analysing the run {name!r}.")
            raise
    return stacked(results)


def stacked(results: Mapping[Any, Any]) -> Any:
    """Concatenate the results of one analysis of several runs, as a frame of the same library.

    Raises:
        ValueError: They are not results of the same analysis, or their units differ.
    """
    abouts = {name: _about_with_sample(result) for name, result in results.items()}
    _require_alike(abouts)
    keys = key_column(list(results))
    rows = _stack(keys, map(dataframes.to_polars, results.values()))
    about = _merged(abouts)
    if all(map(dataframes.is_pandas, results.values())):
        return described(rows.to_pandas(), about)
    is_lazy = all(isinstance(each, pl.LazyFrame) for each in results.values())
    return described(rows.lazy() if is_lazy else rows, about)


def require_runs(runs: Mapping[Any, Any]) -> None:
    """Raise an error unless a dict has recordings or frames as its values."""
    example = "{'before': first, 'after': second}"
    if not runs:
        raise ValueError(
            f"The dict is empty. Pass a dict that maps names to runs, such as {example}."
        )
    for name, run in runs.items():
        if not (isinstance(run, Events) or dataframes.is_frame(run)):
            raise TypeError(
                f"Dict entry {name!r} must be a recording or a dataframe, got "
                f"{type(run).__name__}. Pass a polars or pandas DataFrame, or a dict of runs such "
                f"as {example}."
            )
        if not isinstance(run, Events):
            _require_no_run_column(name, dataframes.to_polars(run.head(0)).columns)


def _require_no_run_column(name: object, columns: Sequence[str]) -> None:
    if RUN in columns:
        raise ValueError(
            f"The run {name!r} already has a column named {RUN!r}. Rename that column."
        )


def _without_run(by: Any) -> list[Any]:
    """Return the columns of `by`. Users may name `run`, by which the result is grouped anyway."""
    names = by if isinstance(by, Iterable) and not isinstance(by, str) else [by]
    return [name for name in names if name != RUN]


def _require_alike(abouts: Mapping[Any, About]) -> None:
    (first_name, first), *others = abouts.items()
    for name, other in others:
        pair = f"the runs {first_name!r} and {name!r}"
        if other.in_model_time != first.in_model_time:
            raise ValueError(
                f"Cannot combine {pair}: one is in seconds, and the other is in a SimPy model's "
                "time unit. Analyse them separately."
            )
        if (other.analysis, other.column) != (first.analysis, first.column):
            raise ValueError(
                f"Cannot combine {pair}: they produce different kinds of results ({first.title!r} "
                f"and {other.title!r}). Pass the same kind of data for each run."
            )


def key_column(names: Sequence[Any]) -> pl.Series:
    """Return the values of the column `run`. Numbers stay numbers, so that they can be sorted."""
    are_numbers = all(isinstance(name, Real) for name in names)
    keys = pl.Series(RUN, names if are_numbers else list(map(str, names)), strict=False)
    if keys.n_unique() < len(keys):
        raise ValueError(
            f"The run names {names} are not unique when converted to strings. Rename the "
            "duplicates."
        )
    return keys


def _stack(keys: pl.Series, frames: Iterable[pl.DataFrame]) -> pl.DataFrame:
    """Return the rows of all frames; a column that a frame lacks is null in its rows."""
    named = []
    types: dict[str, pl.DataType] = {}
    for key, rows in zip(keys, frames, strict=True):
        _require_no_run_column(key, rows.columns)
        for column, dtype in rows.schema.items():
            first = types.setdefault(column, dtype)
            if _time_scale(dtype) != _time_scale(first):  # polars would turn dates into numbers
                raise ValueError(
                    f"Column {column!r} has type {dtype} in the run {key!r}, but {first} in an "
                    "earlier run. Use the same time type in all runs."
                )
        named.append(rows.with_columns(pl.lit(key, keys.dtype).alias(RUN)))
    return pl.concat(named, how="diagonal_relaxed").select(RUN, pl.exclude(RUN))


def _time_scale(dtype: pl.DataType) -> object:
    return (dtype.base_type(), getattr(dtype, "time_zone", None)) if dtype.is_temporal() else None


# -- The caption -----------------------------------------------------------------------------------


def _about_with_sample(result: object) -> About:
    """Return the `About` of a result with its sample rate, which may differ between runs."""
    about = about_of(result) or About()
    sample = text_of_sample_rate(dataframes.sample_rate_of(result))
    return replace(about, rows=f"{about.rows}, of {sample}") if sample else about


def _merged(abouts: Mapping[Any, About]) -> About:
    """Return the `About` of stacked results. It states a unit or a date only if all share it."""
    every = list(abouts.values())
    first = every[0]
    titles = dict.fromkeys(each.title for each in every)
    main_columns = dict.fromkeys(name for each in every for name in each.main_columns)
    rows = first_few((f"{name} ({about.rows})" for name, about in abouts.items()), _MOST_DESCRIBED)
    notes = _attributed({name: about.notes for name, about in abouts.items()}, _MOST_DESCRIBED)
    if len(abouts) > _MOST_DESCRIBED:
        notes.append(f"notes are shown only for the first {_MOST_DESCRIBED} runs")
    return replace(
        first,
        title=f"{' / '.join(titles)} in {count_text(len(every), 'run')}",
        rows=rows,
        lead=_findings(abouts),
        scope=next((about.scope for about in every if about.scope), ""),
        notes=tuple(notes),
        cautions=tuple(_attributed({name: about.cautions for name, about in abouts.items()})),
        is_seconds=all(each.is_seconds for each in every),
        seconds=[name for name in first.seconds if all(name in each.seconds for each in every)],
        groups=(RUN, *first.groups),
        main_columns=(RUN, *main_columns) if main_columns else (),
        start=first.start if all(each.start == first.start for each in every) else None,
        backdrop=backdrop_of_runs({str(name): about.backdrop for name, about in abouts.items()}),
        clock_unit=first.shown_unit,
        span=max(each.span for each in every),
    )


def _findings(abouts: Mapping[Any, About]) -> tuple[str, ...]:
    """Return the headlines of the runs, and then their details."""
    headlines = _attributed({name: abouts[name].lead[:1] for name in abouts}, _MOST_DESCRIBED)
    details = _attributed({name: abouts[name].lead[1:] for name in abouts}, _MOST_DESCRIBED)
    return (*headlines, *details)


def _attributed(texts: Mapping[Any, Sequence[str]], most: int | None = None) -> list[str]:
    """Return the texts that concern only some runs, with their names, and then the common texts.

    A text of the first kind is left out unless it concerns one of the first `most` runs.

    >>> _attributed({"a": ["it is slow", "all count"], "b": ["all count"]})
    ["run 'a': it is slow", 'all count']
    """
    owners: dict[str, list[Any]] = {}
    for name, own in texts.items():
        for text in dict.fromkeys(own):
            owners.setdefault(text, []).append(name)
    common = [text for text, names in owners.items() if len(names) == len(texts)]
    first_runs = list(texts)[:most]
    particular = [
        prefixed(f"{'runs' if len(names) > 1 else 'run'} {', '.join(map(_quoted, names))}: ", text)
        for text, names in owners.items()
        if text not in common and names[0] in first_runs
    ]
    return [*particular, *common]


def _quoted(name: object) -> str:
    return f"'{name}'" if isinstance(name, str) else str(name)
