"""Only a run that the user starts sends notifications, and ``notify=False`` stops that, too."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from threading import Event, Thread

import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab, poisson
from foundation_lab.alerting import (
    AlertRule,
    InMemoryNotifier,
    Notification,
    PagerDutyNotifier,
    Secret,
    WebhookNotifier,
    watch,
)
from foundation_lab.faults import Pause
from tests.alerting.notifying.web_server import Server
from tests.cli.running import command_line

BUSY = AlertRule("Busy", "sum(rate(request_finished_total[30s])) > 1")


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    found = Server()
    monkeypatch.setenv("HOOK", found.url)
    yield found
    found.close()


@pytest.fixture
def posted(server):
    return server.received


def shop(seed=1, *, notifiers=(), runs_itself=False):
    sim = Simulation(seed)
    Workload(sim, "web", constant_rate(2), lambda: None)
    alerts = watch(sim, [BUSY], notifiers=notifiers or [WebhookNotifier(Secret.from_env("HOOK"))])
    if runs_itself:
        sim.run(until=40)
        alerts.finish()
    return sim


@pytest.mark.parametrize(("notify", "count"), [(None, 1), (True, 1), (False, 0)])
@pytest.mark.parametrize(
    "model",
    [shop, lambda: shop, lambda: partial(shop, runs_itself=True)],
    ids=["simulation", "function", "function that finishes its watch"],
)
def test_webhook_is_posted_to_unless_that_is_forbidden(posted, model, notify, count):
    lab.run(model(), until=40, notify=notify)
    assert len(posted) == count


def test_rerun_sends_only_on_request(posted):
    run = lab.run(shop, until=40)
    assert lab.run(run).digest == run.digest
    assert len(posted) == 1
    again = lab.run(run, notify=True)
    assert (again.digest, len(posted)) == (run.digest, 2)
    lab.run(again)
    assert len(posted) == 2


def test_notifiers_still_receive_alerts_but_keep_none_for_a_later_run(posted):
    memory, hook = InMemoryNotifier("memory"), WebhookNotifier(Secret.from_env("HOOK"))
    lab.run(shop(notifiers=[memory, hook]), until=40, notify=False)
    assert (len(memory.notifications), hook.pending, posted) == (1, [], [])


# -- Experiments and reruns ------------------------------------------------------------------------


def outage(seed=1, *, url, rate=2, way="with", hook=None):
    """Return a simulation with one alert, which is attached to a webhook in the given way."""
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.1)
    Workload(sim, "web", poisson(rate), db.request)
    hook = hook or WebhookNotifier(url)
    rules = [AlertRule("Always", "vector(1)")]
    if way == "by hand":
        sim.call_in(1, lambda: hook.notify(Notification("firing", "a#1", "a", "", "", "", 1, 1)))
        sim.call_in(2, hook.flush)
        return sim
    alerts = watch(sim, rules, notifiers=[hook])
    if way == "timer":
        sim.call_in(35, alerts.finish)
    elif way == "with":
        with alerts:
            sim.run(until=40)
    elif way == "thread":
        with ThreadPoolExecutor(1) as pool:
            pool.submit(lambda: (sim.run(until=40), alerts.finish())).result()
    return sim


@pytest.mark.parametrize("way", ["with", "timer", "by hand", "thread", "left open"])
def test_sweep_sends_nothing_and_has_the_events_of_a_run(server, way):
    model = partial(outage, url=server.url, way=way)
    results = lab.sweep(model, seeds=[1], until=40, workers=0)
    assert server.received == []
    assert results.frame["digest"].to_list() == [lab.run(model, seed=1, until=40).digest]
    assert len(server.received) == 1


def in_a_pool(model, seed):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(model, seed, way="with").result()


FEW = {"seeds": 2, "until": 40, "workers": 0}
LIMIT = {"at_most": {"web.error_rate": 0.5}}
RERUNS = {
    "workers": lambda model, _: lab.sweep(model, seeds=2, until=40, workers=1),
    "gate": lambda model, _: lab.gate(model, **LIMIT, **FEW),
    "find": lambda model, _: lab.find(model, "rate", [1, 2], **LIMIT, until=40, workers=0),
    "fault sweep": lambda model, _: lab.fault_sweep(model, until=40, seeds=1, workers=0),
    "recording": lambda model, _: lab.sweep(model, **FEW).recording(0),
    "its replay": lambda model, _: lab.replay(lab.sweep(model, **FEW).recording(0), seed=7),
    "nested run": lambda model, _: lab.sweep(
        lambda seed: lab.run(model, seed=seed, until=40, notify=True), seeds=2, workers=0
    ),
    "in a pool": lambda model, _: lab.sweep(lambda seed: in_a_pool(model, seed), **FEW),
    "impact": lambda _, run: lab.impact(run),
    "anomalies": lambda _, run: lab.anomalies(run, seeds=3),
    "reproduce": lambda _, run: lab.reproduce(run),
    "replay": lambda _, run: lab.replay(run, overrides={"rate": 3}),
    "report": lambda _, run: lab.report(run, "report.md"),
    "saved run": lambda model, run: lab.run(run.save("run"), model),
}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("rerun", RERUNS)
def test_experiment_or_rerun_sends_nothing(server, rerun, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    model = partial(outage, url=server.url, way="timer")
    run = lab.run(model, until=40, inject=[Pause(service="db", start=10, duration=5)])
    assert len(server.received) == 1
    RERUNS[rerun](model, run)
    assert len(server.received) == 1


def test_shared_notifier_keeps_nothing_of_a_sweep_for_the_next_run(server):
    hook = WebhookNotifier(server.url)

    def model(seed):
        return outage(seed, url=None, way="left open", hook=hook)

    lab.sweep(model, **FEW)
    lab.run(model, until=40)
    assert len(server.received) == 1


def test_sweep_does_not_mute_another_thread_that_shares_its_notifier(server):
    hook = PagerDutyNotifier("KEY", url=server.url)
    real = Simulation()
    alerts = watch(real, [AlertRule("Real", "vector(1)")], notifiers=[hook])
    real.run(until=40)
    (waiting,) = hook.pending
    key = hook.body(waiting)["dedup_key"]

    def model(seed):
        sim = outage(seed, url=None, hook=hook)
        hook.flush()
        assert server.received == []
        is_due.set()
        other.join()
        return sim

    is_due = Event()
    other = Thread(target=lambda: is_due.wait(60) and alerts.finish())
    other.start()
    lab.sweep(model, seeds=1, workers=0)
    assert [(body["payload"]["class"], body["dedup_key"]) for _, body in server.received] == [
        ("Real", key)
    ]


def test_validating_a_model_sends_nothing(server, tmp_path):
    code = f"from {__name__} import outage\ndef model(): return outage(url={server.url!r})\n"
    (tmp_path / "paging.py").write_text(code, encoding="utf-8")
    assert command_line("validate", "paging.py:model", folder=tmp_path).returncode == 0
    assert server.received == []


@pytest.mark.parametrize("way", ["with", "thread"])
def test_sweep_flushes_no_notifier_and_leaves_nothing_pending(server, way):
    flushed = []

    class Mailer(WebhookNotifier):
        def flush(self):
            flushed.append(self)

    hook = Mailer(server.url)
    results = lab.sweep(lambda seed: outage(seed, url=None, way=way, hook=hook), **FEW)
    assert (results.frame["digest"].count(), flushed, hook.pending) == (2, [], [])


@pytest.mark.parametrize("way", ["with", "left open"])
def test_sweep_does_not_call_a_notifier_that_sends_at_once(way):
    mails = []

    class Mailer(InMemoryNotifier):
        def notify(self, notification):
            mails.append(notification.rule)

    def model(seed):
        return outage(seed, url=None, way=way, hook=Mailer("mail"))

    with pytest.warns(UserWarning, match="'mail'"):
        results = lab.sweep(model, seeds=[1], until=40, workers=0)
    assert mails == []
    assert results.frame["digest"].to_list() == [lab.run(model, seed=1, until=40).digest]
    assert mails == ["Always"]
