"""What Prometheus 3 calculates differently from Prometheus 2, or in addition."""

from math import inf, nan

import pytest

from foundation_lab.alerting import (
    AlertRule,
    RecordingRule,
    RuleGroup,
    backtest,
    backtest_series,
    query,
    watch,
)
from tests.alerting.driving import finished, playing
from tests.alerting.promql.by_hand import at, series

GIVEN = [
    *(series("big", value, n=str(n)) for n, value in enumerate((1e100, 6, -1e100))),
    *(series("huge", *[1.5e308] * 5, n=n) for n in "ab"),
    *(series("wait_bucket", n, le=le) for le, n in (("1", 2), ("3", 6), ("+Inf", 8))),
    series("wait_sum", 20),
    series("wait_count", 8),
    series("endless", inf, text="a\nb"),
    series("young_total", None, None, None, 8, 18),
    series("depth", 9, 1, 2, 4, 8),
]


@pytest.mark.parametrize(
    ("text", "two", "three"),
    [
        ("sum(big)", [0], [6]),
        ("avg(big)", [0], [2]),
        ("avg(huge)", [1.5e308], [1.5e308]),
        ("max(avg_over_time(huge[1m]))", [1.5e308], [1.5e308]),
        ("stddev(endless)", [0], [nan]),
        ('endless{text=~"a.b"}', [], [inf]),
        # The counter was 0 twelve seconds earlier; version 3 goes back by half a step at most.
        ("increase(young_total[1m])", [18], [15]),
        ("first_over_time(depth[1m])", [9], [1]),
        ("mad_over_time(depth[1m])", [3], [1.5]),
        ("count_over_time(vector(1)[2m:])", [9], [2]),
        ('wait_bucket{le="1.0"}', [], [2]),
        ('count(wait_bucket{le!="1.0"})', [3], [2]),
        ("histogram_fraction(0.5, 2, wait_bucket)", [3 / 8], [3 / 8]),
        ("histogram_fraction(0, 1, wait_bucket{le='1'})", [nan], [nan]),
        ("histogram_quantile(0.5, sum(last_over_time(wait[5m])))", [], [2]),
        ("histogram_quantile(0.5, missing)", [], []),
        ("histogram_avg(wait)", [], [2.5]),
        ("histogram_count(wait + wait)", [], [16]),
    ],
)
def test_result_follows_the_version(text: str, two: list[float], three: list[float]) -> None:
    for version, wanted in ((2, two), (3, three)):
        many = query(text, GIVEN, until=60, prometheus=version).filter(time=60)["value"].to_list()
        for found in (many, at(60, text, *GIVEN, version=version)):
            assert found == pytest.approx(wanted, nan_ok=True)


def test_query_reads_samples_outside_its_period() -> None:
    for text, wanted in (("offset -30s", [2, 4]), ("@ end()", [1, 1]), ("@ 60", [8, 8])):
        assert query(f"depth {text}", GIVEN, until=15)["value"].to_list() == wanted


@pytest.mark.parametrize(("version", "time", "bound"), [(2, 75, "1"), (3, 120, "1.0")])
@pytest.mark.parametrize("until", [120, 130])
def test_interval_and_bounds_follow_the_version(
    version: int, time: float, bound: str, until: float
) -> None:
    rules = [RuleGroup("g", [AlertRule("A", '{__name__=~"request_finished_dur.*", le="1"}')])]
    sim = playing([(70, finished("ok"))])
    with watch(sim, rules, prometheus=version) as alerts:
        sim.run(until=until)
    (step,) = backtest(sim.recording, rules, prometheus=version).steps
    assert (step.time, step.labels["le"]) == (time, bound)
    assert alerts.history.steps == (step,)
    assert alerts.active == {step.alert_id: "firing"}
    assert f"Prometheus {version}" in repr(alerts.history)


def test_other_version_is_refused() -> None:
    with pytest.raises(ValueError, match=r"prometheus .* 2 or 3, got 4"):
        query("depth", GIVEN, until=0, prometheus=4)


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("sum by (__name__) (depth or rate(depth[1m]))", "__name__, which rate has removed"),
        ('label_replace(abs(depth), "m", "$1", "__name__", "(.+)")', "which abs has removed"),
        ('label_join(abs(depth), "m", "", "a", "__name__")', "promql-delayed-name-removal"),
        ('sum(abs({__name__=~"wait_sum|wait_count"}))', "promql-delayed-name-removal"),
        ("count(wait)", "wait is a native histogram"),
        ("sum by (__name__) (last_over_time(depth[1m]))", ""),
    ],
)
def test_note_names_the_feature_that_a_rule_needs(text: str, note: str) -> None:
    notes = backtest_series(GIVEN, [AlertRule("A", text)], until=60).failures
    assert [note in each for each in notes] == [True] * bool(note)


def test_rules_write_names_with_dots() -> None:
    rules = [
        RecordingRule("queue.depth", 'label_replace(depth, "k8s.pod", "a", "", "")'),
        AlertRule("A", '{"queue.depth", "k8s.pod"="a"}', labels={"service.name": "shop"}),
    ]
    (step,) = backtest_series(GIVEN, rules, until=0).steps
    assert {"k8s.pod": "a", "service.name": "shop"}.items() <= step.labels.items()
