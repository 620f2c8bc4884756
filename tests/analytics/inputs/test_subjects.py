"""Which rows an analysis takes of a recording, what it chooses itself, and what it warns of."""

import inspect

import polars as pl
import pytest

from foundation_lab import Backend, Simulation, Workload, analytics, lab, poisson
from foundation_lab.analytics.inputs import rows as subjects
from foundation_lab.analytics.results.captions import about_of
from tests.analytics import kinds
from tests.captions import caption_of


def test_requests_are_the_calls_of_clients_the_root_spans_and_the_lines_of_a_log():
    simulated = kinds.nested()
    assert simulated.requests.equals(simulated.calls.filter(kind="client"))
    assert kinds.traces().requests["service"].to_list() == ["cart"] * kinds.REQUESTS
    assert kinds.traces().requests["duration"].min() == pytest.approx(0.1)
    assert len(kinds.access_log().requests) == kinds.REQUESTS


def test_requests_of_a_simulation_without_clients_are_its_outermost_calls():
    sim = Simulation(seed=1)
    sim.run(sim.process(Backend(sim, "db", service_time=2).request()))
    assert sim.recording.requests.select("service", "duration").rows() == [("db", 2.0)]


def test_part_of_a_request_that_has_not_ended_is_no_request():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.1)

    def endless():
        yield from db.request()
        yield 100

    Workload(sim, "web", poisson(rate=2), endless)
    sim.run(until=5)
    assert len(sim.recording.calls) > 0
    assert sim.recording.requests.is_empty()


def test_latency_is_that_of_the_requests():
    assert analytics.heat_map(kinds.nested())["count"].sum() == len(kinds.nested().requests)


def test_another_column_is_that_of_all_calls_as_the_caption_says():
    recording = kinds.nested()
    found = analytics.heat_map(recording, "start")
    assert found["count"].sum() == len(recording.calls)
    assert f"{len(recording.calls):,} nested calls" in about_of(found).rows


def test_frame_of_calls_gets_no_warning_but_a_caption_that_says_what_it_is():
    calls = kinds.nested().calls
    assert "nested calls" in analytics.heat_map(calls)._repr_html_()
    assert "nested" not in analytics.heat_map(calls.filter(service="db"))._repr_html_()
    spans = analytics.heat_map(kinds.traces().calls, by="service")
    assert "720 calls" in spans._repr_html_()


def test_latency_by_service_is_the_time_of_the_server():
    found = analytics.heat_map(kinds.traces(), by="service")
    assert found.filter(pl.col("count") > 0, service="cart")["high"].min() >= 0.1
    assert len(analytics.steady_state(kinds.traces(), by=["service", "kind"])) == 3


def test_remedies_for_recordings_without_calls_give_figures():
    with pytest.warns(UserWarning, match=r"no calls.* analytics.resource_usage\(recording\)"):
        analytics.heat_map(kinds.simpy_model().requests)
    waits = analytics.heat_map(kinds.simpy_model().work(), "wait")
    assert waits["count"].sum() == len(kinds.simpy_model().work())
    assert "own unit" in waits._repr_html_()

    with pytest.raises(ValueError, match=r"time_series\(recording\).*'metric.sample'"):
        analytics.time_series(kinds.metrics(), by="metric")
    samples = kinds.metrics().frame("metric.sample")
    found = analytics.steady_state(samples, "value", by=["metric", "labels"])
    assert found["metric"].to_list() == ["cpu", "queue"]
    with pytest.raises(ValueError, match="samples of 2 metrics"):
        analytics.heat_map(samples)


def test_requests_of_a_recording_without_calls_lead_to_its_data():
    assert kinds.agents().requests.equals(kinds.agents().sessions)
    with pytest.warns(UserWarning, match="resource_usage"):
        analytics.heat_map(kinds.simpy_model().requests)
    with pytest.raises(ValueError, match="resource_usage"):
        analytics.time_series(kinds.simpy_model().requests)


def test_analyses_of_values_take_the_durations_of_the_requests():
    durations = kinds.nested().requests.sort("start")["duration"]
    assert analytics.batch_means(kinds.nested()) == analytics.batch_means(durations)


def test_groups_by_service_count_the_spans_that_each_one_received():
    found = lab.percentiles(kinds.traces(), by="service").frame
    assert dict(found["service", "count"].rows()) == {"stock": 480, "cart": 240}


def test_journey_of_a_trace_lasts_as_long_as_its_request():
    spans = analytics.journeys(kinds.traces())["span"]
    assert spans.to_list() == pytest.approx(kinds.traces().requests["duration"].to_list())


