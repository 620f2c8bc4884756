"""Rows of requests that are written by hand, read back from their HTML."""

import re

import pytest

from foundation_lab.charts.page.graphic import output_bytes
from foundation_lab.charts.svg.time_axis import Windows
from foundation_lab.reporting.views.examples import Example
from foundation_lab.reporting.views.listing import listing
from foundation_lab.units.clock import Clock
from tests.reporting.views.reading import labels, of_class, parsed, percents, text_of
from tests.reporting.views.recordings import call

ROOM = 300_000
WINDOWS = Windows((0, 100), Clock(), 10)


def example(*calls, path=(), causes=(), **more):
    """Return a request from 18 s to 28 s."""
    request = call(0, 18, 28, "web", depth=0, **more)
    return Example(request, [request, *calls], list(path), list(causes))


def drawn(*found):
    return parsed(listing(list(found), WINDOWS, ROOM).html)


def rows(details):
    """Return the name, the bars and the result of each call."""
    return [
        (name.text, [(bar.tag, *percents(bar).values()) for bar in bars], result.text)
        for name, bars, result in of_class(details, "call")
    ]


def styles(details, name):
    return [
        re.search(f"--{name}:([^;]+)", each.get("style"))[1] for each in of_class(details, "call")
    ]


def event(time, name="retry.backoff", service="db"):
    return {"time": time, "event": f"foundation.{name}", "service": service}


@pytest.mark.parametrize(
    ("more", "outcome", "style"),
    [
        ({}, "ok", None),
        ({"outcome": "timeout"}, "timeout", "failed"),
        ({"outcome": "error", "error": "<E>"}, "<E>", "failed"),
    ],
)
def test_summary_has_the_start_the_duration_and_the_outcome(more, outcome, style):
    (details,) = drawn(example(path=[call(0, 18, 28)], **more))
    summary = details.find("summary")
    assert [each.text for each in summary] == ["18 s", "10 s", outcome, "10 s in db"]
    assert (summary[2].get("class"), details.get("data-window")) == (style, "1")
    assert of_class(details, "call")[0].get("class") == f"call {style or ''}".strip()


def test_first_request_is_open_and_those_after_the_eighth_are_hidden():
    states = [sorted(each.attrib)[1:] for each in drawn(*[example()] * 10)]
    assert states == [["open"], *[[]] * 7, ["hidden"], ["hidden"]]


def test_bars_show_calls_and_their_critical_steps_within_the_request():
    calls = [
        call(1, 19, 23, operation="get"),
        call(2, 17, 20, depth=2, operation="db", outcome="timeout"),
        call(3, 26, 40, depth=3),
        call(4, 30, 31),
    ]
    path = [call(0, 18, 19), call(1, 20, 23), call(0, 23, 23.019), call(0, 24, 24.03)]
    page = drawn(example(*calls, path=path))
    assert styles(page, "depth") == list("01231")
    assert rows(page) == [
        ("web", [("i", 0, 100), ("b", 0, 10), ("b", 60, 0.3)], "10 s"),
        ("db: get", [("i", 10, 40), ("b", 20, 30)], "4 s"),
        ("db", [("i", 0, 20)], "3 s, timeout"),
        ("db", [("i", 80, 20)], "14 s"),
        ("db", [("i", 100, 0)], "1 s"),
    ]


def test_request_without_a_duration_is_drawn():
    assert rows(drawn(example(time=18, duration=0.0))) == [("web", [("i", 0, 0)], "0 s")]


@pytest.mark.parametrize(
    ("name", "shown"), [("a" * 44, "a" * 44), ("a" * 15 + "b" * 30, "a" * 14 + "…" + "b" * 29)]
)
def test_long_operation_loses_its_middle(name, shown):
    assert rows(drawn(example(call(1, 18, 19, operation=name))))[1][0] == f"db: {shown}"


def test_long_texts_are_cut_to_their_columns():
    long = "x" * 300
    failed = example(
        path=[call(0, 18, 28, long)],
        causes=[event(18, service=long)],
        outcome=long,
        correlation_id=long,
    )
    cut = [each.text.count("x") + 1 for each in drawn(failed).iter() if "x…" in (each.text or "")]
    assert cut == [40, 140 - len("10 s in "), 80, 80]
    assert rows(drawn(failed))[0][2] == "10 s, " + "x" * 12


