"""A gate fails on the lost work that its limits were meant to catch, and warns of any other."""

import re
import warnings
from ast import literal_eval
from contextlib import nullcontext
from itertools import count

import pytest
import simpy

from foundation_lab import (
    Backend,
    Consumer,
    Crash,
    Outage,
    Queue,
    Retry,
    ServiceError,
    Simulation,
    Workload,
    constant_rate,
    fixed_backoff,
    inject,
    lab,
    poisson,
    telemetry,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.run_metrics.downstream import Traced
from foundation_lab.analytics.run_metrics.metrics import metric_named
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.each_client import limits_for_each
from foundation_lab.analytics.verdicts.limits import limits_of
from foundation_lab.analytics.verdicts.lost_work import is_miss, uncovered_losses
from foundation_lab.experiments.gate.api import IncompleteGate
from foundation_lab.recording.work.kinds import MESSAGES, SESSIONS
from tests.experiments.made_up import client

USUAL = {"success": 0.99}


def lost_work(runs, limits):
    return list(filter(is_miss, uncovered_losses(runs, limits)))


def advised(texts):
    """Return the metrics that some cautions ask to limit."""
    found = re.findall(r"(?:limit on `?|give `?|at_most=\{')([\w.]+)", " ".join(texts))
    return [metric.replace("error_rate", "success") for metric in found]


def gate(model, at_least=None, at_most=None, *, each=False, seeds=1, **overrides):
    """Return the verdicts, and the metrics that their warning names."""
    with warnings.catch_warnings(record=True, action="error") as seen:
        verdicts = lab.gate(
            model,
            at_least=at_least,
            at_most=at_most,
            each=each,
            seeds=seeds,
            overrides=overrides,
            until=40,
            workers=0,
        )
    return verdicts, advised(str(one.message) for one in seen if one.category is IncompleteGate)


def failing(sim, every, seconds=0.1):
    numbers = count(1)

    def call(*_):
        yield sim.timeout(seconds)
        if every and next(numbers) % every == 0:
            raise ServiceError("lost")

    return call


def uploads(seed, *, crashes=False, loses=0, seconds=0.1, bulk=None, objectives=None):
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs", max_deliveries=1)
    worker = Consumer(sim, "worker", jobs, failing(sim, loses, seconds))
    Workload(sim, "web", constant_rate(4), lambda: jobs.publish("photo"))
    if crashes:
        inject(sim, worker, Crash(start=15))
    if bulk is not None and not seed:
        Workload(sim, "bulk", constant_rate(1 / 30), failing(sim, bulk))
    if objectives:
        sim.add_objectives(**objectives)
    return sim


def missed(verdicts):
    """Return the metrics whose limits a gate did not meet."""
    names = [each.name.split()[0] for each in verdicts.objectives if each.verdict != "met"]
    assert bool(verdicts) == (not names) == all(verdicts.objective_table()["verdict"] == "met")
    return names


@pytest.mark.parametrize(
    ("changes", "misses", "warnings"),
    [
        ({}, [], []),
        ({"crashes": True}, ["jobs.error_rate"], []),
        ({"loses": 25}, ["jobs.error_rate"], []),
        ({"loses": 150}, [], []),
        ({"seconds": 0.4}, [], ["jobs.p99"]),
        ({"bulk": 1}, ["bulk.error_rate"], []),
    ],
)
def test_loss_fails_a_gate_and_a_backlog_only_for_each_client(changes, misses, warnings):
    verdicts, metrics = gate(uploads, USUAL, {"p99": 5}, **changes)
    on_publishing = [] if misses else ["p99"]  # `web` only publishes, and meets that limit at 0 s
    assert (missed(verdicts), metrics) == (misses, on_publishing + warnings)
    verdicts, metrics = gate(uploads, USUAL, {"p99": 5}, each=True, **changes)
    assert (bool(verdicts), metrics) == (not (misses or warnings), [])
    assert verdicts.results.frame["met"].item() == bool(verdicts)


@pytest.mark.parametrize(
    ("at_least", "at_most", "fails"),
    [
        ({}, {"error_rate": "3%"}, True),
        ({}, {"error_rate": "5%"}, False),
        ({}, {"failed": 0}, True),
        ({}, {"jobs.p99": 5}, True),
        ({}, {"journeys.p99": 5}, True),
        ({}, {"jobs.p50": 5}, False),
        ({}, {"p99": 5}, False),
        ({"web.success": 0.99}, {}, False),
    ],
)
def test_loss_fails_only_a_limit_that_is_about_its_stream(at_least, at_most, fails):
    assert bool(gate(uploads, at_least, at_most, loses=25)[0]) is not fails


@pytest.mark.parametrize(("most", "fails"), [(38, True), (39, False)])
def test_limit_on_the_number_of_failures_applies_to_a_queue(most, fails):
    assert bool(gate(uploads, at_most={"failed": most}, loses=4)[0]) is not fails


def test_failed_gate_names_the_limit_that_allows_the_loss():
    verdicts, _ = gate(uploads, USUAL, loses=7, seeds=2)
    at_most = literal_eval(re.search(r"at_most=(\{.*?\})", str(verdicts))[1])
    assert at_most == {"jobs.error_rate": "14%"}
    assert gate(uploads, USUAL, at_most, loses=7, seeds=2)[0]


def test_stall_is_allowed_after_the_period_of_an_objective():
    before = {"at_least": {"jobs.success": 0.99}, "until": 10}
    assert gate(uploads, USUAL, crashes=True, objectives=before)[0]


def attempts(seed, *, is_request=True, is_nested=False):
    """Return a model in which every other attempt fails, and is made good by the next."""
    sim = Simulation(seed)
    retry, call = Retry(sim, "retry", max_attempts=3), failing(sim, 2)

    def attempt():
        with telemetry.span("attempt"):
            yield from call()

    def job():
        with telemetry.span("job") if is_nested else nullcontext():
            yield from retry.call(attempt)

    def cron():
        while True:
            yield from job()

    Workload(sim, "web", constant_rate(1), job if is_request else failing(sim, 0))
    Workload(sim, "app", constant_rate(1), failing(sim, 0))
    if not is_request:
        sim.process(cron())
    return sim


@pytest.mark.parametrize(
    "changes", [{}, {"is_nested": True}, {"is_nested": True, "is_request": False}]
)
def test_attempts_inside_work_that_succeeded_only_warn(changes):
    verdicts, metrics = gate(attempts, USUAL, **changes)
    assert (missed(verdicts), metrics) == ([], ["attempt.success"])


def test_best_does_not_take_an_attempt_for_lost_work():
    results = lab.sweep(attempts, seeds=1, until=60, workers=0, progress=False)
    assert results.best("success", at_least=USUAL).settings == [{}]


def test_spans_of_an_application_count_unless_they_are_inside_others():
    def application(is_nested):
        with lab.record() as runs:
            for order in range(200):
                with telemetry.span("checkout"):
                    if is_nested:
                        mail(order)
                if not is_nested:
                    mail(order)
        return runs[0]

    def mail(order):
        with telemetry.span("mail") as span:
            span.set(outcome="ok" if order % 10 else "error")

    with warnings.catch_warnings(action="ignore"):
        assert lab.gate(application(is_nested=True), at_least=USUAL)
        assert lab.gate(application(is_nested=True), at_most={"mail.p99": 60})
        verdicts = lab.gate(application(is_nested=False), at_most={"mail.p99": 60})
    assert missed(verdicts) == ["mail.error_rate"]


def test_search_rejects_a_value_that_meets_a_latency_by_losing_work():
    options = {"until": 40, "workers": 0, "progress": False}
    found = lab.find(uploads, "loses", [4, 0], "jobs.p99", at_most=5, **options)
    assert found.value == 0
    # Every run is within the limit, so the row must say why it is a miss.
    rows = [row[-2:] for row in found._card.table.layout().rows]
    assert [list(row) for row in rows] == [["5 of 5", "missed: work was lost"], ["20 of 20", "met"]]


def test_search_does_not_reject_a_value_for_a_loss_that_may_be_chance():
    def site(seed, bad_seeds):
        sim = Simulation(seed)
        Workload(sim, "web", constant_rate(10), failing(sim, every=0))
        Workload(sim, "admin", constant_rate(1), failing(sim, every=6 * (seed < bad_seeds)))
        return sim

    def search(bad_seeds, limit):
        options = {"until": 10, "workers": 0, "progress": False, "max_runs": 40}
        return lab.find(site, "bad_seeds", [bad_seeds], "error_rate", at_most=limit, **options)

    # With a bad seed, `admin` loses one of nine requests.
    assert search(1, "2%").value == 1
    assert search(40, "9%").steps["verdict"].to_list() == ["undecided"]
    assert search(40, "3%").steps["verdict"].to_list() == ["missed"]


@pytest.mark.parametrize("seconds", [0.5, 2], ids=["drained", "too long to drain"])
def test_the_advised_limit_allows_for_the_failures_in_a_backlog(seconds):
    verdicts, _ = gate(uploads, USUAL, loses=4, seconds=seconds)
    advice = literal_eval(re.search(r"at_most=(\{.*?\})", str(verdicts))[1])
    assert gate(uploads, USUAL, advice, loses=4, seconds=seconds)[0]


def test_work_that_fails_only_after_the_run_is_lost_unless_a_limit_covers_it():
    late = {"loses": 90, "seconds": 0.5}  # 80 of 160 jobs end during the run
    assert missed(gate(uploads, {"success": 0.999}, **late)[0]) == ["jobs.error_rate"]
    assert gate(uploads, {"success": 0.999, "journeys.web.success": 0.9}, **late)[0]


@pytest.mark.parametrize(("failures", "is_lost"), [(1, False), (4, True)])
def test_one_run_counts_only_if_its_loss_is_beyond_chance(failures, is_lost):
    unlucky, usual = client("admin", ok=50 - failures, error=failures), client("admin", ok=50)
    runs = [Outcome(clients=(client(), admin)) for admin in (unlucky, *[usual] * 99)]
    assert bool(lost_work(runs, limits_of({"error_rate": "0.1%"}, None))) == is_lost


def test_a_stalled_stream_is_advised_no_limit_that_it_cannot_meet():
    def site(seed, end=None):
        sim = Simulation(seed)

        def call():
            yield sim.timeout(0.1) if sim.now < 20 else sim.event()

        Workload(sim, "web", constant_rate(10), failing(sim, every=0))
        Workload(sim, "admin", constant_rate(2), call)
        sim.add_objectives(at_most={"admin.p50": 1}, until=end)
        return sim

    verdicts, _ = gate(site, {"web.success": 0.99})
    assert not verdicts
    assert "at_most=" not in str(verdicts)
    assert gate(site, {"web.success": 0.99}, end=15)[0]


@pytest.mark.parametrize(
    "covering",
    [
        {"at_least": {"jobs.success_within_0.5s": 0.7}},
        {"at_least": {"messages.success": 0.7}},
        {"at_least": {"journeys.web.success": 0.7}},
        {"at_most": {"jobs.error_rate": "30%"}},
    ],
)
def test_limit_or_objective_declares_a_loss_as_intended(covering):
    at_least = USUAL | covering.get("at_least", {})
    for verdicts, metrics in (
        gate(uploads, at_least, covering.get("at_most"), loses=4),
        gate(uploads, USUAL, loses=4, objectives=covering),
    ):
        assert (bool(verdicts), metrics) == (True, [])


@pytest.mark.parametrize(
    ("errors", "at_least", "at_most", "warns"),
    [
        ([1], USUAL, {}, False),
        ([2], USUAL, {}, True),
        ([2, 0, 0], USUAL, {}, False),
        ([15, *[0] * 19], USUAL, {}, True),
        ([10], {"success": 0.9, "app.success": 1}, {}, False),
        ([2], {"app.success": 0.99}, {}, True),
        ([2], {}, {"error_rate": 0.01}, True),
        ([8], {}, {"error_rate": 0.1}, False),
        ([2], {"success_within_1s": 0.99}, {}, True),
        ([1], {}, {"failed": 0}, True),
        ([50], USUAL, {"web.success": 1, "web.p99": 1}, True),
        ([2], {}, {"p99": 1}, True),
        ([4], {}, {"mean": 1}, False),
        ([6], {}, {"mean": 1}, True),
    ],
)
def test_failures_are_judged_by_the_users_limit(errors, at_least, at_most, warns):
    runs = [Outcome(clients=(client(ok=100 - n, error=n), client("app"))) for n in errors]
    assert advised(uncovered_losses(runs, limits_of(at_most, at_least))) == ["web.success"] * warns


@pytest.mark.parametrize(
    ("at_most", "expected"),
    [({}, ["web.stuck"]), ({"stuck": 5}, []), ({"web.error_rate": 0.01}, [])],
)
def test_few_hung_callers_need_their_own_limit(at_most, expected):
    runs = [Outcome(clients=(client(in_flight=3, stuck=3),))]
    assert advised(uncovered_losses(runs, limits_of(at_most, USUAL))) == expected


@pytest.mark.parametrize(
    ("left", "at_most", "warns"),
    [([300, 0], {}, True), ([300, 0, 0], {}, False), ([50], {}, False), ([300], {"p99": 9}, False)],
)
def test_backlog_of_a_client_warns_if_it_is_large_and_common(left, at_most, warns):
    runs = [Outcome(clients=(client(in_flight=n, mean_age=10),)) for n in left]
    assert advised(uncovered_losses(runs, limits_of(at_most, USUAL))) == ["web.p99"] * warns


@pytest.mark.parametrize(("every", "expected"), [(10, []), (1e9, ["messages.error_rate"])])
def test_batch_consumer_has_no_backlog_unless_it_never_reads(every, expected):
    def batches(seed):
        sim = Simulation(seed)
        jobs = Queue(sim, "jobs")

        def flush():
            while every < 100:
                yield sim.timeout(every)
                while jobs.waiting:
                    (yield from jobs.receive()).ack()

        sim.process(flush())
        Workload(sim, "web", constant_rate(4), lambda: jobs.publish("row"))
        return sim

    assert missed(gate(batches, USUAL)[0]) == expected


@pytest.mark.parametrize(
    ("in_flight", "at_most", "warns"),
    [(0, {}, True), (95, {}, False), (0, {"db.max_queue": 200}, False)],
)
def test_backlog_of_calls_that_nobody_awaits_needs_a_limit(in_flight, at_most, warns):
    usage = {"db.still_waiting": 100, "db.requests": 1000}
    runs = [Outcome(clients=(client(in_flight=in_flight),), usage=usage)]
    assert (
        advised(uncovered_losses(runs, limits_of(at_most, USUAL))) == ["db.still_waiting"] * warns
    )


@pytest.mark.parametrize("is_retried", [True, False])
def test_failed_session_is_lost_unless_it_is_retried(is_retried):
    def votes(seed):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=0.2))
        panel = [registry.register(name).name for name in "abc"]
        chair, retry = Coordinator(sim, registry), Retry(sim, "retry", max_attempts=8)

        def vote():
            return chair.coordinate(panel, MajorityVote("pay?", ["yes"]), timeout=0.2)

        def claim():
            if is_retried:
                yield from retry.call(lambda: vote().wait())
            else:
                vote()

        Workload(sim, "web", constant_rate(0.3), claim)
        return sim

    verdicts, metrics = gate(votes, USUAL)
    assert verdicts.results.frame["sessions.success"].item() < 0.99
    assert (missed(verdicts), metrics) == ([] if is_retried else ["sessions.error_rate"], [])