def test_every_analysis_refuses_an_unknown_keyword_with_those_that_it_takes():
    for name in analytics.__all__:
        if inspect.isfunction(function := getattr(analytics, name)):
            with pytest.raises(TypeError) as refused:
                function(qqq=1)
            assert "'qqq'; valid arguments: " in str(refused.value), (
                f"give {name} @explains_keywords"
            )
    with pytest.raises(TypeError, match="'windows'; did you mean window"):
        analytics.heat_map(kinds.nested(), windows=5)


@pytest.mark.parametrize(
    ("kind", "hint"),
    [
        ("agents", "agent_activity"),
        ("language_model", "'agent_id' column"),
        ("traces", "model_usage"),
    ],
)
def test_groups_by_agent_are_refused_with_the_way_to_tell_agents_apart(kind, hint):
    with pytest.raises(ValueError, match=hint):
        analytics.heat_map(kinds.KINDS[kind](), by="agent")


def test_changes_of_a_broker_are_those_of_its_messages_also_by_service():
    recording = kinds.broker()
    found = lab.compare(recording, recording, by="service")
    assert "416 messages before" in found.sentences[-1]
    with pytest.raises(ValueError, match="messages with requests"):
        lab.compare(recording, kinds.nested())


def test_analysis_of_trees_names_what_shows_the_time_of_other_work():
    assert subjects.lack_of_trees(kinds.own_events()) == (
        "this recording has shop.order.packed events, but no service calls; see "
        "recording.work() and lab.percentiles(recording)"
    )
    assert subjects.lack_of_trees(kinds.agents()) == (
        "this recording has agent sessions, but no service calls; see "
        "recording.sessions, analytics.agent_activity(recording) and "
        "analytics.messages(recording)"
    )
    for source in (kinds.nested(), kinds.metrics(), kinds.agents().sessions):
        assert subjects.lack_of_trees(source) is None


def test_other_kinds_of_work_are_compared_too():
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(5), Backend(sim, "db", service_time=0.01).request)
    sim.run(until=2)
    for name in "abcd":
        sim.telemetry.emit(f"shop.{name}", {"duration": 1})
    compared = lab.compare(sim.recording, sim.recording).frame["stream"]
    assert {"shop.a", "shop.b"} < set(compared)


def test_broker_stands_for_its_messages_unless_they_lack_what_is_asked():
    broker = kinds.broker()
    assert subjects.note_on_timing(subjects.messages_instead(broker)) == [
        "messages are timed from publication to acknowledgement"
    ]
    assert (
        subjects.messages_instead(broker, "service")
        is subjects.messages_instead(broker, (), "attempt")
        is broker
    )
    for other in (kinds.own_events().work(), kinds.agents().sessions, kinds.nested().calls):
        assert subjects.note_on_timing(other) == []
    assert "start" not in subjects.measures_of(broker.work())


def test_column_that_messages_lack_is_taken_from_the_calls_of_a_broker():
    broker = kinds.broker()
    assert analytics.heat_map(broker, "parent").equals(analytics.heat_map(broker.calls, "parent"))


def test_empty_results_of_trees_say_why_in_their_captions():
    with pytest.warns(UserWarning, match="only publish"):
        path = analytics.critical_path(kinds.broker())
    assert "The requests only publish messages" in caption_of(path)
    assert list(about_of(path).seconds) == ["duration"]
    with pytest.warns(UserWarning, match="no service calls"):
        calls = analytics.self_times(kinds.agents())
    assert "This recording has agent sessions, but no service calls" in caption_of(calls)
    assert about_of(analytics.self_times(kinds.nested())).notes == ()


def test_groups_by_agent_of_messages_are_refused_with_sender_and_receiver():
    with pytest.raises(ValueError, match="'from' for the sender or 'to'"):
        analytics.heat_map(kinds.agents().frame("mabeam.coordination.message_handled"), by="agent")
    with pytest.raises(ValueError, match=r"not a column .* Did you mean 'parent'"):
        analytics.heat_map(pl.DataFrame({"time": [0], "duration": [1], "parent": 0}), by="agent")


def test_ids_of_sessions_are_no_labels_of_a_change():
    before = kinds.own_protocol().sessions.with_columns(session_id=pl.lit("a"))
    slow = before.with_columns(pl.col("duration") * 9, session_id=pl.lit("b"))
    after = pl.concat([before, slow])
    found = lab.compare(pl.concat([before, before.with_columns(session_id=pl.lit("b"))]), after)
    assert found.findings
    assert not any("session_id" in each.conditions for each in found.findings)


def test_identifiers_are_series_only_if_they_are_named():
    names = ["time", "user_id", "http.status_code", "pid", "paid", "grid"]
    numbers = pl.DataFrame(dict.fromkeys(names, range(40)))
    assert set(analytics.time_series(numbers)["series"]) == {"paid", "grid"}
    assert set(analytics.time_series(numbers, column=["pid", "paid"])["series"]) == {"pid", "paid"}
