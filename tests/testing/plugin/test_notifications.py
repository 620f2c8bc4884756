"""A test that the plugin repeats notifies in one run, unless its result depends on its notifier."""

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

SHOP = """
import random
from unittest import mock
import pytest
from foundation_lab import Simulation, Workload, constant_rate
from foundation_lab.alerting import AlertRule, InMemoryNotifier, WebhookNotifier, watch

def page():
    with open("pages.txt", "a", encoding="utf-8") as pages:
        print("page", file=pages)

class Pager:
    name = "pager"

    def __init__(self, send=page):
        self.notifications = []
        self.send = send

    def notify(self, notification):
        self.notifications.append(notification)
        self.send()

    def flush(self):
        pass

class Batch(InMemoryNotifier):
    def flush(self):
        page()

@pytest.fixture
def webhook(monkeypatch):
    def post(*_, **__):
        page()
        return mock.Mock(status_code=200, is_success=True)

    client = mock.MagicMock(post=post)
    monkeypatch.setattr("httpx.Client", lambda **_: client)
    return WebhookNotifier("http://pager.test/")

def shop(sim, notifier, limit=0):
    Workload(sim, "shop", constant_rate(1), lambda: None)
    busy = AlertRule("Busy", f"sum(rate(request_finished_total[30s])) > {limit}")
    with watch(sim, [busy], notifiers=[notifier]):
        sim.run(until=90)
    return notifier
"""

each_repetition = pytest.mark.parametrize(
    "option", ["--lab-seeds=3", "--lab-flaky=2", "--lab-check-determinism"]
)


def run(pytester, tests, *options):
    pytester.makepyfile(SHOP + tests)
    return run_pytest(pytester, *options)


def pages(pytester):
    return len((pytester.path / "pages.txt").read_text(encoding="utf-8").splitlines())


@each_repetition
def test_each_test_notifies_once(pytester, option):
    tests = """
def test_own(sim):
    shop(sim, Pager())

def test_deferred(sim):
    shop(sim, Batch())

def test_webhook(sim, webhook):
    shop(sim, webhook)
"""
    run(pytester, tests, option).assert_outcomes(passed=3)
    assert pages(pytester) == 3


@each_repetition
def test_a_test_that_depends_on_its_notifier_still_passes(pytester, option):
    tests = """
@pytest.mark.parametrize("kind", [InMemoryNotifier, Pager])
def test_notifications(sim, kind):
    assert len(shop(sim, kind()).notifications) == 1

def test_results(sim, webhook):
    assert [each.delivered for each in shop(sim, webhook).results] == [True]

def test_reaction(sim):
    shop(sim, Pager(lambda: sim.telemetry.emit("shop.closed")))
"""
    run(pytester, tests, option).assert_outcomes(passed=4)


def test_a_test_may_depend_on_the_notifier_of_a_wider_fixture(pytester):
    tests = """
@pytest.fixture(scope="module")
def pager():
    return shop(Simulation(), Pager())

def test_it(sim, pager):
    assert pager.notifications
"""
    run(pytester, tests, "--lab-check-determinism").assert_outcomes(passed=1)


def test_a_notification_that_only_a_later_seed_has_is_not_hidden(pytester):
    tests = """
def test_it(sim):
    assert not shop(sim, Pager(), limit=0 if sim.seed == 2 else 9).notifications
"""
    run(pytester, tests, "--lab-seeds=3").assert_outcomes(failed=1)


def test_a_nondeterministic_test_notifies_once(pytester):
    tests = """
def test_it(sim):
    sim.telemetry.emit("shop.opened", number=random.SystemRandom().random())
    shop(sim, Pager())
"""
    run(pytester, tests, "--lab-flaky=2").assert_outcomes(failed=1)
    assert pages(pytester) == 1


def test_an_unchanged_test_notifies_once_under_another_schedule(pytester):
    tests = """
@pytest.mark.lab(seeds=3, schedule="shuffle")
def test_it():
    shop(Simulation(), Pager())
"""
    run(pytester, tests, "--lab-virtual").assert_outcomes(passed=1)
    assert pages(pytester) == 1
