"""Which rows an analysis takes of a recording, what it chooses itself, and what it warns of."""

import inspect
import re

import numpy as np
import polars as pl
import pytest
from scipy import stats

from foundation_lab import Backend, Simulation, Workload, analytics, lab, poisson
from foundation_lab.analytics import subjects
from foundation_lab.analytics.display import about_of
from tests.analytics import kinds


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


def test_nested_calls_keep_their_figures_and_warn_at_the_line_of_the_call():
    recording = kinds.nested()
    counts = f"{len(recording.calls):,} nested calls from {len(recording.requests)} requests"
    with pytest.warns(UserWarning, match=f"{counts}.*pass recording.requests") as caught:
        found = analytics.percentiles(recording)
    assert [each.filename for each in caught] == [__file__]
    assert found["p50"][0] == pytest.approx(np.median(recording.calls["duration"]))


@pytest.mark.parametrize("compare", [analytics.compare, analytics.effect_size])
def test_nested_calls_on_the_second_side_get_one_warning(compare):
    recording = kinds.nested()
    for first in (recording, recording.requests):
        with pytest.warns(UserWarning, match="nested calls") as caught:
            compare(first, recording)
        assert len(caught) == 1


def test_frame_of_calls_gets_no_warning_but_a_caption_that_says_what_it_is():
    calls = kinds.nested().calls
    assert "nested calls" in analytics.percentiles(calls)._repr_html_()
    assert "nested" not in analytics.percentiles(calls.filter(service="db"))._repr_html_()
    spans = analytics.percentiles(kinds.traces().calls, by="service")
    assert "1,200 calls, 480 inner or outgoing" in spans._repr_html_()


def test_remedy_for_outgoing_spans_gives_the_time_of_the_server():
    with pytest.warns(UserWarning, match=r"480 of these 1,200 .* analytics.incoming\(recording\)"):
        analytics.percentiles(kinds.traces(), by="service")
    found = analytics.percentiles(analytics.incoming(kinds.traces()), by="service")
    assert found.filter(service="cart")["min"][0] == pytest.approx(0.1)
    assert len(analytics.percentiles(kinds.traces(), by=["service", "kind"])) == 3


def test_remedies_for_recordings_without_calls_give_figures():
    with pytest.warns(UserWarning, match=r"no calls.* analytics.resource_usage\(recording\)"):
        analytics.percentiles(kinds.simpy_model().requests)
    waits = analytics.percentiles(kinds.simpy_model().work(), "wait")
    usage = analytics.resource_usage(kinds.simpy_model())
    assert waits["mean"][0] == pytest.approx(usage["mean_wait"][0])
    assert "own unit" in waits._repr_html_()

    with pytest.raises(ValueError, match=r"time_series\(recording\).*'metric.sample'"):
        analytics.trends(kinds.metrics(), by="metric")
    samples = kinds.metrics().frame("metric.sample")
    found = analytics.trends(samples, "value", by=["metric", "labels"])
    assert found.select("metric", "direction").rows() == [("cpu", "none"), ("queue", "increasing")]
    with pytest.warns(UserWarning, match="samples of 2 metrics"):
        analytics.trend(samples)


def test_requests_of_a_recording_without_calls_lead_to_its_data():
    assert kinds.agents().requests.equals(kinds.agents().sessions)
    with pytest.warns(UserWarning, match="resource_usage"):
        analytics.percentiles(kinds.simpy_model().requests)
    with pytest.raises(ValueError, match="resource_usage"):
        analytics.trend(kinds.simpy_model().requests)


def test_trend_of_a_recording_is_that_of_its_requests():
    requests = kinds.nested().requests
    slope = stats.theilslopes(requests["duration"], requests["time"]).slope
    for source in (kinds.nested(), requests, kinds.pandas()):
        assert analytics.trend(source).slope_per_second == pytest.approx(slope, rel=1e-4)


def test_analyses_of_values_take_the_durations_of_the_requests():
    durations = kinds.nested().requests["duration"]
    assert analytics.batch_means(kinds.nested()) == analytics.batch_means(durations)


