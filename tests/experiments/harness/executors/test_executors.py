"""The table is the same wherever runs take place, and whichever process is killed."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
import weakref
from collections import Counter
from concurrent.futures import Executor, Future, ProcessPoolExecutor, ThreadPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from functools import partial

import psutil
import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.executors import idle_workers, pool, worker
from foundation_lab.experiments.harness.executors.pool import DIED
from tests.cli.running import ROOT, command_line
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import queue, shop, sweep_here, troubled
from tests.platforms import needs

PLAN = {"vary": {"slots": [1, 2]}, "seeds": 4}


@pytest.fixture(scope="module")
def serial():
    return sweep_here(queue, **PLAN)


def repeated(folder):
    starts = Counter((folder / "starts").read_text().split())
    return {run: count for run, count in starts.items() if count > 1}


def test_killed_worker_costs_only_its_run(serial, tmp_path):
    def in_a_cell(seed, slots):
        return troubled(tmp_path, "dies", seed, slots)

    assert lab.sweep(in_a_cell, **PLAN, workers=2).digest == serial.digest
    assert repeated(tmp_path) == {"1,2": 2}


@with_failing_runs
def test_run_that_always_kills_its_worker_is_a_failed_row(serial, tmp_path):
    frame = lab.sweep(partial(troubled, tmp_path, "always dies"), **PLAN, workers=1).frame
    assert frame.filter(status="failed").select("seed", "slots", "error").rows() == [(1, 2, DIED)]
    assert frame.filter(status="complete").equals(serial.frame.remove(seed=1, slots=2))


def test_order_in_which_runs_end_does_not_matter(serial):
    class Backwards(Executor):
        waiting = ()

        def submit(self, function, *arguments):
            self.waiting = ((Future(), function(*arguments)), *self.waiting)
            for future, result in self.waiting if len(self.waiting) == 8 else ():
                future.set_result(result)
            return self.waiting[0][0]

    results = lab.sweep(queue, **PLAN, executor=Backwards())
    assert results.digest == serial.digest != sweep_here(queue, PLAN["vary"], seeds=3).digest
    assert results.summary().equals(serial.summary())


@pytest.mark.filterwarnings("ignore:.*fork")
@pytest.mark.parametrize("kind", [ThreadPoolExecutor, ProcessPoolExecutor])
def test_executors_of_the_standard_library_work_and_stay_open(kind, serial):
    with kind(2) as executor:
        assert lab.sweep(queue, **PLAN, executor=executor).digest == serial.digest
        assert executor.submit(abs, -1).result() == 1


def test_local_workers_replace_a_broken_executor(serial):
    class Broken(Executor):
        def submit(self, *_):
            raise BrokenProcessPool("a worker died")

    with pytest.warns(RuntimeWarning, match="remaining runs will use local workers"):
        assert lab.sweep(queue, **PLAN, executor=Broken(), workers=1).digest == serial.digest


@with_failing_runs
def test_failure_of_the_executor_is_a_row_but_is_not_stored(serial, tmp_path):
    class Unreachable(Executor):
        def submit(self, *_):
            future = Future()
            future.set_exception(ConnectionError("no route"))
            return future

    lost = lab.sweep(queue, **PLAN, executor=Unreachable(), out=tmp_path)
    assert set(lost.frame["error"]) == {"ConnectionError: no route"}
    assert sweep_here(queue, **PLAN, out=tmp_path).digest == serial.digest


def test_function_that_cannot_be_sent_names_a_remedy_that_works(tmp_path):
    lock = threading.Lock()
    with pytest.raises(TypeError, match="workers=0"):
        lab.sweep(lambda seed: lock.locked())
    assert len(sweep_here(lambda seed: lock.locked(), out=tmp_path)) == 20


@pytest.mark.server
def test_dask_cluster_survives_crashing_runs_and_a_killed_worker(serial, tmp_path):
    pytest.importorskip("distributed")
    (crashes := tmp_path / "crashes").mkdir()
    program = f"""
import os
from functools import partial
from distributed import Client, LocalCluster
from tests.experiments.harness.models import lab, troubled
here = dict(host="127.0.0.1", dashboard_address=None, worker_dashboard_address="127.0.0.1:0")
with LocalCluster(n_workers=2, threads_per_worker=1, **here) as cluster, Client(cluster) as client:
    def sweep(folder, trouble):
        return lab.sweep(partial(troubled, folder, trouble), **{PLAN}, executor=client)
    before = client.run(os.getpid)
    errors = sweep({str(crashes)!r}, "always dies").frame["error"].drop_nulls().to_list()
    print(errors, client.run(os.getpid) == before, flush=True)
    results = sweep({str(tmp_path)!r}, "kills its parent")
    print(results.digest, cluster.scheduler_address, flush=True)
    input()
