"""A run or a recording takes the events of the threads that work for it, and no others."""

import queue
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from multiprocessing.pool import ApplyResult, ThreadPool

import pytest
import simpy

from foundation_lab import Simulation, Workload, lab, poisson, telemetry
from foundation_lab.telemetry.application import listeners, ownership, receiving
from tests.simulation.parallel_runs.programs import (
    PATIENCE,
    crossed,
    function,
    plain_simpy,
    started,
)

job = partial(telemetry.emit, "job.done")


def run_with(action, sim=None):
    """Call a function at time 1, and return the times of the recorded jobs."""
    sim = sim or Simulation()
    sim.call_in(1, lambda: action() and None)
    sim.run()
    return sim.recording.frame("job.done")["time"].to_list() if len(sim.recording) else []


def tick_until(sim, is_done):
    while not is_done():
        yield sim.timeout(1)


@pytest.fixture
def older_pool():
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        yield pool


def test_events_of_started_threads_and_their_threads_are_kept():
    assert run_with(lambda: started(lambda: (job(), started(job).result())).result()) == [1, 1]


def test_events_of_a_job_in_an_older_pool_are_kept(older_pool):
    assert run_with(lambda: older_pool.submit(job).result()) == [1]


@pytest.mark.parametrize("kind", [queue.Queue, queue.LifoQueue, queue.PriorityQueue])
def test_events_of_a_queue_worker_are_kept(kind):
    jobs = kind()
    worker = started(lambda: [(jobs.get(), job()) for _ in range(3)])
    assert run_with(lambda: ([*map(jobs.put, (7, 7, 8))], worker.result(PATIENCE))) == [1, 1, 1]


@pytest.mark.parametrize("method", ["map", "imap", "imap_unordered"])
def test_job_in_an_older_multiprocessing_pool_gets_the_seed_and_keeps_its_events(method):
    def digest(apply):
        def model():
            sim = Simulation()
            sim.call_in(1, lambda: list(apply(lambda _: job(x=random.Random().random()), [1, 2])))
            return sim

        return lab.run(model, until=2).digest

    plain = ApplyResult.__init__
    with ThreadPool(1) as pool:
        assert digest(getattr(pool, method)) == digest(map)
    assert ApplyResult.__init__ is plain


def test_multiprocessing_worker_serves_the_submitter_of_its_job():
    pools = queue.SimpleQueue()
    stranger = started(lambda: pools.get(timeout=PATIENCE).apply(ownership.scopes))
    with ownership.Scope("model") as scope, ThreadPool(1) as pool:
        pools.put(pool)
        assert stranger.result(PATIENCE) == []
        assert pool.apply(ownership.scopes) == [scope]


def test_awaited_stranger_gets_the_seed_of_the_run():
    def draw():
        return random.Random().random()

    def model(fetch):
        sim = Simulation()
        sim.call_in(1, lambda: drawn.append(fetch()))
        return sim

    drawn, jobs = [], queue.SimpleQueue()
    stranger = started(lambda: jobs.get(timeout=PATIENCE) and draw())
    lab.run(lambda: model(draw), until=2)
    with pytest.warns(RuntimeWarning):
        lab.run(lambda: model(lambda: jobs.put("job") or stranger.result(PATIENCE)), until=2)
    assert drawn[0] == drawn[1]


def test_thread_that_shows_the_progress_is_no_helper(older_pool, monkeypatch):
    def model():
        yield from tick_until(sim, display.done)
        older_pool.submit(job).result()

    monkeypatch.setattr(listeners, "STRANGER_NAPS", 20_000)
    sim, updates = Simulation(), queue.Queue()
    display = started(lambda: (updates.get(timeout=PATIENCE), telemetry.emit("page.updated")))
    sim.process(model())
    sim.run(progress=updates.put)
    assert sim.recording.counts == {"job.done": 1}


def test_thread_that_a_model_function_starts_works_for_its_simulation():
    def model():
        sim, go = Simulation(), threading.Event()
        worker = started(lambda: go.wait(PATIENCE) and job())
        sim.call_in(1, lambda: (go.set(), worker.result(PATIENCE)))
        return sim

    assert lab.run(model, until=2).counts == {"job.done": 1}


def test_thread_stays_a_helper_in_the_next_call_of_run():
    sim, go, workers = Simulation(), threading.Event(), []
    run_with(lambda: workers.append(started(lambda: go.wait(PATIENCE) and job())), sim)
    assert run_with(lambda: (go.set(), workers[0].result(PATIENCE)), sim) == [2]


def test_events_of_an_awaited_stranger_are_kept_with_one_warning(monkeypatch):
    monkeypatch.setattr(listeners, "STRANGER_NAPS", 3)
    go = threading.Event()
    stranger = started(lambda: (go.wait(PATIENCE), job(), job()))
    with pytest.warns(RuntimeWarning) as seen:
        assert run_with(lambda: (go.set(), stranger.result(PATIENCE))) == [1, 1]
    assert len(seen) == 1


