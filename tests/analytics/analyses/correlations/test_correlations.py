"""`lab.correlations` of runs, sweeps and dataframes."""

from functools import cache

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import Backend, Simulation, Window, Workload, inject, lab, poisson
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.analyses.correlations.analysis import examine
from foundation_lab.analytics.analyses.correlations.dependencies import _awaited
from foundation_lab.analytics.toolkit.query import Query
from foundation_lab.analytics.toolkit.source import Source
from foundation_lab.telemetry import emit
from tests.experiments.harness.models import sweep_here


def shop(seed=1, factor=6):
    """`store` is slow from 40 s to 60 s, and `auth` fails 2 % of its calls throughout."""
    sim = Simulation(seed)
    auth = Backend(sim, "auth", service_time=0.005, concurrency=4, error_rate=0.02)
    store = Backend(sim, "store", service_time=fl.lognormal(0.03, 0.3), concurrency=4)
    inject(sim, store, fl.SlowDown(factor=factor), when=Window(start=40, duration=20))

    def call():
        yield from auth.request()
        yield from store.request()

    Workload(sim, "web", poisson(10), call)
    return sim


@cache
def run():
    return lab.run(shop, until=100)


@cache
def delivery():
    return lab.run("food_delivery", until=270)


def requests(times, durations=0.1, **columns):
    return pl.DataFrame({"time": times, "duration": durations, **columns})


def first(result, *columns):
    return result.frame.select(columns).row(0)


def test_a_slowdown_outranks_steady_errors():
    result, failed = lab.correlations(run()), len(run().requests.filter(outcome="error"))
    assert first(result, "related", "related_metric", "outcome") == ("store", "self_time", "found")
    assert result.frame.row(-1) == ("web", "error_rate", "auth", "failures", None, failed, "found")
    own, related = result._plot.curves[:2]
    assert result.frame["r"][0] == pytest.approx(np.corrcoef(own.values, related.values)[0, 1])
    assert own.times[:2].tolist() == [0.5, 1.5]


