"""`lab.compare` on a run and its replay."""

from functools import cache, partial

import numpy as np
import polars as pl
import pytest
from scipy import stats

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.comparisons import common_period, single_runs
from foundation_lab.analytics.comparisons.criteria import Criteria
from foundation_lab.analytics.comparisons.result import Change, Changes
from foundation_lab.analytics.fault_effects.degradation import DEVIATIONS
from tests.analytics.fault_effects.by_hand import as_ledger, items_with


def shop(
    seed=1, *, outage=10, hang=None, pause=0, loss=0.0, users=4, mean=0.05, packing=100, name="db"
):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, name, concurrency=4, service_time=fl.exponential(mean=mean))
    fl.ClosedLoop(sim, "web", users=users, think_time=fl.exponential(mean=0.5), call=db.request)
    if hang is None or hang > 0:
        fl.inject(sim, db, fl.Outage(start=10, duration=outage))
    if hang is not None:
        fl.inject(sim, db, fl.Hang(start=hang))
    if pause:
        fl.inject(sim, db, fl.Pause(start=50, duration=pause))
    agents = AgentRegistry(sim, network=Network(sim, latency=0.01, loss=loss))
    team = [agents.register(each).name for each in "abc"]
    Coordinator(sim, agents).repeat(team, MajorityVote("go?", ["yes"]), interval=4, timeout=1)

    def pack():
        while sim.now < packing:
            with sim.telemetry.span("shop.pack"):
                yield 1

    sim.process(pack())
    return sim


@cache
def run(**overrides):
    return lab.run(shop, until=100, overrides=overrides)


@pytest.mark.parametrize(
    ("change", "measure", "noun"),
    [
        ({"outage": 40}, "errors", "request"),
        ({"hang": 40}, "unfinished", "request"),
        ({"hang": 0}, "unfinished", "request"),
        ({"pause": 10}, "wait", "request"),
        ({"mean": 0.1}, "latency", "request"),
        ({"loss": 0.6}, "errors", "vote"),
        ({"packing": 50}, "begun", "shop.pack event"),
    ],
)
def test_swapping_the_runs_turns_a_harm_into_a_cure_and_nothing_else(change, measure, noun):
    harm, cure = (
        lab.compare(run(), run(**change)),
        lab.compare(run(**change), run()),
    )
    assert (measure, noun) in [(each.measure, each.noun) for each in harm.regressions]
    mirrored = {(each.measure, each.slice): each for each in cure.findings}
    assert len(mirrored) == len(harm.findings)
    for each in harm.findings:
        other = mirrored[each.measure, each.slice]
        assert (each.before, each.after) == (other.after, other.before)
        assert (each.low, each.ratio) == pytest.approx((1 / other.high, 1 / other.ratio))
        assert each.low <= each.ratio <= each.high


@pytest.mark.parametrize("change", [{"name": "store"}, {"users": 2}])
def test_other_random_numbers_and_less_load_are_no_regression(change):
    assert not lab.compare(run(), run(**change)).regressions


def test_the_verdict_names_the_change_and_the_seed():
    headline = lab.compare(run(), run(outage=40)).headline
    assert headline.startswith("With `outage=40`, `web` error rate rose ")
    same = lab.compare(run(), run())
    assert same.headline == "Every stream behaved identically."
    assert "· seed 1 ·" in str(same)
    assert "· seeds 1 and 2 ·" in str(lab.compare(run(), lab.run(run(), seed=2)))


def test_the_verdict_names_the_changed_key_of_a_scenario():
    first = lab.run("first_run", until=2)
    replay = lab.run(first, overrides={"services.db.concurrency": 1})
    assert lab.compare(first, replay).replay.change == "services.db.concurrency=1"


def test_only_the_chosen_measures_are_compared():
    assert not lab.compare(run(), run(outage=40), measures="latency").findings


def test_the_plot_shows_when_work_stopped():
    before, after = lab.plot(lab.compare(run(), run(packing=50))).data
    assert min(before.y[1:-1]) > 0.9
    assert [rate > 0 for rate in after.y] == [time < 55 for time in after.x]  # by completion


