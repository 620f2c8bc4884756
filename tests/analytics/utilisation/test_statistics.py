"""Utilisation, queues and waits of services: by hand, by theory, by salabim, and in all places."""

import msgspec
import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import about_of
from foundation_lab.analytics.utilisation import reading
from foundation_lab.analytics.utilisation.statistics import figures_of, in_windows
from foundation_lab.analytics.utilisation.totals import rows_of_totals
from foundation_lab.errors import BackendError
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import charts, summarise
from tests.analytics.utilisation.by_hand import history_of, refusal, visit
from tests.analytics.utilisation.stations import HOLDERS, KINDS, random_jobs, served, station
from tests.captions import caption_of
from tests.reporting.pages import read_table, render

MAIN = ("utilisation", "mean_queue", "max_queue", "still_waiting", "mean_wait")

SALABIM = {
    1.6: (0.712207624, 2.029855251, 13.0, 7.0, 1.271866502),
    3: (0.984002424, 54.912229412, 120.0, 120.0, 17.488346447),
}
"""What the monitors of salabim 26.0.9 give for two slots and 120 s of jobs, by their rate."""

THREE = [(0, 4), (1, 4), (6, 4)]
"""One slot serves these jobs from 0 to 4, 4 to 8 and 8 to 12."""


def run(sim, until):
    sim.run(until=until)
    return sim.recording


def figures(recording, *names, **options):
    return analytics.resource_usage(recording, **options).select(names or MAIN).row(-1)


@pytest.mark.parametrize("rate", SALABIM)
@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_resource_agrees_with_salabim(kind, rate):
    found = figures(run(served(kind, 2, random_jobs(rate, 400)), 120))
    assert found[:4] == pytest.approx(SALABIM[rate][:4])
    assert found[4] == pytest.approx(SALABIM[rate][4], rel=0.03 if kind == "prefetch" else 1e-6)


@pytest.mark.parametrize("kind", ["backend", "sharing", "cores"])
def test_long_run_agrees_with_queueing_theory(kind):
    recording = run(served(kind, 2, random_jobs(1, 13_000)), 12_000)
    utilisation, queue, wait = figures(recording, "utilisation", "mean_queue", "mean_wait")
    assert utilisation == pytest.approx(0.5, rel=0.03)
    assert (queue, wait) == pytest.approx((1 / 3, 1 / 3), rel=0.15)  # of M/M/2


@pytest.mark.parametrize("kind", [*HOLDERS, "backend", "asynchronous"])
def test_requests_that_give_up_count_while_they_wait_and_work(kind):
    sim = served(kind, 1, [(0, 2), (1, 9), (1.5, 9), (9, 9)], patience=3)
    assert figures(run(sim, 10)) == pytest.approx((0.55, 0.35, 2, 0, 3.5 / 4))


@pytest.mark.parametrize("kind", [*HOLDERS, "backend", "asynchronous", "event_loop"])
def test_request_that_leaves_the_queue_is_withdrawn(kind):
    sim = fl.Simulation()
    use = station(sim, kind, 1)
    sim.process(use(8))
    limit = fl.Timeout(sim, "patience", 3)
    fl.Workload(sim, "users", fl.timestamps([1]), lambda: limit.call(lambda: use(1)))
    assert figures(run(sim, 10), "mean_queue", "withdrawn", "mean_wait") == (0.3, 1, 0)


@pytest.mark.parametrize("kind", sorted({*KINDS, "sharing", "cores"} - {"tokens"}))
def test_aggregates_have_the_same_means_despite_overload_and_a_crash(kind):
    sims = [
        served(kind, 2, random_jobs(3, 200), patience=6, keep=keep)
        for keep in ("events", "aggregates")
    ]
    for sim in sims:
        victim = [each for each in sim.components.values() if each.name in {"it", "worker"}][-1]
        sim.call_in(20, victim.kill)
        sim.call_in(25, victim.restart)
        sim.run(until=50)
    names = ("capacity", "requests", "utilisation", "mean_queue", "mean_wait", "granted_share")
    totals = rows_of_totals(sims[1].aggregates)[-1]
    assert [totals[name] for name in names] == pytest.approx(figures(sims[0].recording, *names))
    assert not any(each.spans for each in sims[1].aggregates.facts.resources)


def test_utilisation_follows_a_change_of_capacity():
    sim = served("backend", 1, [(0, 10), (0, 5)])
    sim.call_in(5, lambda: sim.components["backend", "it"].resize(3))
    assert figures(run(sim, 10), "capacity", "utilisation") == (3, 15 / 20)