def test_streams_and_services_count_by_their_starts():
    series = examine(Source.of(run(), Query())).evidence.series
    calls = run().calls.filter(pl.col("start") // 1 == 59, outcome="ok")
    assert series["p99 of web"].values[59] == pytest.approx(
        np.quantile(calls.filter(service="web")["duration"], 0.99)
    )
    assert series["own time of store"].counts[59] == len(calls.filter(service="store"))


def test_failures_are_counted_by_origin():
    result = lab.correlations(delivery())
    assert result.headline == (
        "All 176 `orders` failures trace back to `pay_breaker` (174) or `payments` (2)."
    )
    assert (result.outcome, result.cautions) == ("found", ())
    assert len(result.frame) <= 12
    assert lab.correlations(delivery().requests.to_pandas()).headline == result.headline


def test_selection():
    result = lab.correlations(delivery(), stream="orders", start=130, end=150)
    failed = delivery().requests.filter(pl.col("start").is_between(130, 150), outcome="error")
    assert (set(result.frame["stream"]), result.frame["failures"].sum()) == (
        {"orders"},
        len(failed),
    )
    by_service = lab.correlations(run(), by="service").frame
    assert by_service.drop_nulls("failures").select("service", "related").rows() == [("auth",) * 2]


@pytest.mark.parametrize(
    ("roots", "headline"),
    [
        (["db"], "The only `web` failure traces back to `db`."),
        (["db", "web"], "1 of 2 `web` failures trace back to `db`."),
        (list("aabcd"), "All 5 `web` failures trace back to `a` (2), `b` (1) and 2 more."),
        (
            ["db", "web", None],
            "`web` error rate is constant at 100 %, so nothing correlates with it.",
        ),
    ],
)
def test_failures_without_a_known_origin(roots, headline):
    rows = requests(range(len(roots)), outcome="error", service="web", root_service=roots)
    assert lab.correlations(rows).headline == headline


def test_timeouts_name_the_queue_behind_them():
    sim = Simulation(seed=1)
    db, limit = Backend(sim, "db", service_time=0.05), fl.Timeout(sim, "limit", 1)
    Workload(sim, "web", fl.piecewise([(0, 5), (30, 40)]), lambda: limit.call(db.request))
    headline = lab.correlations(lab.run(sim, until=60)).headline
    assert "trace back to `db`, and correlate with `db` queue length (r = 0.9" in headline


def test_sessions_trace_back_to_more_losses_than_successes_have():
    sessions = delivery().sessions.head(5)
    rows = sessions.with_columns(
        outcome=pl.Series(["ok", "ok", *["timeout"] * 3]), lost=pl.Series([1, 1, 1, 2, 2])
    )
    assert lab.correlations(rows).headline == (
        "2 of 3 `contract_net` failures trace back to lost messages."
    )


def test_sessions_trace_back_to_the_agents_that_were_down():
    sim = Simulation(seed=1)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
    team = [agents.register(name) for name in "abcd"]
    vote = MajorityVote("Go?", ["yes", "no"], ballot=lambda _agent: "yes")
    Coordinator(sim, agents).repeat(list("abc"), vote, interval=1, timeout=0.5)
    inject(sim, team[0], fl.Crash(), when=Window(start=2.7, duration=2))
    inject(sim, team[1:], fl.Crash(), when=Window(start=10.7, duration=5))
    assert first(lab.correlations(lab.run(sim, until=30)), "related", "failures") == ("b, c", 5)


@pytest.mark.parametrize(("ballots", "origin"), [("yyy", "b, c"), ("xyz", "majority_vote")])
def test_work_that_failed_through_a_session_takes_its_origin(ballots, origin):
    sim = Simulation(seed=1)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
    team, coordinator = [agents.register(name) for name in "abc"], Coordinator(sim, agents)
    vote = MajorityVote("Go?", list("xyz"), ballot=lambda agent: ballots[team.index(agent)])

    def decide(*_message):
        yield from coordinator.coordinate(list("abc"), vote, timeout=0.2)

    jobs = fl.Queue(sim, "jobs", max_deliveries=1)
    fl.Consumer(sim, "worker", jobs, decide)
    Workload(sim, "pub", fl.constant_rate(1), lambda: jobs.publish("x", delay=0.5))
    Workload(sim, "web", fl.constant_rate(1), decide)
    if ballots == "yyy":
        inject(sim, team[1:], fl.Crash(), when=Window(start=10.7, duration=4))
    votes = lab.run(sim, until=19.9)
    traced = lab.correlations(votes, stream=["web", "jobs"]).frame.drop_nulls("failures")
    assert traced.sort("stream").select("related", "failures").rows() == [
        (origin, (votes.work(kind)["outcome"] != "ok").sum()) for kind in ("messages", "requests")
    ]
    assert set(votes.requests["root_service"]) <= {"coordinator", None}


@pytest.mark.parametrize("stream", ["menus", "dispatch_jobs"])
def test_a_stream_only_selects_rows(stream):
    expected = lab.correlations(delivery()).frame.filter(stream=stream)
    assert lab.correlations(delivery(), stream=stream).frame.equals(expected)


def test_a_selected_stream_is_compared_however_many_others_degraded_more():
    streams, dice = np.tile(np.arange(40), 60), np.random.default_rng(1)
    times = np.arange(len(streams))
    rows = requests(
        times, 1 + dice.random(len(times)) + streams * times, stream=streams, outcome="ok"
    )
    result = lab.correlations(rows, stream="0")
    assert (set(result.frame["stream"]), result.cautions) == ({"0"}, ())


@pytest.mark.parametrize(("factor", "outcome"), [(1.001, "not found"), (1.5, "found")])
def test_a_series_that_is_equal_by_construction_explains_only_a_degradation(factor, outcome):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=99, service_time=fl.lognormal(0.02, 0.4))
    inject(sim, db, fl.SlowDown(factor=factor), when=Window(start=30, duration=20))
    Workload(sim, "web", poisson(15), db.request)
    alone = lab.run(sim, until=60)
    result = lab.correlations(alone)
    assert result.frame.select("related", "outcome").rows() == [("db", outcome)]
    assert result.headline.startswith("No notable") == (outcome == "not found")


@pytest.mark.parametrize("time", ["time", "timestamp", None])
def test_the_numeric_columns_of_requests_are_candidates(time):
    cpu, free, other = np.random.default_rng(1).normal(9, 1, (3, 600))
    durations = 3 * cpu - 2 * free + 9
    rows = requests(range(600), durations, free=free, cpu=cpu, other=other, user_id=durations)
    result = lab.correlations(rows.rename({"time": time}) if time else rows.drop("time"))
    assert result.frame["related"].to_list() == ["cpu", "free"]
    expected = np.corrcoef([durations, cpu, free])[0, 1:]
    assert result.frame["r"].to_list() == pytest.approx(expected, abs=0.15 if time else 1e-9)