def test_a_gross_change_of_failures_in_telemetry_is_never_nothing():
    few, many = (
        pl.DataFrame({"outcome": ["ok"] * 300 + ["error"] * count + ["ok"] * (700 - count)})
        for count in (120, 640)
    )
    harm, cure = lab.compare(few, many), lab.compare(many, few)
    assert harm.regressions or harm.undecided
    assert cure.headline.startswith("Overall error rate fell from 64 % to 12 %")
    assert "No significant" not in str(cure)


@cache
def idle(outage, until):
    sim = fl.Simulation(1)
    if outage:
        fl.inject(sim, fl.Backend(sim, "db", service_time=1), fl.Outage(start=1, duration=outage))
    sim.run(until=until)
    return sim.recording


@pytest.fixture
def compared(monkeypatch):
    """Return a function that finds the changes between two runs whose work is written by hand."""

    def findings(before, after, measure, outages=(0, 0)):
        until = len(before)
        ledgers = iter([as_ledger(each, until) for each in (before, after)])
        monkeypatch.setattr(common_period, "ledger_of", lambda _run: next(ledgers))
        measures = ["errors", "latency", "traffic"]
        runs = single_runs.TwoRuns(*(idle(outage, until) for outage in outages), Criteria(measures))
        found = runs.result(changes(), by_stream=True).findings
        return [each for each in found if each.measure == measure]

    return findings


def test_a_change_of_latency_has_medians_and_an_interval(compared):
    waits = np.arange(1.0, 13)
    (found,) = compared(items_with(waits), items_with(20 * waits), "latency")
    margin = np.exp(DEVIATIONS * stats.sem(np.log(waits)) * 2**0.5)
    assert (found.before, found.after, found.requests) == (6.5, 130, 12)
    assert (found.low, found.ratio, found.high) == pytest.approx((20 / margin, 20, 20 * margin))


def test_a_ratio_to_no_failures_is_taken_to_half_a_failure(compared):
    (found,) = compared(items_with([1] * 60), items_with([1] * 60, failed=range(12)), "errors")
    assert (found.low, found.ratio, found.high) == pytest.approx(
        (12 / (0.5 + DEVIATIONS), 24, np.inf)
    )


@pytest.mark.parametrize(
    ("starts", "outages", "measure"),
    [
        (np.linspace(0, 29, 19), (0, 0), "rate"),
        (np.linspace(0, 29, 25), (0, 0), None),
        (np.linspace(0, 29, 23), (0, 2), "begun"),
        (np.linspace(0, 29, 26), (0, 2), None),
        (np.linspace(0, 29, 23), (2, 0), "rate"),
        (np.linspace(0, 24, 23), (0, 0), "begun"),
        (np.linspace(0, 25, 23), (0, 0), "rate"),
        ([], (0, 0), "rate"),
    ],
)
def test_less_work_is_a_loss_only_with_more_faults_or_after_a_silence(
    compared, starts, outages, measure
):
    runs = items_with([1] * 30), items_with([1] * len(starts), starts=starts)
    for name in ("rate", "begun"):
        assert len(compared(*runs, name, outages)) == (name == measure)


@pytest.mark.parametrize(
    ("waits", "dropped", "slices"),
    [
        ([1, 1.3], 0, ["client = c1"]),
        ([1, 3], 0, ["all requests"]),
        ([1, 3], 10, ["client = c1"]),
        ([3, 3], 10, ["all requests"]),
    ],
)
def test_a_delay_is_one_of_all_work_unless_another_mix_may_explain_it(
    compared, waits, dropped, slices
):
    after = items_with(waits * 30, clients=2)[np.delete(np.arange(60), 2 * np.arange(dropped))]
    assert [
        each.slice for each in compared(items_with([1] * 60, clients=2), after, "latency")
    ] == slices


def work_for(seconds, call):
    yield seconds


def test_requests_that_wait_for_a_token_keep_their_route():
    def limited(tokens):
        sim = fl.Simulation(1)
        api = fl.Server(sim, "api", workers=50)
        api.endpoint(partial(work_for, 1), "buy")
        manager = fl.ResourceManager(sim, "manager", {"tokens": tokens})
        buy = partial(manager.call, "tokens", partial(api.request, "buy"), wait=True)
        fl.Workload(sim, "web", fl.poisson(2.8), buy)
        sim.run(until=200)
        return sim.recording

    found = lab.compare(limited(50), limited(3))
    assert [(each.measure, each.slice) for each in found.findings] == [("latency", "all requests")]


