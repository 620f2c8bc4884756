"""The waterfall of a request."""

import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Retry,
    Simulation,
    Workload,
    analytics,
    constant_rate,
    fixed_backoff,
    formats,
    request,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.traces.waterfall import waterfall
from foundation_lab.charts.drawing.marks import Points
from foundation_lab.errors import BackendError
from foundation_lab.reporting import charts
from foundation_lab.telemetry.events.request import Finished
from tests.captions import caption_of
from tests.food_delivery import food_delivery
from tests.reporting.worlds import play


@pytest.fixture
def recording():
    """Return a recording of one request with two attempts of 1 s, 2 s apart."""
    sim = Simulation(seed=1)
    db = Backend(sim, "<db>", service_time=1)
    retry = Retry(sim, "again", max_attempts=2, backoff=fixed_backoff(2))
    errors = [BackendError("down")]

    def query():
        yield from db.request()
        if errors:
            raise errors.pop()

    sim.process(request(sim, "web", lambda: retry.call(query)))
    sim.run()
    return sim.recording


def test_each_call_is_a_row_below_its_caller(recording):
    figure = charts.waterfall(recording)
    names, durations = figure.layout.annotations[::2], figure.layout.annotations[1::2]
    assert [(name.y, name.text, name.xshift - names[0].xshift) for name in names] == [
        (0, "web", 0),
        (1, "again", pytest.approx(12)),
        (2, "&lt;db&gt;", pytest.approx(24)),
        (3, "again: backoff", pytest.approx(12)),
        (4, "again", pytest.approx(12)),
        (5, "&lt;db&gt;", pytest.approx(24)),
    ]
    assert [text.text for text in durations] == ["4 s", "1 s, error", "1 s", "2 s", "1 s", "1 s"]
    assert figure.layout.title.text == "The slowest request of web took 4 s"
    bars = {(bar.y[n], bar.base[n], bar.x[n]) for bar in figure.data for n in range(len(bar.y))}
    assert {(0, 0, 4), (1, 0, 1), (2, 0, 1), (3, 1, 2), (4, 3, 1), (5, 3, 1)} <= bars
    assert (0, 1, 2) not in bars  # the backoff is not the client's own time


@pytest.mark.parametrize("before", [0, 2])
def test_a_call_that_is_rejected_at_once_is_a_diamond(before):
    sim = Simulation(seed=1)
    breaker = CircuitBreaker(sim, "guard", failure_threshold=1)

    def fail():
        raise BackendError

    def page():
        yield before
        yield from breaker.call(fail)

    Workload(sim, "web", constant_rate(1), page)
    sim.run(until=6)
    figure = charts.waterfall(sim.recording, sim.recording.requests["correlation_id"][-1])
    (diamonds,) = figure.select_traces({"type": "scatter"})
    assert diamonds.name == "rejected"
    assert (diamonds.x[-1], diamonds.y[-1]) == (before, 1)
    assert "CircuitOpen" in figure.to_json()


def test_request_can_be_selected_and_must_exist(recording):
    (correlation_id,) = recording.calls["correlation_id"].unique()
    assert charts.waterfall(recording, correlation_id).data
    assert charts.waterfall(recording, request=correlation_id).data
    with pytest.raises(ValueError, match="No calls found"):
        charts.waterfall(recording, "unknown")


def test_the_axis_ends_with_the_request():
    run = food_delivery()
    request = run.requests.filter(client="orders", outcome="ok").head(1)
    chart = waterfall(run, request["correlation_id"].item())
    texts = [label.text for label in chart.guides]
    assert chart.panels[0].x.range == (0, pytest.approx(1000 * request["duration"].item()))
    went_on = chart.marks[-1]
    assert (went_on.marker.symbol, texts[2 * went_on.y[0]]) == ("triangle-right", "dispatcher")


