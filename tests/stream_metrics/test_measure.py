import math
from dataclasses import replace

import numpy as np
import pytest

from foundation_lab.stream_metrics import measure as module
from foundation_lab.stream_metrics.durations import Batch, percentiles_of
from foundation_lab.stream_metrics.items import Items, State
from foundation_lab.stream_metrics.measure import measure, measure_stream
from foundation_lab.stream_metrics.metrics import percentile, success_within
from foundation_lab.stream_metrics.open_figures import gap_between
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Replicate, Study
from foundation_lab.stream_metrics.tally import Tally

RUN = (0.0, 20.0)
NAN, INF = math.nan, math.inf


def work(*items):
    """Return the work of `RUN`, given each item's start, final duration and state."""
    start, final, names = map(np.array, zip(*items, strict=True))
    state = np.array([State[name.upper()] for name in names], np.uint8)
    elapsed = np.where(state > State.FAILED, RUN[1] - start, np.nan_to_num(final))
    return Items(start * 1.0, elapsed * 1.0, state, np.zeros_like(state), final=final * 1.0)


def figures(row, names):
    return pytest.approx([row.values[name] for name in names.split()], nan_ok=True)


MIXED = work(
    (0, 1, "ok"),
    (2, 18, "stuck"),
    (4, 0, "failed"),
    (9, 3, "ok"),
    (10, 8, "ok"),
    (19, 1, "in_flight"),
    (20, 0, "failed"),
)
ALONE = Study.of({"web": MIXED}, RUN)


def test_metrics_of_a_whole_run():
    found = measure_stream(MIXED, RUN)
    assert figures(found, "started count failed stuck finished in_flight") == [7, 6, 3, 1, 5, 2]
    assert figures(found, "error_rate success throughput goodput") == [0.5, 0.5, 0.15, 0.15]
    assert figures(found, "p50 mean p95 p99 max") == [3, 4, 7.5, 7.9, 8]


def test_only_throughput_dates_work_by_its_end():
    first, second = measure(ALONE, periods=[(0, 10), (10, 20)]).rows
    assert figures(first, "count failed max finished throughput in_flight") == [4, 2, 3, 2, 0.1, 2]
    assert figures(second, "count failed max finished throughput") == [2, 1, 8, 3, 0.2]


def test_windows_add_up_and_count_nothing_beyond_the_run():
    windows = measure(ALONE, periods=windows_between(np.array([-10.0, 0, 1.5, 11, 20, 30])))
    assert windows["count"].tolist() == [0, 1, 4, 1, 0]
    assert windows["finished"].tolist() == [0, 1, 1, 3, 0]
    assert np.isnan(windows["throughput"]).tolist() == [True, False, False, False, True]


def test_a_selection_narrows_each_period():
    def selecting(start, end):
        return Study([replace(run, selected=(start, end)) for run in ALONE.runs])

    rows = measure(selecting(4, 12), periods=[(0, 10), (10, 20)]).rows
    assert [(row.count, row.throughput) for row in rows] == [(2, 0), (1, 0)]
    assert measure(selecting(11, 13)).rows[0].throughput == 0.5


def test_a_run_without_length_keeps_its_work():
    assert figures(measure_stream(work((0, 0, "ok")), (0, 0)), "count throughput") == [1, NAN]


def test_rounding_does_not_move_work_across_an_edge():
    assert measure_stream(work((0.3, 1, "ok")), RUN, 0.1 + 0.2, 1).count == 1


def test_work_that_ends_after_an_excerpt_is_not_its_throughput():
    assert figures(measure_stream(MIXED[:4], (0, 10)), "count throughput") == [4, 0.1]


def test_an_empty_period_has_no_error_rate_and_no_latency():
    found = measure_stream(MIXED, RUN, 5, 6)
    assert figures(found, "count throughput error_rate p50 mean") == [0, 0, NAN, NAN, NAN]


def test_a_study_without_work_has_no_rows():
    assert measure(Study.of({}, RUN), "stream").rows == []


def test_an_unknown_duration_is_not_a_latency_of_zero():
    untimed = work((0, NAN, "ok"), (1, 2, "ok"))
    assert figures(measure_stream(untimed, RUN), "count p50 throughput") == [2, 2, 0.1]
    found = measure(Study.of({"": untimed}, RUN), metrics=[success_within("quick", 5)])
    assert np.isnan(found["quick"]).all()


def test_a_log_knows_neither_missing_outcomes_nor_its_last_work_in_flight():
    log = replace(work((1, 5, "ok")), has_outcomes=False, shows_unfinished=False)
    assert figures(measure_stream(log, RUN), "count error_rate in_flight") == [1, NAN, NAN]
    assert measure_stream(log, RUN, 0, 3).in_flight == 1


def test_throughput_is_unknown_without_the_work_from_before_a_period():
    assert figures(measure_stream(replace(MIXED, lacks_earlier=True), RUN), "count throughput") == [
        6,
        NAN,
    ]


