"""Concurrent runs give the results of runs made alone, and leave the process as it was."""

import os
import queue
import random
import signal
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
import simpy

from foundation_lab import lab
from foundation_lab.errors import RunInterrupted, SimulationFailed, ignoring_warnings
from foundation_lab.experiments.harness.run_cache.inputs import InputWatch
from foundation_lab.simulation.parallel_runs import pausing, turns
from tests.platforms import needs
from tests.simulation.parallel_runs.programs import (
    PATIENCE,
    coroutine,
    crossed,
    function,
    hooks,
    plain_simpy,
    recorded,
    started,
)

WAYS = [function, plain_simpy, recorded, coroutine]


@pytest.mark.parametrize("first", WAYS)
@pytest.mark.parametrize("second", WAYS)
def test_runs_that_wait_for_each_other_keep_their_results(first, second):
    alone, before = (first(1), second(2)), hooks()
    assert crossed(first, second) == alone
    assert hooks() == before


def test_many_kinds_of_run_share_a_pool():
    def scenario(seed):
        return lab.run("first_run", seed=seed, until=1).digest

    jobs = [(way, seed) for seed in range(3) for way in (*WAYS, scenario)]
    alone, before = [way(seed) for way, seed in jobs], hooks()
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda job: job[0](job[1]), jobs)) == alone
    assert hooks() == before


SCRIPT = """
import random, sys, simpy, meeting, settings
meeting.midway[sys.argv[1]]()
import settings, __main__
assert __main__.__file__ == __file__
env = simpy.Environment()
env.run(until=settings.LENGTH + int(sys.argv[1]) + random.random())
"""


def test_scripts_keep_their_arguments_and_neighbours(tmp_path, monkeypatch):
    meeting = SimpleNamespace(midway={})
    monkeypatch.setitem(sys.modules, "meeting", meeting)

    def script(seed, midway=tuple):
        folder, meeting.midway[str(seed)] = tmp_path / str(seed), midway
        folder.mkdir(exist_ok=True)
        (folder / "settings.py").write_text(f"LENGTH = {seed}00", encoding="utf-8")
        (folder / "model.py").write_text(SCRIPT, encoding="utf-8")
        return lab.run(folder / "model.py", seed=seed, arguments=[seed]).facts.until

    alone, before = (script(1), script(2)), hooks()
    assert crossed(script, script) == alone
    assert hooks() == before
    assert "settings" not in sys.modules


def test_cached_experiments_see_their_own_inputs():
    def experiment(seed, midway):
        with (watch := InputWatch()).run():
            midway()
            os.environ.get(f"SETTING_{seed}")
        return [each.name for each in watch.inputs]

    before = hooks()
    assert crossed(experiment, experiment) == (["SETTING_1"], ["SETTING_2"])
    assert hooks() == before


def test_overlapping_replays_hide_only_their_own_warnings():
    def replay(_seed, midway):
        with ignoring_warnings():
            midway()
            warnings.warn("own", stacklevel=1)
            started(warnings.warn, "other").result(PATIENCE)

    with warnings.catch_warnings(record=True, action="always") as seen:
        before = hooks()
        crossed(replay, replay)
        assert hooks() == before
    assert [str(each.message) for each in seen] == ["other", "other"]


@pytest.mark.parametrize("outer", [function, plain_simpy, coroutine])
@pytest.mark.parametrize("wait", ["join", "pool", "queue", "simple queue", "spin"])
def test_model_waits_for_a_thread_that_runs_a_model(outer, wait):
    alone, inner = (outer(1), [function(2)]), []
    jobs, answers = queue.Queue() if wait == "queue" else queue.SimpleQueue(), queue.SimpleQueue()

    def midway():
        if "queue" in wait:
            jobs.put(2)
            inner.append(answers.get(timeout=PATIENCE))
            return
        future = started(function, 2) if wait == "join" else pool.submit(function, 2)
        if wait == "join":
            future.thread.join(PATIENCE)
        # lab: allow-sleep this thread must stay busy
        while wait == "spin" and not future.done():
            pass
        inner.append(future.result(PATIENCE))

    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        if "queue" in wait:
            started(lambda: answers.put(function(jobs.get())))
        assert (outer(1, midway), inner) == alone


def test_busy_process_does_not_prevent_borrowing():
    def spin():
        # lab: allow-sleep this thread must stay busy
        while not done:
            pass

    alone, done = (coroutine(1), coroutine(2)), []
    started(spin)
    try:
        assert crossed(coroutine, coroutine) == alone
    finally:
        done.append(True)