def test_a_column_explains_only_its_own_stream():
    size, other = np.random.default_rng(1).normal(9, 1, (2, 100))
    rows = [
        requests(range(100), size, stream="a", size=size),
        requests(range(100), size, stream="b", size=other),
    ]
    found = lab.correlations(pl.concat(rows)).frame
    assert found.filter(related="size")["stream"].to_list() == ["a"]


def test_a_stream_depends_only_on_what_it_waits_for():
    awaited = _awaited(delivery())
    assert {("orders", "payments"), ("dispatch_jobs", "dispatcher")} <= awaited
    assert ("contract_net", "agent messages") in awaited
    assert not {("menus", "payments"), ("orders", "dispatcher")} & awaited


def test_a_dict_and_a_sweep_lead_with_the_degraded_variant():
    calm = lab.run(shop(factor=1.01), until=100)
    assert first(lab.correlations({"calm": calm, "slow": run()}), "run") == ("slow",)
    results = sweep_here(shop, {"factor": [1.01, 6]}, seeds=2, until=70)
    result = lab.correlations(results)
    assert first(result, "factor", "related", "outcome") == (6, "store", "found")
    failed = sum(len(results.recording(n).requests.filter(outcome="error")) for n in range(4))
    assert result.frame["failures"].sum() == failed


def hanging(seed=1):
    sim = Simulation(seed=seed)

    def serve():
        yield 0.1 if sim.now < 20 else sim.event()

    Workload(sim, "web", poisson(5), serve)
    return sim


@pytest.mark.parametrize(
    ("is_followed", "caution"),
    [(True, "Stuck work counts as failed: 201 "), (False, "Work whose outcome is unknown")],
)
def test_stuck_work_is_a_caution(is_followed, caution):
    result = lab.correlations(lab.run(hanging if is_followed else hanging(), until=60))
    assert result.headline == "No series correlates clearly with `web` error rate."
    assert result.cautions[-1].startswith(caution)


def test_a_window_with_more_requests_has_no_longer_tail():
    dice = np.random.default_rng(1)
    times = np.arange(100).repeat(dice.choice([3, 60], 100))
    rows = requests(times + dice.random(len(times)), dice.normal(9, 1, len(times)))
    assert lab.correlations(rows).outcome == "not found"


def test_a_wide_frame_has_its_pairs_with_their_lags():
    load, noise, other = np.random.default_rng(1).normal(size=(3, 100))
    wait = np.roll(load, 2) + noise / 3
    frame = pl.DataFrame({"time": range(0, 500, 5), "load": load, "other": other, "wait": wait})
    assert lab.correlations(frame).frame["outcome"].to_list() == ["found", *["not found"] * 2]
    for selection in ({"stream": "wait"}, {"column": "wait"}):
        result = lab.correlations(frame, **selection)
        assert result.frame["series"].to_list() == ["wait"] * 2
        r = np.corrcoef(load[:-2], wait[2:])[0, 1]
        assert first(result, "related", "r", "lag") == ("load", pytest.approx(r), 10)
    assert lab.correlations(frame.drop("time")).headline.startswith("No significant correlation")


def test_a_selected_series_may_begin_later_than_the_others():
    frame = pl.DataFrame({"time": range(60), "load": np.random.default_rng(1).normal(size=60)})
    result = lab.correlations(frame.with_columns(wait=pl.col("load").shift(3)), stream="wait")
    assert first(result, "series", "related", "r", "lag") == ("wait", "load", pytest.approx(1), 3)


def test_max_lag_widens_or_narrows_the_search_in_a_frame():
    load = np.random.default_rng(1).normal(size=480)
    frame = pl.DataFrame({"time": range(400), "load": load[80:], "wait": load[:400]})
    assert abs(lab.correlations(frame).frame["r"][0]) < 0.3
    assert abs(lab.correlations(frame, max_lag=79).frame["r"][0]) < 0.3
    result = lab.correlations(frame, stream="wait", max_lag="80s")
    assert first(result, "related", "r", "lag") == ("load", pytest.approx(1), 80)


def delayed(seed=1):
    """Each second has a random batch, which slows the requests of three seconds later."""
    sim = Simulation(seed)
    sizes = np.random.default_rng(seed).uniform(1, 2, 100)

    def batches():
        for size in sizes:
            emit("batch", size=float(size))
            yield 1

    sim.process(batches())
    Workload(sim, "web", poisson(10), lambda: sim.sleep(sizes[int(sim.now) - 3] ** 2 / 100))
    return sim