def test_service_that_never_returns_keeps_its_idle_slots():
    sim = served("backend", 1, [(0, 4)])
    sim.call_in(5, sim.components["backend", "it"].stop)
    assert figures(run(sim, 10), "capacity", "utilisation") == (1, 0.4)


def test_period_of_a_run_has_the_requests_that_came_before_it(tmp_path):
    recording = Recording.load(run(served("backend", 1, THREE), 7).save(tmp_path / "run"))
    expected = pytest.approx((1, 3 / 5, 1, 1))
    assert figures(recording, start="2s")[:4] == expected
    assert figures(recording.between(2, 7))[:4] == expected


def test_windows_are_drawn_as_they_are_computed():
    recording = run(served("pool", 1, THREE), 14)
    usage = analytics.resource_usage(recording, window="5s")
    columns = usage.select("time", "requests", "utilisation", "mean_queue", "mean_wait")
    assert columns.rows() == [(0, 2, 1, 0.6, 1.5), (5, 1, 1, 0.4, 2), (10, 0, 0.5, 0, None)]
    for figure in (
        lab.plot(usage),
        lab.plot(usage.head(9)),
        charts.utilisation(recording, window=5),
    ):
        assert [list(line.y)[:2] for line in figure.data] == [[100, 100], [0.6, 0.4], [1.5, 2]]
    assert max(charts.queue_depth(recording).data[1].y) == pytest.approx(1)


@pytest.mark.parametrize("most_events", [0, 1000])
@pytest.mark.parametrize("kind", ["backend", "server", "pool"])
def test_tables_of_the_summary_have_the_same_figures(kind, most_events, monkeypatch):
    monkeypatch.setattr(reading, "MOST_SORTED_EVENTS", most_events)
    summary = summarise(run(served(kind, 2, THREE), 8))
    (own,), (usage,) = getattr(summary, f"{kind}s"), summary.usage
    assert own.utilisation == usage.utilisation == 10 / 16


def test_several_runs_are_drawn_side_by_side():
    runs = {slots: run(served("backend", slots, THREE), 20) for slots in (1, 2)}
    usage = analytics.resource_usage(runs)
    assert usage["run", "utilisation"].rows() == [(1, 0.6), (2, 0.3)]
    bars = lab.plot(usage).data[0]
    assert (list(bars.x), len(set(bars.y))) == ([60, 30], 2)
    lines = lab.plot(analytics.resource_usage(runs, window=20)).data
    assert [list(line.y) for line in lines[:2]] == [[60], [30]]


def test_plot_names_the_resources_without_a_utilisation():
    usage = analytics.resource_usage(run(served("cores", 1, THREE), 20))
    assert "no utilisation is known for it" in lab.plot(usage).svg()


def test_report_has_the_table_and_the_bottleneck():
    page = render(run(served("backend", 1, THREE), 20))
    assert "Utilisation and queues" in page
    assert "Queueing caused by <code>it</code>" in page
    (row,) = read_table(page, "usage")
    assert row["resource"] == "it"


def test_older_recording_says_what_it_lacks():
    recording = run(served("backend", 1, THREE), 20)
    recording.facts = msgspec.structs.replace(recording.facts, resources=())
    assert figures(recording, "utilisation", "mean_level", "is_bottleneck") == (None, 0.6, None)
    assert "run the model again" in analytics.resource_usage(recording)._repr_html_()


def test_resource_in_a_function_of_a_workload_is_found_unless_its_queue_is_shared():
    sim = fl.Simulation()
    lock, door = fl.Resource(sim), fl.Resource(sim)
    inside = door.users

    def visit():
        with lock.request() as turn, door.request() as entry:
            yield turn & entry
            yield float(len(inside))

    fl.Workload(sim, "users", fl.timestamps([0]), visit)
    assert analytics.resource_usage(run(sim, 4))["resource", "utilisation"].rows() == [
        ("lock", 0.25)
    ]


def database(seed):
    sim = fl.Simulation(seed=seed)
    db = fl.Backend(sim, "db", service_time=0.5)
    fl.Workload(sim, "users", fl.poisson(1.5), db.request)
    return sim


