"""`lab.impact` against differences that are computed by hand from two runs."""

import itertools
from dataclasses import FrozenInstanceError

import pytest

from foundation_lab import (
    Backend,
    ClosedLoop,
    ErrorRate,
    Latency,
    Outage,
    Pause,
    Periodic,
    Retry,
    Simulation,
    SlowDown,
    Timeout,
    Window,
    Workload,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.charts.drawing.marks import Steps
from foundation_lab.errors import InvalidRecording
from foundation_lab.experiments.impact.chart import impact_chart
from foundation_lab.faults import LostResponse

WINDOW = Window(start=20, duration=10)


def shop(*faults, arrivals=None, service_time=0.25):
    def model(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=service_time)
        services = {"db": db, "spare": Backend(sim, "spare", service_time=1)}
        Workload(sim, "web", arrivals or constant_rate(2), db.request)
        for names, fault, when in faults:
            inject(sim, [services[name] for name in names.split()], fault, when=when)
        return sim

    return model


def impact_of(model, until=60):
    return lab.impact(lab.run(model, until=until))


def totals(model):
    requests = lab.run(model, until=100).requests
    return (requests["outcome"] != "ok").sum(), requests["duration"].sum()


def test_each_effect_is_the_difference_from_the_run_without_that_fault():
    random = {"arrivals": poisson(5), "service_time": exponential(0.1)}
    errors = "db", ErrorRate(rate=0.3), Periodic(every=15, duration=4, until=50)
    pause = "db", Pause(), WINDOW
    frame = impact_of(shop(errors, pause, **random), until=100).frame
    failures, wait = totals(shop(errors, pause, **random))
    of_errors, of_pause = frame.sort("kind").rows(named=True)
    assert of_errors["times"] > 1
    assert of_errors["extra_failures"] == failures > 0
    assert of_pause["extra_wait"] == pytest.approx(wait - totals(shop(errors, **random))[1])


def test_the_system_recovers_when_the_backlog_has_gone():
    # At half the capacity, the backlog of a pause takes as long to go as the pause took.
    found = impact_of(shop(("db", Pause(), WINDOW)))
    assert found.frame["recovered"].item() == pytest.approx(40, abs=0.6)
    assert found.table["recovered_at"].item() == found.frame["recovered"].item()


def test_a_fault_that_stays_has_no_recovery_and_its_waiting_counts():
    found = impact_of(shop(("db", Pause(), Window(start=20, duration=100))))
    row = found.frame.row(0, named=True)
    assert row["recovered"] is None
    assert row["extra_unfinished"] == pytest.approx(80, abs=1)
    assert row["extra_wait"] == pytest.approx(80 * 40 / 2, rel=0.03)
    assert found.table["outcome"].item() == "not recovered"


def test_a_fault_of_an_unused_service_has_no_effect():
    found = impact_of(shop(("spare", Outage(), WINDOW)))
    assert found.headline == "`spare` outage (20–30 s) hit no calls."


def test_a_fault_on_several_targets_is_one_fault_and_two_equal_faults_are_two():
    together = impact_of(shop(("db spare", Outage(), WINDOW)))
    apart = impact_of(shop(("db", Outage(), WINDOW), ("spare", Outage(), WINDOW)))
    assert together.frame.select("service", "extra_failures").rows() == [("db, spare", 20)]
    assert apart.frame.select("service", "extra_failures").rows() == [("db", 20), ("spare", 0)]
    assert apart.table["outcome"].to_list() == ["recovered", "recovered", "no harm"]


@pytest.mark.parametrize(("delay", "is_clear"), [(0.002, False), (2, True)])
def test_a_small_effect_in_a_closed_loop_cannot_be_told_from_drift(delay, is_clear):
    def staff(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=exponential(0.06))
        ClosedLoop(sim, "staff", users=15, think_time=exponential(1), call=db.request)
        inject(sim, db, Latency(delay=delay), when=WINDOW)
        return sim

    found = impact_of(staff, until=90)
    assert found.frame["is_clear"].item() is is_clear
    assert (found.table["outcome"].item() == "no harm") is not is_clear


def test_a_partition_of_a_network_is_measured_on_votes():
    def team(seed=1):
        sim = Simulation(seed)
        network = Network(sim, latency=0.02)
        agents = AgentRegistry(sim, network=network)
        names = [agents.register(name).name for name in ("a", "b", "c")]
        coordinator = Coordinator(sim, agents)
        coordinator.repeat(names, MajorityVote("Go?", ["yes"]), interval=5, timeout=2)

        def split():
            yield sim.timeout(19)
            network.partition([[coordinator.name], names])
            yield sim.timeout(10)
            network.heal()

        sim.process(split())
        return sim

    assert impact_of(team).frame.select("work", "extra_failures").row(0) == ("sessions", 2)


def test_a_stored_scenario_is_repeated_and_its_retries_are_named(tmp_path):
    run = lab.run("retry_storm", until=80)
    found = lab.impact(lab.Recording.load(run.save(tmp_path / "run")))
    assert "`client_retry` made 5,741 retries, of which 5,741 reached a server" in repr(found)
    assert "no recovery" in found.headline


def test_a_model_that_is_not_deterministic_gives_a_warning():
    calls = itertools.count(1)

    def unsteady(seed=1):
        return shop(("db", Outage(), WINDOW), service_time=0.1 * next(calls))(seed)

    with pytest.warns(UserWarning, match="not deterministic"):
        assert "not deterministic" in impact_of(unsteady).cautions[0]


def test_a_simulation_without_its_function_is_refused():
    with pytest.raises(InvalidRecording):
        impact_of(shop(("db", Outage(), WINDOW))())


def test_the_plot_has_the_failures_of_the_run_and_of_its_counterfactual():
    figure = lab.plot(impact_of(shop(("db", Outage(), WINDOW))))
    counterfactual, run = (each for each in figure.data if each.yaxis == "y")
    assert (counterfactual.name, run.name) == ("without any fault", "the run")
    assert max(counterfactual.y) == 0
    assert max(run.y) == pytest.approx(2)
    windows = zip(run.x, run.x[1:], run.y, strict=False)
    assert all(start < 30 and end > 20 for start, end, rate in windows if rate)


def test_harm_to_votes_is_stated_although_requests_are_the_main_work():
    def model(seed=1):
        sim = shop()(seed)
        agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
        team = [agents.register(name) for name in "abc"]
        vote = MajorityVote("buy?", ["yes"])
        Coordinator(sim, agents).repeat(list("abc"), vote, interval=2, timeout=1)
        inject(sim, team, Pause(), when=WINDOW)
        return sim

    run = lab.run(model, until=60)
    of_requests, of_votes = lab.impact(run, work="requests"), lab.impact(run)
    failed = (run.sessions["outcome"] != "ok").sum()
    assert of_requests.frame["extra_failures"].item() == 0
    assert of_votes.frame["extra_failures"].item() == failed > 0
    assert of_votes.table.select("stream", "failed").rows() == [("majority_vote", failed)]
    assert of_votes.frame["work"].item() == "sessions"


def test_failures_that_either_of_two_faults_would_cause_are_stated():
    found = impact_of(shop(("db", Outage(), WINDOW), ("db", ErrorRate(rate=1), WINDOW)))
    assert found.frame["extra_failures"].to_list() == [0, 0]
    assert found.table.select("compared_with", "baseline_failed", "failed").rows() == [
        ("no faults", 0, 20),
        *[("other faults", 20, 20)] * 2,
    ]


def test_a_lasting_delay_is_not_described_by_the_requests_that_the_end_cuts_off():
    delay = "db", Latency(delay=2), Window(start=20, duration=100)
    sentence = impact_of(shop(delay), until=60.1).headline
    assert "hang" not in sentence
    assert sentence.endswith("with no recovery.")


@pytest.mark.parametrize("seed", range(4))
def test_a_slightly_different_latency_is_not_stated_beside_failures(seed):
    errors = "db", ErrorRate(rate=0.1), WINDOW
    model = shop(errors, arrivals=poisson(30), service_time=exponential(0.002))
    sentence = lab.impact(lab.run(model, seed=seed, until=35)).headline
    assert sentence.endswith("requests to fail.")


def test_requests_that_hang_for_ever_are_no_recovery():
    found = impact_of(shop(("db", LostResponse(probability=1), WINDOW)))
    assert found.frame["recovered"].item() is None
    assert found.table.select("stuck", "outcome").row(0) == (20, "left stuck work")


def test_frame_and_page_have_each_fault():
    found = impact_of(shop(("db", Outage(), Window(start=2, duration=1))), until=6)
    assert found.frame.drop("fault").rows(named=True) == [
        {
            "kind": "outage",
            "service": "db",
            "times": 1,
            "start": 2,
            "end": 3,
            "recovered": 3,
            "extra_failures": 2,
            "extra_wait": -0.5,
            "extra_unfinished": 0,
            "is_clear": True,
            "work": "requests",
            "violates": None,
        }
    ]
    assert "▲ 100 points" in found._repr_html_()
    assert impact_of(shop(), until=1).headline == "No fault was injected in this run."


def test_impact_needs_a_run_with_work():
    def idle(seed=1):
        sim = Simulation(seed)
        inject(sim, Backend(sim, "db", service_time=1), Outage(), when=WINDOW)
        return sim

    with pytest.raises(ValueError, match="has no requests, messages or sessions"):
        impact_of(idle)
    with pytest.raises(TypeError, match="got function"):
        lab.impact(idle)
    with pytest.raises(InvalidRecording, match="without its faults, because"):
        impact_of(lambda: lab.run(shop()(), until=1), until=1)


def test_plot_without_failures_has_the_latency_of_the_first_counterfactuals():
    delays = [("db", Latency(delay=0.1), Window(start=n, duration=1)) for n in range(1, 10, 2)]
    chart = impact_chart(impact_of(shop(*delays), until=20))
    assert [each.heading for each in chart.panels] == ["requests: p50 latency excluding failures"]
    assert (list(chart.notes), chart.has_joint_tooltip) == (
        ["in windows of 1 s", "single faults: the first 4 of 5"],
        True,
    )
    assert all(each.y.from_zero for each in chart.panels)
    assert [line.name.removeprefix("without the added latency of db ") for line in chart.marks] == [
        "without any fault",
        "the run",
        *(f"from {start} s" for start in (1, 3, 5, 7)),
    ]
    assert len({each.colour for each in chart.marks}) == 6
    counterfactual, run = chart.marks[:2]
    assert [round(each.y[1]) for each in (counterfactual, run)] == [250, pytest.approx(350, abs=6)]
    assert isinstance(run, Steps)  # a line would omit a value between two gaps
    assert not impact_chart(impact_of(shop(), until=1)).marks
    harmless = impact_chart(impact_of(shop(("spare", Outage(), Window(start=1, duration=1))), 3))
    assert len(harmless.notes) == 1


def test_result_cannot_be_changed_and_equals_only_itself():
    run = lab.run(shop(), until=1)
    found = lab.impact(run)
    assert len({found, found, lab.impact(run)}) == 2
    with pytest.raises(FrozenInstanceError):
        found.episodes = ()


def test_a_fault_with_several_targets_has_one_row():
    run = lab.run(shop(("db spare", Outage(), WINDOW), service_time=0.1), until=60)
    row = lab.impact(run).frame.select("service", "start", "end", "recovered", "extra_wait").row(0)
    assert row == ("db, spare", 20, 30, 30, pytest.approx(-2))


def test_work_that_never_ended_is_counted():
    found = impact_of(shop(("db", Pause(), Window(start=20, duration=99))), until=29.9)
    assert found.frame.select("end", "recovered", "extra_unfinished").row(0) == (29.9, None, 20)


def test_requests_that_are_about_to_time_out_do_not_count_as_slow_successes():
    def model(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.1, abandoned="served")
        retry = Retry(sim, "retry", max_attempts=3, attempt_timeout=1)
        Workload(sim, "web", constant_rate(8), lambda: retry.call(db.request))
        inject(sim, db, SlowDown(factor=3), when=WINDOW)
        return sim

    run = lab.run(model, until=60)
    (row,) = lab.impact(run).table.to_dicts()
    durations = run.requests.filter(run.requests["start"] >= row["start"], outcome="ok")["duration"]
    assert row["p99"] == pytest.approx(durations.quantile(0.99, "linear"))


def test_a_few_timeouts_of_two_clients_do_not_hide_their_delay():
    def model(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", concurrency=200, service_time=exponential(0.02))
        limit = Timeout(sim, "limit", 6)
        for name in ("web", "app"):
            Workload(sim, name, poisson(10), lambda: limit.call(db.request))
        inject(sim, db, SlowDown(factor=100), when=WINDOW)
        return sim

    run = lab.run(model, until=50)
    table = lab.impact(run).table
    assert sorted(table.filter(table["failed"] > 0)["stream"]) == ["app", "web"]
    for row in table.to_dicts():
        is_inside = run.requests["start"].is_between(row["start"], row["end"], "left")
        slow = run.requests.filter(is_inside, client=row["stream"], outcome="ok")
        assert row["p50"] == pytest.approx(slow["duration"].median())


def test_unknown_kind_of_work_is_refused_even_without_faults():
    with pytest.raises(ValueError, match="requests"):
        lab.impact(lab.run(shop(), until=2), work="reqests")


def test_journeys_are_rejected_by_name_rather_than_as_missing_work():
    with pytest.raises(ValueError, match="journeys"):
        lab.impact(lab.run("library_outage", until=125), work="journeys")
