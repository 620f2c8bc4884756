"""The test over sections and seeds, its findings, and their ranking, on hand-made work."""

from dataclasses import replace

import numpy as np
import pytest
from scipy import stats

from foundation_lab.analytics.comparisons import wording
from foundation_lab.analytics.comparisons.changed_metrics import (
    ChangeRow,
    ChangeTable,
    Move,
    move_of,
)
from foundation_lab.analytics.comparisons.effects import effects_of
from foundation_lab.analytics.comparisons.findings import finding_of, without_repeats
from foundation_lab.analytics.comparisons.panels import course_over_seeds
from foundation_lab.analytics.comparisons.replicates import Contrast, RunTallies
from foundation_lab.documents.cells import is_strong
from foundation_lab.units.values import Formatter
from tests.analytics.fault_effects.by_hand import items_with

WAITS = np.tile(np.arange(1, 11) / 10, 12)
"""Each of the 12 sections has the latencies 0.1 s, 0.2 s, ..., 1 s."""

BUT_FASTER = "but its p50 latency fell from 550 ms to"
USUAL = items_with(WAITS)
SLOWEST = np.flatnonzero(WAITS > 0.8)
LIFO = items_with(np.where(WAITS == 1, 4, WAITS / 2))


def contrast(*afters, before=USUAL, name="web"):
    sides = (
        [RunTallies.of(before, (0, 120))] * len(afters),
        [RunTallies.of(one, (0, 120)) for one in afters],
    )
    labels = {"name": name, "noun": "request", "slice": name, "conditions": {"client": name}}
    return Contrast(**labels, sides=sides, has_seeds=len(afters) > 1)


def effects(*streams, confidence=0.95):
    return effects_of(streams, ["errors", "latency", "tail", "traffic"], confidence)


def significant(stream, **options):
    return {one.metric: one for one in effects(stream, **options) if one.outcome == "found"}


def overview(*streams):
    rows, tested = [ChangeRow.of(stream) for stream in streams], effects(*streams)
    moves = [move_of(effect, rows) for effect in tested if effect.outcome == "found"]
    return ChangeTable.of(rows, tested, moves, Formatter())


def record(effect):
    return finding_of(effect, in_model_time=False)


def test_summary_separates_failed_stuck_and_waiting_work():
    work = items_with([9, 1, 2, 4, 1], hung=[0], failed=[1], waiting=[4])
    values = {name: after for name, (_, after) in contrast(work).values.items()}
    expected = {"started": 5, "succeeded": 2, "errors": 1 / 3, "unfinished": 0.2}
    expected |= {
        "error_rate": 0.5,
        "mean": 3,
        "wait": 7 / 3,
        "rate": 5 / 120,
        "throughput": 2 / 120,
    }
    assert {name: values[name] for name in expected} == expected


@pytest.mark.parametrize("seeds", [1, 3])
@pytest.mark.parametrize(
    ("factor", "exceeds"), [(1.005, None), (1.015, False), (1.19, False), (1.21, True), (0.8, True)]
)
def test_small_changes_are_significant_but_within_the_tolerance(seeds, factor, exceeds):
    found = significant(contrast(*[items_with(factor * WAITS)] * seeds))
    assert list(found) == ([] if exceeds is None else ["p50", "p99", "mean"])
    for effect in found.values():
        assert effect.after == pytest.approx(factor * effect.before)
        assert effect.exceeds_tolerance is exceeds


@pytest.mark.parametrize("seeds", [1, 3])
@pytest.mark.parametrize(("factor", "faster"), [(1, []), (0.9, ["p50", "p99", "mean"])])
def test_failing_the_slowest_work_is_no_speed_up(seeds, factor, faster):
    limited = items_with(factor * WAITS, failed=SLOWEST)
    assert list(significant(contrast(*[limited] * seeds))) == ["errors", *faster]
    assert list(significant(contrast(*[USUAL] * seeds, before=limited))) == ["errors", *faster]


