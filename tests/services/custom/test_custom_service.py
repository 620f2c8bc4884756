"""The calls and the main loop of a user's service."""

from itertools import count

import pytest

from foundation_lab import (
    Backend,
    CustomService,
    Latency,
    Rejected,
    Simulation,
    SlowDown,
    TimedOut,
    Timeout,
    Workload,
    inject,
    lab,
    poisson,
    request,
    timestamps,
)
from foundation_lab.services.custom import jobs as jobs_module

EACH, FIXED = 0.01438, 0.18874  # seconds per request, and for each batch


class Srpt(CustomService):
    def main(self):
        while True:
            jobs = yield from self.wait_for_jobs()
            job = min(jobs, key=lambda job: job.size)
            job.size = yield from self.work(job.size, jobs=job, preemptible=True)
            if job.size == 0:
                job.finish()


class Gpu(CustomService):
    def main(self):
        while True:
            batch = yield from self.wait_for_jobs()
            yield from self.work(EACH * len(batch) + FIXED, jobs=batch)
            for job in batch:
                job.finish()


def arrivals_and_ends(sim, until):
    sim.run(until=until)
    recording = sim.recording
    return list(recording.frame("request.started")["time"]), list(recording.requests["time"])


def test_srpt_agrees_with_a_direct_calculation():
    sim = Simulation(seed=1)
    cpu, stream = Srpt(sim, "cpu"), sim.stream("sizes")
    Workload(sim, "jobs", poisson(0.8), lambda: cpu.request(stream.expovariate(1)))
    arrivals, ends = arrivals_and_ends(sim, 500)
    sizes, left, expected = Simulation(seed=1).stream("sizes"), [], []
    for arrival, following in zip(arrivals, [*arrivals[1:], 500], strict=True):
        now, left = arrival, sorted([*left, sizes.expovariate(1)])
        while left and now + left[0] < following:
            now += left.pop(0)
            expected.append(now)
        if left:
            left[0] -= following - now
    assert len(ends) > 300
    assert ends == pytest.approx(expected)


def test_batching_agrees_with_a_direct_calculation():
    sim = Simulation(seed=1)
    Workload(sim, "clients", poisson(0.5 / EACH), Gpu(sim, "gpu").request)
    arrivals, ends = arrivals_and_ends(sim, 12)
    now, expected = 0, []
    while waiting := arrivals[len(expected) :]:
        now = max(now, waiting[0])
        size = sum(arrival <= now for arrival in waiting)
        now += EACH * size + FIXED
        expected += [now] * size
    assert len(ends) > 300
    assert ends == pytest.approx([end for end in expected if end < 12])


def test_preempted_work_keeps_its_progress_and_stops_when_its_caller_gives_up():
    sim = Simulation()
    cpu, limit = Srpt(sim, "cpu"), Timeout(sim, "limit", 1)
    inject(sim, cpu, SlowDown(factor=2))
    Workload(sim, "long", timestamps([1]), lambda: cpu.request(5))
    Workload(sim, "short", timestamps([3]), lambda: limit.call(lambda: cpu.request(2)))
    assert arrivals_and_ends(sim, 20)[1] == [4, 12]


def test_loop_waits_for_a_full_batch_until_its_timeout():
    class Oven(CustomService):
        def main(self):
            while True:
                yield from self.wait_for_jobs()
                for job in (yield from self.wait_for_jobs(2, timeout="5s")):
                    job.finish()

    sim = Simulation()
    Workload(sim, "web", timestamps([1, 2, 3]), Oven(sim, "oven").request)
    assert arrivals_and_ends(sim, 20)[1] == [2, 2, 8]


def test_first_answer_to_a_job_reaches_its_caller():
    class Echo(CustomService):
        def main(self):
            while True:
                for job in (yield from self.wait_for_jobs()):
                    if job.body is None:
                        job.fail(Rejected("empty"))
                    job.finish(job.body)

    sim = Simulation()
    echo = Echo(sim, "echo")
    assert sim.run(sim.process(echo.request(body="hello"))) == "hello"
    assert sim.run(sim.process(request(sim, "web", echo.request))) == "rejected"


class Shelf(CustomService):
    def get(self, db):
        yield from self.work(0.01)
        yield from db.request()

    def swap(self, db):
        yield from self.get(db)


def test_each_public_generator_is_an_operation_unless_the_service_calls_it_itself():
    sim = Simulation()
    shelf, db = Shelf(sim, "shelf"), Backend(sim, "db", service_time=1)
    sim.run(sim.process(shelf.get(db)) & sim.process(shelf.swap(db)))
    assert list(sim.recording.calls.filter(service="shelf")["operation"]) == ["get", "swap"]
    with pytest.raises(TypeError, match=r"Shelf cannot serve.* request"):
        sim.run(sim.process(shelf.request()))


@pytest.mark.parametrize("culprit", ["shelf", "db"])
def test_investigation_tells_the_service_from_what_it_calls(culprit):
    sim = Simulation(seed=1)
    shelf, db = Shelf(sim, "shelf"), Backend(sim, "db", service_time=0.01)
    Workload(sim, "web", poisson(10), lambda: shelf.get(db))
    inject(sim, shelf if culprit == "shelf" else db, Latency(delay=0.3, start=60, duration=20))
    sim.run(until=120)
    assert lab.investigate(sim.recording).service == culprit


