"""Functions run on workers, which are reused only if new ones would give the same results."""

import decimal
import importlib
import logging
import os
import subprocess
import sys
import threading
from pathlib import Path

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.executors import idle_workers, pool
from foundation_lab.experiments.harness.executors.process import Interpreter
from foundation_lab.testing import virtual_time
from tests.experiments.harness.models import shop, sweep_here
from tests.platforms import needs

pytestmark = pytest.mark.usefixtures("one_worker_process")


def values(model, *vary, seeds=1, **options):
    return lab.sweep(model, *vary, seeds=seeds, progress=False, **options).frame["value"].to_list()


def in_a_cell(code, **names):
    exec(code, names := {"__name__": "__main__", **names})
    return names["model"]


process_id = in_a_cell("def model(seed, size=0): return os.getpid()", os=os)


@pytest.fixture
def started(monkeypatch):
    """The workers that sweeps start in this test."""
    processes = []
    idle_workers.close_all()
    monkeypatch.setattr(
        pool, "Interpreter", lambda seed: processes.append(Interpreter(seed)) or processes[-1]
    )
    return processes


@pytest.fixture
def imported(tmp_path, monkeypatch):
    def load(code):
        (tmp_path / "warm_model.py").write_text(code, encoding="utf-8")
        sys.modules.pop("warm_model", None)
        importlib.invalidate_caches()
        return importlib.import_module("warm_model")

    monkeypatch.syspath_prepend(tmp_path)
    yield load
    sys.modules.pop("warm_model", None)


def test_sweep_changes_neither_the_caller_nor_the_next_model():
    stock = pl.DataFrame({"count": [100]})

    def day(seed):
        logging.disable()
        decimal.getcontext().prec = 3
        stock[0, "count"] -= 10
        return stock.item()

    with pytest.warns(RuntimeWarning, match="stock"):
        assert values(day, seeds=4) == [90] * 4
    assert (stock.item(), logging.root.manager.disable) == (100, 0)
    assert values(lambda seed: decimal.getcontext().prec) == [decimal.getcontext().prec] == [28]


def test_workers_calculate_with_the_decimal_context_of_the_caller():
    with decimal.localcontext(prec=2, rounding=decimal.ROUND_UP):
        assert values(lambda seed: float(decimal.Decimal(1) / 3)) == [0.34]


def test_repeated_sweep_reuses_its_worker_and_leaves_no_thread():
    threads = set(threading.enumerate())
    assert values(process_id) == values(process_id, {"size": [1]}) != [os.getpid()]
    for thread in set(threading.enumerate()) - threads:
        thread.join()


def test_analysis_reuses_the_worker_of_its_sweep(started):
    lab.percentiles(lab.sweep(lambda seed: {"wait": [seed, 2, 3]}, seeds=2))
    assert len(started) == 1


def test_sweep_works_in_virtual_time(sim):
    with virtual_time(sim):
        inside = values(process_id)
    assert inside == values(process_id)


@pytest.mark.parametrize(
    ("limit", "workers"), [(None, 0), ("SMALL_VOLUME", 1), ("START_SECONDS", 1)]
)
def test_only_a_large_sweep_of_a_scenario_starts_workers(
    started, monkeypatch, tmp_path, limit, workers
):
    if limit:
        monkeypatch.setattr(pool, limit, 0)
    assert lab.sweep(shop(tmp_path), seeds=2).digest == sweep_here(shop(tmp_path), seeds=2).digest
    assert len(started) == workers


def test_measure_of_a_scenario_runs_on_a_worker(tmp_path):
    assert values(shop(tmp_path), measure=lambda _: {"value": os.getpid()}) != [os.getpid()]


def test_worker_has_the_submodules_that_inner_functions_use():
    model = in_a_cell("""
import xml.dom.minidom
def model(seed): return (lambda: xml.dom.minidom.Node.TEXT_NODE)()
""")
    assert values(model) == [3]


def test_edited_module_never_runs_stale(imported):
    assert values(imported("def model(seed): return 1").model) == [1]
    module = imported("def model(seed): return 22")
    assert values(module.model) == [22]
    Path(module.__file__).write_text("def model(seed): return 333", encoding="utf-8")
    with pytest.warns(RuntimeWarning, match="warm_model.model"):
        assert values(module.model) == [22]


def test_module_state_is_refused_and_does_not_reach_the_next_sweep(imported):
    module = imported("RUNS = 0\ndef model(seed):\n global RUNS\n RUNS += 1\n return RUNS")
    assert values(module.model) == [1]
    with pytest.raises(ValueError, match=r"warm_model\.RUNS"):
        values(module.model, seeds=2)
    assert values(module.model) == [1]


@pytest.mark.parametrize("cache", ["functools.cache", "cachetools.cached({})"])
def test_cached_file_is_read_again_in_the_next_sweep(imported, tmp_path, cache):
    module = imported(f"""
import cachetools, functools, pathlib
@{cache}
def rate(): return int(pathlib.Path(__file__).with_name("rate").read_bytes())
def model(seed): return rate()
""")
    for rate in (1, 2):
        (tmp_path / "rate").write_bytes(b"%d" % rate)
        assert values(module.model) == [rate]


def test_worker_follows_the_environment_and_the_directory(monkeypatch, tmp_path):
    def model(seed):
        return os.path.expandvars("$SHOP_MODE ") + Path.cwd().name

    monkeypatch.chdir(tmp_path)
    for mode in ("old", "old", "new"):
        monkeypatch.setenv("SHOP_MODE", mode)
        assert values(model) == [f"{mode} {tmp_path.name}"]


@pytest.mark.parametrize(("given", "used"), [(None, "0"), ("random", "0"), ("7", "7")])
def test_workers_have_a_fixed_hash_seed(monkeypatch, given, used):
    monkeypatch.setenv("PYTHONHASHSEED", used)
    expected = int(subprocess.check_output([sys.executable, "-c", "print(hash('shop'))"]))
    monkeypatch.setenv("PYTHONHASHSEED", given) if given else monkeypatch.delenv("PYTHONHASHSEED")
    process = Interpreter()
    assert process.call(hash, "shop") == expected
    process.close()


def test_worker_that_has_expired_is_not_reused():
    process = Interpreter()
    idle_workers.keep(process, "expired", seconds=0)
    assert process._child.wait() == 0
    assert idle_workers.take("expired") is None


def test_oldest_idle_worker_makes_room(monkeypatch):
    monkeypatch.setattr(idle_workers, "MAX_IDLE", 1)
    old, new = Interpreter(), Interpreter()
    idle_workers.keep(old, "old")
    idle_workers.keep(new, "new")
    assert (old._child.returncode, idle_workers.take("old"), idle_workers.take("new")) == (
        0,
        None,
        new,
    )
    new.close()


@needs("os.fork")
@pytest.mark.filterwarnings("ignore:.*fork")
def test_fork_does_not_take_the_workers_of_its_parent():
    idle_workers.keep(Interpreter(), "parent")
    if not (child := os.fork()):
        os._exit(idle_workers.take("parent") is not None)
    assert os.waitpid(child, 0)[1] == 0
    idle_workers.take("parent").close()
