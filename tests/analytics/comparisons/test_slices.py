"""`lab.compare` names planted changes, and is silent otherwise."""

import math

import numpy as np
import polars as pl
import pytest
from bs4 import BeautifulSoup
from scipy import stats

from foundation_lab import formats
from foundation_lab.analytics.comparisons import significance
from foundation_lab.lab import compare
from foundation_lab.prose import plain
from tests.analytics.comparisons.traffic import failing, requests, slower

BEFORE, AFTER = requests(1), requests(2, 600)


def named(result):
    return [(each.measure, each.slice) for each in result.findings]


def test_a_slower_slice_is_named_with_an_interval_that_holds_its_factor():
    result = compare(BEFORE, slower(AFTER, 2, route="/search", region="eu"))
    (change,) = result.regressions
    assert change.conditions == {"route": "/search", "region": "eu"}
    assert 1.5 < change.low < 2 < change.high < 2.7
    assert (change.before, change.after) == pytest.approx((0.12, 0.24), rel=0.1)
    assert change.requests == len(AFTER.filter(route="/search", region="eu", outcome="ok"))
    assert result.table["slice"].to_list() == ["route = /search and region = eu"]


def test_separate_changes_are_separate_findings_with_regressions_first():
    after = failing(slower(AFTER, 0.4, route="/pay"), 7, pod="c")
    result = compare(BEFORE, after)
    assert named(result) == [("errors", "pod = c"), ("latency", "route = /pay")]
    assert result.regressions == result.findings[:1]


def test_a_change_of_all_requests_names_no_slice():
    assert named(compare(BEFORE, slower(AFTER, 1.6, pl.lit(1) == 1))) == [
        ("latency", "all requests")
    ]


def test_a_regression_is_found_although_the_other_requests_became_faster():
    after = slower(slower(AFTER, 0.3, pl.col("route") != "/pay"), 1.6, route="/pay")
    assert [each.slice for each in compare(BEFORE, after).regressions] == ["route = /pay"]


def test_a_few_very_slow_requests_are_a_change_of_the_tail():
    after = slower(AFTER, 10, pl.int_range(pl.len()) % 20 == 0)
    assert named(compare(BEFORE, after)) == [("tail", "all requests")]


def test_a_change_that_begins_halfway_is_found():
    after = slower(AFTER, 4, pl.col("time") > 900, route="/pay")
    assert named(compare(BEFORE, after)) == [("latency", "route = /pay")]


def test_slow_spells_are_not_changes():
    pairs = ((requests(n, spells=0.6), requests(n + 50, 600, spells=0.6)) for n in range(10))
    assert [named(each) for pair in pairs if (each := compare(*pair)).findings] == []


def test_a_small_change_is_not_reported_however_certain_it_is():
    before, after = requests(1, spells=0), requests(2, 600, spells=0)
    result = compare(before, slower(after, 1.12, pl.lit(1) == 1))
    assert not result.findings
    assert result.overall[0].low > 1


def test_more_traffic_on_a_slow_and_failing_route_is_not_a_regression():
    more = [requests(seed, 600).filter(route="/pay") for seed in range(3, 8)]
    sides = (failing(each, 4, route="/pay") for each in (BEFORE, pl.concat([AFTER, *more])))
    assert named(compare(*sides)) == [("traffic", "route = /pay")]


@pytest.mark.parametrize("route", ["/product", "/search"])
def test_a_route_that_lost_its_traffic_is_named_and_not_those_whose_share_rose(route):
    is_lost = (pl.col("route") == route) & (pl.int_range(pl.len()) % 10 > 0)
    found = named(compare(BEFORE, AFTER.filter(~is_lost)))
    assert [name for measure, name in found if measure == "traffic"] == [f"route = {route}"]


def test_a_new_route_has_no_latency_to_compare():
    new = slower(requests(3, 600, count=400), 20, pl.lit(1) == 1).with_columns(route=pl.lit("/zip"))
    assert not compare(BEFORE, pl.concat([AFTER, new])).regressions


def test_a_higher_rate_is_stated_in_requests_per_second():
    (change,) = compare(BEFORE, requests(2, 600, count=12_000)).findings
    assert change.measure == "rate"
    assert (change.before, change.after) == pytest.approx((4000 / 600, 20), rel=0.01)
    assert change.low < 3 < change.high


def test_new_pods_are_not_a_change_even_if_a_route_or_a_region_always_fails():
    before, after = (
        failing(failing(each, 3, route="/pay"), 5, region="eu") for each in (BEFORE, AFTER)
    )
    assert named(compare(before, after.with_columns(pod="new-" + pl.col("pod")))) == []