def test_overloaded_simpy_resource_needs_a_limit():
    def clinic():
        env = simpy.Environment()
        desk = simpy.Resource(env)

        def patient(arrival):
            yield env.timeout(arrival)
            with desk.request() as turn:
                yield turn
                yield env.timeout(2)

        for arrival in range(40):
            env.process(patient(arrival))
        return env

    assert gate(clinic, {"desk.utilisation": 0.5})[1] == ["desk.granted_share"]
    assert gate(clinic, {"desk.granted_share": 0.1})[1] == []


@pytest.mark.parametrize(
    ("at_least", "at_most", "expected"),
    [
        (
            {"success_within_0.5s": 1},
            {},
            {"journeys.bulk.success_within_0.5s": 1, "journeys.web.success_within_0.5s": 1},
        ),
        (
            USUAL,
            {"bulk.error_rate": 0.75},
            {"bulk.error_rate": 0.75, "journeys.bulk.success": 0.25, "journeys.web.success": 0.99},
        ),
        (
            {},
            {"p99": 5, "web.p99": 1},
            {"journeys.bulk.p99": 5, "journeys.web.p99": 5, "web.p99": 1},
        ),
        ({}, {"p99": 5, "journeys.web.p99": 9}, {"journeys.bulk.p99": 5, "journeys.web.p99": 9}),
        (
            {},
            {"p99": 1, "journeys.p99": 5},
            {"bulk.p99": 1, "web.p99": 1, "journeys.bulk.p99": 5, "journeys.web.p99": 5},
        ),
    ],
)
def test_each_client_gets_the_general_limits_unless_it_has_looser_ones(at_least, at_most, expected):
    verdicts, _ = gate(uploads, at_least, at_most, each=True, bulk=0)
    assert verdicts
    assert [(one.metric, one.value) for one in verdicts.results.limits] == list(expected.items())


