"""Hand-computed results of expressions."""

import math
from random import Random

import pytest

from foundation_lab.alerting.backtest import query
from foundation_lab.alerting.promql.blocks import STALE
from foundation_lab.telemetry.metrics.series import Series
from foundation_lab.telemetry.promql.selector import selector
from tests.alerting.promql.by_hand import at, series
from tests.alerting.promql.drawn import Source, drawn_series

REQUESTS = selector("requests_total")
DEPTH = selector("depth")


def test_increase_is_extrapolated_to_the_window() -> None:
    # 30 within the 45 s between the samples; 15 s before the first one belong to the window.
    counter = series("requests_total", None, 100, 110, 120, 130)
    assert at(60, REQUESTS.increase("1m"), counter) == [40]


def test_increase_is_never_extrapolated_below_zero() -> None:
    # At 10 a 15 s, the counter was 0 three seconds before its first sample.
    counter = series("requests_total", None, 2, 12, 22, 32)
    assert at(60, REQUESTS.increase("1m"), counter) == pytest.approx([32])


def test_missing_value_does_not_affect_other_ticks() -> None:
    counter = series("requests_total", None, 2, 12, 22, 32, math.nan)
    frame = query(REQUESTS.increase("1m"), Source([counter]), start=60, until=75)
    assert frame["value"].to_list() == pytest.approx([32, math.nan], nan_ok=True)


def test_increase_continues_after_a_reset() -> None:
    assert at(60, REQUESTS.increase("1m"), series("requests_total", 0, 55, 60, 5, 10)) == [20]


def test_counter_that_does_not_grow_after_a_reset_has_no_increase() -> None:
    counter = series("requests_total", 0.3, 0.1, 0, 0)
    assert at(45, REQUESTS.increase("30s"), counter) == [0]
    assert query(REQUESTS.increase("30s"), [counter], until=45)["value"].to_list()[-1] == 0


def test_windows_without_samples_have_no_result() -> None:
    old = series("depth", 1, 2)
    for expression in (DEPTH.deriv("30s"), DEPTH.quantile_over_time(0.5, "30s")):
        assert at(60, expression, old) == []


@pytest.mark.parametrize(
    ("replacement", "expected"),
    [
        ("$1-$2", "a-"),
        ("${1}x$1x", "ax"),
        ("$$1", "$1"),
        (r"\1", r"\1"),
        ("$host", "a"),
        ("$0", "a:1"),
    ],
)
def test_replacement_of_a_label_is_read_as_in_prometheus(replacement: str, expected: str) -> None:
    text = f"label_replace(depth, 'to', '{replacement}', 'from', '(?P<host>.*):.*')"
    text = text.replace("\\", "\\\\")
    assert query(text, [series("depth", 1, **{"from": "a:1"})], until=0)["to"].to_list() == [
        expected
    ]


def test_single_sample_has_no_rate() -> None:
    assert at(15, REQUESTS.rate("1m"), series("requests_total", None, 5)) == []


def test_window_includes_its_left_end_only_in_version_2() -> None:
    ones = series("depth", 1, 1, 1, 1, 1)
    for text in ("count_over_time(depth[1m])", "count_over_time(depth[1m:15s])"):
        assert (at(60, text, ones), at(60, text, ones, version=2)) == ([4], [5])


def test_last_sample_is_valid_for_five_minutes() -> None:
    gauge = series("depth", 7)
    assert at(299.999, DEPTH, gauge) == at(300, DEPTH, gauge, version=2) == [7]
    assert at(300, DEPTH, gauge) == at(300.001, DEPTH, gauge, version=2) == []


def test_stale_series_ends_at_once_but_stays_in_windows() -> None:
    gauge = series("depth", 7, STALE)
    assert at(14.9, DEPTH, gauge) == [7]
    assert at(15, DEPTH, gauge) == []
    assert at(15, DEPTH.max_over_time("1m"), gauge) == [7]


def test_series_without_a_partner_have_no_result() -> None:
    one = series("depth", 6, host="a"), series("depth", 6, host="b")
    assert at(0, DEPTH / selector("limit"), *one, series("limit", 3, host="a")) == [2]