def test_a_new_version_is_compared_with_the_earlier_requests_of_its_route():
    version = pl.when(pl.col("pod") <= "b").then(pl.lit("2.4")).otherwise(pl.lit("2.3"))
    after = slower(AFTER.with_columns(version=version), 3, route="/pay", version="2.4")
    result = compare(BEFORE.with_columns(version=pl.lit("2.3")), after)
    (change,) = result.regressions
    assert change.slice == "route = /pay and version = 2.4"
    assert (change.before, change.after) == pytest.approx((0.3, 0.9), rel=0.1)


def test_columns_with_the_same_requests_are_named_together():
    sides = (
        each.with_columns(host="vm-" + pl.col("pod"))
        for each in (BEFORE, slower(AFTER, 2, pod="b"))
    )
    assert str(compare(*sides).findings[0]).startswith(
        "pod = b (the same requests as host = vm-b): latency ×"
    )


def test_columns_that_describe_the_answer_are_not_slices():
    answer = pl.when(outcome="ok").then(pl.lit("612")).otherwise(pl.lit("157"))
    sides = [
        each.with_columns(sent=answer, upstream_status="s" + answer)
        for each in (BEFORE, failing(AFTER, 5, pod="a"))
    ]
    assert named(compare(*sides)) == [("errors", "pod = a")]
    assert compare(*sides, by="sent").columns == ("sent",)


def test_failures_in_one_burst_are_called_undecided():
    result = compare(BEFORE, failing(AFTER, 1, pl.col("time").is_between(810, 840)))
    assert not result.findings
    assert result.sentences[0].startswith("Undecided: 5")


def test_a_very_slow_spell_is_called_undecided():
    result = compare(BEFORE, slower(AFTER, 20, pl.col("time").is_between(800, 900)))
    assert [(each.measure, each.slice) for each in result.undecided] == [("tail", "all requests")]
    assert "No significant change" not in str(result)


def test_a_burst_like_an_earlier_one_is_not_undecided():
    before = failing(BEFORE, 1, pl.col("time").is_between(210, 220))
    result = compare(before, failing(AFTER, 1, pl.col("time").is_between(810, 840)))
    assert (result.findings, result.undecided) == ((), ())


def test_one_slow_visit_of_a_customer_is_not_a_change():
    customer = pl.when(pl.int_range(pl.len()).is_between(100, 140)).then(pl.lit("x"))
    before, after = (each.with_columns(customer=customer) for each in (BEFORE, AFTER))
    assert named(compare(before, slower(after, 3, customer="x"))) == []


def test_addresses_and_credentials_of_frames_are_not_printed():
    private = {"client_ip": "10.0.0." + pl.col("pod"), "cookie": "sid" + pl.col("pod")}
    link = "https://" + pl.col("pod") + ".test/?token=s3cret"
    sides = (
        each.with_columns(**private, link=link) for each in (BEFORE, slower(AFTER, 2, pod="b"))
    )
    (change,) = compare(*sides).findings
    assert change.same_as == ("link = https://b.test/",)


def test_a_column_of_paths_gives_the_routes():
    more = [requests(seed, 600).filter(route="/pay") for seed in range(3, 8)]
    path = pl.format("{}/{}", "route", pl.int_range(pl.len()) % 3)
    sides = (
        each.with_columns(path=path).drop("route") for each in (BEFORE, pl.concat([AFTER, *more]))
    )
    assert named(compare(*sides)) == [("traffic", "route = /pay/{id}")]


def test_missing_outcomes_negative_durations_and_lists_are_not_changes():
    unanswered = pl.when(pod="a").then(-1.0).otherwise("duration")
    after = AFTER.with_columns(outcome=None, duration=unanswered, tags=pl.concat_list("pod"))
    result = compare(BEFORE.with_columns(tags="pod"), after)
    assert named(result) == []
    assert result.notes[0].startswith("Not compared: errors")


def test_recordings_named_after_their_files_are_compared_by_route(tmp_path):
    recordings = []
    for name, rows in {"old": BEFORE, "new": slower(AFTER, 2, route="/pay")}.items():
        path = pl.format("{}/{}", "route", pl.int_range(pl.len()))
        table = rows.select("time", "outcome", path=path, duration_s="duration")
        table.write_parquet(tmp_path / f"{name}.parquet")
        recordings.append(formats.read(tmp_path / f"{name}.parquet"))
    assert named(compare(*recordings)) == [("latency", "route = /pay/{id}")]


def test_frames_of_pandas_with_dates_and_timedeltas_give_the_same_result():
    sides = BEFORE, slower(AFTER, 2, pod="b")
    dated = (
        each.with_columns(
            time=pl.from_epoch((pl.col("time") * 1e6).cast(pl.Int64), "us"),
            duration=(pl.col("duration") * 1e9).cast(pl.Duration("ns")),
        )
        .to_pandas()
        .set_index("time")
        for each in sides
    )
    assert str(compare(*dated)) == str(compare(*sides))


