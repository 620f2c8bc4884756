"""Of the runs of a test, only the first sends notifications to a server."""

import pytest

from tests.alerting.notifying.web_server import Server
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

SHOP = """
import os
from concurrent.futures import ThreadPoolExecutor
import pytest
from foundation_lab import Simulation, Workload, alerting, constant_rate

URL = os.environ["HOOK"]

def shop(sim, *notifiers):
    Workload(sim, "shop", constant_rate(1), lambda: None)
    busy = alerting.AlertRule("Busy", "sum(rate(request_finished_total[30s])) > 0")
    with alerting.watch(sim, [busy], notifiers=notifiers):
        sim.run(until=90)
"""


@pytest.fixture
def server(monkeypatch):
    found = Server()
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    monkeypatch.setenv("HOOK", found.url)
    yield found
    found.close()


def run(pytester, tests, *options):
    pytester.makepyfile(SHOP + tests)
    return run_pytest(pytester, *options)


@pytest.mark.parametrize(
    "option", ["--lab-seeds=3", "--lab-flaky=2", "--lab-check-determinism", "--lab-search=3"]
)
def test_each_test_sends_once_and_fills_its_memory_in_each_run(pytester, server, option):
    tests = """
@pytest.fixture(scope="module")
def hook():
    return alerting.WebhookNotifier(URL)

def test_new_notifiers(sim):
    memory = alerting.InMemoryNotifier()
    shop(sim, memory, alerting.SlackNotifier(URL), alerting.PagerDutyNotifier("key", url=URL))
    assert len(memory.notifications) == 1

@pytest.mark.parametrize("number", range(2))
def test_shared_notifier(sim, hook, number):
    shop(sim, hook)
"""
    run(pytester, tests, option).assert_outcomes(passed=3)
    assert len(server.received) == 4


def test_later_seeds_send_nothing_from_another_thread(pytester, server):
    tests = """
def test_it(sim):
    with ThreadPoolExecutor() as pool:
        pool.submit(lambda: shop(Simulation(), alerting.WebhookNotifier(URL))).result()
"""
    run(pytester, tests, "--lab-seeds=3").assert_outcomes(passed=1)
    assert len(server.received) == 1


def test_later_seed_that_expects_a_delivery_is_told_why_there_is_none(pytester, server):
    tests = """
def test_it(sim):
    shop(sim, hook := alerting.WebhookNotifier(URL))
    assert [each.delivered for each in hook.results] == [True]
"""
    result = run(pytester, tests, "--lab-seeds=2")
    result.assert_outcomes(failed=1)
    assert "only the first run of a test sends" in result.stdout.str()
    assert len(server.received) == 1


@pytest.mark.usefixtures("server")
def test_later_seed_cannot_hide_a_notification(pytester):
    tests = """
class Pager(list):
    name = "pager"
    notify = list.append

    def flush(self):
        pass

def test_own_notifier(sim):
    pager = Pager()
    shop(sim, *[pager] * sim.seed)
    assert not pager

def test_webhook(sim):
    hook = alerting.WebhookNotifier(URL)
    shop(sim, *[hook] * sim.seed)
    assert not hook.results
"""
    run(pytester, tests, "--lab-seeds=2").assert_outcomes(failed=2)


@pytest.mark.parametrize("option", ["--lab-seeds=2", "--lab-check-determinism"])
def test_wider_fixture_sends_once_at_its_setup_and_once_at_its_teardown(pytester, server, option):
    tests = """
@pytest.fixture(scope="module")
def announced():
    shop(Simulation(), alerting.WebhookNotifier(URL))
    yield
    shop(Simulation(), alerting.WebhookNotifier(URL))

def test_it(sim, announced):
    pass
"""
    run(pytester, tests, option).assert_outcomes(passed=1)
    assert len(server.received) == 2