def test_client_that_is_idle_with_one_seed_misses_only_a_minimum_volume():
    verdicts, _ = gate(uploads, USUAL, {"p99": 5}, each=True, seeds=2, bulk=0)
    assert verdicts
    assert "no requests" in verdicts.objectives[0].observed
    assert not gate(uploads, {"count": 1}, each=True, seeds=2, bulk=0)[0]


def test_stalled_client_is_noticed_although_few_of_its_journeys_fail():
    web = client(in_flight=3, stuck=3, standstill=90)
    journeys = client("journeys"), client("journeys.web")
    run = Outcome(clients=(web,), journeys=journeys, figures={"journeys.web.success": 0.997})
    (limit,) = limits_for_each(limits_of(None, USUAL), [run])
    assert not limit.judge(metric_named(limit.metric, [run]), run).met
    assert advised(uncovered_losses([run], [limit])) == ["web.success"]


def test_each_prefers_declared_entities_to_inferred_journeys():
    run = Outcome(declared=("visit",), journeys=(client("journeys"), client("journeys.patient")))
    (limit,) = limits_for_each(limits_of(None, USUAL), [run])
    assert limit.metric == "visit.success"


def test_error_rate_in_percent_needs_its_sign():
    with pytest.raises(ValueError, match="5%"):
        gate(uploads, at_most={"error_rate": 5}, each=True)


