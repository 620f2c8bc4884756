"""``notify=False`` stops the webhooks of a model in Python."""

from functools import partial

import pytest

from foundation_lab import Simulation, Workload, constant_rate, lab
from foundation_lab.alerting import AlertRule, InMemoryNotifier, WebhookNotifier, watch

BUSY = AlertRule("Busy", "sum(rate(request_finished_total[30s])) > 1")


@pytest.fixture
def posted(monkeypatch):
    """The notifications that webhooks would have posted; none reaches the network."""
    notifications = []

    def flush(hook):
        notifications.extend(hook.pending)
        hook.pending.clear()

    monkeypatch.setattr(WebhookNotifier, "flush", flush)
    return notifications


def shop(seed=1, *, notifiers=(), runs_itself=False):
    sim = Simulation(seed)
    Workload(sim, "web", constant_rate(2), lambda: None)
    alerts = watch(sim, [BUSY], notifiers=notifiers or [WebhookNotifier("http://hook.test")])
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


def test_replay_keeps_the_choice_until_another_is_made(posted):
    run = lab.run(shop, until=40, notify=False)
    assert lab.run(run).digest == run.digest
    assert posted == []
    assert lab.run(run, notify=True).digest == run.digest
    assert len(posted) == 1


def test_notifiers_still_receive_alerts_but_keep_none_for_a_later_run(posted):
    memory, hook = InMemoryNotifier("memory"), WebhookNotifier("http://hook.test")
    lab.run(shop(notifiers=[memory, hook]), until=40, notify=False)
    assert (len(memory.notifications), hook.pending, posted) == (1, [], [])