def test_sweeps_of_a_scenario_and_of_a_function_have_the_same_metrics(tmp_path):
    path = tmp_path / "database.yaml"
    path.write_text(
        "name: database\ndescription: One queue.\nseed: 1\nhorizon: 100\n"
        "services: {db: {kind: backend, service_time: 0.5}}\n"
        "workloads: {users: {arrivals: {kind: poisson, rate: 1.5}, call: [db]}}\n",
        encoding="utf-8",
    )
    names = ("utilisation", "mean_queue", "mean_wait", "p95_wait")
    metrics, options = [f"db.{name}" for name in names], {"seeds": [1], "workers": 0, "until": 100}
    expected = figures(run(database(1), 100), *names)
    for model in (path, database):
        found = lab.sweep(model, metrics=metrics, **options).frame.select(metrics).row(0)
        assert found[:3] == pytest.approx(expected[:3])
        assert found[3] == pytest.approx(expected[3], rel=0.05)
    with pytest.raises(ValueError, match="keep='events'"):
        lab.sweep(path, metrics=["db.max_queue"], **options)
    with pytest.raises(ValueError, match=r"did you mean 'db\.utilisation'"):
        lab.sweep(path, metrics=["db.utilization"], **options)


def test_each_request_counts_by_how_its_wait_ended():
    history, _ = history_of(
        visit(0, "a", 0, 0, 0.5),
        visit(1, "a", 0, 0.5, 2),
        visit(2, "a", 1, 2, 3),
        refusal(3, "a", 1, 1),
        *[refusal(4, "a", 0, 0.5)] * 2,
        visit(5, "b", 0, 0.25, 1),
    )
    found = {name: values.tolist() for name, values in figures_of(history, 0, 4).items()}
    assert (found["requests"], found["rejected"], found["withdrawn"]) == ([6, 1], [1, 0], [2, 0])
    assert (found["p95_wait"], found["max_wait"]) == ([0.95, 0.25], [1, 0.25])
    assert found["all_busy"] == [3, 0.75]


def test_utilisation_is_at_most_one_and_unknown_without_a_limit():
    requests = *[visit(0, "a", 0, 0, 4)] * 2, visit(1, "b", 3, 3, 4)
    history, _ = history_of(*requests, capacities={"b": np.inf})
    np.testing.assert_equal(figures_of(history, 0, 4)["utilisation"], [1, np.nan])
    windows = in_windows(history, np.array([0.0, 2, 4]), np.arange(2))
    np.testing.assert_equal(windows["utilisation"], [1, 1, np.nan, np.nan])
    np.testing.assert_equal(windows["mean_wait"], [0, np.nan, np.nan, 0])
    assert windows["requests"].tolist() == [2, 0, 0, 1]
    assert windows["mean_level"].tolist() == [2, 2, 0, 0.5]


@pytest.mark.parametrize("kind", ["sharing", "prefetch"])
def test_a_wait_after_the_grant_has_no_percentile_in_totals(kind):
    recording = run(served(kind, 1, [(0, 0.25), (0, 0.25)]), 1)
    expected = (0.25 if kind == "sharing" else 0.125, None)
    totals = rows_of_totals(recording)[-1]
    p95 = None if kind == "sharing" else 0.95 * 0.25
    assert figures(recording, "mean_wait", "p95_wait") == (expected[0], p95)
    assert (totals["mean_wait"], totals["still_waiting"]) == expected
    assert figures(recording, "mean_wait", window=1) == expected[:1]


@pytest.mark.parametrize("kind", ["backend", "pool", "bulkhead", "server", "shedder", "consumer"])
def test_aggregates_have_the_mean_and_the_percentile_of_short_waits(kind):
    sim = served(kind, 1, [(0, 0.001)] * 21, keep="aggregates")
    sim.run(until=1)
    totals = rows_of_totals(sim.aggregates)[-1]
    assert (totals["mean_wait"], totals["p95_wait"]) == pytest.approx((0.01, 0.019), rel=0.02)


def test_a_service_keeps_its_slots_through_a_crash():
    sim = served("backend", 2, [(0, 4)])
    sim.call_in(5, sim.components["backend", "it"].kill)
    sim.call_in(8, sim.components["backend", "it"].restart)
    assert figures(run(sim, 10), "capacity", "utilisation") == (2, 0.2)


def test_an_adaptive_limiter_is_busy_while_its_calls_last():
    sim = fl.Simulation()
    sim.process(fl.AdaptiveLimiter(sim, "it").call(lambda: sim.sleep(3)))
    assert figures(run(sim, 10), "mean_level", "mean_hold") == (0.3, 3)