def test_loop_that_the_constructor_starts_is_refused():
    with pytest.raises(TypeError, match=r"run\(\).* rename it to main"):

        class Machine(CustomService):
            def __init__(self, sim, name):
                super().__init__(sim, name)
                sim.process(self.run())

            def run(self):
                yield 1


def test_kind_follows_the_name_of_the_class_but_is_never_a_built_in_one():
    kinds = [type(name, (CustomService,), {}).kind for name in ("TapeRobot", "Server", "Cache")]
    assert kinds == ["tape_robot", "custom_server", "custom_cache"]


def test_job_has_a_size_of_one_by_default_and_no_work_is_left_of_it():
    class Mill(CustomService):
        def main(self):
            while True:
                for job in (yield from self.wait_for_jobs()):
                    job.finish((yield from self.work(job.size)))

    sim = Simulation()
    mill = Mill(sim, "mill")
    assert (sim.run(sim.process(mill.request())), sim.now) == (0, 1)
    assert (sim.run(sim.process(mill.request(0))), sim.now) == (0, 1)


def test_coroutine_is_an_operation_that_is_awaited():
    class Till(CustomService):
        async def pay(self):
            await self.sim.do(self.work(2))
            return "paid"

    async def main():
        return await Till(sim, "till").pay()

    sim = Simulation()
    assert sim.run_async(main()) == "paid"
    assert sim.recording.calls["operation", "duration"].rows() == [("pay", 2)]


def test_main_loop_is_a_named_daemon_on_the_node_of_its_service():
    class Mill(CustomService):
        def main(self):
            process = sim.active_process
            sim.telemetry.emit("mill.began", loop=process.name, is_daemon=process.daemon)
            yield from self.wait_for_jobs()

    sim = Simulation()
    with sim.telemetry.context(node="north"):
        mill = Mill(sim, "mill", health_interval=2)
    sim.call_at(1, mill.kill)
    sim.call_at(2, mill.restart)
    sim.run(until=5)
    assert (
        sim.recording.frame("mill.began")["node", "loop", "is_daemon"].rows()
        == [("north", "mill.main", True)] * 2
    )
    assert list(sim.recording.frame(mill.ServiceHealth)["time"]) == [2, 4]


class Kiln(CustomService):
    loops = 0

    def main(self):
        self.loops += 1
        for job in (yield from self.wait_for_jobs(timeout=60)):
            job.finish()


def test_timeout_that_is_no_longer_needed_does_not_prolong_the_run():
    sim = Simulation()
    Workload(sim, "web", timestamps([1]), Kiln(sim, "kiln").request)
    sim.run()
    assert sim.now == 1


def test_restart_before_the_run_starts_only_one_loop():
    sim = Simulation()
    kiln = Kiln(sim, "kiln")
    kiln.kill()
    kiln.restart()
    sim.run(until=1)
    assert kiln.loops == 1


# -- Long backlogs ---------------------------------------------------------------------------------


def lists_of_an_overloaded_loop(take_one):
    """Run a loop that falls behind by 600 jobs; return the length of each list that it got."""
    sim, lengths = Simulation(seed=1), []
    still_open = {}

    class Slow(CustomService):
        def main(self):
            while True:
                jobs = yield from self.wait_for_jobs()
                assert isinstance(jobs, list)
                assert [job.body for job in jobs] == list(still_open)
                lengths.append(len(jobs))
                job, length = take_one(jobs), len(jobs)
                yield 0.01
                assert len(jobs) == length  # later arrivals are not in it
                still_open.pop(job.body, None)
                job.finish()

    def call(number):
        still_open[number] = None
        try:
            with sim.deadline(1.005 if number % 7 == 3 else 100):
                yield from slow.request(body=number)
        except TimedOut:
            still_open.pop(number, None)

    slow, numbers = Slow(sim, "slow"), count()
    Workload(sim, "users", poisson(400), lambda: call(next(numbers)))
    sim.run(until=2.5)
    assert len(still_open) > 600
    return lengths


@pytest.mark.parametrize("place", [0, -1])
def test_long_backlog_is_listed_without_a_copy(place, monkeypatch):
    copies, copy = [], jobs_module._Backlog.__init__
    monkeypatch.setattr(
        jobs_module._Backlog, "__init__", lambda *given: copies.append(copy(*given))
    )
    assert len(lists_of_an_overloaded_loop(lambda jobs: jobs[place])) > 200
    assert 2 <= len(copies) < 10


@pytest.mark.parametrize("change", ["pop", "reverse", "sort", "swap"])
def test_loop_may_change_a_long_list_of_jobs(change):
    def take_one(jobs):
        if change == "pop":
            return jobs.pop(0)
        if change == "swap":
            jobs[0], jobs[-1] = jobs[-1], jobs[0]
        else:
            jobs.reverse() if change == "reverse" else jobs.sort(key=lambda job: -job.body)
        return jobs[0]

    assert len(lists_of_an_overloaded_loop(take_one)) > 200


def test_long_lists_of_jobs_that_a_loop_keeps_stay_as_they_were():
    kept = []
    lists_of_an_overloaded_loop(lambda jobs: kept.append((jobs, list(jobs))) or jobs[0])
    assert all(jobs == copy for jobs, copy in kept)