def test_max_lag_finds_what_leads_the_latency_of_a_run():
    one = lab.run(delayed, until=100)
    assert lab.correlations(one, series="batch.size").outcome == "not found"
    assert "lag" not in lab.correlations(one).frame.columns
    sizes = np.random.default_rng(1).uniform(1, 2, 100)[:-3]
    r = pytest.approx(np.corrcoef(sizes, sizes**2)[0, 1])
    result = lab.correlations(one, series="batch.size", max_lag="10s")
    assert first(result, "related", "r", "lag", "outcome") == ("batch.size", r, 3, "found")


def lagging(times, lag=8):
    """Each second has a random load, which slows the requests of `lag` seconds later."""
    load, seconds = np.random.default_rng(0).normal(size=int(times[-1]) + 100), times.astype(int)
    duration = np.exp(load[seconds - lag] / 3)
    return pl.DataFrame({"time": times, "duration": duration, "load": load[seconds]})


@pytest.mark.parametrize(("span", "max_lag"), [(600, 20), (3600, 20), (3600, 60), (40_000, 10)])
def test_the_windows_of_requests_resolve_the_lag(span, max_lag):
    log = lagging(np.arange(0, span, 0.2)).with_columns(outcome=pl.lit("ok"))
    result = lab.correlations(log, max_lag=max_lag)
    assert first(result, "related", "lag", "outcome") == ("load", 8, "found")


def test_the_windows_of_irregular_samples_resolve_the_lag():
    times = np.append(0, np.sort(np.random.default_rng(1).uniform(0, 3600, 20_000)))
    result = lab.correlations(
        lagging(times).rename({"duration": "depth"}), stream="depth", max_lag=20
    )
    assert first(result, "related", "lag") == ("load", 8)


@pytest.mark.parametrize("columns", [{"outcome": pl.lit("ok")}, {}])
def test_a_lag_is_unknown_if_the_data_is_too_sparse_to_try_one(columns):
    frame = lagging(np.arange(0, 6000, 60), lag=0).with_columns(**columns)
    result = lab.correlations(frame.rename({} if columns else {"duration": "depth"}), max_lag=20)
    assert first(result, "lag", "outcome") == (None, "found")
    assert any("max_lag" in caution for caution in result.cautions)


def test_a_lag_of_zero_has_no_sign():
    log = lagging(np.arange(200)).drop("load").with_columns(outcome=pl.lit("ok"))
    routes = pl.concat(log.with_columns(route=pl.lit(route)) for route in "ab")
    lags = lab.correlations(routes, by="route", max_lag=5).frame["lag"]
    assert list(map(str, lags)) == ["0.0", "0.0"]


def test_max_lag_applies_to_a_sweep():
    results = lab.sweep(delayed, seeds=3, until=100, workers=0)
    result = lab.correlations(results, series="batch.size", max_lag=10)
    assert first(result, "lag", "outcome") == (3, "found")


@pytest.mark.parametrize(("max_lag", "message"), [(-1, "max_lag"), (5, "time")])
def test_a_negative_lag_or_one_without_times_is_refused(max_lag, message):
    with pytest.raises(ValueError, match=message):
        lab.correlations(pl.DataFrame({"a": [1, 3, 2] * 9, "b": [2, 1, 3] * 9}), max_lag=max_lag)


@pytest.mark.parametrize(
    ("rows", "words"),
    [
        (requests([1, 2, 3], [1, 3, 2]), "too few values"),
        (pl.DataFrame({"a": range(30)}), "fewer than two series"),
        (pl.DataFrame({"a": range(30), "b": 1}), "Too few varying values"),
    ],
)
def test_lack_of_data_is_undecided(rows, words):
    result = lab.correlations(rows)
    assert (result.outcome, words in result.headline) == ("undecided", True)


def crashed_mailer(has_incident):
    sim = shop(factor=3) if has_incident else Simulation(1)
    mail = fl.Queue(sim, "mail")

    def send(message):
        yield sim.timeout(0.1)

    mailer = fl.Consumer(sim, "mailer", mail, send, concurrency=99)
    inject(sim, mailer, fl.Crash(), when=Window(start=70, duration=15))
    Workload(sim, "signup", poisson(4), lambda: mail.publish("welcome"))
    return lab.correlations(lab.run(sim, until=100))


def test_a_journey_with_its_own_part_does_not_lead_the_headline():
    result = crashed_mailer(has_incident=True)
    assert set(first(result, "stream", "related")) == {"mail", "signup (end to end)"}
    assert "`web`" in result.headline
    assert "`mail`" not in result.headline


def test_a_journey_with_its_own_part_is_not_presented_as_an_explanation():
    assert "part of" in crashed_mailer(has_incident=False).headline
