"""Work that never ended shows in sweeps, `find` and `gate`, with events and with aggregates."""

import pytest

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, lab, poisson
from foundation_lab.agents import AgentRegistry, PeerSession
from foundation_lab.experiments.metrics import metric_named, why_no_limit_is_met
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.experiments.unfinished import Backlog, cautions_of, overdue_in_aggregates
from foundation_lab.recording.work.kinds import MESSAGES, SESSIONS
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.requests import client_of
from foundation_lab.telemetry.events.coordination import PeerEndedAgain
from tests.experiments.messaging import messages

FOREVER = 1e6
KEEP = pytest.mark.parametrize("keep", ["events", "aggregates"])


def sessions(seed, keep, hang=0, *, twice=False):
    """Start a session each second, of which `hang` in ten stay open; the last one is cut off."""
    sim = Simulation(seed=seed, keep=keep)
    agent = AgentRegistry(sim).register("ada")

    def probe(number):
        session = PeerSession(agent, "probe")
        yield FOREVER if number % 10 < hang else 0.2
        session.complete("up")
        if twice:
            session.complete("down")

    return each_second(sim, probe)


def spans(seed, keep, hang=0):
    sim = Simulation(seed=seed, keep=keep)

    def pack(number):
        with sim.telemetry.span("shop.pack"):
            yield FOREVER if number % 10 < hang else 0.2

    return each_second(sim, pack)


def each_second(sim, work):
    for number in range(40):
        sim.run(until=number + 1)
        sim.process(work(number))
    sim.run(until=40.1)
    return sim


def requests(seed, keep, hang=0):
    sim = Simulation(seed=seed, keep=keep)

    def call():
        yield FOREVER if sim.stream("luck").random() < hang / 10 else 0.01

    Workload(sim, "web", poisson(rate=3), call)
    sim.run(until=40)
    return sim


def sweep(model, keep, vary):
    return lab.sweep(model, vary, overrides={"keep": keep}, seeds=2, workers=0)


def gate(model, keep, limits, **values):
    return lab.gate(model, seeds=1, overrides={"keep": keep, **values}, workers=0, **limits)


@KEEP
@pytest.mark.parametrize(("model", "plural"), [(sessions, "sessions"), (spans, "shop.pack events")])
def test_overdue_work_fails_and_work_that_the_end_cuts_off_does_not(model, plural, keep):
    results = sweep(model, keep, {"hang": [0, 8, 10]})
    sound, stuck, dead = results.summary("success")["estimate"]
    assert (sound, dead) == (1, 0)
    assert stuck == pytest.approx(0.18, abs=0.02)
    (caution,) = results.cautions
    assert caution.startswith(f"Of the {plural}, 82.5 % (hang=8), 100 % (hang=10) never ended.")


@KEEP
@pytest.mark.parametrize("model", [sessions, spans, requests])
@pytest.mark.parametrize("limits", [{"at_least": {"success": 0.9}}, {"at_most": {"p99": 1}}])
def test_gate_passes_only_if_the_work_ends(model, limits, keep):
    assert gate(model, keep, limits)
    stuck = gate(model, keep, limits, hang=3)
    assert not stuck
    assert "never ended" in str(stuck)


@KEEP
def test_deadlock_that_leaves_one_session_open_is_seen(keep):
    def deadlock(seed, keep):
        sim = Simulation(seed=seed, keep=keep)
        agent = AgentRegistry(sim).register("ada")
        sim.call_at(1, PeerSession(agent, "mutex").complete)
        PeerSession(agent, "mutex")
        sim.run(until=60)
        return sim

    assert "missed, 50 %" in str(gate(deadlock, keep, {"at_least": {"success": 0.9}}))


def test_find_rejects_a_latency_of_the_work_that_ended_and_says_why():
    options = {"overrides": {"keep": "aggregates"}, "max_runs": 40, "workers": 0}
    found = lab.find(sessions, "hang", [8, 3, 0], "p99", at_most=1, **options)
    assert found.value == 0
    assert "much of the work of a run never ended" in found.headline


@KEEP
def test_verdict_begins_with_sessions_that_ended_twice(keep, tmp_path):
    results = sweep(sessions, keep, {"twice": [False, True]})
    sentence = "Sessions ended twice, in different ways, in 2 of 2 runs (twice=true)"
    assert results.cautions[0].startswith(sentence)
    lab.report(results, tmp_path / "sweep.html")
    page = (tmp_path / "sweep.html").read_text(encoding="utf-8")
    assert page.index(sentence) < page.index("does not differ")


@KEEP
def test_limit_on_requests_that_only_publish_points_to_the_messages(keep):
    def notes(metric):
        return str(gate(messages, keep, {"at_most": {metric: 20}}, has_client=True))

    assert "The requests only publish, so see the messages in jobs.p99" in notes("p99")
    assert "only publish" not in notes("jobs.p99")


@KEEP
def test_backlog_of_a_queue_meets_no_limit_even_without_a_consumer(keep):
    def broker(seed, keep, workers):
        sim = Simulation(seed=seed, keep=keep)
        jobs, db = Queue(sim, "jobs"), Backend(sim, "db", service_time=3, concurrency=9)
        if workers:
            Consumer(sim, "worker", jobs, lambda message: db.request(), concurrency=workers)
        return each_second(sim, jobs.publish)

    for limits in ({"at_least": {"success": 0.9}}, {"at_most": {"p99": 100}}):
        passed = [bool(gate(broker, keep, limits, workers=count)) for count in (0, 1, 4)]
        assert passed == [False, False, True]