def test_saved_gate_has_the_limits_of_each_client(tmp_path):
    lab.gate(uploads, each=True, at_least=USUAL, seeds=1, until=2, workers=0, out=tmp_path)
    assert [limit.metric for limit in lab.load(tmp_path).limits] == ["journeys.web.success"]


def test_declared_objectives_apply_to_each_client_too():
    options = {"bulk": 1, "objectives": {"at_least": USUAL}}
    assert not gate(uploads, **options)[0]
    assert not gate(uploads, each=True, **options)[0]


def test_function_without_objectives_is_refused():
    seeds = []

    def model(seed):
        seeds.append(seed)
        return uploads(seed)

    with pytest.raises(ValueError, match="nothing to check"):
        gate(model, seeds=iter([7, 8, 9]))
    assert seeds == [7, 8, 9]


def test_objectives_may_differ_between_seeds():
    def model(seed):
        limits = {"jobs.p99": 0.01, "web.p99": 1} if seed else {"web.p99": 1}
        return uploads(seed, objectives={"at_most": limits})

    objectives = gate(model, seeds=2)[0].objectives
    assert [(list(one.observations), one.verdict) for one in objectives] == [
        ([0, 1], "met"),
        ([1], "missed"),
    ]


@pytest.mark.parametrize(("queues", "expected"), [(["mail"], []), (["mail", "sms"], ["mail.p99"])])
def test_limit_on_all_messages_covers_a_queue_only_if_it_is_alone(queues, expected):
    consumers = (client("mail", in_flight=300, mean_age=10), *map(client, queues[1:]))
    run = Outcome(consumers=consumers, kinds=((MESSAGES, client("messages")),))
    assert advised(uncovered_losses([run], limits_of({"messages.p99": 9}, USUAL))) == expected