def test_ambiguous_match_is_refused() -> None:
    both = series("depth", 6, host="a"), series("depth", 6, host="b")
    with pytest.raises(ValueError, match="at 0 s: several series"):
        at(0, DEPTH.combined("/", selector("limit"), on=[]), *both, series("limit", 3))


def test_quantile_of_a_histogram_is_interpolated() -> None:
    buckets = [series("latency_bucket", n, le=le) for le, n in (("1", 5), ("2", 10), ("+Inf", 10))]
    assert at(0, selector("latency_bucket").histogram_quantile(0.75), *buckets) == [1.5]
    assert at(0, selector("latency_bucket").histogram_quantile(1), *buckets) == [2]


def test_mean_of_equal_values_is_that_value() -> None:
    assert at(60, DEPTH.avg_over_time("1m"), series("depth", *[0.1] * 5)) == [0.1]


def test_mean_with_an_infinite_sample_is_infinite() -> None:
    assert at(15, DEPTH.avg_over_time("1m"), series("depth", math.inf, 1)) == [math.inf]


def test_comparison_with_nan_is_false() -> None:
    gauge = series("depth", math.nan)
    assert at(0, DEPTH > 0, gauge) == []
    assert at(0, DEPTH.combined(">", 0, as_number=True), gauge) == [0]


def test_day_of_year_counts_the_leap_day() -> None:
    days = [0, 365, 2 * 365 + 59, 3 * 365]  # 1970-01-01, 1971-01-01, 1972-02-29, 1972-12-31
    assert [at(0, f"day_of_year(vector({86_400 * day}))") for day in days] == [
        [1],
        [1],
        [60],
        [366],
    ]


def test_missing_samples_do_not_hide_later_ones() -> None:
    gauges = series("depth", 1, 2, None, 4, 5, host="a"), series("depth", 1, 1, 1, 1, 1, host="b")
    assert at(60, DEPTH.sum_over_time("1m"), *gauges) == [11, 4]


def test_unsorted_or_incomplete_samples_are_refused() -> None:
    with pytest.raises(ValueError, match="Sort the samples by time"):
        at(60, DEPTH, Series("depth", {}, [30.0, 0.0], [1.0, 2.0]))
    with pytest.raises(ValueError, match="3 timestamps but 2 values"):
        query(DEPTH, [Series("depth", {}, [0.0, 15.0, 30.0], [1.0, 2.0])], until=30)


@pytest.mark.parametrize(
    "text",
    [
        "sum by (host) (increase(requests_total[1m]))",
        "rate(errors_total[5m])",
        "delta(level[100s])",
        "rate(errors_total[1m]) / rate(requests_total[1m] offset 30s) > 0.1",
        'sum(level{zone="eu"}) / sum(depth)',
        "avg by (zone) (level) + 2 * min without (host) (depth)",
        "max(level) < bool count(depth)",
        "1 - level ^ 2 % 3",
        "sum by (host) (level) * on (host) group_right depth",
        "depth > 2 or level < 0 and on (host) errors_total > 20",
        "level unless depth == 0",
        "absent(depth{host='db', zone='eu'})",
        "-sum(depth) < bool 3",
        "histogram_quantile(0.5, label_replace(depth, 'le', '$1', 'zone', '(.*)'))",
    ],
)
def test_a_single_tick_has_the_same_values_as_one_of_many(text: str) -> None:
    source = Source(drawn_series(Random(4), 40))
    whole = query(text, source, until=600)
    for tick in range(0, 601, 75):
        alone = query(text, source, start=tick, until=tick)
        assert alone.equals(whole.filter(time=tick).select(alone.columns))


def test_sum_over_many_series_does_not_depend_on_the_number_of_ticks() -> None:
    rng = Random(1)
    given = [series("depth", *(rng.random() for _ in range(20)), host=f"{n}") for n in range(40)]
    whole = query(DEPTH.sum(), given, until=285)["value"].to_list()
    assert [at(15.0 * tick, DEPTH.sum(), *given) for tick in range(20)] == [
        [each] for each in whole
    ]
