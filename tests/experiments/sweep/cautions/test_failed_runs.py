"""Work that never ended shows in sweeps, `find` and `gate`, with events and with aggregates."""

import pytest

from foundation_lab import Backend, ClosedLoop, Consumer, Queue, Simulation, Workload, lab, poisson
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, PeerSession
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.gate.api import IncompleteGate
from foundation_lab.experiments.sweep.cautions.failed_runs import bad_news, on_open_work
from foundation_lab.recording.manifest.schema import Defect
from tests.experiments import made_up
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
    assert stuck == pytest.approx(0.2)
    standstill, caution, *_ = results.cautions
    assert standstill == f"The {plural} stopped finishing at 1 s in 2 of 2 runs (hang=10)."
    assert caution.startswith(f"80 % (hang=8), 100 % (hang=10) of the {plural} never finished.")


@KEEP
@pytest.mark.parametrize("model", [sessions, spans, requests])
@pytest.mark.parametrize("limits", [{"at_least": {"success": 0.9}}, {"at_most": {"p99": 1}}])
def test_gate_passes_only_if_the_work_ends(model, limits, keep):
    assert gate(model, keep, limits)
    stuck = gate(model, keep, limits, hang=3)
    assert not stuck
    assert "never finished" in str(stuck)


@KEEP
def test_deadlock_that_leaves_one_session_open_is_seen(keep):
    def deadlock(seed, keep):
        sim = Simulation(seed=seed, keep=keep)
        agent = AgentRegistry(sim).register("ada")
        sim.call_at(1, PeerSession(agent, "mutex").complete)
        PeerSession(agent, "mutex")
        sim.run(until=60)
        return sim

    verdicts = gate(deadlock, keep, {"at_least": {"success": 0.9}})
    assert verdicts.frame.select("value", "met").rows() == [(0.5, False)]


def test_find_rejects_a_latency_of_the_work_that_ended_and_says_why():
    options = {"overrides": {"keep": "aggregates"}, "max_runs": 40, "workers": 0}
    found = lab.find(sessions, "hang", [8, 3, 0], "p99", at_most=1, **options)
    assert found.value == 0
    assert "because too many sessions never ended" in found.cautions[0]


@KEEP
def test_verdict_begins_with_sessions_that_ended_twice(keep, tmp_path):
    results = sweep(sessions, keep, {"twice": [False, True]})
    sentence = "Sessions ended twice with different outcomes in 2 of 2 runs (twice=true)"
    assert results.cautions[0].startswith(sentence)
    lab.report(results, tmp_path / "sweep.html")
    page = (tmp_path / "sweep.html").read_text(encoding="utf-8")
    assert page.index(results.headline) < page.index(sentence)
    assert results.headline.startswith("Sessions ended twice in")


@KEEP
def test_limit_on_requests_that_only_publish_points_to_the_messages(keep):
    def notes(metric):
        return str(gate(messages, keep, {"at_most": {metric: 20}}, has_client=True))

    with pytest.warns(IncompleteGate):
        advice = notes("p99")
    assert ("journeys.p99" in advice, "jobs.p99" in advice) == (keep == "events", keep != "events")
    assert "only publish" not in notes("jobs.p99")


@KEEP
def test_backlog_of_a_queue_counts_towards_its_latency_and_fails_without_a_consumer(keep):
    def broker(seed, keep, workers):
        sim = Simulation(seed=seed, keep=keep)
        jobs, db = Queue(sim, "jobs"), Backend(sim, "db", service_time=3, concurrency=9)
        if workers:
            Consumer(sim, "worker", jobs, lambda message: db.request(), concurrency=workers)
        return each_second(sim, jobs.publish)

    def passed(**limits):
        return [bool(gate(broker, keep, limits, workers=count)) for count in (0, 1, 4)]

    assert passed(at_least={"success": 0.9}) == [False, True, True]
    assert passed(at_most={"p99": 50}) == [False, False, True]


def test_find_on_requests_that_only_publish_points_to_the_messages():
    options = {"overrides": {"has_client": True}, "max_runs": 40, "workers": 0}
    found = lab.find(messages, "keep", ["aggregates"], "p99", at_most=1, **options)
    assert "only publish messages; for processing latency, see metrics such as jobs.p99" in str(
        found
    )