def test_a_backend_keeps_its_name_beside_a_namesake():
    sim = fl.Simulation()
    pool, db = fl.ConnectionManager(sim, "db", size=1), fl.Backend(sim, "db", service_time=1)
    sim.process(pool.call(db.request))
    usage = analytics.resource_usage(run(sim, 2))
    assert dict(usage["kind", "resource"].rows()) == {"pool": "db.pool", "backend": "db"}
    assert about_of(usage).rows == "2 resources, 0 s to 2 s"
    assert "no bottleneck" in caption_of(usage)
    assert "mean_wait" in about_of(usage).seconds
    assert "utilisation" in about_of(usage).main_columns


def test_the_options_hold_for_each_of_several_runs():
    runs = {"only": run(served("backend", 1, THREE), 20)}
    assert figures(runs, "utilisation", start=10, end=14) == (0.5,)
    with pytest.raises(ValueError, match="only for SimPy"):
        figures(runs, by="owner")
    with pytest.raises(ValueError, match="5,000,001 rows"):
        reading.Usage.of(runs["only"]).edges(20 / 5_000_001)


def test_requests_that_a_crash_drops_from_the_queue_got_no_slot():
    sim = served("server", 1, [(0, 5), (0, 5), (0, 5)])
    sim.call_in(0.5, sim.components["server", "it"].kill)
    recording = run(sim, 1)
    assert figures(recording, "withdrawn", "mean_wait", "mean_hold") == (2, 0, 0.5)
    assert figures(recording, "requests", window=1) == (3,)


def test_a_lost_level_hides_only_that_figure_of_that_resource():
    history, _ = history_of(visit(0, "a", 0, 0, 1), visit(1, "b", 0, 0, 1))
    history.resources[0] = history.resources[0]._replace(lost="level")
    found = figures_of(history, 0, 2)
    np.testing.assert_equal([found["mean_level"], found["requests"]], [[np.nan, 0.5], [1, 1]])


def test_own_resources_and_services_keep_their_own_requests():
    sim = served("own", 1, THREE)
    sim.process(fl.Backend(sim, "db", service_time=2).request())
    usage = analytics.resource_usage(run(sim, 20))
    assert set(usage["requests", "mean_hold"].rows()) == {(3, 4), (1, 2)}
    assert [type(each.requests) for each in summarise(sim.recording).usage] == [int, int]


def test_shared_cores_are_busy_only_for_the_work_that_they_did():
    sim = served("cores", 1, [(0, 4)])
    fl.inject(sim, sim.components["server", "it"], fl.Pause(start=1, duration=2))
    usage = analytics.resource_usage(run(sim, 10))
    assert usage["mean_level"].to_list() == pytest.approx([0.6, 0.4])


def test_a_failure_that_takes_no_time_had_a_slot_but_a_dropped_request_had_none():
    sim = served("backend", 1, [(0, 5), (0, 5)])
    sim.call_in(0.5, sim.components["backend", "it"].kill)
    fl.Workload(
        sim, "web", fl.timestamps([0]), fl.Backend(sim, "db", service_time=0, error_rate=1).request
    )
    usage = analytics.resource_usage(run(sim, 1))
    assert usage["granted_share", "withdrawn"].rows() == [(0.5, 1), (1, 0)]


@pytest.mark.parametrize("fails", [True, False])
def test_a_consumer_is_busy_also_with_a_message_that_fails_or_is_late(fails):
    def handle(_message):
        yield 3
        if fails:
            raise BackendError

    sim = fl.Simulation()
    jobs = fl.Queue(sim, "jobs", max_deliveries=1, visibility_timeout=9 if fails else 1)
    fl.Consumer(sim, "worker", jobs, handle)
    jobs.offer("job")
    assert figures(run(sim, 10), "mean_level") == (0.3,)


def test_totals_count_no_wait_for_a_rejection():
    sim = fl.Simulation()
    fl.Workload(
        sim,
        "web",
        fl.timestamps([0, 0]),
        fl.Backend(sim, "db", service_time=1, queue_limit=0).request,
    )
    (totals,) = rows_of_totals(run(sim, 2))
    assert (totals["granted_share"], totals["mean_queue"]) == (0.5, 0)


def test_a_rounding_error_adds_no_window():
    usage = analytics.resource_usage(run(served("backend", 1, THREE), 2.1), window=0.3)
    assert len(usage) == 7