def test_requests_that_a_breaker_refuses_are_no_slice_of_the_verdict():
    def guarded(*faults):
        sim = fl.Simulation(1)
        db, api = fl.Backend(sim, "db", service_time=0.1), fl.Server(sim, "api", workers=5)
        buy = api.endpoint(lambda call: db.request(), "buy")
        breaker = fl.CircuitBreaker(sim, "breaker", failure_threshold=5, reset_timeout=8)
        fl.Workload(sim, "web", fl.poisson(3), partial(breaker.call, buy))
        for fault in faults:
            fl.inject(sim, db, fault)
        sim.run(until=150)
        return sim.recording

    cure = lab.compare(guarded(fl.Outage(start=30, duration=200)), guarded())
    assert [change.slice for change in cure.findings] == ["all requests"]
    assert [row[:2] for row in cure._card.table.layout().rows] == [["web", "81 % → 0 % ▼"]]


def diverted(*faults, error_rate=0, by_hand=False):
    sim = fl.Simulation(1)
    db = fl.Backend(
        sim, "db", concurrency=50, service_time=fl.exponential(0.05), error_rate=error_rate
    )
    search = fl.Server(sim, "archive", workers=50).endpoint(partial(work_for, 3), "search")
    fallback = fl.Fallback(sim, "fallback", call=search)

    def own_fallback():
        try:
            yield from db.request()
        except fl.ServiceError:
            yield from search()

    call = own_fallback if by_hand else partial(fallback.call, db.request)
    fl.Workload(sim, "web", fl.poisson(5), call)
    for fault in faults:
        fl.inject(sim, db, fault)
    sim.run(until=200)
    return sim.recording


def test_a_setting_that_diverts_requests_to_a_slow_fallback_is_a_regression():
    found = lab.compare(diverted(), diverted(error_rate=0.4))
    assert "latency" in [each.measure for each in found.regressions]


@pytest.mark.parametrize("by_hand", [False, True])
def test_a_fault_that_diverts_requests_to_a_slow_route_is_a_regression(by_hand):
    healthy = diverted(by_hand=by_hand)
    faulty = diverted(fl.Outage(start=40, duration=80), by_hand=by_hand)
    harm, cure = lab.compare(healthy, faulty), lab.compare(faulty, healthy)
    assert "latency" in [each.measure for each in harm.regressions]
    assert "latency" in [each.measure for each in cure.findings if not each.is_regression]
    assert "of the earlier requests, whose routes have no later durations" in str(cure)


def two_routes(*, ttl=None, slow_share=1.0):
    sim = fl.Simulation(1)
    api = fl.Server(sim, "api", workers=50)
    slow = api.endpoint(partial(work_for, 0.5), "search")
    quick = api.endpoint(partial(work_for, 0.05), "show")
    if ttl:
        slow = partial(fl.Cache(sim, "cache", ttl=ttl, single_flight=False).call, slow, key="all")
    draw = sim.stream("choice").random
    fl.Workload(sim, "web", fl.poisson(10), lambda: slow() if draw() < slow_share else quick())
    sim.run(until=100)
    return sim.recording


def test_fewer_hits_of_a_cache_are_a_regression_and_no_change_of_the_load():
    found = lab.compare(two_routes(ttl=2), two_routes(ttl=0.01))
    assert {each.measure for each in found.regressions} & {"latency", "wait"}
    assert "rate" not in {each.measure for each in found.findings}


def test_a_delay_through_the_clients_choice_of_routes_is_stated_but_no_regression():
    found = lab.compare(two_routes(slow_share=0.2), two_routes(slow_share=0.8))
    assert not found.regressions
    assert any("500 ms instead of 50 ms" in note for note in found.notes)


def change(measure, before, after, **fields):
    ratios = dict.fromkeys(["ratio", "low", "high"], after / before)
    usual = {"slice": "all requests", "conditions": {}, "requests": 100, "blocks": pl.DataFrame()}
    return Change(measure=measure, before=before, after=after, **usual | ratios | fields)