def test_trends_by_service_count_the_spans_that_each_one_received():
    found = analytics.trends(kinds.traces(), by="service")
    assert found.select("service", "count").rows() == [("stock", 480), ("cart", 240)]


def test_column_value_stays_the_default_where_it_exists():
    rows = pl.DataFrame({"time": range(9), "value": range(9), "duration": range(9, 0, -1)})
    assert analytics.trend(rows).direction == "increasing"
    assert analytics.trend(rows.drop("value")).direction == "decreasing"


@pytest.mark.parametrize(
    ("span", "rows", "length"),
    [(1, 9000, 0.01), (300, 9000, 5), (300, 100, 15), (3600, 9000, 30), (4e7, 9000, 5 * 86_400)],
)
def test_default_window_is_round_and_has_several_rows(span, rows, length):
    windows = analytics.tumbling(pl.DataFrame({"time": np.linspace(0, span, rows)}))
    assert windows["end"][0] == length


def test_correlations_of_a_recording_begin_with_those_of_durations_between_services():
    recording = kinds.nested()
    windows = recording.calls.group_by("service", window=pl.col("time") // 2).agg(
        pl.mean("duration")
    )
    means = windows.pivot("service", index="window", values="duration").drop_nulls()
    for found in (analytics.correlations(recording), analytics.correlations(recording.calls)):
        together = found.head(3).filter(pl.col("p_value") < 0.05)
        assert {*together["first"], *together["second"]} == {"api", "db"}
        pair = together.filter(first="db", second="api")
        assert pair["correlation"][0] == pytest.approx(np.corrcoef(means["db"], means["api"])[0, 1])


def test_correlations_of_counts_say_so():
    with pytest.warns(UserWarning, match=r"call counts.*column='duration'"):
        found = analytics.correlations(kinds.nested(), by="service", window=2)
    assert found.filter(first="index", second="api")["correlation"][0] > 0.8
    assert "Correlations of counts by service" in found._repr_html_()


def test_single_service_has_its_load_correlated_with_its_duration():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=1, service_time=0.05)
    Workload(sim, "web", poisson(rate=12), db.request)
    sim.run(until=120)
    best = analytics.correlations(sim.recording.requests).row(0, named=True)
    assert (best["first"], best["second"], best["lag"]) == ("rate", "duration", 0)
    assert best["p_value"] < 0.05


def test_identifiers_are_correlated_only_if_they_are_named():
    numbers = dict.fromkeys(
        ["time", "user_id", "http.status_code", "pid", "paid", "grid"], range(40)
    )
    assert analytics.correlations(pl.DataFrame(numbers)).rows()[0][:2] == ("paid", "grid")
    assert len(analytics.correlations(pl.DataFrame(numbers))) == 1
    assert analytics.correlations(pl.DataFrame(numbers), ["pid", "paid"])["first"][0] == "pid"


def test_journey_of_a_trace_lasts_as_long_as_its_request():
    spans = analytics.journeys(kinds.traces())["span"]
    assert spans.to_list() == pytest.approx(kinds.traces().requests["duration"].to_list())


@pytest.mark.parametrize(
    ("name", "keywords", "remedy"),
    [
        ("percentiles", {"window": "30s"}, "lab.percentiles(run, window='30s')"),
        ("histogram", {"window": "30s"}, "analytics.heat_map(run.work(), window='30s')"),
        ("trend", {"by": "service"}, "lab.trends(run, by='service')"),
    ],
)
def test_keyword_of_another_analysis_is_refused_with_a_call_that_works(name, keywords, remedy):
    with pytest.raises(TypeError, match=re.escape(remedy)):
        getattr(analytics, name)(kinds.nested(), **keywords)
    assert (
        len(eval(remedy, {"analytics": analytics, "lab": lab, "run": kinds.nested()}).to_pandas())
        > 1
    )


def test_every_analysis_refuses_an_unknown_keyword_with_those_that_it_takes():
    for name in analytics.__all__:
        if inspect.isfunction(function := getattr(analytics, name)):
            with pytest.raises(TypeError) as refused:
                function(qqq=1)
            assert "'qqq'; valid arguments: " in str(refused.value), (
                f"give {name} @explains_keywords"
            )
    with pytest.raises(TypeError, match="'quantiles'; did you mean q"):
        analytics.percentiles(kinds.nested(), quantiles=[0.5])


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
        analytics.percentiles(kinds.KINDS[kind](), by="agent")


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