def test_a_row_has_only_metrics_as_attributes():
    assert not hasattr(measure_stream(MIXED, RUN), "p98")


def test_two_endless_figures_have_no_gap():
    assert gap_between(INF, INF) == 0


def test_a_late_outcome_is_final_but_is_no_throughput():
    late = work((0, 1, "ok"), (10, 30, "late_ok"), (11, 30, "late_failed"), (12, 8, "stuck"))
    found = measure_stream(late, RUN)
    assert figures(found, "count failed stuck max throughput") == [4, 2, 1, 30, 0.05]
    assert not found.ranges


@pytest.mark.parametrize("state", ["draining", "overdue"])
def test_unknown_outcomes_give_bounds(state):
    known = [(0, 1, "ok")] * 8 + [(1, 0, "failed")]
    found = measure_stream(work(*known, (2, 50, state)), RUN)
    assert figures(found, "count p50 error_rate max") == [10, 1, NAN, NAN]
    assert found.bounds("error_rate") == (0.1, 0.2)
    assert found.bounds("max") == (1, INF)
    assert found.bounds("p50") == (1, 1)


def test_work_that_may_all_succeed_later_takes_at_least_its_age():
    assert measure_stream(work((2, 50, "draining")), RUN).bounds("p50") == (50, INF)


def test_bounds_that_do_not_differ_visibly_give_a_figure():
    found = measure_stream(work(*[(0, 1, "failed")] * 5000, (2, 50, "draining")), RUN)
    assert found.bounds("failed") == (5000, 5001)
    assert found.failed == 5000


def test_cut_off_work_misses_a_deadline_only_once_it_is_too_old():
    items = work((0, 1, "ok"), (1, 3, "ok"), (2, 0, "failed"), (17, 3, "in_flight"))
    metrics = [success_within("soon", 2), success_within("later", 3)]
    assert figures(measure(Study.of({"": items}, RUN), metrics=metrics).rows[0], "soon later") == [
        1 / 4,
        2 / 3,
    ]


def random_study(random):
    def items(count):
        start, duration = random.uniform(0, 15, count), random.uniform(0, 5, count)
        return Items.finished(start, duration, random.random(count) < 0.2)

    runs = [
        Replicate({name: items(40) for name in "ab"[: 2 - seed]}, RUN, setting=setting, seed=seed)
        for setting in "xy"
        for seed in (0, 1)
    ]
    return Study(runs)


@pytest.mark.parametrize("by", [(), ("stream",), ("setting", "stream"), ("stream", "seed")])
def test_pooled_figures_are_those_of_all_items_together(by, monkeypatch):
    monkeypatch.setattr(module, "_LATENCIES_AT_ONCE", 50)
    study, periods = random_study(np.random.default_rng(1)), [(0, 12), (6, 20)]
    found = measure(study, *by, periods=periods, metrics=["failed", "throughput", percentile(0.9)])
    assert len(found.keys) == 2 * 2 ** len(by) - 2 * ("seed" in by)
    for number, (key, row) in enumerate(zip(found.keys, found.rows, strict=True)):
        (first, last), wanted = periods[number % 2], dict(zip(by, key, strict=True))
        runs = [
            run
            for run in study.runs
            if (wanted.get("setting", run.setting), wanted.get("seed", run.seed))
            == (run.setting, run.seed)
        ]
        start, end, is_ok = np.hstack(
            [
                [own.start, own.end, own.is_ok]
                for run in runs
                for name, own in run.streams.items()
                if wanted.get("stream", name) == name
            ]
        )
        began, ended = ((first <= times) & (times < last) for times in (start, end))
        assert figures(row, "failed throughput p90") == [
            np.sum(began & (is_ok == 0)),
            np.sum(ended * is_ok) / (last - first) / len(runs),
            np.quantile((end - start)[began & (is_ok == 1)], 0.9),
        ]


def test_totals_and_items_share_the_arithmetic():
    sketch = Batch(np.array([2.0, 4.0]), np.array([3, 1]), mean=2.6)
    counts = {"count": 5, "failed": 1, "stuck": 0, "finished": 5, "completed": 4, "in_flight": 0}
    totals = Replicate({"web": Tally.of_totals(latencies=[sketch], **counts)}, RUN, seed=2)
    (row,) = measure(Study([*ALONE.runs, totals]), "stream").rows
    assert figures(row, "error_rate throughput mean") == [4 / 11, 7 / 40, (12 + 10.4) / 7]
    assert row.p95 == pytest.approx(np.quantile([1, 3, 8, 2, 2, 2, 4], 0.95))
    for period in (5, 20), (0, 5):
        with pytest.raises(ValueError, match="totals"):
            measure(Study([totals]), periods=[period])


@pytest.mark.parametrize("count", [1, 2, 101])
def test_percentiles_equal_those_of_numpy(count):
    values, quantiles = np.random.default_rng(1).exponential(size=count), [0, 0.5, 0.999, 1]
    assert percentiles_of(values, quantiles) == pytest.approx(np.quantile(values, quantiles))
