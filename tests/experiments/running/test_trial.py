"""By default, a short experiment stays in this process, and has the results of workers."""

import decimal
import logging
import os
import sys
import time
import warnings
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from functools import cache
from importlib.machinery import EXTENSION_SUFFIXES
from itertools import count
from string import Template
from types import ModuleType

import numpy as np
import pytest

from foundation_lab import Simulation, exponential, lab
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.experiments.running import pool, timing, worker
from foundation_lab.experiments.running.shipment import Finished
from foundation_lab.experiments.running.trial import Trial
from tests.experiments.failing import with_failing_runs
from tests.experiments.models import queue, shop, sweep_here


class Workers(Executor):
    """Stands for all worker processes, and counts the runs that they get."""

    runs = 0

    def submit(self, function, *arguments):
        self.runs += 1
        future = Future()
        future.set_result(function(*arguments))
        return future


class Clock:
    """A clock that only the model moves, at a place where its variables are not put back."""

    @staticmethod
    def spend(seconds):
        time.spent += seconds

    @staticmethod
    def import_for(seconds):
        time.spent += seconds
        time.modules += 1

    @staticmethod
    def read():
        return timing._Reading(time.spent, 0.0, time.modules)


@pytest.fixture(autouse=True)
def workers(monkeypatch):
    stand_in = Workers()
    monkeypatch.setattr(worker, "new_process", lambda _: stand_in)
    monkeypatch.setattr(pool.Pool, "_cores", 2)
    monkeypatch.setattr(time, "spent", 0.0, raising=False)
    monkeypatch.setattr(time, "modules", 0, raising=False)
    monkeypatch.setattr(timing, "_read_clocks", Clock.read)
    return stand_in


def values_of(model, seeds=3, **options):
    return lab.sweep(model, seeds=seeds, progress=False, **options).frame["value"].to_list()


def in_a_cell(code):
    """Return the variables of a notebook after a cell."""
    names = {"__name__": "__main__", "Simulation": Simulation}
    exec(code, names)
    return names


def taking(seconds):
    def model(seed, size=0):
        Clock.spend(seconds)
        return size

    return model


def test_short_runs_need_no_worker_unless_it_was_asked_for(workers, tmp_path):
    for model in (queue, shop(tmp_path)):
        assert lab.sweep(model, seeds=2).digest == sweep_here(model, seeds=2).digest
    assert workers.runs == 0
    lab.sweep(queue, seeds=2, workers=1)
    assert workers.runs == 2


@pytest.mark.parametrize(
    ("seconds", "cores", "in_workers"), [(0.3, 2, 0), (0.4, 2, 11), (0.3, 16, 11), (60, 1, 0)]
)
def test_runs_move_to_workers_if_that_saves_more_than_their_start(
    workers, monkeypatch, seconds, cores, in_workers
):
    monkeypatch.setattr(pool.Pool, "_cores", cores)
    values_of(taking(seconds), 12)
    assert workers.runs == in_workers


def test_a_last_run_is_not_worth_a_worker(workers):
    values_of(taking(60), 2)
    assert workers.runs == 0


def test_imports_of_the_first_run_do_not_count(workers):
    def model(seed):
        if seed == 0:
            Clock.import_for(1.5)
        return seed

    values_of(model, 20)
    assert workers.runs == 0


def test_a_search_gets_workers_although_each_of_its_steps_is_short(workers):
    lab.find(taking(0.3), "size", range(1000), "value", at_least=700, progress=False)
    assert workers.runs > 20


def test_a_long_simulation_is_handed_over_before_it_ends(workers):
    def model(seed):
        def tick():
            while True:
                Clock.spend(0.0005)
                yield sim.timeout(1)

        sim = Simulation(seed)
        sim.process(tick())
        sim.run(until=20_000)
        return sim.now

    assert values_of(model, 2) == [20_000, 20_000]
    assert workers.runs == 2
    assert time.spent < 2 * 10 + 3  # two whole runs, and the beginning of one


def test_each_run_begins_with_the_callers_variables_and_leaves_them_alone(workers):
    names = in_a_cell("""
waits = [5]
class Patient:
    arrived = 0
def model(seed):
    global latest
    latest = seed
    waits.append(1)
    Patient.arrived += 1
    return sum(waits) + 10 * Patient.arrived
""")
    assert values_of(names["model"]) == [16, 16, 16]
    assert (names["waits"], names["Patient"].arrived) == ([5], 0)
    assert "latest" not in names
    assert workers.runs == 0


@pytest.mark.parametrize(
    ("definitions", "draw"),
    [
        ("class Job:\n    size = property(lambda _: rng.random())", "Job().size"),
        ("class Job:\n    size = cached_property(lambda _: rng.random())", "Job().size"),
        ("draw = rng.random", "draw()"),
        ("", "default_rng(1).random()"),
        ("", "rng.spawn(1)[0].random()"),
        ("seeds = SeedSequence(1)", "default_rng(seeds.spawn(1)[0]).random()"),
        ("bits = PCG64(1)", "Generator(bits).random()"),
        ("from scipy.stats import expon\ntimes = expon()\ntimes.random_state = rng", "times.rvs()"),
        ("class G: ...", "setattr(G, 'runs', getattr(G, 'runs', 0) + 1) or G.runs"),
        (
            "@dataclass\nclass Shop:\n    line: list = field(default_factory=list)",
            "len(Shop().line)",
        ),
        ("Size = namedtuple('Size', 'mean')", "Size(2).mean"),
    ],
)
def test_common_ways_to_keep_state_give_each_run_the_same_start(workers, definitions, draw):
    names = in_a_cell(f"""
from collections import namedtuple
from dataclasses import dataclass, field
from functools import cached_property
from numpy.random import PCG64, Generator, SeedSequence, default_rng
rng = default_rng(1)
{definitions}
def model(seed):
    return seed + ({draw})
""")
    values = values_of(names["model"], 2)
    first_draw = names["model"](0)
    assert (values, workers.runs) == ([first_draw, 1 + first_draw], 0)


