"""The playback of services whose activity is written by hand, read back from its HTML and SVG."""

from itertools import pairwise

import numpy as np
import polars as pl
import pytest

from foundation_lab.charts.drawing.chart import Caption
from foundation_lab.charts.palette import BLUE
from foundation_lab.reporting import views
from foundation_lab.reporting.views import services as playback
from foundation_lab.reporting.views.activity import Activity, ServiceActivity, WindowCalls
from foundation_lab.reporting.views.windows import ViewWindows
from foundation_lab.units.clock import WallClock
from tests.reporting.views.reading import of_class, parsed, text_of
from tests.reporting.views.recordings import burst, with_faults


def levels(values):
    """Return a value for each of 20 windows; the last given one continues."""
    given = np.atleast_1d(values).astype(float)
    return np.pad(given, (0, 20 - len(given)), mode="edge")


def traffic(rate=10, errors=0, held=0):
    return WindowCalls(levels(rate), levels(rate), levels(rate) * levels(errors), levels(held))


def service(name="db", busy=0, waiting=0, capacity=0, *, kind="server", states=(), **calls):
    amounts = map(levels, (busy, waiting, capacity))
    return ServiceActivity(name, kind, traffic(**calls), *amounts, list(states))


@pytest.fixture
def play(monkeypatch):
    """Return a function that draws services in 20 windows of 1 s."""

    def view(*services, arrows=(), at=0, recording=None, **options):
        found = Activity(list(services), dict(arrows), len(services))
        monkeypatch.setattr(playback, "activity", lambda *_: found)
        monkeypatch.setattr(
            playback, "work_of_agents", lambda *_: (pl.DataFrame(schema=["parent"]), [])
        )
        monkeypatch.setattr(playback, "with_groups", lambda *_: found)
        monkeypatch.setattr(playback, "add_states", lambda *_: None)
        options.setdefault("period", (at, at))
        calls = pl.DataFrame({"service": ["db"], "duration": [1.0]})
        return playback.playback_of(recording or with_faults(until=20), calls, **options)

    return view


def parts(view, name):
    return of_class(parsed(view.body), name)


def texts(view):
    return [[each.text for each in box.findall("text")] for box in parts(view, "box")]


def lane_names(view):
    return [strip.find(".//*[@class='captions']//b").text for strip in parts(view, "strip")]


@pytest.mark.parametrize(
    ("amounts", "load", "used", "queue"),
    [
        ((1, 0, 4), "1/4 busy", 36, 0),
        ((4, 8, 4), "4/4 busy, 8 wait", 144, 72),
        ((5, 0, 4), "5/4 busy", 144, 0),
        (([2, 8], 0, 0), "2 in progress", 36, 0),
        ((0.5, 1, 0), "0.5 in progress, 1 wait", 72, 48),
    ],
)
def test_box_shows_busy_workers_and_the_queue_as_text_and_bars(play, amounts, load, used, queue):
    view = play(service("db", *amounts))
    assert texts(view)[0][1] == text_of(parts(view, "captions")[0]).removeprefix("db ") == load
    bars = [parts(view, name)[0].get("d") for name in ("track", "used", "queue")]
    assert bars == ["M8 26h144", f"M8 26h{used}", f"M8 31h{queue}"]
    assert view.data["bar"] == 144


@pytest.mark.parametrize(
    ("rates", "errors", "text"),
    [
        (5, 0, "5/s"),
        ([1, 5], 0.125, "1/s, 12 % fail"),
        (4.9, 0, "294/min"),
        (0.1, 0.004, "6/min, 0.4 % fail"),
        (0.09, 0, "324/h"),
    ],
)
def test_rates_have_the_unit_of_the_busiest_service(play, rates, errors, text):
    view = play(service(rate=rates, errors=errors), service("idle", rate=0))
    assert texts(view)[0][2] == text
    assert texts(view)[1][2] == "0/" + view.data["services"][0]["unit"]


def test_script_gets_short_numbers_and_constants_once(play):
    numbers = play(service(busy=[0.094, 0.14, 9.94, 10.4, 3], capacity=12)).data["services"][0]
    assert numbers["busy"][:5] == [0.09, 0.1, 9.9, 10, 3]
    assert (numbers["capacity"], numbers["waiting"]) == ([12], [0])


