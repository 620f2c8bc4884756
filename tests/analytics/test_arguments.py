import math

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics
from foundation_lab.analytics import (
    align,
    anomalies,
    best_lag,
    correlate,
    ewma,
    journeys,
    lag_correlation,
    littles_law,
    moving_average,
    percentiles,
    trend,
    tumbling,
)

CALLS = pl.DataFrame(
    {"time": [0.0, 1.0], "service": ["db", "api"], "duration": [0.1, 0.2], "node": ["n1", "n2"]}
)


def test_unknown_column_is_rejected_with_similar_names() -> None:
    with pytest.raises(ValueError, match=r"column='durations' is not .* Did you mean 'duration'"):
        percentiles(CALLS, "durations")


def test_column_without_similar_names_is_rejected_with_all_names() -> None:
    with pytest.raises(ValueError, match=r"'xyz' is not .* columns: 'time', 'service', 'duration'"):
        percentiles(CALLS, "xyz")


def test_text_column_is_rejected_with_its_type() -> None:
    with pytest.raises(ValueError, match=r"column='service' must be numeric, got String"):
        tumbling(CALLS, 1.0, "service")


def test_unknown_group_column_is_rejected_with_similar_names() -> None:
    with pytest.raises(ValueError, match=r"by='servise' is not .* Did you mean 'service'"):
        percentiles(CALLS, by="servise")


def test_duplicate_group_column_is_rejected() -> None:
    with pytest.raises(ValueError, match="contains duplicates"):
        percentiles(CALLS, by=("node", "node"))


def test_group_column_named_like_a_result_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"by='p50' conflicts with a result column"):
        percentiles(CALLS.rename({"node": "p50"}), by="p50", q=(0.5,))


@pytest.mark.parametrize("q", [-0.1, 1.1, 99, math.nan])
def test_quantile_outside_0_to_1_is_rejected(q: float) -> None:
    with pytest.raises(ValueError, match=r"between 0 and 1.* pass 0.99"):
        percentiles(CALLS, q=(q,))


def test_empty_list_of_quantiles_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"is empty.* at least one quantile"):
        percentiles(CALLS, q=())


def test_duplicate_quantile_is_rejected() -> None:
    with pytest.raises(ValueError, match="contains duplicates"):
        percentiles(CALLS, q=(0.5, 0.5))


@pytest.mark.parametrize("width", [0, -1.0, math.inf, math.nan])
def test_width_must_be_positive(width: float) -> None:
    with pytest.raises(ValueError, match=r"window=.* finite number > 0"):
        tumbling(CALLS, width)


@pytest.mark.parametrize("end", [0.0, -1.0, math.inf])
def test_end_must_be_after_start(end: float) -> None:
    with pytest.raises(ValueError, match=r"end=.* must be finite and after start=0.0"):
        tumbling(CALLS, 1.0, end=end)


def test_end_must_be_a_time() -> None:
    with pytest.raises(ValueError, match="end=nan is not a valid time"):
        tumbling(CALLS, 1.0, end=math.nan)


def test_infinite_start_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"start=-inf .* finite"):
        tumbling(CALLS, 1.0, start=-math.inf)


@pytest.mark.parametrize("time", [None, math.nan, math.inf])
def test_windows_reject_times_that_are_not_finite(time: float | None) -> None:
    with pytest.raises(ValueError, match="'time' contains null, NaN or infinite"):
        tumbling(pl.DataFrame({"time": [0.0, time]}), 1.0)


def test_null_time_is_rejected_if_order_matters() -> None:
    with pytest.raises(ValueError, match="'time' contains null, NaN or infinite"):
        ewma(pl.DataFrame({"time": [0.0, None], "duration": [1.0, 2.0]}))


def test_result_column_must_not_exist_in_the_frame() -> None:
    with pytest.raises(ValueError, match="column 'ewma' conflicts with a result column"):
        ewma(CALLS.with_columns(ewma=0.0))
    with pytest.raises(ValueError, match="column 'moving_average' conflicts"):
        moving_average(CALLS.with_columns(moving_average=0.0))
    with pytest.raises(ValueError, match="column 'score' conflicts"):
        anomalies(CALLS.with_columns(score=0.0))


def test_moving_average_rejects_an_invalid_window() -> None:
    with pytest.raises(ValueError, match=r"window=0 .* finite number > 0"):
        moving_average(CALLS, window=0)
    with pytest.raises(ValueError, match=r"window=1.5 must be an integer"):
        moving_average(CALLS, window=1.5, unit="rows")
    with pytest.raises(ValueError, match=r"window=1e-12 is shorter than a nanosecond"):
        moving_average(CALLS, window=1e-12)
    with pytest.raises(ValueError, match=r"unit='hours' is invalid"):
        moving_average(CALLS, unit="hours")  # type: ignore[arg-type]


def test_half_life_of_0_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"half_life=0.0 .* finite number > 0"):
        ewma(CALLS, half_life=0.0)