# -- Several kinds of work ------------------------------------------------------------------------


def library(seed, keep="events", loss=0.0, client="readers"):
    sim = Simulation(seed=seed, keep=keep)
    db = Backend(sim, "db", service_time=0.01 + loss / 100)
    Workload(sim, client, poisson(rate=2), db.request)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=loss))
    team = [agents.register(f"agent{number}").name for number in range(3)]
    Coordinator(sim, agents).repeat(team, MajorityVote("Buy?", ["yes"]), interval=2, timeout=1)
    sim.run(until=41.5)
    return sim


@KEEP
def test_verdict_and_plot_lead_with_the_work_that_changed_most(keep):
    options = {"overrides": {"keep": keep}, "seeds": 4, "workers": 0}
    results = lab.sweep(library, {"loss": [0, 0.3, 0.7]}, **options)
    assert results.frame["success"].min() == 1
    votes = library(3, loss=0.7).recording.sessions
    assert results.frame["sessions.success"][-1] == (votes["outcome"] == "ok").mean()
    assert results.view().headline.startswith("`sessions` success rate fell from 100 %")
    assert "sessions" in results.plot().layout.yaxis.title.text


@KEEP
def test_gate_and_find_reject_other_work_that_fails(keep):
    limits = {"at_least": {"success": 0.99}}
    assert not gate(library, keep, limits, loss=0.7)
    assert "votes" not in str(gate(library, keep, limits))
    failed = gate(library, keep, {"at_least": {"sessions.success": 0.9}}, loss=0.7)
    assert not failed
    assert "set a limit" not in str(failed)
    found = lab.find(library, "loss", [0.7], overrides={"keep": keep}, workers=0, **limits)
    assert not found
    assert "sessions.error_rate" in " ".join(found.cautions)


def test_client_with_the_name_of_a_kind_keeps_its_metrics():
    results = lab.sweep(library, seeds=1, overrides={"client": "sessions", "loss": 1}, workers=0)
    rates = results.summary("sessions.success", "work.sessions.success")["estimate"]
    assert rates.to_list() == [1, 0]


def test_caution_lists_the_first_settings():
    results = sweep(requests, "aggregates", {"hang": [1, 2, 3, 4, 5, 6]})
    assert any("(hang=5), ... of the " in caution for caution in results.cautions)


def users(seed, hang_from=FOREVER, *, has_others=False):
    sim = Simulation(seed=seed)

    def call():
        yield FOREVER if sim.now > hang_from else 0.01 * (sim.now + sim.stream("luck").random())

    ClosedLoop(sim, "web", users=2, call=call, think_time=0.1)
    if has_others:
        Workload(sim, "app", poisson(rate=10), lambda: sim.sleep(0.01))
    return sim


def test_warm_up_hides_no_work_that_hangs_and_the_gate_names_its_client():
    options = {"overrides": {"hang_from": 5, "has_others": True}, "seeds": 1, "workers": 0}
    with pytest.warns(IncompleteGate):
        verdicts = lab.gate(users, until=40, warm_up=20, at_least={"app.success": 1}, **options)
    assert verdicts.results.frame["web.success"].item() is None  # nothing started after 20 s
    assert "set a limit on `web.success`" in str(verdicts)


def test_low_latency_before_a_standstill_is_not_better():
    results = lab.sweep(users, {"hang_from": [FOREVER, 10]}, until=40, seeds=3, workers=0)
    view = results.view()
    assert results.headline == "Work stopped finishing in 3 of 6 runs."
    assert "stopped finishing at 10" in str(view)
    assert "better" not in str(results)


@pytest.mark.parametrize(("overdue", "words"), [(0, "were still in flight"), (1, "never finished")])
def test_open_work_is_only_cut_off_unless_some_is_overdue(overdue, words):
    web = made_up.client(ok=300, in_flight=100, stuck=overdue)
    (sentence,) = on_open_work({"baseline": [Outcome(clients=(web,))]})
    assert f"25 % of the `web` requests {words}" in sentence


def test_first_defect_is_bad_news_of_its_setting():
    broken = Outcome(defects=(Defect("bug", "First."), Defect("bug", "Second.")))
    (sentence,) = bad_news({"old": [Outcome()], "new": [Outcome(), broken]})
    assert sentence.endswith("1 of 2 runs (new). First.")
