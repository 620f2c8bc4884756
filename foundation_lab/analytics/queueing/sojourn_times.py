"""Little's law, applied to observed sojourn times."""

from __future__ import annotations

import math
from datetime import timedelta
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.inputs.arguments import require_columns, require_numbers
from foundation_lab.analytics.inputs.frames import Timed, as_polars
from foundation_lab.analytics.inputs.rows import unmixed
from foundation_lab.documents.blocks import Block, Paragraph
from foundation_lab.documents.html import for_notebook
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames.dataframes import column_name, sample_rate_of
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.reprs import warn_of_sample
from foundation_lab.recording.work.kinds import main_work
from foundation_lab.units.formatting import duration_text, number_text, rate_text

if TYPE_CHECKING:
    from numpy.typing import NDArray


class LittlesLaw(NamedTuple):
    """The observed terms of L = lambda W.

    Attributes:
        mean_number: L, the number in the system, averaged over time.
        arrival_rate: lambda, arrivals per second.
        mean_time: W, the seconds in the system, averaged over arrivals.
        difference: L - lambda W; 0 except for float rounding.
    """

    mean_number: float
    arrival_rate: float
    mean_time: float
    difference: float

    def _blocks(self) -> list[Block]:
        number = number_text(self.mean_number)
        return [Paragraph([f"on average, {number} were in the system: {self._flow()}"])]

    def _flow(self) -> str:
        rate, time = rate_text(self.arrival_rate, in_words=True), duration_text(self.mean_time)
        return f"{rate} arrived, and each stayed for {time}"

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())


class LittlesLawInModelTime(LittlesLaw):
    """The terms of a SimPy model, whose rate and time are in its own unit."""

    __slots__ = ()

    def _flow(self) -> str:
        rate, time = map(number_text, self[1:3])
        return f"{rate} arrived per unit of model time, and each stayed for {time} units"


@explains_keywords
@opens_paths
def littles_law(
    frame: Any,
    start: str = "start",
    end: str = "end",
    horizon: tuple[float | str | timedelta, float | str | timedelta] | None = None,
) -> LittlesLaw:
    """Return the terms of Little's law over a time range, where it holds even without steady state.

    L is the time average of the number in the system, computed from arrivals and departures alone;
    W comes from the sojourn times. Sojourns are cut off at both ends of the range. A `difference`
    other than 0 therefore means that sojourns do not match the counted arrivals and departures.

    Source: Little, "Little's Law as Viewed on Its 50th Anniversary", Operations Research 59 (2011).

    Args:
        frame: One row per sojourn; of polars or pandas. Rows without a start are ignored. A
            recording stands for its requests or other main work, including the unfinished part.
        start: Column of arrival times: seconds, dates or durations.
        end: Column of departure times; null if still in the system. Without a column `end`,
            `time` takes its place, as in calls.
        horizon: Start and end of the range, in virtual seconds; by default from the first arrival
            to the last departure.

    Returns:
        A `LittlesLaw`; all its terms are 0 if there is no sojourn in the range.

    Raises:
        ValueError: A column is unknown or not numeric, a row ends before it starts, the range is
            empty, or `horizon` is missing although the frame is empty or has an open sojourn.

    Examples:
        Sojourns of 4 s and 2 s within 6 s: L = 6 / 6, lambda = 2 / 6, W = 3.

        >>> import polars as pl
        >>> stays = pl.DataFrame({"start": [0.0, 4.0], "end": [4.0, 6.0]})
        >>> law = littles_law(stays)
        >>> law.mean_number, round(law.arrival_rate, 6), law.mean_time
        (1.0, 0.333333, 3.0)
    """
    source, frame = frame, unmixed(frame)
    rows, _ = as_polars(frame)
    warn_of_sample(sample_rate_of(frame))
    start, end = column_name(start), column_name(end)
    if end == "end" and end not in rows.columns and "time" in rows.columns:
        end = "time"  # as in calls
    for argument, name in (("start", start), ("end", end)):
        require_columns(rows, argument, [name])
        if not rows.schema[name].is_temporal():
            require_numbers(rows, argument, name, frame)
    timed = Timed.of(frame, start, also=[start, end])
    sojourns = timed.rows.select(start=start, end=end).cast(pl.Float64).drop_nulls("start")
    backwards = sojourns.filter(pl.col("end") < pl.col("start"))
    if backwards.height > 0:
        raise ValueError(
            f"end={backwards['end'][0]!r} is before start={backwards['start'][0]!r} (affected "
            f"rows: {backwards.height}). Swap the columns, or correct those rows."
        )
    begin, finish = (
        _horizon(sojourns) if horizon is None else (timed.seconds(e, "horizon") for e in horizon)
    )
    if not -math.inf < begin < finish < math.inf:
        raise ValueError(
            f"horizon={(begin, finish)!r} is invalid. Expected finite (start, end) times with "
            "start < end."
        )

    if isinstance(source, Events) and (start, end) == ("start", "time"):
        sojourns = pl.concat([sojourns, _open_sojourns(source)], how="diagonal")
    in_system = pl.col("end").is_null() | (pl.col("end") > begin)
    seen = sojourns.filter(pl.col("start") < finish, in_system | (pl.col("start") >= begin))
    law = LittlesLawInModelTime if timed.about.in_model_time else LittlesLaw
    if seen.is_empty():
        return law(0.0, 0.0, 0.0, 0.0)
    arrivals = seen["start"].clip(begin, finish).to_numpy()
    departures = seen["end"].fill_null(finish).clip(begin, finish).to_numpy()
    mean_number = _area(arrivals, departures) / (finish - begin)
    arrival_rate = seen.height / (finish - begin)
    mean_time = float(np.mean(departures - arrivals))
    return law(mean_number, arrival_rate, mean_time, mean_number - arrival_rate * mean_time)


def _open_sojourns(recording: Events) -> pl.DataFrame:
    """Return the starts of the work that has no row, because it was still in the system."""
    work = main_work(recording)
    return pl.DataFrame() if work is None else work.unfinished.select("start")


def _horizon(sojourns: pl.DataFrame) -> tuple[float, float]:
    if sojourns.is_empty() or sojourns["end"].null_count() > 0:
        raise ValueError(
            "Cannot infer the horizon, because the dataframe is empty or some rows have no end "
            "time. Pass horizon=(start, end) in seconds."
        )
    return sojourns.select(pl.col("start").min(), pl.col("end").max()).row(0)


def _area(arrivals: NDArray[np.float64], departures: NDArray[np.float64]) -> float:
    times = np.concatenate([arrivals, departures])
    steps = np.concatenate([np.ones(len(arrivals)), -np.ones(len(departures))])
    order = np.argsort(times, kind="stable")
    number = np.cumsum(steps[order])
    return float(np.dot(number[:-1], np.diff(times[order])))
