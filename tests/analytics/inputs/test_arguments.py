import math

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics, lab
from foundation_lab.analytics import (
    correlate,
    heat_map,
    journeys,
    littles_law,
    self_times,
    steady_state,
    time_series,
)

CALLS = pl.DataFrame(
    {"time": [0.0, 1.0], "service": ["db", "api"], "duration": [0.1, 0.2], "node": ["n1", "n2"]}
)


def test_unknown_column_is_rejected_with_similar_names() -> None:
    with pytest.raises(ValueError, match=r"column='durations' is not .* Did you mean 'duration'"):
        heat_map(CALLS, "durations")


def test_column_without_similar_names_is_rejected_with_all_names() -> None:
    with pytest.raises(ValueError, match=r"'xyz' is not .* columns: 'time', 'service', 'duration'"):
        heat_map(CALLS, "xyz")


def test_text_column_is_rejected_with_its_type() -> None:
    with pytest.raises(ValueError, match=r"column='service' must be numeric, got String"):
        heat_map(CALLS, "service")


def test_unknown_group_column_is_rejected_with_similar_names() -> None:
    with pytest.raises(ValueError, match=r"by='servise' is not .* Did you mean 'service'"):
        heat_map(CALLS, by="servise")


def test_duplicate_group_column_is_rejected() -> None:
    with pytest.raises(ValueError, match="contains duplicates"):
        heat_map(CALLS, by=("node", "node"))


def test_group_column_named_like_a_result_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"by='low' conflicts with a result column"):
        heat_map(CALLS.rename({"node": "low"}), by="low")


@pytest.mark.parametrize("q", [-0.1, 1.1, 99, math.nan])
def test_quantile_outside_0_to_1_is_rejected(q: float) -> None:
    with pytest.raises(ValueError, match=r"between 0 and 1.* pass 0.99"):
        lab.percentiles(CALLS, q=(q,))


def test_empty_list_of_quantiles_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"is empty.* at least one quantile"):
        lab.percentiles(CALLS, q=())


def test_duplicate_quantile_is_rejected() -> None:
    with pytest.raises(ValueError, match="contains duplicates"):
        lab.percentiles(CALLS, q=(0.5, 0.5))


@pytest.mark.parametrize("width", [0, -1.0, math.inf, math.nan])
def test_width_must_be_positive(width: float) -> None:
    with pytest.raises(ValueError, match=r"window=.* finite number > 0"):
        time_series(CALLS, width)


def test_end_must_be_a_time() -> None:
    with pytest.raises(ValueError, match="end=nan is not a valid time"):
        time_series(CALLS, 1.0, end=math.nan)


@pytest.mark.parametrize("time", [None, math.nan, math.inf])
def test_windows_reject_times_that_are_not_finite(time: float | None) -> None:
    with pytest.raises(ValueError, match="'time' contains null, NaN or infinite"):
        heat_map(pl.DataFrame({"time": [0.0, time], "duration": 1.0}))


def test_null_time_is_rejected_if_order_matters() -> None:
    with pytest.raises(ValueError, match="'time' contains null, NaN or infinite"):
        time_series(pl.DataFrame({"time": [0.0, None], "duration": [1.0, 2.0]}))


def test_result_column_must_not_exist_in_the_frame() -> None:
    calls = lab.run("first_run", until=0.2).calls
    with pytest.raises(ValueError, match="column 'self_time' conflicts with a result column"):
        self_times(calls.with_columns(self_time=0.0))


def test_confidence_of_1_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"confidence=1 .* > 0 and < 1"):
        steady_state(CALLS, confidence=1)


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
    "batch_means": lambda n: analytics.batch_means(SERIES["value"], n),
    "machine_repairman": lambda n: analytics.machine_repairman(n, n, n, n),
    "erlang_b": lambda n: analytics.erlang_b(n, n),
    "heat_map": lambda n: analytics.heat_map(SERIES, "value", n, bins=n),
    "histogram": lambda n: lab.histogram(SERIES, bins=n).frame,
    "mg1": lambda n: analytics.mg1(0.1, n, n),
    "mmc": lambda n: analytics.mmc(1, n, n),
    "processor_sharing": lambda n: analytics.processor_sharing(0.1, n, n),
    "time_series": lambda n: analytics.time_series(SERIES, n, start=n, end=n + 9),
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
    found = lab.percentiles(CALLS, q=np.array([0.5, 0.9])).frame
    assert found.equals(lab.percentiles(CALLS, q=(0.5, 0.9)).frame)


@pytest.mark.parametrize("bins", [2.5, True, np.float64(3.0), "3"])
def test_number_of_intervals_must_be_whole(bins) -> None:
    with pytest.raises(ValueError, match=r"bins=.* integer >= 1"):
        analytics.heat_map(SERIES, "value", bins=bins)