@pytest.mark.parametrize(
    ("busy", "held", "text"),
    [
        (4, (2.1, 1), "waits for db"),
        (4, (2.1, 2.2), "waits for mail"),
        (4, (2, 2), None),
        (0.06, (0.05, 0), None),
        (0.06, (0.06, 0), "waits for db"),
    ],
)
def test_service_waits_for_the_callee_that_holds_most_of_its_calls(play, busy, held, text):
    arrows = {(0, n): traffic(held=[0, each]) for n, each in enumerate(held, 1)}
    view = play(service("api", busy), service("db"), service("mail"), arrows=arrows, at=1)
    assert [each[3] for each in texts(view)] == [text, None, None]


@pytest.mark.parametrize(
    ("at", "style", "text"),
    [
        (1, "box", None),
        (2, "box fault", "outage"),
        (4, "box fault open", "outage, open"),
        (5, "box open", "open"),
    ],
)
def test_states_show_from_their_first_window_to_their_last(play, at, style, text):
    view = play(service(states=[(2, 4, "outage", "fault"), (4, 6, "open", "open")]), at=at)
    assert (parts(view, "box")[0].get("class"), texts(view)[0][3]) == (style, text)


@pytest.mark.parametrize(("length", "font"), [(0, 14), (16, 14), (17, 13), (23, 10), (99, 9)])
def test_long_names_get_a_smaller_font(play, length, font):
    (box,) = parts(play(service("x" * length)), "box")
    assert box.find("text").get("style") == f"font-size:{font}px"


def test_long_names_are_cut(play):
    view = play(
        service("a" * 99, kind="load_shed"), service("b" * 99), arrows={(0, 1): traffic(held=1)}
    )
    tooltips = [each.text for each in parsed(view.body).iter("title")]
    assert tooltips[:2] == [f"{'a' * 79}… calls {'b' * 79}…", f"{'a' * 79}… load shed"]
    assert [len(each) for each in texts(view)[0][::3]] == [24, 23]
    assert view.data["services"][0]["callees"] == [f"waits for {'b' * 12}…"]


def test_arrows_are_wider_with_more_calls_and_dashed_if_over_5_percent_fail(play):
    arrows = {(0, 1): traffic([0, 9], [0, 0.051]), (0, 2): traffic([36, 0], 0.05)}
    view = play(*map(service, "abc"), arrows=arrows, at=1)
    drawn = [(text_of(a), a.get("stroke-width"), a.get("class")) for a in parts(view, "arrow")]
    assert drawn == [("a calls b", "4", "arrow failing"), ("a calls c", "1", "arrow")]
    assert [each["width"][:2] for each in view.data["arrows"]] == [[1, 4], [7, 1]]
    assert "dashed if over 5 % of them fail" in view.body
    assert "dashed" not in play(service()).body


def test_map_places_callers_first_and_fits_the_picture(play):
    view = play(service("db"), service("api"), arrows={(1, 0): traffic()})
    corners = [(each.get("data-box"), each.get("transform")) for each in parts(view, "box")]
    assert corners == [("1", "translate(0, 5)"), ("0", "translate(196, 5)")]
    assert (parts(view, "map")[0].get("viewBox"), lane_names(view)) == (
        "-2 0 360 92",
        ["api", "db"],
    )
    assert view.height > play(service("db")).height


def strips(of):
    windows = ViewWindows((0, 20), WallClock(), 20)
    return [strip.panel for strip in playback._strips(of, Caption("db", colour=BLUE), windows)]


def test_lane_stacks_the_queue_on_the_busy_calls():
    (lane,) = strips(service(busy=[1, 4, 4, 0], waiting=[0.04, 0.05, 6, 0], capacity=4))
    behind, in_front = lane.curves
    assert (behind.is_hatched, behind.y[:4].tolist()) == (True, [0, 4.5, 10, 0])
    assert (in_front.is_hatched, in_front.y[:4].tolist()) == (False, [1, 4, 4, 0])


@pytest.mark.parametrize(("busy", "capacity", "full"), [(1, 4, 4), (3, 0, 3), (0.01, 0, 0.05)])
def test_lane_is_full_at_the_capacity_or_the_peak(busy, capacity, full):
    (lane,) = strips(service(busy=busy, capacity=capacity))
    assert (lane.floor, lane.curves[0].y[0]) == pytest.approx((full, busy))


def test_strip_below_a_lane_shows_even_rare_failures():
    _, failed = strips(service(errors=[0, 0.001, 0.5, 1, 0]))
    assert failed.curves[0].y[:5].tolist() == [0, 0.05, 0.5, 1, 0]