def test_paused_run_draws_nothing_on_the_line_in_which_it_wakes():
    def woken(seed):
        def wait_and_draw():
            go.put(None)
            drawn.append((wake.get(), random.random()))

        return function(seed, wait_and_draw)

    def wake_the_other():
        wake.put(None)
        # lab: allow-sleep this thread must stay busy
        while not (turns.WAITING_FOR_A_TURN or len(drawn) > 1):
            pass

    go, wake, drawn = queue.SimpleQueue(), queue.SimpleQueue(), []
    wake.put(None)
    alone = woken(1), function(2)
    go.get()
    other = started(lambda: (go.get(), function(2, wake_the_other))[1])
    assert (woken(1), other.result(PATIENCE)) == alone
    assert drawn[0] == drawn[1]


def test_failure_of_the_earlier_run_leaves_the_later_one_intact():
    def failing(seed, midway):
        with pytest.raises(SimulationFailed):
            function(seed, lambda: (midway(), 1 / 0))

    alone, before = function(2), hooks()
    assert crossed(failing, function) == (None, alone)
    assert hooks() == before


@pytest.fixture
def run_in_progress():
    """A run in another thread, which waits until the end of the test and must not be disturbed."""
    alone, is_in, may_end = plain_simpy(1), threading.Event(), threading.Event()
    before = hooks()
    future = started(plain_simpy, 1, lambda: (is_in.set(), may_end.wait(PATIENCE)))
    assert is_in.wait(PATIENCE)
    yield before
    may_end.set()
    assert future.result(PATIENCE) == alone
    assert hooks()[0] == before[0]


def test_other_threads_get_neither_seed_nor_generators_of_a_run(run_in_progress):
    random.Random()  # would shift the seeds of the run's own generators
    with lab.record() as runs:
        simpy.Environment().run(until=1)
    assert runs[0].facts.seed == 0


def test_ctrl_c_ends_the_wait_for_a_turn(run_in_progress, monkeypatch):
    monkeypatch.setattr(turns, "nap", lambda _: signal.raise_signal(signal.SIGINT))
    with pytest.raises(KeyboardInterrupt):
        function(2)
    assert len(turns._TURNS) == 1


def test_ctrl_c_concerns_only_the_run_of_the_main_thread(run_in_progress):
    with pytest.warns(RunInterrupted):
        function(2, lambda: signal.raise_signal(signal.SIGINT))


@needs("os.fork")
def test_fork_is_free_of_another_threads_run(run_in_progress, monkeypatch):
    alone = coroutine(2)
    monkeypatch.setattr(turns, "nap", lambda _: os._exit(2))
    with ignoring_warnings():  # of forks in a process with threads
        child = os.fork()
    if not child:
        is_free = False
        try:
            is_unseeded = hooks()[0][0] == run_in_progress[0][0]
            is_free = is_unseeded and random.getstate() != run_in_progress[1][0]
            is_free = is_free and coroutine(2) == alone
        finally:
            os._exit(not is_free)
    assert os.waitpid(child, 0)[1] == 0


def test_seeded_record_block_gives_way_at_once(monkeypatch):
    monkeypatch.setattr(turns, "STANDSTILL", 10**9)
    alone, go = function(2), threading.Event()
    other = started(lambda: go.wait(PATIENCE) and function(2))
    with lab.record(seed=1) as runs:
        go.set()
        assert other.result(PATIENCE) == alone
    assert not runs


def test_helper_sees_the_seed_that_its_model_has_set():
    def midway():
        random.seed(5)
        drawn.append(started(coroutine, 2).result(PATIENCE)[0])

    drawn = []
    function(1, midway)
    assert drawn == [random.Random(5).random()]


def test_busy_run_lends_its_turn_at_last_with_a_warning(monkeypatch):
    monkeypatch.setattr(turns, "STANDSTILL", 10**9)
    monkeypatch.setattr(turns, "LONGEST_TURN", 5)
    alone = function(1), function(2)
    with pytest.warns(RuntimeWarning):
        assert crossed(function, function) == alone


def test_overlap_warns_if_the_lenders_threads_keep_running():
    def delegating(seed, midway):
        return function(seed, lambda: started(midway).result(PATIENCE))

    with pytest.warns(RuntimeWarning):
        crossed(delegating, function)


def test_overlap_warns_and_restores_the_hooks_if_threads_cannot_be_paused(monkeypatch):
    monkeypatch.setattr(pausing.Pause, "request", lambda *_: False)
    before = hooks()
    with pytest.warns(RuntimeWarning):
        crossed(function, function)
    assert hooks() == before


def test_idle_pool_of_a_lender_gives_no_warning():
    def with_a_pool(seed, midway):
        with ThreadPoolExecutor(1) as pool:
            return function(seed, lambda: (pool.submit(int).result(), midway()))

    assert crossed(with_a_pool, function) == (function(1), function(2))


def test_helper_borrows_from_a_blocked_model_at_once(monkeypatch):
    monkeypatch.setattr(turns, "BRIEF", 10**9)
    assert function(1, lambda: started(function, 2).result(PATIENCE)) == function(1)
