"""Whether a run differs from its twin by more than drift, and until when."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.recording.work.kinds import main_work
from foundation_lab.reporting.impact.excess import are_equal, excess_of, rows_of
from foundation_lab.telemetry import events as e
from tests.reporting.impact.by_hand import fault, rows
from tests.reporting.worlds import play

END = 210
USUAL = [0.1] * END


def excess(run, twin=None, of=None):
    return excess_of(run, rows(USUAL) if twin is None else twin, of or fault(), END)


def waits(wait, places, usual=USUAL):
    return [each + wait * (place in places) for place, each in enumerate(usual)]


def test_work_that_ends_later_than_a_time_is_unfinished_then():
    ends = [(2, "ok", 1.5), (3, "timeout", 2), (9, "ok", 5), (9, "ok", 1)]
    script = [(time, e.request.Finished("web", how, None, took)) for time, how, took in ends]
    assert rows_of(main_work(play(script, until=10)), 6).rows() == [
        (0.5, 2, "ok", 0, 1.5, 1),
        (1, 3, "timeout", 1, 2, 1),
        (4, None, None, 0, 2, 1),
    ]


def test_rows_are_equal_but_for_rounding():
    assert [are_equal(rows([1]), rows([1 + gap])) for gap in (0.9e-9, 1.5e-9)] == [True, False]
    assert not are_equal(rows([1]), rows([1], failed=[0]))


def test_work_that_ended_before_the_fault_does_not_count():
    assert excess(rows(USUAL, failed=[3])) == (False, False, False, 20)
    assert excess(rows(USUAL), of=fault((2, 4), (10, END), is_open=True)).recovered == 10


@pytest.mark.parametrize(("last", "recovered"), [(20, 20), (30, 29.5), (199, 198.5), (202, None)])
def test_effect_lasts_while_the_excess_grows(last, recovered):
    found = excess(rows(USUAL, failed=range(10, last)))
    assert found == (True, True, True, pytest.approx(recovered))


def test_longer_waits_and_less_work_are_harm_and_shorter_waits_are_not():
    usual, longer = rows(USUAL), range(10, 30)
    fewer = usual.filter(~usual["start"].is_between(10, 30))
    found = [excess(each) for each in (rows(waits(0.2, longer)), fewer, rows(waits(-0.05, longer)))]
    assert found == [(True, True, each, pytest.approx(29.5)) for each in (True, True, False)]


def test_effect_that_ends_with_a_late_fault_has_recovered():
    assert excess(rows(USUAL, failed=range(10, 205)), of=fault((10, 205))).recovered == 205
    assert excess(rows(USUAL, failed=range(10, END)), of=fault((10, END))).recovered is None


def test_effect_goes_on_over_a_short_pause():
    def recovered(*stragglers):
        return excess(rows(USUAL, failed=[*range(10, 20), *stragglers])).recovered

    assert (recovered(28), recovered(32)) == pytest.approx((28.5, 20), rel=1e-3)


def test_effect_of_a_moment_must_outlast_the_first_work():
    def recovered(last):
        return excess(rows(waits(0.2, range(10, last))), of=fault((10, 10))).recovered

    assert (recovered(19), recovered(22)) == (10, pytest.approx(21.5))


def noisy(seed):
    return list(0.1 + 0.1 * np.random.default_rng(seed).random(END))


def least_clear(twin, usual, places):
    """Return the least extra wait, in ms, that is told from drift."""
    low, high = 0, 1000
    while high - low > 1:
        middle = (low + high) // 2
        found = excess(rows(waits(middle / 1000, places, usual)), rows(twin))
        low, high = (low, middle) if found.is_harm else (middle, high)
    return high


def test_effect_must_exceed_the_drift_of_runs_that_have_parted():
    assert excess(rows(noisy(1)), rows(noisy(2))) == (True, False, False, 20)
    # The difference of two waits deviates by 41 ms, so five standard errors are 65 and 17 ms.
    # The drift is estimated from few batches, and comes out a little lower here.
    assert least_clear(noisy(2), noisy(1), range(10, 20)) == 51
    assert least_clear(noisy(2), noisy(1), range(10, 160)) == 14


def test_runs_that_end_alike_have_no_drift():
    assert excess(rows(waits(0.001, [12], noisy(1))), rows(noisy(1))).is_harm


def test_work_without_a_duration_begins_at_its_end():
    work = main_work(play([(2, e.request.Finished("web", "ok", None, 1.0))], until=3))
    untimed = work.ended.with_columns(duration=pl.lit(None, pl.Float64))
    assert rows_of(work, 3, untimed).select("start", "wait").rows() == [(2, 0)]


def test_work_that_begins_or_ends_at_the_last_instant_counts():
    script = [(end, e.request.Finished("web", "ok", None, 1.0)) for end in (6, 7)]
    found = rows_of(main_work(play(script, until=10)), 6)
    assert found.select("start", "end").rows() == [(5, 6), (6, None)]


def test_work_that_ends_when_the_fault_begins_counts():
    assert excess(rows(waits(0.4, [9]), failed=[9])).differs
    assert not excess(rows(waits(0.3, [9]), failed=[9])).differs