def test_fault_is_one_band_through_all_lanes(play):
    view = play(service("api"), service("db"), recording=with_faults(("db", 5, 7), until=20))
    assert [band.get("style") for band in parts(view, "band")] == ["left:25%;width:10%"]


@pytest.mark.parametrize(("period", "now"), [(None, 3), ((0, 2), 1), ((4, 5), 5), ((4, 4), 4)])
def test_playback_opens_at_the_worst_window_of_its_period(play, period, now):
    one, other = service(errors=[0, 0.4, 0, 0.7, 0, 0.1, 0]), service(errors=[0, 0.4, 0])
    view = play(one, other, period=period)
    slider = parsed(view.body).find(".//input")
    assert (slider.get("value"), slider.get("max")) == (str(now), "19")
    assert parts(view, "clock")[0].text == view.data["clock"][now] == f"{now} s"
    assert len(view.data["clock"]) == 20


@pytest.mark.parametrize(
    ("count", "note"),
    [
        (12, ""),
        (13, " The map has the 12 most affected of 13 services."),
        (32, " The map has the 12 most affected of 32 services."),
        (33, " The map has the 12 most affected of 33 services, and the list has 32."),
    ],
)
def test_map_and_list_have_the_most_affected_services(play, count, note):
    view = play(*(service(str(n), errors=n / 100) for n in range(count)))
    assert [int(each[0]) for each in texts(view)] == list(range(count))[-12:]
    assert list(map(int, lane_names(view))) == list(range(count))[-32:]
    assert parts(view, "soft")[0].text == f"Values are means over 1 s.{note}"
    assert sum("rate" in each for each in view.data["services"].values()) == 12


def test_suspect_and_faulty_services_come_first_with_their_main_callers(play):
    calm = [service(name) for name in ("rare", "main", "suspect", "other")]
    faulty = service("faulty", states=[(0, 0, "outage", "fault")])
    troubled = [service(str(n), errors=0.5) for n in range(12)]
    arrows = {(1, 2): traffic(9), (0, 2): traffic(1)}
    view = play(*calm, faulty, *troubled, arrows=arrows, suspect="suspect")
    assert [each[0] for each in texts(view) if each[0].isalpha()] == ["main", "faulty", "suspect"]
    assert [text_of(each) for each in parts(view, "arrow")] == ["main calls suspect"]


def test_long_chain_keeps_its_end_only_for_the_first_service(play):
    chain = [service(str(n), errors=0.5 * (n == 14)) for n in range(15)]
    arrows = dict.fromkeys(pairwise(range(15)), traffic())
    alone = play(*chain, arrows=arrows)
    second = play(*chain, service("15", errors=1), arrows=arrows)
    assert sorted(int(each[0]) for each in texts(alone)) == list(range(3, 15))
    assert sorted(int(each[0]) for each in texts(second)) == [*range(11), 15]


def test_only_the_30_busiest_arrows_are_drawn(play):
    arrows = {(a, b): traffic(6 * a + b) for a in range(6) for b in range(6, 12)}
    view = play(*(service(str(n)) for n in range(12)), arrows=arrows)
    assert [text_of(each)[0] for each in parts(view, "arrow")] == sorted("12345" * 6, reverse=True)


@pytest.mark.parametrize(
    ("services", "calls", "most"),
    [(6, 9999, 180), (7, 9999, 90), (16, 9999, 90), (17, 9999, 50), (2, 300, 30), (2, 2, 20)],
)
def test_windows_are_fewer_with_many_services_or_few_calls(services, calls, most):
    frame = pl.DataFrame({"service": np.arange(calls) % services})
    widths = [playback._windows(with_faults(until=most + more), frame).width for more in (0, 0.5)]
    assert widths == [1, 2]


def test_each_call_stands_for_its_weight():
    recording = burst()
    rates = [
        max(
            playback.playback_of(recording, recording.calls, weight=each).data["services"][0][
                "rate"
            ]
        )
        for each in (10, 30)
    ]
    assert rates == [10, 30]


@pytest.mark.parametrize(("at", "clock"), [(0, "0 s"), (20, "19 s")])
def test_both_ends_of_the_recording_can_be_shown(at, clock):
    assert parts(views.playback(burst(), at=at), "clock")[0].text == clock