@pytest.mark.parametrize(("errors", "expected"), [(200, []), (2, ["messages.success"])])
def test_limit_on_journeys_covers_only_the_losses_that_they_show(errors, expected):
    journeys = client("journeys", error=errors), client("journeys.web", error=errors)
    run = Outcome(kinds=((MESSAGES, client("messages", error=200)),), journeys=journeys)
    limits = limits_of(None, USUAL | {"journeys.web.success": 0.5})
    assert advised(uncovered_losses([run], limits)) == expected


@pytest.mark.parametrize("runs", [1, 3])
def test_count_of_lost_work_says_if_it_is_a_sum(runs):
    run = Outcome(clients=(client(in_flight=500, stuck=500),))
    (caution,) = uncovered_losses([run] * runs, [])
    assert ("summed over 3 runs" in caution) == (runs == 3)


def test_fault_sweep_and_gate_both_tolerate_attempts_that_are_retried():
    def model(seed):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.01)
        retry = Retry(sim, "retry", max_attempts=9, backoff=fixed_backoff(1))

        def attempt():
            with telemetry.span("attempt"):
                yield from db.request()

        Workload(sim, "web", constant_rate(4), lambda: retry.call(attempt))
        return sim

    outage = Outage(service="db", start=10, duration=3)
    options = {"at_least": USUAL, "until": 40, "seeds": 1, "workers": 0, "progress": False}
    with pytest.warns(IncompleteGate):
        assert lab.gate(model, inject=[outage], **options)
    assert lab.fault_sweep(model, faults=[outage], **options)