def test_anomalies_reject_invalid_arguments() -> None:
    with pytest.raises(ValueError, match=r"window=-1 .* finite number > 0"):
        anomalies(CALLS, window=-1)
    with pytest.raises(ValueError, match=r"threshold=0 .* finite number > 0"):
        anomalies(CALLS, threshold=0)
    with pytest.raises(ValueError, match=r"refractory=-1 .* finite number >= 0"):
        anomalies(CALLS, refractory=-1)
    with pytest.raises(ValueError, match=r"min_points=1 .* integer >= 2"):
        anomalies(CALLS, min_points=1)


def test_confidence_of_1_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"confidence=1 .* > 0 and < 1"):
        trend(CALLS, "duration", confidence=1)


def test_lag_correlation_rejects_a_lag_longer_than_the_series() -> None:
    with pytest.raises(ValueError, match=r"max_lag=2.0 must be shorter than the series .2.0 s"):
        lag_correlation(CALLS, "time", "duration", width=1.0, max_lag=2.0)
    with pytest.raises(ValueError, match=r"must be shorter than the series .0\.0 seconds"):
        lag_correlation(CALLS.clear(), "time", "duration", width=1.0, max_lag=0.0)


def test_best_lag_rejects_a_table_without_correlations() -> None:
    table = pl.DataFrame({"lag": [0.0], "pearson": [None], "pairs": [2]})
    with pytest.raises(ValueError, match=r"method='pearson' is undefined at every lag"):
        best_lag(table)


def test_align_rejects_a_series_called_time() -> None:
    with pytest.raises(ValueError, match="a series named 'time'"):
        align(pl.DataFrame({"time": [0.0], "service": ["time"]}), 1.0)


def test_joins_reject_frames_without_a_correlation_id() -> None:
    with pytest.raises(ValueError, match=r"'left' .* no column 'correlation_id'.* rows"):
        correlate(CALLS, CALLS)
    with pytest.raises(ValueError, match=r"'events' .* no column 'correlation_id'.* a rec"):
        journeys(CALLS)


def test_littles_law_rejects_an_end_before_the_start() -> None:
    with pytest.raises(ValueError, match=r"end=1.0 is before start=2.0 .*rows: 1"):
        littles_law(pl.DataFrame({"start": [2.0], "end": [1.0]}))


# -- Numbers of numpy ------------------------------------------------------------------------------

SERIES = pl.DataFrame({"time": range(40), "value": [5.0, 6.0] * 10 + [9.0, 8.0] * 10})
ANALYSES = {
    "anomalies": lambda n: analytics.anomalies(SERIES, "value", window=n * 2, min_points=n),
    "batch_means": lambda n: analytics.batch_means(SERIES["value"], n),
    "lag_correlation": lambda n: analytics.lag_correlation(
        SERIES, "time", "value", window=n, max_lag=n
    ),
    "change_points": lambda n: analytics.change_points(SERIES, least=n, strictness=n),
    "machine_repairman": lambda n: analytics.machine_repairman(n, n, n, n),
    "erlang_b": lambda n: analytics.erlang_b(n, n),
    "ewma": lambda n: analytics.ewma(SERIES, "value", half_life=n),
    "heat_map": lambda n: analytics.heat_map(SERIES, "value", n, bins=n),
    "histogram": lambda n: analytics.histogram(SERIES, "value", bins=n),
    "mg1": lambda n: analytics.mg1(0.1, n, n),
    "mmc": lambda n: analytics.mmc(1, n, n),
    "moving_average": lambda n: analytics.moving_average(SERIES, "value", n, unit="rows"),
    "priority_waits": lambda n: analytics.priority_waits([0.1], n, n),
    "processor_sharing": lambda n: analytics.processor_sharing(0.1, n, n),
    "tumbling": lambda n: analytics.tumbling(SERIES, n, "value", start=n, end=n + 9),
    "warm_up": lambda n: analytics.warm_up(SERIES["value"], n),
}


@pytest.mark.parametrize("make", [np.int64, np.uint8, np.array], ids=lambda make: make.__name__)
@pytest.mark.parametrize("name", ANALYSES)
def test_whole_numbers_of_numpy_give_the_same_result_as_those_of_python(name, make) -> None:
    expected, found = ANALYSES[name](3), ANALYSES[name](make(3))
    if isinstance(expected, pl.DataFrame):
        assert found.equals(expected)
    else:
        assert repr(found) == repr(expected)


def test_calculations_do_not_overflow_in_the_type_of_an_argument() -> None:
    assert analytics.mmc(100.0, 1.0, np.uint8(255)) == analytics.mmc(100.0, 1.0, 255)


def test_quantiles_may_be_an_array() -> None:
    found = percentiles(CALLS, q=np.array([0.5, 0.9]))
    assert found.equals(percentiles(CALLS, q=(0.5, 0.9)))


@pytest.mark.parametrize("bins", [2.5, True, np.float64(3.0), "3"])
def test_number_of_intervals_must_be_whole(bins) -> None:
    with pytest.raises(ValueError, match=r"bins=.* integer >= 1"):
        analytics.histogram(SERIES, "value", bins=bins)