@pytest.mark.parametrize(("sections", "is_found"), [(5, False), (6, True)])
def test_half_of_the_sections_need_work(sections, is_found):
    stream = contrast(items_with(2 * WAITS[: 10 * sections]))
    assert ("p50" in significant(stream)) is is_found


def test_sections_cannot_prove_the_opposite_of_the_whole_run():
    before, after = WAITS.copy(), 2 * WAITS
    before[:2] = 3
    found = significant(contrast(items_with(after), before=items_with(before)))
    assert set(found) == {"p50", "mean"}


def test_interval_and_verdict_are_students_with_a_correction_for_three_tests():
    factors = np.array([1.4, 1.5, 1.6, 1.7])
    stream = contrast(*(items_with(factor * WAITS) for factor in factors))
    test = stats.ttest_1samp(np.log(factors), 0)
    assert significant(stream, confidence=1 - 3.1 * test.pvalue)
    assert not significant(stream, confidence=1 - 2.9 * test.pvalue)
    (effect,) = effects_of([stream], ["tail"], 0.9)
    change = record(effect._replace(metric="p50"))
    assert [change.low, change.high] == pytest.approx(np.exp(test.confidence_interval(0.9)))
    pooled = np.median(np.outer(factors, WAITS))
    assert (change.before, change.ratio) == pytest.approx((0.55, pooled / 0.55))
    assert (change.measure, change.requests, change.seeds, change.agreeing) == (
        "latency",
        480,
        4,
        4,
    )
    course = course_over_seeds(stream, "p50")
    assert course["time"].to_list() == list(range(5, 120, 10))
    assert course["before", "after"].rows() == [pytest.approx((0.55, 0.55 * 1.55))] * 12


@pytest.mark.parametrize(("factor", "share"), [(2, 0.3), (1.2, 0.2)])
def test_p99_is_recorded_as_outliers_beyond_a_limit_that_shows_it(factor, share):
    change = record(significant(contrast(items_with(factor * WAITS)))["p99"])
    assert (change.measure, change.before, change.after, change.seeds) == ("tail", 0, share, 0)


def test_single_runs_that_differ_need_no_correction_for_further_tests():
    logs = np.tile([0.0, 0.2], 6)
    weak = contrast(items_with(WAITS * np.exp(logs).repeat(10)))
    confidence = 1 - 1.1 * stats.ttest_1samp(logs, 0).pvalue
    assert not significant(weak, confidence=confidence)
    tested = effects(weak, contrast(LIFO, name="app"), confidence=confidence)
    assert sum(one.outcome == "found" for one in tested if one.stream is weak) == 3


def test_a_total_outage_casts_no_doubt_on_the_lost_throughput():
    found = overview(contrast(*[items_with(WAITS, failed=range(120))] * 2))
    assert [move.metric for move in found.significant] == ["error_rate"] * 2 + ["throughput"]
    assert not found.doubts


def test_each_stream_has_one_delay_in_each_direction():
    tested = effects(contrast(LIFO), contrast(LIFO, name="app"))
    kept = without_repeats(record(effect) for effect in tested if effect.outcome == "found")
    assert [(one.measure, one.is_regression) for one in kept] == 2 * [
        ("latency", False),
        ("tail", True),
    ]


def test_seeds_show_a_backlog_although_the_successes_are_as_fast():
    starved = np.arange(120) // 10 % 2 == 0
    waits = np.where(starved, 120 - np.arange(120), WAITS)
    found = significant(contrast(*[items_with(waits, waiting=np.flatnonzero(starved))] * 2))
    assert list(found) == ["in_flight"]
    assert record(found["in_flight"]).after == pytest.approx(waits.mean())


def test_ranking_puts_regressions_and_failures_first_and_load_last():
    def move(metric, before, after, weight=1, **flags):
        row = ChangeRow(f"{before} {after}", "job", {metric: (before, after)}, weight=weight)
        return Move(row, metric, **flags)

    ranked = [
        move("throughput", 9, 1, is_lost_work=True),
        move("p99", 1, 3),
        move("p50", 1, 100, weight=0.1),
        move("error_rate", 0.1, 0.11, is_tolerated=True),
        move("p99", 90, 1),
        move("p50", 1, 1.19, is_tolerated=True),
        move("throughput", 100, 1),
    ]
    found = ChangeTable.of([], [], ranked[::-1], Formatter())
    assert (found.moves, found.leading) == (ranked, [ranked[0], ranked[4]])