def changes(*findings, overall=()):
    return Changes(
        findings=findings,
        undecided=(),
        overall=overall,
        requests=(100, 100),
        measures=("errors",),
        columns=(),
        notes=(),
    )


def test_regressions_come_first_by_the_share_of_work_in_which_a_delay_counts_half():
    ranked = (
        change("errors", 0.1, 0.5),
        change("latency", 1, 4),
        change("tail", 0.1, 0.8),
        change("unfinished", 0.1, 0.4),
        change("errors", 0.9, 0.1),
    )
    assert single_runs.merged([], ranked[::-1]) == ranked


@pytest.mark.parametrize(
    ("own", "searched", "kept"),
    [
        (change("tail", 0.1, 0.2), change("latency", 1, 2), ["latency"]),
        (change("wait", 1, 2), change("latency", 1, 2), ["latency"]),
        (change("wait", 1, 2), change("latency", 2, 1), ["latency", "wait"]),
        (change("wait", 1, 2), change("latency", 1, 1.1, ratio=1.5), ["latency", "wait"]),
        (change("wait", 2, 1), change("latency", 1, 0.9, ratio=0.5), ["latency", "wait"]),
        (change("errors", 0.1, 0.2), change("errors", 0.1, 0.3), ["errors"]),
        (change("errors", 0.1, 0.2, noun="vote"), change("errors", 0.1, 0.3), ["errors", "errors"]),
    ],
)
def test_two_findings_that_say_the_same_become_one(own, searched, kept):
    assert sorted(each.measure for each in single_runs.merged([own], [searched])) == kept


@pytest.mark.parametrize(
    ("measure", "ratio", "is_regression"),
    [("begun", 0.9, True), ("begun", 1.1, False), ("wait", 1.1, True)],
)
def test_less_work_and_longer_waits_are_regressions(measure, ratio, is_regression):
    assert change(measure, 1, ratio).is_regression == is_regression


@pytest.mark.parametrize(
    ("result", "words"),
    [
        (changes(change("latency", 1, 1.1, ratio=1.5)), "to 1.5 in the geometric mean"),
        (changes(change("latency", 1, 1.5)), "rose"),
        (changes(change("rate", 2, 1)), "1/s"),
        (changes(*[change("latency", 1, 2)] * 4), "3 other changes"),
        (changes(overall=[change("latency", 1, 1)]), "No significant change"),
        (changes(overall=[change("errors", 0.5, 0.31, high=2)]), "No significant change"),
        (changes(overall=[change("errors", 0.5, 0.29, high=2)]), "fell from 50 % to 29 %"),
    ],
)
def test_the_verdict_has_room_for_what_matters(result, words):
    assert words in result.headline


def test_a_cure_has_the_counts_and_the_figures_of_its_own_sides():
    slow, quick = run(mean=0.1), run()
    cure = lab.compare(slow, quick)
    (found,) = (each for each in cure.findings if each.measure == "latency")
    assert cure.requests == (len(slow.requests), len(quick.requests))
    assert found.requests == len(quick.requests.filter(outcome="ok"))
    assert found.before > 1.5 * found.after
    assert set(slow.sessions["protocol"]) <= set(cure.frame["stream"])


@pytest.mark.parametrize("delay", [0.25, 0.5])
def test_tail_of_all_requests_is_the_share_beyond_the_earlier_p95(delay):
    def with_outliers(seed=1, share=0.0):
        sim, chance = fl.Simulation(seed), np.random.default_rng(seed)

        def call():
            yield chance.exponential(0.05) + delay * (chance.random() < share)

        fl.Workload(sim, "web", fl.poisson(40), call)
        return sim

    runs = [lab.run(with_outliers, until=200, overrides={"share": share}) for share in (0, 0.04)]
    before, after = (run.requests["duration"] for run in runs)
    limit = 1.5 * before.quantile(0.95)
    for measures in (["latency", "tail"], ["tail"]):
        changes = lab.compare(*runs, measures=measures)
        (tail,) = changes.regressions
        assert tail.measure == "tail"
        expected = [(durations > limit).mean() for durations in (before, after)]
        assert [tail.before, tail.after] == pytest.approx(expected, abs=0.002)
        assert changes._overview.moves[0].metric == "p99"
