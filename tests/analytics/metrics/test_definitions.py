import math

import numpy as np
import pytest
from scipy import stats

from foundation_lab.analytics.metrics.definitions import measure, measure_windows, percentiles_of
from foundation_lab.analytics.metrics.ledger import Pieces
from foundation_lab.analytics.metrics.significance import change_size, mean_effect

RUN = (0.0, 20.0)


def work(*items):
    start, wait, state = map(np.array, zip(*items, strict=True))
    is_open = np.isin(state, ["open", "stuck"])
    group, is_timed = np.zeros(len(items), int), state != "untimed"
    return Pieces(
        start * 1.0,
        wait * 1.0,
        state == "failed",
        is_open,
        state == "stuck",
        group,
        is_timed=is_timed,
    )


MIXED = work(
    (0, 1, "ok"),
    (2, 18, "stuck"),
    (4, 0, "failed"),
    (9, 3, "ok"),
    (10, 8, "ok"),
    (19, 1, "open"),
    (20, 0, "failed"),
)


def test_metrics_of_a_whole_run():
    assert measure(MIXED, RUN) == pytest.approx((6, 3, 1, 0.5, 3 / 20, 3, 4, 7.5, 7.9, 2, 0))


def test_work_belongs_to_the_interval_in_which_it_started():
    assert measure(MIXED, RUN, 0, 10) == pytest.approx((4, 2, 1, 0.5, 0.2, 2, 2, 2.9, 2.98, 2, 0))
    assert measure(MIXED, RUN, 10, 20) == pytest.approx((2, 1, 0, 0.5, 0.1, 8, 8, 8, 8, 2, 0))


def test_windows_are_intervals_and_add_up():
    windows = measure_windows(MIXED, RUN, np.array([0.0, 1.5, 11, 20]))
    assert windows["total"].tolist() == [1, 4, 1]
    assert windows["in_flight"].tolist() == [0, 3, 2]
    assert windows["total"].dtype == np.int64
    assert tuple(column[1] for column in windows.values()) == measure(MIXED, RUN, 1.5, 11)[:-1]


def test_windows_beyond_the_run_count_nothing_twice():
    windows = measure_windows(MIXED, RUN, np.array([-10.0, 0, 20, 30]))
    assert windows["total"].tolist() == [0, 6, 0]
    assert np.isnan(windows["throughput"]).tolist() == [True, False, True]


def test_a_run_without_length_keeps_its_work():
    instant = work((0, 0, "ok"))
    assert measure(instant, (0, 0)).total == 1


def test_rounding_does_not_move_work_across_an_edge():
    assert measure(work((0.3, 1, "ok")), RUN, 0.1 + 0.2, 1).total == 1


def test_an_empty_interval_has_no_error_rate_and_no_latency():
    found = measure(MIXED, RUN, 5, 6)
    assert (found.total, found.throughput) == (0, 0)
    assert np.isnan([found.error_rate, found.p50, found.mean, found.p99]).all()


def test_an_unknown_duration_is_not_a_latency_of_zero():
    found = measure(work((0, 0, "untimed"), (1, 2, "ok")), RUN)
    assert (found.total, found.p50, found.throughput) == (2, 2, 0.1)


@pytest.mark.parametrize("count", [1, 2, 101])
def test_percentiles_equal_those_of_numpy(count):
    values, quantiles = np.random.default_rng(1).exponential(size=count), [0, 0.5, 0.999, 1]
    assert percentiles_of(values, quantiles) == pytest.approx(np.quantile(values, quantiles))


@pytest.mark.parametrize(
    ("metric", "before", "after", "factor"),
    [
        ("p99", 0.1, 0.7, 7),
        ("p99", 0, 5, 201),
        ("value", -2, -1, 2),
        ("p50", 0, 0, 1),
        ("p50", math.nan, 1, 1),
        ("error_rate", 0, 0.5, 51),
    ],
)
def test_the_size_of_a_change_is_a_symmetric_log_ratio(metric, before, after, factor):
    assert change_size(metric, before, after) == pytest.approx(math.log(factor))
    assert change_size(metric, after, before) == pytest.approx(-math.log(factor))


def test_seeds_get_a_t_test():
    found = mean_effect(np.array([1.0, np.nan, 2, 4]), 0.9)
    expected = stats.ttest_1samp([1, 2, 4], 0)
    assert found == pytest.approx((7 / 3, *expected.confidence_interval(0.9), expected.pvalue))


def test_only_positive_autocorrelation_widens_the_interval_of_sections():
    def widening(effects):
        seeds, sections = (mean_effect(effects, 0.95, are_sections=flag) for flag in (False, True))
        assert sections.estimate == pytest.approx(seeds.estimate)
        return (sections.high - sections.low) / (seeds.high - seeds.low)

    assert widening(np.array([1.0, 1, 1, 3, 3, 3])) == pytest.approx(math.sqrt(3))
    assert widening(np.array([1.0, 3, 1, 3, 1, 3])) == pytest.approx(1)