@pytest.mark.parametrize(
    ("afters", "headline", "cautions"),
    [
        ([USUAL], "No metric changed significantly.", []),
        (
            [LIFO],
            f"`web` p99 latency rose from 1 s to 4 s, {BUT_FASTER} 275 ms.",
            [],
        ),
        (
            [items_with(WAITS / 10, failed=SLOWEST)],
            f"`web` error rate rose from 0 % to 20 %, {BUT_FASTER} 45 ms.",
            [],
        ),
        (
            [items_with(WAITS, failed=SLOWEST)],
            "`web` error rate rose from 0 % to 20 %.",
            ["`web` p99 latency fell from 1 s to 800 ms, but that excludes the new failures"],
        ),
        (
            [items_with(np.where(WAITS == 1, slowest, WAITS / 2)) for slowest in (1, 9)],
            (
                "`web` p50 latency fell from 550 ms to 275 ms, but its p99 latency rose from 1 s "
                "to 9 s (not significant)."
            ),
            ["to decide, run more seeds"],
        ),
        (
            [USUAL, LIFO],
            (
                "The result is undecided: `web` p99 latency rose from 1 s to 4 s, which is "
                "not statistically significant."
            ),
            ["to decide, run more seeds"],
        ),
    ],
)
def test_wording(afters, headline, cautions):
    found = overview(contrast(*afters))
    assert wording.headline(found, is_identical=False) == headline
    assert wording.cautions(replace(found, has_seeds=True)) == cautions


def test_table_marks_significant_cells_and_counts_only_successes_as_throughput():
    streams = contrast(USUAL, name="app"), contrast(items_with(WAITS, failed=SLOWEST))
    web, app = wording.table(overview(*streams)).layout().rows
    assert app == ["app", "0 %", "550 ms", "550 ms", "1 s", "1/s"]
    assert [cell for cell in web if is_strong(cell)] == ["0 % → 20 % ▲", "1/s → 0.8/s ▼"]
    assert (web[1].tone, web[-1].tone) == ("bad", None)


def test_the_band_of_a_latency_is_never_negative():
    stream = contrast(items_with(0.2 * WAITS), items_with(3 * WAITS))
    band = course_over_seeds(stream, "p50")["before_low", "before_high", "after_low", "after_high"]
    high = stats.ttest_1samp([0.11, 1.65], 0).confidence_interval().high
    assert band.row(0) == pytest.approx((0.55, 0.55, 0, high))


@pytest.mark.parametrize("flag", [False, True])
def test_a_record_keeps_its_labels(flag):
    effect = significant(replace(contrast(LIFO), noun="job", setting="workers=2"))["p50"]
    change = finding_of(effect, in_model_time=flag, is_tolerated=flag)
    assert (change.in_model_time, change.is_tolerated) == (flag, flag)
    assert (change.noun, change.setting) == ("job", "workers=2")


def test_the_interval_of_an_error_rate_is_relative_to_its_baseline():
    before, *afters = (items_with(WAITS, failed=range(count)) for count in (10, 30, 31, 32))
    change = record(significant(contrast(*afters, before=before))["errors"]._replace(level=0.95))
    ends = stats.ttest_1samp([3, 3.1, 3.2], 0).confidence_interval()
    assert (change.ratio, change.low, change.high) == pytest.approx((3.1, *ends))
    change = record(significant(contrast(*afters))["errors"])
    assert (change.ratio, change.low, change.high) == (np.inf, 0, np.inf)


def test_a_change_in_a_period_names_it():
    move = Move(ChangeRow("web", "request", {"p50": (1, 2)}, period=(30, 60)), "p50")
    assert wording.clause(move, Formatter()).endswith(Formatter().span(30, 60))