def test_a_model_leaves_the_settings_of_the_process_alone(workers):
    def model(seed):
        logging.getLogger().setLevel(1)
        logging.getLogger().addHandler(logging.NullHandler())
        decimal.getcontext().prec = 3
        np.seterr(all="ignore")
        np.set_printoptions(precision=1)
        return seed

    def settings():
        of_numbers = decimal.getcontext().prec, np.geterr(), np.get_printoptions()
        return logging.root.level, list(logging.root.handlers), of_numbers

    before = settings()
    values_of(model)
    assert (settings(), workers.runs) == (before, 0)


def test_a_model_does_not_draw_on_the_callers_figure(monkeypatch):
    plt = ModuleType("matplotlib.pyplot")
    monkeypatch.setitem(sys.modules, plt.__name__, plt)
    assert Trial(lambda: plt.plot([1]), None, bool).run(lambda: Finished(Outcome(), [])) is None


IDS = count()


def next_id(seed):
    return next(IDS)


def test_each_run_begins_with_the_callers_counter(workers):
    assert (values_of(next_id), next(IDS), workers.runs) == ([0, 0, 0], 0, 0)


def test_abandoned_processes_change_no_variable_later(workers):
    names = in_a_cell("""
import gc
inside = [0]
def model(seed):
    def visit():
        inside[0] += 1
        try:
            yield sim.timeout(9)
        finally:
            inside[0] -= 1
    if seed:
        gc.collect(1)
    sim = Simulation(seed)
    sim.process(visit())
    sim.run(until=1)
    return inside[0]
""")
    assert (values_of(names["model"]), names["inside"], workers.runs) == ([1, 1, 1], [0], 0)


def test_immutable_values_need_no_worker(workers, tmp_path):
    service_time = exponential(2)
    assert values_of(lambda seed: service_time.mean * tmp_path.is_dir()) == [2, 2, 2]
    assert workers.runs == 0


@pytest.mark.parametrize("held", [iter([1, 2]), cache(abs), Template("$name")], ids=type)
def test_what_cannot_be_put_back_needs_a_worker(workers, held):
    values_of(lambda seed: held is None)
    assert workers.runs == 3


def test_code_that_can_end_its_process_needs_a_worker(workers):
    values_of(lambda seed: os._exit(1) if seed < 0 else 0)
    values_of(lambda seed: os.abort() if seed < 0 else 0)
    assert workers.runs == 6


@pytest.mark.parametrize(
    ("file", "definition", "use"),
    [
        ("site-packages/solver.py", "import solver", "solver.solve"),
        ("site-packages/solver.py", "from solver import solve", "solve"),
        ("site-packages/solver.py", "", "import solver"),
        (f"solver{EXTENSION_SUFFIXES[0]}", "import solver", "solver.solve"),
    ],
)
def test_a_library_that_may_crash_does_not_run_here(monkeypatch, tmp_path, file, definition, use):
    solver = ModuleType("solver")
    monkeypatch.setitem(sys.modules, "solver", solver)
    exec("def solve(): ...", vars(solver))
    model = in_a_cell(f"{definition}\ndef model(): {use}")["model"]
    finished = Finished(Outcome(), [])

    solver.__file__ = str(tmp_path / file)
    assert Trial(model, None, bool).run(lambda: finished) is None
    solver.__file__ = str(tmp_path / "solver.py")  # the user's own Python code
    assert Trial(model, None, bool).run(lambda: finished) == finished


def test_a_file_is_written_once_for_each_run_even_if_the_model_hides_errors(workers, tmp_path):
    def model(seed):
        try:
            with (tmp_path / "log").open("a") as log:
                return log.write(f"{seed} ")
        except BaseException:  # noqa: BLE001
            return 0

    assert values_of(model) == [2, 2, 2]
    assert ((tmp_path / "log").read_text(), workers.runs) == ("0 1 2 ", 3)


@with_failing_runs
def test_a_worker_decides_whether_a_function_fails(workers):
    assert set(lab.sweep(lambda seed: 1 / 0, seeds=2).frame["status"]) == {"failed"}
    assert workers.runs == 2


def test_another_thread_does_not_run_models():
    finished = Finished(Outcome(), [])
    trial = Trial(None, None, bool)
    with ThreadPoolExecutor(1) as thread:
        assert thread.submit(trial.run, lambda: finished).result() is None
    assert trial.run(lambda: finished) == finished


def test_a_warning_is_given_once_and_does_not_fail_its_run(workers):
    def model(seed):
        warnings.warn("too old", DeprecationWarning, stacklevel=1)
        warnings.warn("too few nurses", stacklevel=1)
        return seed

    with pytest.warns(UserWarning, match="nurses") as given:
        assert values_of(model) == [0, 1, 2]
    assert (len(given), workers.runs) == (1, 0)
    with pytest.raises(UserWarning, match="nurses"), warnings.catch_warnings(action="error"):
        values_of(model)
    assert workers.runs == 0
