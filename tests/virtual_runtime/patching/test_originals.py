"""The search for other names of the standard library's clocks, locks and waits."""

import _thread
import gc
import queue
import select
import signal
import sys
import threading
import time
from types import ModuleType, SimpleNamespace

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.patching import originals
from tests.platforms import WINDOWS

NAMES = [
    *((threading, name) for name in ("Lock", "RLock", "get_ident", "local")),
    (select, "select"),
    (queue, "SimpleQueue"),
]
if not WINDOWS:
    NAMES += [
        *((signal, name) for name in ("alarm", "setitimer", "getitimer")),
        *((select, "poll"), (originals.fcntl, "flock"), (originals.fcntl, "lockf")),
    ]


@pytest.fixture
def load(monkeypatch):
    """A function that adds a module with some names to the loaded ones."""

    def add(module_name, **names):
        module = ModuleType(module_name)
        vars(module).update(names)
        monkeypatch.setitem(sys.modules, module_name, module)
        return module

    return add


def test_imported_names_are_replaced_during_the_block(load):
    before = {name: getattr(home, name) for home, name in NAMES}
    module = load("shop_with_imports", **before)
    with virtual_time(Simulation()):
        for home, name in NAMES:
            assert getattr(module, name) is getattr(home, name) is not before[name]
    assert {name: getattr(module, name) for name in before} == before


@pytest.mark.parametrize(
    "package", ["foundation_lab", "greenlet", "json", "_pytest", "coverage", "trio", "ipykernel"]
)
def test_names_in_tools_and_in_the_standard_library_stay_real(load, package):
    real = threading.Lock
    module = load(f"{package}.with_a_lock", Lock=real)
    with virtual_time(Simulation()):
        assert module.Lock is real


def test_attributes_are_replaced_in_the_classes_that_a_module_defines(load):
    real = threading.get_ident
    names = {"plain": real, "static": staticmethod(real)}
    own = type("Own", (), {**names, "__module__": "shop_with_classes"})
    imported = type("Imported", (), {**names, "__module__": "elsewhere"})
    load("shop_with_classes", Own=own, Imported=imported)
    with virtual_time(Simulation()):
        assert own().plain is own().static is threading.get_ident is not real
        assert imported.plain is real


def test_name_that_has_got_another_value_is_left_alone(load):
    module = load("shop_with_a_mock", Lock=threading.Lock)
    with virtual_time(Simulation()):
        pass
    module.Lock = "mock"
    with virtual_time(Simulation()):
        assert module.Lock == "mock"


def test_module_is_searched_again_only_if_it_has_new_names(load, monkeypatch):
    searched = []

    def search(module, names):
        searched.append(module.__name__)
        return [name for name in names if name.startswith("wanted")]

    modules = {}
    monkeypatch.setattr(originals, "sys", SimpleNamespace(modules=modules))
    script = modules["__main__"] = ModuleType("__main__")
    shop = modules["shop"] = ModuleType("shop")
    modules["proxy"] = object()
    results = originals.ModuleSearch(search).results
    assert (results(), searched) == ([], ["__main__", "shop"])

    script.wanted_a = shop.wanted_b = 1
    assert results() == ["wanted_a"]  # without an import, only the script is searched
    del modules["proxy"]
    modules["late"] = ModuleType("late")  # the number of modules stays the same
    assert set(results()) == {"wanted_a", "wanted_b"}
    assert searched[2:] == ["__main__", "shop", "late"]


def test_module_at_the_address_of_an_unloaded_one_is_searched(monkeypatch):
    modules = {}
    monkeypatch.setattr(originals, "sys", SimpleNamespace(modules=modules))
    search = originals.ModuleSearch(lambda module, _names: [module.__name__])
    for name in "abcdef":
        modules.clear()
        modules[name] = ModuleType(name)
        assert search.results() == [name]


def test_original_clock_is_found_behind_a_mock(monkeypatch, request):
    request.addfinalizer(gc.freeze)
    gc.unfreeze()  # the search cannot see the objects that conftest.py has frozen
    monkeypatch.setattr(time, "ctime", time.asctime)
    assert originals._function_of_time("ctime").__name__ == "ctime"


def test_trio_is_imported_before_the_patches_if_anyio_is_loaded(load, monkeypatch):
    locks = {}
    load("anyio")
    monkeypatch.setattr(originals, "find_spec", lambda name: name)
    monkeypatch.setattr(
        originals, "import_module", lambda name: locks.setdefault(name, threading.Lock)
    )
    originals.keep_trio_real.cache_clear()
    with virtual_time(Simulation()):
        originals.keep_trio_real.cache_clear()
    assert locks == {"trio": threading.Lock}


def test_copy_of_the_module_time_that_eventlet_makes_sleeps_in_virtual_time(load):
    copy = load("__original_module_time", sleep=lambda _: None)
    with virtual_time(Simulation()) as sim:
        copy.sleep(5)
    assert sim.now == 5


def test_name_of_the_reentrant_lock_in_c_is_replaced_too(load):
    module = load("shop_with_locks", RLock=_thread.RLock)
    with virtual_time(Simulation()):
        assert module.RLock is threading.RLock
    assert module.RLock is _thread.RLock
