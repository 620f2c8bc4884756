"""Workers run the code that the caller has."""

import importlib
import os
import pickle
import sys
import threading
from concurrent.futures import Executor, Future
from contextlib import chdir
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.executors import idle_workers, pool
from tests.experiments.harness.models import sweep_here

SHOP = """
import os, threading
from random import random, seed as set_seed
RATE, LOCK = 1, threading.Lock()
class Customer:
    count = 0
    @staticmethod
    def patience(): return 10
def cost(): return 100
def model(seed, x=0):
    with LOCK:
        return RATE + Customer.count + Customer.patience() + cost() + getattr(Customer, "tip", 0)
def counting(seed, x):
    Customer.count += 1
    return x
def drawing(seed):
    set_seed(seed)
    return random()
def configured(seed): return int(os.environ["SHOP_RATE"])
"""


class OtherProcess(Executor):
    """Imitates a worker, which imports `shop_model` for itself and has its own environment."""

    def __init__(self):
        self.module = None
        self.given = 0

    def submit(self, function, *arguments):
        self.given += 1
        future = Future()
        with pytest.MonkeyPatch.context() as patch:
            patch.delenv("SHOP_RATE", raising=False)
            patch.delitem(sys.modules, "shop_model")
            if self.module is not None:
                sys.modules["shop_model"] = self.module
            future.set_result(function(*arguments))
            self.module = sys.modules.get("shop_model")
            assert "SHOP_RATE" not in os.environ
        return future

    def close(self):
        pass


def values(model, *arguments, executor=None, **options):
    executor = executor or OtherProcess()
    results = sweep_here(model, *arguments, seeds=2, executor=executor, **options)
    return results.frame["value"].to_list()


@pytest.mark.parametrize(
    "change",
    ["RATE = 2", "Customer.count = 1", "Customer.tip = 1", "cost = lambda: 100 + RATE"],
)
def test_worker_gets_what_the_caller_has_set_and_does_not_keep_it(module, change):
    shop, executor = module(SHOP), OtherProcess()
    exec(change, vars(shop))
    assert values(shop.model, executor=executor) == [112, 112]
    assert executor.module.model(0) == 111


def test_unchanged_module_needs_no_second_attempt(module):
    shop, executor = module(SHOP), OtherProcess()
    assert values(shop.counting, {"x": [1, 2]}, executor=executor) == [1, 1, 2, 2]
    assert (executor.given, executor.module.Customer.count) == (4, 4)


FLEET = """
HOSTS = ["a", "b", "c"]
def model(seed):
    return len(HOSTS and HOSTS.pop())
"""


@pytest.mark.parametrize("executor", [OtherProcess, lambda: None], ids=["executor", "local"])
def test_state_that_builds_up_in_a_workers_module_is_refused(module, executor):
    with pytest.raises(ValueError, match="HOSTS"):
        lab.sweep(module(FLEET).model, seeds=4, workers=1, executor=executor())


def test_module_that_is_imported_inside_a_function_has_the_callers_values(module):
    module(SHOP).RATE = 5

    def in_a_cell(seed):
        return importlib.import_module("shop_model").RATE

    def with_statement(seed):
        from shop_model import RATE

        return RATE

    assert values(in_a_cell) == values(with_statement) == [5, 5]


def test_worker_has_the_environment_variables_that_the_model_names(module, monkeypatch):
    monkeypatch.setenv("SHOP_RATE", "7")
    assert values(module(SHOP).configured) == [7, 7]


def test_functions_of_random_stay_those_of_the_process(module):
    shop, cell = module(SHOP), {"__name__": "cell"}
    exec(SHOP, cell)
    expected = [shop.drawing(0), shop.drawing(1)]
    exec("import random as r\ndef mixed(seed): r.seed(seed); return random()", cell)
    assert values(shop.drawing) == values(cell["mixed"]) == expected


@pytest.mark.parametrize(
    ("before", "after", "reason"),
    [
        ("return 100", "return 200", r"different version of shop_model.cost\. "),
        ("return 10\n", "return 20\n", r"different version of shop_model.Customer.patience\. "),
        ("def model", "def renamed", r"cannot load the model \(AttributeError"),
    ],
)
def test_edited_file_is_not_run_in_place_of_the_imported_one(module, before, after, reason):
    shop = module(SHOP)
    Path(shop.__file__).write_text(SHOP.replace(before, after))
    with pytest.warns(RuntimeWarning, match=reason):
        assert values(shop.model) == [111, 111]


def test_value_that_cannot_be_sent_moves_the_runs_to_this_process(module, monkeypatch):
    shop = module(SHOP)
    shop.LOCK = threading.RLock()
    monkeypatch.setattr(pool, "Interpreter", lambda _hash_seed: OtherProcess())
    monkeypatch.setattr(idle_workers, "key_for", lambda _: None)
    with pytest.warns(RuntimeWarning, match="shop_model.LOCK, so .* this process") as warned:
        results = lab.sweep(shop.model, seeds=3, workers=2, progress=False)
    assert (results.frame["value"].to_list(), len(warned)) == ([111] * 3, 1)