def test_request_that_has_not_ended_shows_all_its_calls_so_far():
    sim = Simulation(seed=1)

    def page():
        for name in ("first", "second", "third"):
            yield from Backend(sim, name, service_time=1).request()

    sim.process(request(sim, "web", page))
    sim.run(until=2.5)
    chart = waterfall(sim.recording, sim.recording.calls["correlation_id"][0])
    assert [label.text for label in chart.guides] == ["first", "1 s", "second", "1 s"]
    assert (chart.panels[0].x.range, chart.title) == ((0, 2), "2 calls of a request")


def test_figure_without_calls_shows_a_message():
    figure = charts.waterfall(Simulation().recording)
    assert "No call ended in this recording" in figure.layout.annotations[0].text


def test_request_without_a_correlation_id_is_drawn(tmp_path):
    path = tmp_path / "access.csv"
    path.write_text("time,service,duration\n1,web,0.5\n2,web,0.75\n3,web,0.25\n")
    figure = charts.waterfall(formats.read_calls(path, unit="s"))
    assert [bar.x for bar in figure.data] == [(750,), (750,)]


def test_of_too_many_calls_the_longest_are_shown():
    sim = Simulation(seed=1)
    quick, slow = Backend(sim, "quick", service_time=0.01), Backend(sim, "slow", service_time=5)

    def job():
        for backend in [quick] * 300 + [slow]:
            yield from backend.request()

    sim.process(request(sim, "job", job))
    sim.run()
    layout = charts.waterfall(sim.recording).layout
    assert list(layout.yaxis.ticktext) == ["job", *["quick"] * 198, "slow"]
    assert "the main 200 of 302 calls" in layout.title.subtitle.text


@pytest.mark.parametrize(("seconds", "diamonds"), [(0.002, 1), (0.004, 0)])
def test_a_call_that_is_too_short_to_see_is_a_diamond_with_a_note(seconds, diamonds):
    sim = Simulation(seed=1)

    def page():
        yield 1
        yield from Backend(sim, "db", service_time=seconds).request()

    sim.run(sim.process(request(sim, "web", page)))
    chart = waterfall(sim.recording)
    points = [each for each in chart.marks if isinstance(each, Points)]
    assert [(each.marker.symbol, "db" in each.texts[0], each.shows_values) for each in points] == [
        ("diamond", True, False)
    ] * diamonds
    assert (chart.subtitle.count("diamond"), chart.subtitle.count("thick")) == (diamonds, 1)
    assert not chart.panels[0].x.ticks


def test_a_failure_that_took_no_time_has_one_tick():
    chart = waterfall(play([(1, Finished("web", "error", "Broken", 0))], until=2))
    assert chart.panels[0].x.ticks == [0]


def voting(*, waits):
    """Return a request that begins a vote of 0.4 s, and asks a database for 1 s."""
    sim = Simulation(seed=1)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.2))
    voters = [agents.register(name).name for name in "abc"]
    coordinator, db = Coordinator(sim, agents), Backend(sim, "db", service_time=1)
    vote = MajorityVote("Publish?", ["yes", "no"], ballot=lambda _: "yes")

    def publish():
        session = coordinator.coordinate(voters, vote, timeout=1)
        if waits:
            yield from session
        yield from db.request()

    sim.process(request(sim, "web", publish))
    sim.run(until=5)
    return sim.recording


@pytest.mark.parametrize(
    ("waits", "spent"), [(True, "1 s in db, 400 ms in majority_vote"), (False, "1 s in db")]
)
def test_session_of_agents_is_a_row_below_the_call_that_began_it(waits, spent):
    chart = waterfall(voting(waits=waits))
    assert {*chart.panels[0].y.tick_labels} == {"web", "majority_vote: session", "db"}
    assert chart.notes[0] == spent


@pytest.mark.parametrize("analysis", [analytics.critical_path, analytics.self_times])
def test_frames_of_calls_say_where_they_count_a_session(analysis, recording):
    with_vote = analysis(voting(waits=True))
    assert set(with_vote["service"]) == {"web", "db"}
    assert "agent session counts as the caller's own" in caption_of(with_vote)
    assert "session" not in caption_of(analysis(recording))
