"""A waterfall describes the work that was asked for, and claims only what is known of it."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.charts.plotly.figure import chart_of
from foundation_lab.units.formatting import duration_text
from tests.analytics.waterfalls.reading import drawn
from tests.reporting.views.reading import pasted


def vote():
    return MajorityVote("Ship?", ["yes", "no"], ballot=lambda _: "yes", resend_interval=0.5)


def voters(sim, loss=0):
    registry = AgentRegistry(sim, network=Network(sim, latency=fl.exponential(0.05), loss=loss))
    return Coordinator(sim, registry), [registry.register(name).name for name in "abc"]


@pytest.fixture(scope="module")
def votes():
    sim = fl.Simulation(1, name="ballots")
    coordinator, names = voters(sim, loss=0.2)
    coordinator.repeat(names, vote(), interval=2, timeout=1.2)
    return lab.run(sim, until=20)


@pytest.fixture(scope="module")
def fan_out():
    sim = fl.Simulation(1)
    coordinator, names = voters(sim)
    fast, bulk = fl.Queue(sim, "fast"), fl.Queue(sim, "bulk")
    quick = fl.Backend(sim, "quick", service_time=0.7)
    slow = fl.Backend(sim, "slow", service_time=3)
    fl.Consumer(sim, "first", fast, lambda _: quick.request())
    fl.Consumer(sim, "second", bulk, lambda _: slow.request())

    def order():
        for queue in (fast, fast, bulk):
            yield from queue.publish(1)
        yield from coordinator.coordinate(names, vote(), timeout=1)

    fl.Workload(sim, "web", fl.timestamps([1]), order)
    return lab.run(sim, until=6)


@pytest.mark.parametrize(("target", "has_met"), [("db", True), ("cache", False), ("other", False)])
def test_work_runs_only_into_a_fault_of_a_service_that_it_is_in(target, has_met):
    sim = fl.Simulation(1)
    backends = {name: fl.Backend(sim, name, service_time=1) for name in ("cache", "db", "other")}

    def page():
        yield from backends["cache"].request()
        yield from backends["db"].request()

    fl.Workload(sim, "web", fl.timestamps([0]), page)
    fl.inject(sim, backends[target], fl.Pause(), when=fl.Window(start=1.5, duration=1))
    context = drawn(lab.run(sim, until=5)).context
    assert target in context
    assert ("ran into" in context) == has_met


@pytest.mark.parametrize("stream", ["fast", "bulk", "majority_vote"])
def test_point_of_a_message_or_session_opens_that_work(fan_out, stream):
    work = fan_out.work("messages").filter(service=stream)
    took = duration_text((work if len(work) else fan_out.sessions)["duration"].max())
    tracks = lab.overview(fan_out)._runs.every[0].tracks
    (track,) = (each for each in tracks if each.details and each.name == stream)
    (of_overview,) = track.details.slowest.values()
    marks = chart_of(fan_out.plot()).marks
    assert of_overview in [each for mark in marks for each in mark.requests or ()]
    verdict = chart_of(pasted(of_overview.code, {})).waterfall.verdict
    assert f"`{stream}`" in verdict
    assert f"took {took}" in verdict


def test_message_shows_its_own_wait_and_calls_only(fan_out):
    second = fan_out.work("messages").filter(service="fast")["message_id"][1]
    found = drawn(fan_out, second, journey=True)
    assert [span.name for span in found.spans] == ["fast", "fast", "quick"]
    assert found.length == pytest.approx(1.4)
    assert "700 ms of it waiting" in found.verdict


def test_slowest_journey_is_not_called_the_slowest_request(fan_out):
    assert "journey" in drawn(fan_out, journey=True).verdict
    assert "journey" not in drawn(fan_out).verdict


def test_session_has_no_critical_path_and_agrees_with_its_row(votes):
    assert votes.sessions["late"].sum()
    for name in votes.sessions.filter(outcome="ok")["session_id"]:
        found = drawn(votes, name, journey=True)
        assert not any(span.is_aside for span in found.spans)
        waited = found.spans[0].figures[found.columns.index("Waiting")]
        assert (f" {waited} of it waiting" in found.verdict) == bool(waited)
        assert not found.notes
        assert "session_over" not in str(found)


def test_diagram_of_a_session_names_its_run(votes):
    figure = votes.plot(request=votes.sessions["session_id"][0])
    assert "ballots · seed 1" in str(chart_of(figure).notes)