"""
    with started(program) as cluster:
        assert cluster.stdout.readline() == f"{[DIED]} True\n"  # and it has cost no worker
        digest, address = cluster.stdout.readline().split()
        assert (digest, repeated(tmp_path)["1,2"]) == (serial.digest, 2)
        arguments = ("sweep", shop(tmp_path), "--seeds", 1, "--json", "--scheduler", address)
        done = command_line(*arguments, folder=tmp_path)
        assert sweep_here(shop(tmp_path), seeds=1).digest in done.stdout
        cluster.communicate("\n")


def started(program):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    return subprocess.Popen(
        [sys.executable, "-c", program], cwd=ROOT, text=True, start_new_session=True, **pipes
    )


@pytest.mark.parametrize("end", ["killed", pytest.param("Ctrl-C", marks=needs("os.killpg"))])
def test_sweep_resumes_without_repeating_a_finished_run(end, serial, tmp_path):
    program = f"""
from functools import partial
from tests.experiments.harness.models import lab, troubled
model, show = partial(troubled, {str(tmp_path)!r}, "hangs"), partial(print, flush=True)
print(lab.sweep(model, **{PLAN}, workers=2, out={str(tmp_path)!r}, progress=show))
"""
    with started(program) as parent:
        assert "7 8\n" in parent.stdout
        if end == "killed":
            parent.kill()
        else:
            os.killpg(parent.pid, signal.SIGINT)  # a terminal signals the workers, too
        output, errors = parent.communicate(timeout=60)  # a living worker keeps the pipes open
    if end == "Ctrl-C":
        assert "`troubled` · 7 runs" in output
        assert "· interrupted" in output
        assert ["RunInterrupted" in line for line in errors.splitlines()] == [True]
    (tmp_path / "once").touch()
    results = sweep_here(partial(troubled, str(tmp_path), "hangs"), **PLAN, out=tmp_path)
    assert (results.digest, results.resumed) == (serial.digest, 7)
    assert repeated(tmp_path).keys() <= {"1,2"}


def test_partial_run_after_ctrl_c_is_no_result():
    def model(seed):
        sim = queue(seed, keep="events")
        if seed == 2:
            sim.call_at(3.5, lambda: signal.raise_signal(signal.SIGINT))
        return lab.finish(sim, 4).facts.until

    results = sweep_here(model)
    assert (results.interrupted, results.frame["value"].to_list()) == (True, [4, 4])


def test_earlier_runs_are_freed_during_a_sweep(monkeypatch):
    alive = weakref.WeakSet()

    def model(seed):
        monkeypatch.setattr(worker, "_next_collection", 1e-9)  # as after a long run
        alive.add(queue(seed))
        return len(alive)

    assert sweep_here(model, seeds=3).frame["value"].max() <= 2


@with_failing_runs
def test_run_that_dask_blames_with_another_is_repeated_alone():
    class KilledWorker(Exception):
        pass

    class Blaming(Executor):
        seen = ()

        def submit(self, function, packed, seed):
            future = Future()
            if seed == 0 or seed not in self.seen:
                future.set_exception(KilledWorker())
            else:
                future.set_result(function(packed, seed))
            self.seen += (seed,)
            return future

    executor = Blaming()
    assert lab.sweep(queue, seeds=2, executor=executor).frame["error"].to_list() == [DIED, None]
    assert executor.seen == (0, 1, 0, 1)


class AtOnce(Executor):
    """Runs in the calling thread, and counts the runs that it is given."""

    given = 0

    def submit(self, function, *arguments):
        self.given += 1
        future = Future()
        future.set_result(function(*arguments))
        return future


def test_closed_executor_loses_no_run():
    class Closing(AtOnce):
        def submit(self, *arguments):
            if self.given == 2:
                raise RuntimeError("cannot schedule new futures after shutdown")
            return super().submit(*arguments)

    with pytest.warns(RuntimeWarning, match=r"broken \(cannot schedule") as warned:
        results = sweep_here(abs, seeds=5, executor=Closing())
    assert (results.frame["value"].to_list(), len(warned)) == ([0, 1, 2, 3, 4], 1)


def test_cancelled_run_is_submitted_again():
    class Cancelling(AtOnce):
        def submit(self, *arguments):
            done, cancelled = super().submit(*arguments), Future()
            cancelled.cancel()
            return cancelled if self.given <= 2 else done

    executor = Cancelling()
    assert sweep_here(abs, seeds=1, executor=executor).frame["value"].to_list() == [0]
    assert executor.given == 3


def test_runs_move_here_when_dask_has_lost_its_scheduler(monkeypatch):
    class ClientExecutor(Executor):
        def __init__(self):
            self._client, self._kwargs, self.status, self.futures = self, {}, "closed", []

        def submit(self, *_, pure):
            self.futures.append(Future())
            return self.futures[-1]

    monkeypatch.setattr(pool, "POLL_SECONDS", 0)
    executor = ClientExecutor()
    with pytest.warns(RuntimeWarning, match="Dask's scheduler is closed"):
        assert sweep_here(abs, seeds=2, executor=executor).frame["value"].to_list() == [0, 1]
    assert [each.cancelled() for each in executor.futures] == [True, True]


def test_workers_limits_the_unfinished_runs_of_an_executor():
    executor, ahead = AtOnce(), []

    def note(done, _planned):
        ahead.append(executor.given - done)

    lab.sweep(abs, seeds=4, executor=executor, workers=2, progress=note)
    assert ahead == [1, 1, 1, 0]


@pytest.mark.parametrize("error", [asyncio.CancelledError, GeneratorExit])
@with_failing_runs
def test_cancelled_run_is_a_failed_row(error):
    def model(seed):
        if seed == 1:
            raise error
        return seed

    assert sweep_here(model, seeds=3).frame["error"].to_list() == [None, error.__name__, None]


def test_each_thread_and_experiment_gets_a_process_of_its_own():
    with ThreadPoolExecutor(1) as threads:
        sweeps = [sweep_here(lambda _: os.getpid(), seeds=2, executor=threads) for _ in range(2)]
    (first,), (second,) = (set(each.frame["value"]) for each in sweeps)
    assert len({first, second, os.getpid()}) == 3
    assert not any(map(psutil.pid_exists, (first, second)))


@pytest.mark.parametrize("is_local", [False, True])
def test_ctrl_c_ends_unfinished_runs_and_only_local_workers(monkeypatch, is_local):
    unfinished, ended = Future(), []

    class Hanging(AtOnce):
        def submit(self, function, parcel, seed):
            return unfinished if seed else super().submit(function, parcel, seed)

        def close(self, *, kill=False):
            ended.append(kill)

    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(pool, "Interpreter", lambda _hash_seed: Hanging())
    monkeypatch.setattr(idle_workers, "key_for", lambda _: None)
    executor = None if is_local else Hanging()
    results = lab.sweep(abs, seeds=2, workers=2, executor=executor, progress=interrupt)
    assert (len(results), "· interrupted" in repr(results)) == (1, True)
    assert (unfinished.cancelled(), ended) == ((False, [True, False]) if is_local else (True, []))


@pytest.mark.parametrize(
    ("error", "is_local"), [(BrokenProcessPool, True), (ChildProcessError, False)]
)
@with_failing_runs
def test_run_whose_process_dies_three_times_is_a_stored_failure(
    monkeypatch, tmp_path, error, is_local
):
    class Dying(AtOnce):
        def submit(self, *_):
            self.given += 1
            future = Future()
            future.set_exception(error())
            return future

        def close(self, **_):
            pass

    dying = Dying()
    monkeypatch.setattr(pool, "Interpreter", lambda _hash_seed: dying)
    place = {"workers": 1} if is_local else {"executor": dying}
    results = lab.sweep(abs, seeds=1, out=tmp_path, **place)
    assert (results.frame["error"].to_list(), dying.given) == ([DIED], 3)
    assert sweep_here(abs, seeds=1, out=tmp_path).resumed == 1


def test_runs_that_a_broken_executor_had_finished_are_not_repeated():
    made = []

    class Breaking(Executor):
        def submit(self, function, parcel, seed):
            future = Future()
            if seed:
                future.set_result(function(parcel, seed))
            else:
                future.set_exception(BrokenProcessPool())
            return future

    with pytest.warns(RuntimeWarning, match=r"broken \(BrokenProcessPool\)"):
        assert (
            len(sweep_here(lambda seed: made.append(seed) or 0, seeds=3, executor=Breaking())) == 3
        )
    assert made == [0]  # the other runs had copies of the list
