"""The windows of a view, and the labels of their times."""

import numpy as np
import pytest

from foundation_lab.charts.drawing.chart import RunTime
from foundation_lab.charts.drawing.scales import round_step, tick_format
from foundation_lab.charts.page.rulers import time_ticks
from foundation_lab.charts.svg.elements import safe
from foundation_lab.reporting.views.windows import ViewWindows, settled
from foundation_lab.units.clock import WallClock

DAY = 86_400


def labels(horizon, clock):
    """Return the position of each label in percent."""
    return {text: round(100 * at, 1) for at, text in time_ticks(RunTime(clock, *horizon), 5)}


@pytest.mark.parametrize(
    ("horizon", "most", "edges"),
    [
        ((10, 16), 3, [10, 12, 14, 16]),
        ((0, 6.9), 4, [0, 2, 4, 6.9]),
        ((0, 7.1), 4, [0, 2, 4, 6, 7.1]),
        ((5, 5), 2, [5, 5.5, 6]),
        ((0, 0.3), 1, [0, 0.3]),
    ],
)
def test_windows_have_a_round_width_and_the_last_takes_a_short_remainder(horizon, most, edges):
    assert ViewWindows(horizon, WallClock(), most).edges == pytest.approx(edges)


def test_times_have_a_window_and_a_position():
    windows = ViewWindows((10, 18), WallClock(), 4)
    assert windows.of([0, 11.9, 12, 17, 18, 99]).tolist() == [0, 0, 1, 3, 3, 3]
    assert windows.scale.share(12) == 0.25
    assert ViewWindows((0, 120), WallClock()).count == 120


def test_round_steps_divide_minutes_hours_and_days():
    seconds = [1, 2, 3, 5, 10, 15, 20, 30]
    steps = [0.2, *seconds, *(60 * n for n in seconds), *(3600 * n for n in (1, 2, 3, 6, 12))]
    steps += [DAY, 2 * DAY, 5 * DAY]
    assert [round_step(10 * each, 10) for each in steps] == steps
    assert [round_step(10.1 * each, 10) for each in steps[1:-1]] == steps[2:]


@pytest.mark.parametrize(
    ("horizon", "start", "expected"),
    [
        ((3, 13), None, {"4 s": 10, "6 s": 30, "8 s": 50, "10 s": 70, "12 s": 90}),
        ((0, 0.6), None, {"0 s": 0, "0.2 s": 33.3, "0.4 s": 66.7, "0.6 s": 100}),
        ((0, 200), "09:00:40", {"09:01": 10, "09:02": 40, "09:03": 70, "09:04": 100}),
        ((0, 20), "09:00:03.5", {f"09:00:{n:02}": 5 * n - 17.5 for n in (5, 10, 15, 20)}),
        (
            (0, 2 * DAY),
            "06:00:00",
            {"Mon 12:00": 12.5, "Tue 00:00": 37.5, "Tue 12:00": 62.5, "Wed 00:00": 87.5},
        ),
    ],
)
def test_labels_stand_at_round_times(horizon, start, expected):
    clock = WallClock.of(start and f"2026-03-02T{start}Z", horizon[1])
    assert labels(horizon, clock) == expected


@pytest.mark.parametrize(("span", "second"), [(3599, 25), (3600, 27.8), (6000, 16.7)])
def test_long_axis_without_a_wall_clock_has_round_numbers_of_seconds(span, second):
    assert [*labels((0, span), WallClock()).values()][1] == second


def test_labels_of_the_wall_clock_keep_fractions_of_a_second():
    assert len(labels((0, 1), WallClock.of("2026-03-02T09:00:00Z", 1))) == 6


@pytest.mark.parametrize(
    ("step", "span", "form"),
    [
        (0.9, 5, "%M:%S.%f"),
        (1, 5, "%H:%M:%S"),
        (59, 99, "%H:%M:%S"),
        (60, DAY, "%H:%M"),
        (DAY - 1, DAY + 1, "%a %H:%M"),
        (DAY, 9 * DAY, "%b %d"),
    ],
)
def test_dates_show_what_differs_between_labels(step, span, form):
    assert tick_format(step, span) == form


def test_text_is_cut_before_it_is_escaped():
    assert [safe("a<c", 3), safe("a<cd", 3), safe("\x00\n")] == ["a&lt;c", "a&lt;…", "\ufffd" * 2]
    assert len(safe("x" * 999)) == 400


def test_only_float_errors_are_rounded_away():
    assert settled(np.array([1e-6, 1e-7])).tolist() == [1e-6, 0]


def test_axis_has_round_times_of_the_wall_clock():
    clock = WallClock.of("2026-03-02T09:00:40Z", 240)
    assert [*labels((0, 240), clock)] == ["09:01", "09:02", "09:03", "09:04"]
    assert [*labels((0, 3 * DAY), clock)] == ["Mar 03", "Mar 04", "Mar 05"]
