"""The waterfall of a request."""

import pytest

from foundation_lab import (
    Backend,
    Bulkhead,
    CircuitBreaker,
    CustomService,
    Outage,
    Retry,
    Simulation,
    Window,
    Workload,
    analytics,
    constant_rate,
    fixed_backoff,
    formats,
    inject,
    lab,
    request,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.run_names import names_in
from foundation_lab.analytics.waterfalls.waterfall import waterfall
from foundation_lab.charts.drawing.marks import Points
from foundation_lab.charts.shapes.waterfall import Phase
from foundation_lab.errors import BackendError
from foundation_lab.reporting import charts
from foundation_lab.telemetry.events.request import Finished
from tests.analytics.waterfalls.reading import drawn, rows, spent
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
    assert rows(recording) == [
        ("web", 0, 4, 0, 0),
        (" again | attempt 1 | BackendError", 0, 1, 0, 0),  # it failed, though its call did not
        ("  <db>", 0, 1, 0, 1),
        (" again | backoff", 1, 3, 2, 0),
        (" <db> | attempt 2", 3, 4, 0, 1),
    ]


def test_figure_has_the_bars_and_the_columns_of_the_rows(recording):
    figure = charts.waterfall(recording)
    bars = [bar for bar in figure.select_traces({"type": "bar"}) if bar.text]
    assert {
        (bar.name, bar.marker.pattern.shape, *each)
        for bar in bars
        for each in zip(bar.y, bar.base, bar.x, strict=True)
    } == {("working", None, 2, 0, 1), ("waiting", "/", 3, 1, 2), ("working", None, 4, 3, 1)}
    texts = [each.text for each in figure.layout.annotations if each.y == 3]
    assert texts == ["again: backoff", "2 s", "2 s"]
    assert figure.layout.title.text == "The slowest web request took 4 s, 2 s of it waiting"
    assert "mask:" in figure.svg()


def contended(*branches, requests=3):
    """Return a run whose last request calls services side by side. Each takes 2 s, in a queue."""
    sim = Simulation(seed=1)
    services = {name: Backend(sim, name, service_time=2, concurrency=1) for name in branches}
    gate = Bulkhead(sim, "gate", max_concurrent=9)
    inject(sim, Backend(sim, "idle", service_time=1), Outage(), when=Window(start=0, duration=1))

    def page():
        yield sim.all_of([sim.process(gate.call(services[name].request)) for name in branches])

    for _ in range(requests):
        sim.process(request(sim, "web", page))
    sim.run()
    return sim.recording


def test_wait_is_a_part_of_its_call_and_a_wrapper_is_only_named():
    run = contended("db")
    assert rows(run) == [("web", 0, 6, 0, 0), (" db | via gate", 0, 6, 4, 2)]
    found, slowest = drawn(run), run.requests["correlation_id"][-1]
    assert found.spans[1].figures == ["6 s", "4 s", "2 s"]
    assert [span.colour for span in found.spans] == [*map(names_in(run).colour, ["web", "db"])]
    for fact in ("seed 1", f"request {slowest[:8]}", "during idle outage"):
        assert fact in found.context


def test_parallel_waits_do_not_add_up():
    found = drawn(contended("a", "b", requests=2))
    assert "took 4 s, 2 s of it waiting." in found.verdict
    assert sorted(span.is_aside for span in found.spans) == [False, False, True]


def test_failure_names_its_root_cause():
    run = food_delivery()
    failed = run.requests.filter(root_error="CircuitOpen")["correlation_id"][0]
    for is_journey in (False, True):
        assert "`CircuitOpen` at `pay_breaker`" in drawn(run, failed, journey=is_journey).verdict


def test_waits_of_a_journey_are_those_of_the_breakdown():
    run = lab.run("slow_payments", until=35)
    stages = lab.breakdown(run, stream="buyers").frame
    found = drawn(run, journey=True)
    waiting = {span.name for span in found.spans if spent(span, Phase.WAITING)}
    assert {"orders", "payments"} <= waiting <= set(stages.filter(phase="waiting")["stage"])
    own = sum(spent(span, Phase.WAITING) + spent(span, Phase.WORKING) for span in found.spans)
    assert own == pytest.approx(found.length)


def test_imported_time_is_not_split(recording):
    found = drawn(formats.read_calls(recording.calls))
    assert Phase.WORKING not in {phase for span in found.spans for phase, *_ in span.parts}
    assert (found.columns, "waiting" in found.verdict) == (["Total", "Own time"], False)
    assert len(found.notes) == 1


def test_time_in_a_service_that_does_not_declare_its_jobs_is_not_split():
    class Oven(CustomService):
        def main(self):
            while True:
                job = (yield from self.wait_for_jobs())[0]
                yield from self.work(3)
                job.finish()

    sim = Simulation(seed=1)
    sim.process(request(sim, "web", Oven(sim, "oven").request))
    sim.run()
    found = drawn(sim.recording)
    assert [phase for phase, *_ in found.spans[1].parts] == [Phase.EITHER]
    assert "`oven`" in found.notes[0]


@pytest.mark.parametrize("before", [0, 2])
def test_a_call_that_is_rejected_at_once_is_a_cross(before):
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
    (crosses,) = figure.select_traces({"name": "failed"})
    assert (crosses.marker.symbol, crosses.x[-1], crosses.y[-1]) == ("x", before, 1)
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
    assert chart.panels[0].x.range == (0, pytest.approx(1000 * request["duration"].item()))
    went_on = chart.marks[-1]
    name = chart.waterfall.spans[went_on.y[0]].name
    assert (went_on.marker.symbol, name) == ("triangle-right", "dispatch_jobs")


def test_request_that_has_not_ended_shows_all_its_calls_so_far():
    sim = Simulation(seed=1)

    def page():
        for name in ("first", "second", "third"):
            yield from Backend(sim, name, service_time=1).request()

    sim.process(request(sim, "web", page))
    sim.run(until=2.5)
    request_id = sim.recording.calls["correlation_id"][0]
    assert rows(sim.recording, request_id) == [
        ("web | in flight", 0, 2.5, 0, 0),  # its last half second may have been either
        (" first", 0, 1, 0, 1),
        (" second", 1, 2, 0, 1),
    ]
    assert drawn(sim.recording, request_id).spans[0].figures[0] == "≥ 2.5 s"


def test_figure_without_calls_shows_a_message():
    figure = charts.waterfall(Simulation().recording)
    assert "No call ended in this recording" in figure.layout.annotations[0].text


def test_request_without_a_correlation_id_is_drawn(tmp_path):
    path = tmp_path / "access.csv"
    path.write_text("time,service,duration\n1,web,0.5\n2,web,0.75\n3,web,0.25\n")
    assert rows(formats.read_calls(path, unit="s")) == [("web", 0, 750, 0, 0)]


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
    assert "the main 200 of 302 rows" in layout.title.subtitle.text


@pytest.mark.parametrize(("seconds", "diamonds"), [(0, 1), (0.002, 0)])
def test_a_call_that_took_no_time_is_a_diamond(seconds, diamonds):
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


@pytest.mark.parametrize("waits", [True, False])
def test_session_of_agents_is_one_row_below_the_call_that_began_it(waits):
    spans = {span.name: span for span in drawn(voting(waits=waits)).spans}
    assert [*sorted(spans)] == ["db", "majority_vote", "web"]
    vote = spans["majority_vote"]
    assert (vote.depth, vote.detail, vote.is_aside) == (1, "6 messages", not waits)
    assert vote.end - vote.start == pytest.approx(0.4)


@pytest.mark.parametrize("analysis", [analytics.critical_path, analytics.self_times])
def test_frames_of_calls_say_where_they_count_a_session(analysis, recording):
    with_vote = analysis(voting(waits=True))
    assert set(with_vote["service"]) == {"web", "db"}
    assert "agent session counts as the caller's own" in caption_of(with_vote)
    assert "session" not in caption_of(analysis(recording))