def test_backlog_of_unknown_outcome_gives_no_verdict():
    def model(seed):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.02))
        front = registry.register("front")
        registry.register("reviewer", behaviour=lambda *_: sim.sleep(35))

        def submit():
            front.send("reviewer", "claim")
            yield sim.timeout(0.01)

        Workload(sim, "web", constant_rate(3), submit)
        return sim

    verdicts, _ = gate(model, USUAL)
    assert (bool(verdicts), verdicts.objectives[-1].verdict) == (False, "undecided")


def test_terms_of_an_election_are_not_lost_work():
    sessions = client("sessions", ok=2, error=5)
    traced = (Traced("sessions", "election", "", "none", count=5),)
    run = Outcome(clients=(client(),), kinds=((SESSIONS, sessions),), traced=traced)
    assert advised(uncovered_losses([run], limits_of(None, USUAL))) == ["sessions.success"]
    assert not lost_work([run], limits_of(None, USUAL))


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize("is_redriven", [True, False])
def test_dead_letters_are_lost_unless_they_are_redriven(is_redriven, keep):
    def model(seed):
        sim = Simulation(seed, keep=keep)
        letters, smtp = Queue(sim, "letters"), Backend(sim, "smtp", service_time=0.01)
        jobs = Queue(sim, "jobs", max_deliveries=1, dead_letters=letters)
        Consumer(sim, "worker", jobs, lambda _: smtp.request())
        Workload(sim, "web", constant_rate(4), lambda: jobs.publish("mail"))
        inject(sim, smtp, Outage(start=10, duration=10))
        if is_redriven:
            sim.call_at(30, letters.redrive)
        return sim

    assert bool(gate(model, USUAL)[0]) is is_redriven


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_refused_message_is_not_lost_if_its_publisher_retries(keep):
    def model(seed):
        sim = Simulation(seed, keep=keep)
        jobs = Queue(sim, "jobs", capacity=1)
        retry = Retry(sim, "retry", max_attempts=40, backoff=fixed_backoff(0.1))
        Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.15))
        Workload(sim, "web", poisson(4), lambda: retry.call(lambda: jobs.publish("mail")))
        return sim

    verdicts, _ = gate(model, USUAL)
    assert verdicts.results.runs[0].finished[0].events["foundation.queue.refused"] > 10
    assert verdicts