def test_test_takes_the_events_of_any_thread():
    sim, go = Simulation(), threading.Event()
    stranger = started(lambda: (go.wait(PATIENCE), job()))
    with receiving(sim.telemetry):
        assert run_with(lambda: (go.set(), stranger.result(PATIENCE)), sim) == [1]


@pytest.mark.parametrize("shares_a_pool", [False, True])
def test_servers_events_go_to_its_recording_and_not_to_a_run(shares_a_pool, monkeypatch):
    def request():
        with telemetry.span("portal.login"):
            job()

    def serve():
        assert go.wait(PATIENCE)
        return pool.submit(request).result() if shares_a_pool else request()

    def model():
        sim = Simulation()
        sim.call_in(0, lambda: (pool.submit(int).result(), go.set()))
        sim.process(tick_until(sim, server.done))
        return sim

    monkeypatch.setattr(listeners, "STRANGER_NAPS", 20_000)
    go, is_recording = threading.Event(), threading.Event()
    with ThreadPoolExecutor(1) as pool:
        server = started(serve)
        run = started(lambda: is_recording.wait() and lab.run(model, until=1e9, progress=False))
        with lab.record() as runs:
            is_recording.set()
            assert len(run.result(PATIENCE)) == 0
    assert [len(each) for each in runs] == [3]


def test_overlapping_simulations_keep_their_own_events():
    def run(count, midway):
        return run_with(lambda: (midway(), [started(job).result() for _ in range(count)]))

    assert crossed(run, run) == ([1], [1, 1])


def test_unawaited_helper_gives_a_warning():
    def emit_until_noticed():
        for _ in range(200_000):  # on a busy machine, thousands can pass before the model's turn
            job()
            if sim.run_observers._listener.doubts:
                return

    def model():
        yield from tick_until(sim, started(emit_until_noticed).done)

    sim = Simulation()
    sim.process(model())
    with pytest.warns(RuntimeWarning):
        sim.run()


def test_two_threads_cannot_corrupt_the_recorder(request):
    request.addfinalizer(partial(sys.setswitchinterval, sys.getswitchinterval()))
    sys.setswitchinterval(1e-6)
    sim, go = Simulation(), threading.Event()
    Workload(sim, "web", poisson(100), lambda: None)
    other = started(
        lambda: go.wait() and [sim.telemetry.emit("job.done", n=n) for n in range(9000)]
    )
    sim.call_in(1, go.set)
    sim.run(sim.process(tick_until(sim, other.done)))
    rows = sim.recording.frame("job.done", ["n", "sequence"]).rows()
    assert rows == list(enumerate(other.result()))
    assert len(sim.recording) == sim.telemetry.sequence


def test_overlapping_blocks_record_their_own_threads():
    def record(user, midway):
        with lab.record() as runs:
            job(user=user)
            midway()
            started(partial(job, user=user)).result()
        return runs[0].frame("job.done")["user"].to_list()

    with lab.record() as around:
        assert crossed(record, record) == ([1, 1], [2, 2])
    assert len(around[0]) == 4


def test_inner_block_records_a_server_of_the_outer_one():
    go = threading.Event()
    with lab.record() as outer:
        server = started(lambda: go.wait(PATIENCE) and job())
        with lab.record() as inner:
            go.set()
            server.result(PATIENCE)
    assert len(inner[0]) == len(outer[0]) == 1


def test_block_records_the_models_that_it_hands_to_a_pool(older_pool):
    with lab.record() as runs:
        older_pool.submit(plain_simpy, 1).result()
        older_pool.submit(function, 1).result()
    with lab.record() as inline:
        plain_simpy(1)
        function(1)
    assert [each.digest for each in runs] == [each.digest for each in inline]


def test_block_records_a_strangers_bare_model_with_a_warning():
    def record():
        with lab.record() as runs:
            go.set()
            stranger.result(PATIENCE)
        return len(runs)

    go = threading.Event()
    stranger = started(lambda: go.wait(PATIENCE) and simpy.Environment().run(until=1))
    with pytest.warns(RuntimeWarning):
        assert record() == 1


def test_fast_path_closes_before_a_helper_can_use_it():
    sim = Simulation()
    run_with(tuple, sim)
    assert sim.telemetry._plain
    run_with(lambda: started(int).result(), sim)
    assert not sim.telemetry._plain


def test_hooks_cover_queues_once_the_first_thread_starts(monkeypatch):
    monkeypatch.setattr(ownership, "_threads", dict)
    plain = queue.Queue._put
    with ownership.Scope("model"):
        assert queue.Queue._put is plain
        started(int).result()
        assert queue.Queue._put is not plain
    assert queue.Queue._put is plain