def test_worker_with_another_foundation_lab_makes_no_run():
    class Outdated(Executor):
        def submit(self, function, parcel, seed):
            future, shipment = Future(), replace(pickle.loads(parcel.shipment), product="old")
            future.set_result(function(parcel._replace(shipment=pickle.dumps(shipment)), seed))
            return future

    with pytest.warns(RuntimeWarning, match="different version of foundation-lab"):
        assert values(abs, executor=Outdated()) == [0, 1]


def test_worker_reports_the_inputs_of_its_runs(module, tmp_path):
    module(SHOP)
    file = tmp_path / "rate"
    for rate in (1, 2):
        file.write_text(str(rate))
        assert values(lambda seed: int(file.read_text()), out=tmp_path / "out") == [rate, rate]


def asserting(seed):
    assert seed >= 0  # pytest rewrites this line, and a worker does not
    return seed


def test_real_worker_has_the_callers_values(module):
    shop = module(SHOP)
    shop.RATE = 2
    results = lab.sweep(lambda seed: shop.model(asserting(seed)), seeds=2, workers=1)
    assert results.frame["value"].to_list() == [112, 112]


def test_worker_with_the_project_in_another_folder_keeps_its_own_paths(module, tmp_path):
    code = "import pathlib\nHERE = pathlib.Path(__file__).parent\ndef model(seed): return HERE.name"
    shop = module(code)
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "elsewhere" / "shop_model.py").write_text(code)
    sys.path.insert(0, str(tmp_path / "elsewhere"))  # the fixture restores it
    assert values(shop.model) == ["elsewhere"] * 2
    shop.HERE /= "data"
    assert values(shop.model) == ["data"] * 2


def test_mock_in_the_callers_module_is_not_lost(module):
    shop = module(SHOP)
    with (
        mock.patch.object(shop, "cost", return_value=0),
        pytest.warns(RuntimeWarning, match="shop_model.cost"),  # the mock counts its calls
        pytest.warns(RuntimeWarning, match="local workers"),
    ):
        assert values(shop.model) == [11, 11]


def test_variable_that_differs_in_the_executor_and_has_a_computed_name_is_reported(
    module, monkeypatch
):
    shop = module(
        "import os\ndef model(seed): return os.getenv('SHOP_X'.replace('X', 'RATE'), '1')"
    )
    assert values(shop.model) == ["1", "1"]
    monkeypatch.setenv("SHOP_RATE", "7")
    with pytest.warns(RuntimeWarning, match="environment variable SHOP_RATE") as warned:
        values(shop.model)
    assert len(warned) == 1


def test_file_that_differs_in_the_executor_is_reported(module, tmp_path, monkeypatch):
    class InOtherFolder(OtherProcess):
        def submit(self, *arguments):
            with chdir(tmp_path / "code"):
                return super().submit(*arguments)

    shop = module("import pathlib\ndef model(seed): return pathlib.Path('rate').read_text()")
    (tmp_path / "code" / "rate").write_text("1")
    monkeypatch.chdir(tmp_path)
    assert values(shop.model, executor=InOtherFolder()) == ["1", "1"]  # data of the cluster alone
    Path("rate").write_text("2")
    with pytest.warns(RuntimeWarning, match="the file rate"):
        values(shop.model, executor=InOtherFolder())


CACHED = """
import functools
@functools.{}
def config(name): return {{"rate": config("base")["rate"] if name == "shop" else 1}}
def model(seed): return config("shop")["rate"]
"""


@pytest.mark.parametrize("decorator", ["cache", "lru_cache(maxsize=9)"])
@pytest.mark.parametrize("is_in_a_cell", [False, True])
def test_cached_function_runs_in_workers_unless_its_result_was_edited(
    module, monkeypatch, decorator, is_in_a_cell
):
    code = CACHED.format(decorator)
    names = vars(module(code))
    if is_in_a_cell:
        exec(code, names := {"__name__": "__main__"})
    monkeypatch.setattr(pool, "Interpreter", lambda _hash_seed: OtherProcess())
    monkeypatch.setattr(idle_workers, "key_for", lambda _: None)

    def rates():
        return lab.sweep(names["model"], seeds=2, workers=1).frame["value"].to_list()

    assert rates() == [1, 1]
    assert names["config"].cache_info().currsize == 0
    result = names["config"]("shop")
    assert rates() == [1, 1]
    result["rate"] = 9
    with pytest.warns(RuntimeWarning, match="results from .*config .* this process"):
        assert rates() == [9, 9]