def fails_late(seed):
    sim, numbers = Simulation(seed), count(1)
    jobs = Queue(sim, "jobs", visibility_timeout=None, max_deliveries=1)

    def handle(_message):
        is_lost = next(numbers) % 4 == 0
        yield sim.timeout(45 if is_lost else 0.1)
        if is_lost:
            raise ServiceError("gave up")

    def upload():
        yield sim.timeout(0.01)
        jobs.offer(None)

    Consumer(sim, "worker", jobs, handle, concurrency=200)
    Workload(sim, "web", constant_rate(2), upload)
    return sim


def test_work_that_fails_only_after_the_end_is_lost_too():
    verdicts, _ = gate(fails_late, USUAL)
    assert verdicts.results.summary("jobs.error_rate")["estimate"].item() > 0.2
    assert not verdicts
    assert gate(fails_late, USUAL, {"jobs.error_rate": "26%"})[0]


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_retried_session_is_not_lost_but_only_events_show_that(keep):
    def model(seed):
        sim = Simulation(seed, keep=keep)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=0.2))
        panel = [registry.register(name).name for name in "abc"]
        chair, retry = Coordinator(sim, registry), Retry(sim, "retry", max_attempts=8)

        def vote():
            yield from chair.coordinate(panel, MajorityVote("sell?", ["yes"]), timeout=0.1)

        Workload(sim, "web", constant_rate(1), lambda: retry.call(vote))
        return sim

    verdicts, _ = gate(model, USUAL)
    assert verdicts.results.summary("sessions.success")["estimate"].item() < 0.9
    assert bool(verdicts) == (keep == "events")
    expected = ["met"] if keep == "events" else ["met", "undecided"]
    assert [each.verdict for each in verdicts.objectives] == expected
    with warnings.catch_warnings(action="ignore"):  # of agents that are still busy
        results = lab.sweep(model, at_least=USUAL, seeds=2, until=40, workers=0)
    assert results.objective_table()["verdict"].to_list() == expected
    assert ("is undecided" in verdicts.headline) == (keep == "aggregates")


def test_sessions_of_a_scenario_are_lost_also_without_events():
    sessions = {"protocol": {"kind": "majority_vote", "question": "sell?", "choices": ["y", "n"]}}
    agents = {"members": ["a", "b", "c"], "network": {"latency": 0.02, "loss": 0.3}}
    overrides = {"agents": agents | {"sessions": sessions | {"interval": 0.2, "timeout": 0.1}}}
    options = {"at_least": USUAL, "until": 5, "seeds": 1, "workers": 0}
    verdicts = lab.gate("first_run", overrides=overrides, keep="aggregates", **options)
    assert missed(verdicts) == ["sessions.error_rate"]
    assert verdicts.objectives[-1].verdict == "missed"


def test_sweep_meets_its_limits_only_where_a_gate_passes():
    options = {"at_least": USUAL, "seeds": 2, "until": 40, "workers": 0}
    settings = [{"loses": 0}, {"loses": 150}, {"loses": 25}, {"crashes": True}]
    results = lab.sweep(uploads, settings, **options)
    assert [bool(lab.gate(uploads, overrides=each, **options)) for each in settings] == [1, 1, 0, 0]
    assert results.frame["met"].to_list() == [True] * 4 + [False] * 4
    assert results.summary("met")["estimate"].to_list() == [1, 1, 0, 0]
    unmet = results.objective_table().filter(runs_met=0)
    assert unmet["metric"].to_list() == ["jobs.error_rate"] * 2
    assert advised(results.cautions).count("jobs.success") == 2