def test_the_result_says_what_it_could_not_compare():
    assert compare(BEFORE.drop("duration"), AFTER).notes[0].startswith("Not compared: latency")
    few = compare(BEFORE, AFTER.head(5))
    assert not few.measures
    assert "No significant change" not in str(few)
    assert "No significant change" in str(compare(BEFORE, AFTER))
    renamed = AFTER.with_columns(pl.col("route").replace("/pay", "/v2/pay"))
    assert "routes have no earlier durations" in str(compare(BEFORE, renamed))


@pytest.mark.parametrize(("good", "bad"), [(200, 503), ("success", "failure")])
def test_other_words_for_outcomes_are_read_as_in_a_log(good, bad):
    worded = pl.when(outcome="ok").then(pl.lit(good)).otherwise(pl.lit(bad)).alias("outcome")
    sides = BEFORE, slower(AFTER, 2, pod="b")
    found, expected = compare(*(side.with_columns(worded) for side in sides)), compare(*sides)
    assert found.table.select("measure", "slice").equals(expected.table.select("measure", "slice"))
    assert found.regressions
    assert "errors" in found.measures


def test_values_stay_text_in_html_and_in_terminals():
    odd = pl.col("pod").replace("b", "<i>\x1b")
    result = compare(BEFORE.with_columns(odd), slower(AFTER, 2, pod="b").with_columns(odd))
    assert "pod = &lt;i&gt;" in result._repr_html_()
    assert r"pod = <i>\x1b" in str(result)


@pytest.mark.parametrize(
    ("after", "options", "message"),
    [
        (AFTER.clear(), {}, "'after' side has no requests"),
        (AFTER.select("time"), {}, "needs a 'duration' or 'outcome'"),
        (AFTER.drop("time").with_columns(outcome=200), {}, "outcome 200"),
        (AFTER, {"by": "pods"}, "Did you mean 'pod'"),
        (AFTER, {"measures": ["speed"]}, "one or more of: latency"),
        (AFTER, {"confidence": 95}, "> 0 and < 1"),
    ],
)
def test_unusable_arguments_are_refused(after, options, message):
    with pytest.raises(ValueError, match=message):
        compare(BEFORE, after, **options)


def test_equal_blocks_give_the_g_test_and_an_interval_near_that_of_katz():
    sums = np.array([[1000, 500], [20, 40]], dtype=float)[:, None, :, None].repeat(12, axis=-1)
    test = significance.compare_shares(sums)
    table = [[240, 11_760], [480, 5520]]
    expected = stats.chi2_contingency(table, correction=False, lambda_="log-likelihood")
    assert (test.deviance[0], test.dispersion[0]) == pytest.approx((expected.statistic, 1))
    katz = stats.contingency.relative_risk(480, 6000, 240, 12_000).confidence_interval()
    assert significance.interval_of_shares(sums, 3.8415) == pytest.approx(katz, rel=0.01)
    assert math.exp(test.effect[0]) == pytest.approx(4, rel=0.01)


def test_a_new_version_in_a_region_that_was_always_slow_has_that_region_as_its_baseline():
    before, after = (slower(each, 5, region="eu") for each in (BEFORE, AFTER))
    version = pl.when(pl.col("pod") <= "b").then(pl.lit("2.4")).otherwise(pl.lit("2.3"))
    after = slower(after.with_columns(version=version), 1.8, region="us", version="2.4")
    result = compare(before.with_columns(version=pl.lit("2.3")), after)
    assert [(each.measure, each.slice) for each in result.findings if each.conditions] == [
        ("latency", "region = us and version = 2.4"),
        ("traffic", "version = 2.4"),
    ]


def test_a_change_in_both_an_old_and_a_new_version_names_neither():
    before, after = (slower(each, 5, region="eu") for each in (BEFORE, AFTER))
    version = pl.when(pl.col("pod") <= "b").then(pl.lit("2.4")).otherwise(pl.lit("2.3"))
    after = slower(after.with_columns(version=version), 1.4, region="eu", route="/search")
    result = compare(before.with_columns(version=pl.lit("2.3")), after, measures="latency")
    assert named(result) == [("latency", "route = /search and region = eu")]


def test_a_cell_opens_with_the_plain_verdict():
    result = compare(BEFORE, slower(AFTER, 0.4, pl.lit(1) == 1))
    text = BeautifulSoup(result._repr_html_(), "html.parser").text
    assert text.startswith(f"before and after{plain(result.headline)}")
    assert result.headline.startswith("Overall p50 latency fell from ")
    assert result.findings[0]._factor() in text


@pytest.mark.parametrize(("factor", "is_significant"), [(1, False), (1.15, True), (0.87, True)])
def test_a_small_but_certain_change_is_neither_chance_nor_a_regression(factor, is_significant):
    before, after = requests(1, spells=0), requests(2, 600, spells=0)
    result = compare(before, after.with_columns(pl.col("duration") * factor))
    assert not result.findings
    assert result.frame.filter(metric="p50")["significant"].item() == is_significant
    assert result.headline.startswith("No significant change") != is_significant