def test_first_other_kinds_of_work_are_named_also_for_rows_that_an_analysis_chose():
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(5), Backend(sim, "db", service_time=0.01).request)
    sim.run(until=2)
    for name in "abcd":
        sim.telemetry.emit(f"shop.{name}", {"duration": 1})
    notes = subjects.note_on_other_work(sim.recording)
    assert notes == [
        f"for the shop.{name} events, pass `recording.work('shop.{name}')`" for name in "abc"
    ]
    assert subjects.note_on_other_work(subjects.unmixed(sim.recording)) == notes
    assert subjects.warn_of_rows(sim.recording, ["service"]) == tuple(notes)
    assert (
        subjects.note_on_other_work(kinds.broker())
        == subjects.note_on_other_work(kinds.agents())
        == []
    )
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


def test_rates_of_other_work_say_what_counts_as_a_failure():
    assert (
        about_of(analytics.red_metrics(kinds.own_events(), window=1000)).notes[-1]
        == "a custom event counts as failed only if its `error` or `outcome` field "
        "indicates a failure"
    )
    assert about_of(analytics.red_metrics(kinds.language_model(), window=1000)).notes == (
        "model calls are timed from request to last token",
        "the rows end 3.32 min into the last window, so its rate is underestimated",
        "durations cover only successful model calls",
    )


@pytest.mark.filterwarnings("ignore:these are .* nested calls")
@pytest.mark.parametrize(
    "analyse",
    [
        analytics.trend,
        analytics.change_points,
        lambda run, column: analytics.effect_size(run, run, column),
        lambda run, column: analytics.quantile_difference(run, run, column, q=0.5),
    ],
    ids=["trend", "change_points", "effect_size", "quantile_difference"],
)
def test_column_that_messages_lack_is_taken_from_the_calls_of_a_broker(analyse):
    broker = kinds.broker()
    figures = [repr(analyse(rows, "parent")).splitlines() for rows in (broker, broker.calls)]
    # Only the notes differ, because a frame knows nothing of its run.
    notes = ("Caution", "Only the dataframe")
    assert len({tuple(line for line in own if not line.startswith(notes)) for own in figures}) == 1


def test_empty_results_of_trees_say_why_in_their_captions():
    with pytest.warns(UserWarning, match="only publish"):
        path = about_of(analytics.critical_path(kinds.broker()))
    assert "The requests only publish messages" in path.caption
    assert list(path.seconds) == ["duration"]
    with pytest.warns(UserWarning, match="no service calls"):
        calls = about_of(analytics.incoming(kinds.agents()))
    assert "This recording has agent sessions, but no service calls" in calls.caption
    assert about_of(analytics.incoming(kinds.nested())).notes == ()


def test_groups_by_agent_of_messages_are_refused_with_sender_and_receiver():
    with pytest.raises(ValueError, match="'from' for the sender or 'to'"):
        analytics.percentiles(
            kinds.agents().frame("mabeam.coordination.message_handled"), by="agent"
        )
    with pytest.raises(ValueError, match=r"not a column .* Did you mean 'parent'"):
        analytics.percentiles(pl.DataFrame({"duration": [1], "parent": 0}), by="agent")


def test_ids_of_sessions_are_no_labels_of_a_change():
    before = kinds.own_protocol().sessions.with_columns(session_id=pl.lit("a"))
    slow = before.with_columns(pl.col("duration") * 9, session_id=pl.lit("b"))
    after = pl.concat([before, slow])
    found = lab.compare(pl.concat([before, before.with_columns(session_id=pl.lit("b"))]), after)
    assert found.findings
    assert not any("session_id" in each.conditions for each in found.findings)


def test_trends_by_kind_count_all_spans():
    found = analytics.trends(kinds.traces(), by="kind").sort("kind")
    assert found.select("kind", "count").rows() == [("client", 480), ("server", 720)]