def test_find_on_requests_that_only_publish_points_to_the_messages():
    options = {"overrides": {"has_client": True}, "max_runs": 40, "workers": 0}
    found = lab.find(messages, "keep", ["aggregates"], "p99", at_most=1, **options)
    assert "only publish, so see the messages in jobs.p99" in found.headline


# -- Counts that are written by hand ---------------------------------------------------------------


def client(still_open, *, started=100, longest=1.0, name="web"):
    """Return a client that started its requests within 100 s."""
    ended = dict.fromkeys(("finished", "ok"), started - still_open)
    return client_of(name, started, ended, Latency(max=longest), 100)


def of_clients(*clients, **more):
    figures = {"success": 1.0, "p99": 1.0, "web.success": 1.0, "web.p99": 1.0}
    return Outcome(digest="d", figures=figures, clients=clients, **more)


def of_sessions(*backlog, success=1.0):
    figures = {"success": success, "p99": 1.0, "finished": 1}
    return Outcome(digest="d", figures=figures, work=SESSIONS, backlog=Backlog(*backlog))


def obstacle(name, outcome):
    return why_no_limit_is_met(metric_named(name, [outcome]), outcome)


@pytest.mark.parametrize(
    ("backlog", "has_caution"),
    [
        ((200, 20, 0), False),
        ((200, 21, 0), True),
        ((20, 9, 0), False),
        ((20, 10, 0), True),
        ((3, 3, 0), True),
        ((200, 1, 1), True),
    ],
)
def test_caution_needs_overdue_work_or_more_than_the_last_arrivals(backlog, has_caution):
    assert bool(cautions_of({"baseline": [of_sessions(*backlog)]})) == has_caution


@pytest.mark.parametrize(
    ("backlog", "name", "is_met"),
    [
        ((100, 50, 10), "p99", True),
        ((100, 51, 0), "p99", False),
        ((100, 11, 11), "p99", False),
        ((100, 70, 20), "success", True),
        ((100, 70, 19), "success", False),
    ],
)
def test_no_limit_is_met_if_most_work_is_open_or_much_is_overdue(backlog, name, is_met):
    expected = None if is_met else "too many sessions never ended"
    assert obstacle(name, of_sessions(*backlog)) == expected


def test_reason_for_a_miss_tells_failed_work_from_open_work():
    assert obstacle("p99", of_sessions(100, 0, 0, success=0.01)) == "too few sessions succeeded"
    assert obstacle("p99", of_sessions(100, 90, 90, success=0.01)).startswith("too many")
    assert obstacle("p99", of_sessions(100, 0, 0, success=None)) is None


def test_open_requests_count_for_their_own_client_and_for_all():
    # At one request a second, two may be under way, and ten more may just have arrived.
    assert obstacle("web.p99", of_clients(client(22))) is None
    assert obstacle("web.p99", of_clients(client(24))) == "too many requests never ended"
    stuck = of_clients(client(0), client(90, name="app"))
    assert (obstacle("web.p99", stuck), obstacle("p99", stuck)) == (
        None,
        "too many requests never ended",
    )


@pytest.mark.parametrize(
    ("work", "pauses", "overdue"),
    [
        (client(100), [0], 100),
        (client(20, longest=None), [0], 0),
        (client(20, longest=1.25), [1, 2.5, 2.6], 15),
        (client(20, longest=1.25), [2.6], 20),
        (client(2, longest=1.25), [0], 0),
    ],
)
def test_aggregates_call_overdue_what_rate_and_duration_do_not_explain(work, pauses, overdue):
    assert overdue_in_aggregates(work, pauses) == overdue


def test_cautions_name_whose_work_never_ended_and_the_first_settings():
    both = of_clients(client(30), consumers=(client(40, name="jobs"),))
    assert cautions_of({"baseline": [both]}) == [
        (
            "Of the requests of web, 30 % never ended. The success rate and the latencies "
            "leave them out."
        ),
        (
            "Of the jobs of jobs, 40 % never ended. The success rate and the latencies leave "
            "them out."
        ),
    ]
    assert cautions_of({"n=1": [of_sessions(100, 30, 0), of_sessions(100, 0, 0)]}) == [
        (
            "Of the sessions, 15 % (n=1) never ended. The latencies leave them out, and those "
            "long overdue count as failures."
        )
    ]
    assert cautions_of({name: [of_sessions(10, 10, 0)] for name in "abcdef"}) == [
        (
            "Of the sessions, 100 % (a), 100 % (b), 100 % (c), 100 % (d), 100 % (e), ... never "
            "ended. The latencies leave them out, and those long overdue count as failures."
        )
    ]
    assert "..." not in cautions_of({name: [of_sessions(10, 10, 0)] for name in "abcde"})[0]
    assert cautions_of({"baseline": [of_clients(client(0, longest=None))]}) == []


def test_messages_are_not_counted_again_as_jobs():
    run = of_clients(
        consumers=(client(40, name="jobs"),), work=MESSAGES, backlog=Backlog(100, 40, 0)
    )
    (caution,) = cautions_of({"baseline": [run]})
    assert caution.startswith("Of the messages, 40 % never ended.")


def test_setting_is_named_if_there_is_another():
    runs = {"fast": [of_sessions(10, 0, 0)], "slow": [of_sessions(10, 10, 0)]}
    assert "100 % (slow) never ended" in cautions_of(runs)[0]


def test_caution_names_a_variant_only_if_there_is_another():
    twice = [Outcome(events={PeerEndedAgain.event_name: 1})]
    assert "in 1 of 1 runs;" in cautions_of({"fast": twice})[0]
    assert "in 1 of 1 runs (fast);" in cautions_of({"fast": twice, "baseline": [Outcome()]})[0]
