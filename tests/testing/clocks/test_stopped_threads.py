# lab: allow-sleep-in-file the sleeps are virtual
"""A negative check warns if it depends on a thread that was stopped with an earlier test."""

import queue
import time
import warnings
from contextlib import contextmanager

import pytest

from foundation_lab import Backend, Simulation, telemetry, testing
from foundation_lab.testing.clocks import thread_origins
from tests.testing.inner import run_pytest
from tests.virtual_runtime.blocks import started

pytest_plugins = ["pytester"]


@contextmanager
def a_test(*, warns=False):
    thread_origins.begin_test()
    with (
        warnings.catch_warnings(record=True, action="error") as caught,
        testing.virtual_time(Simulation()) as sim,
    ):
        yield sim
    assert ["'mailer'" in str(each.message) for each in caught] == [True] * warns


def serve(jobs, idle=None):
    while True:
        try:
            telemetry.emit(jobs.get(timeout=1))
        except queue.Empty:
            if idle:
                telemetry.emit(idle)


def poll(jobs):
    while True:
        time.sleep(1)
        if jobs:
            deliver(jobs.pop())


def deliver(job):
    with telemetry.span("smtp.call"):
        telemetry.emit("mail.sent" if job else "mail.bounced")


class Mailer:
    def __init__(self):
        self.jobs = []
        start(self.work)

    def work(self):
        poll(self.jobs)

    def reject(self):
        telemetry.emit("form.rejected")


def start(*arguments):
    started(*arguments, daemon=True, name="mailer")
    time.sleep(0.5)


def refute(sim, event="mail.sent"):
    with testing.refute_event(sim, event, within=2):
        pass


def count(sim):
    with testing.assert_count(sim, "mail.sent", exactly=1):
        telemetry.emit("mail.sent")


def capture(sim):
    with testing.capture_events(sim, "mail.sent"):
        time.sleep(2)


def monitor(sim):
    with testing.monitor(sim, testing.never("mail.sent")):
        time.sleep(2)


def judge(sim):
    telemetry.emit("form.posted")
    time.sleep(2)
    testing.judge(sim.recording, testing.never("mail.sent"))


def stopped_worker(kind="Queue", idle=None):
    with a_test():
        jobs = getattr(queue, kind)()
        jobs.put("mail.sent")
        start(serve, jobs, idle)
        time.sleep(1)
    return jobs


@pytest.mark.parametrize("kind", ["Queue", "SimpleQueue"])
@pytest.mark.parametrize("check", [refute, count, capture, monitor, judge])
def test_only_the_test_that_gives_the_worker_a_job_is_warned(check, kind):
    jobs = stopped_worker(kind)
    with a_test(warns=True) as sim:
        jobs.put("mail.sent")
        check(sim)
    with a_test() as sim:
        check(sim)


def test_worker_that_emits_without_a_job_is_missed():
    stopped_worker(idle="worker.idle")
    with a_test(warns=True) as sim:
        refute(sim, "worker.idle")


def test_queue_that_another_thread_serves_gives_no_warning():
    jobs = stopped_worker()
    with a_test() as sim:
        start(lambda: time.sleep(60) or serve(jobs))
        jobs.put("mail.sent")
        refute(sim)


@pytest.mark.parametrize(
    ("event", "warns"),
    [("mail.bounced", True), ("smtp.call.exception", True), ("form.rejected", False)],
)
def test_poller_is_missed_only_for_its_own_events_while_its_owner_exists(event, warns):
    with a_test():
        mailer = Mailer()
    with a_test(warns=warns) as sim:
        refute(sim, event)
    del mailer
    with a_test() as sim:
        refute(sim, event)


def test_poller_that_each_test_starts_anew_is_not_missed():
    for _ in range(2):
        with a_test() as sim:
            start(poll, [])
            refute(sim)
    with a_test() as sim:
        refute(sim)


@pytest.mark.parametrize(
    "replace",
    [lambda _: start(lambda: poll([])), lambda sim: Backend(sim, "db", service_time=1)],
    ids=["thread", "model"],
)
def test_poller_is_not_missed_beside_a_similar_thread_or_a_model(replace):
    with a_test():
        start(poll, [])
    with a_test() as sim:
        replace(sim)
        refute(sim)


def test_any_later_failure_names_the_stopped_thread(pytester):
    pytester.makepyfile("""
        import threading, time, pytest

        def test_first():
            threading.Thread(target=time.sleep, args=[9], name="mailer", daemon=True).start()

        @pytest.mark.parametrize("_", [0, pytest.param(1, marks=pytest.mark.real_time)])
        def test_later(_):
            assert False
    """)
    assert run_pytest(pytester, "--lab-virtual").stdout.str().count("mailer") == 2