def test_of_too_many_calls_those_on_the_critical_path_stay_in_their_order():
    calls = [call(n, 18, 18 + n / 10, f"s{n}") for n in range(1, 46)]
    path = [call(1, 18, 18.1), call(2, 18, 18.01), *(call(n, 18, 19) for n in range(10, 46))]
    (details,) = drawn(example(*calls, path=path))
    names = [name.strip() for name, _, _ in rows(details)]
    assert names == ["web", "s1", *(f"s{n}" for n in range(8, 46))]
    assert "and 6 other calls" in text_of(details)


def test_request_itself_is_kept_beside_calls_that_fill_it():
    calls = [call(n, 18, 28) for n in range(1, 46)]
    assert rows(drawn(example(*calls, path=calls)))[0][0] == "web"


def test_causes_have_their_time_since_the_start_and_faults_are_bold():
    causes = [event(18 - 1e-12, "request.started", None), event(20.5, "fault.injected")]
    (details,) = drawn(example(causes=causes, correlation_id="abc"))
    items = details.find("ol")
    assert [text_of(each) for each in items] == [
        "0 s:  request.started",
        "2.5 s: db fault.injected",
    ]
    assert [len(each) for each in items] == [0, 1]
    captions = [each.text for each in details.findall("small")]
    assert captions == ["Events that led to its end", "correlation_id: abc"]
    assert drawn(example())[0].findall("small") == []


@pytest.mark.parametrize(
    ("end", "expected"),
    [
        (28, {"0": 0, "2 s": 20, "4 s": 40, "6 s": 60, "8 s": 80, "10 s": 100}),
        (18.25, {"0": 0, "50 ms": 20, "100 ms": 40, "150 ms": 60, "200 ms": 80, "250 ms": 100}),
        (978, {"0": 0, "5 min": 31.2, "10 min": 62.5, "15 min": 93.8}),
        (18, {}),
    ],
)
def test_axis_has_round_times_since_the_start(end, expected):
    assert labels(of_class(drawn(example(time=end)), "axis")[0], "left") == expected


def test_each_service_has_its_own_colour_in_all_requests():
    many = example(*(call(n, 18, 19, f"s{n}") for n in range(1, 31)), call(31, 18, 19, "s1"))
    first, second = drawn(many, example(call(1, 18, 19, "s7")))
    colours = styles(first, "colour")
    assert (len(set(colours)), colours[1]) == (31, colours[31])
    assert styles(second, "colour") == [colours[0], colours[7]]


def test_short_failed_call_is_shown_with_its_callers():
    long = [call(n, 18, 28, "long") for n in range(1, 46)]
    short = [call(46, 18, 18, "outer"), call(47, 18, 18, "inner", depth=2, outcome="error")]
    names = [name for name, _, _ in rows(drawn(example(*long, *short, path=long)))]
    assert names == ["web", *["long"] * 37, "outer", "inner"]


@pytest.mark.parametrize(("room", "calls", "causes"), [(99_000, 50, 40), (30_000, 3, 3)])
def test_later_requests_lose_calls_and_early_causes_until_the_list_fits(room, calls, causes):
    large = example(
        *(call(n, 18, 19) for n in range(1, 50)), causes=[event(18 + n) for n in range(40)]
    )
    html, data, _ = listing([large] * 20, WINDOWS, room)
    assert output_bytes(html, data) <= room
    complete, later = data["falls"][2:4]
    assert [len(each[0].split()) for each in (complete, later)] == [50, calls]
    assert (complete[3], "47 shorter calls" in later[3]) == ("", calls < 50)
    page = parsed(html)
    assert (len(page[3].find("ol")), text_of(page[3].find("ol")[-1])[:4]) == (causes, "39 s")
    assert "The last events" in text_of(page[3])


def test_even_the_slowest_request_loses_calls_if_the_list_does_not_fit_otherwise():
    large = example(*(call(n, 18, 19, operation=f"query {n}") for n in range(1, 600)))
    html, data, _ = listing([large], WINDOWS, 30_000)
    assert output_bytes(html, data) <= 30_000
    assert "280 shorter calls not shown" in html


@pytest.mark.parametrize(
    ("requests", "calls", "causes", "height"),
    [(1, 0, 0, 27 + 18 + 125), (9, 50, 3, 8 * 27 + 42 * 18 + 125)],
)
def test_height_covers_the_shown_rows_and_the_open_request(requests, calls, causes, height):
    first = example(*(call(n, 18, 19) for n in range(calls)), causes=[event(18)] * causes)
    assert listing([first, *[example()] * (requests - 1)], WINDOWS, ROOM).height == height
