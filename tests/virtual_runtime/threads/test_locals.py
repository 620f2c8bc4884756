"""Values of virtual threads in `threading.local` objects that are older than the block."""

import gc
import threading
import weakref

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.threads import locals as thread_locals
from tests.virtual_runtime.blocks import in_a_thread


def test_values_of_a_thread_are_freed_at_its_end_even_if_a_constructor_has_failed():
    class Once(threading.local):
        def __init__(self):
            assert threading.current_thread() is threading.main_thread()

    def work():
        local.value = value = threading.Event()
        return weakref.ref(value)

    local = Once()
    with virtual_time(Simulation()):
        assert in_a_thread(work)() is None
        assert vars(local) == {}


def test_object_that_takes_the_place_of_another_is_found():
    class Local(threading.local):
        pass

    for _ in range(2):
        local = Local()
        local.name = "main"
        with virtual_time(Simulation()):
            assert not in_a_thread(hasattr, local, "name")


def test_objects_are_found_after_gc_freeze(monkeypatch):
    known = threading.local()
    with virtual_time(Simulation()):
        in_a_thread(int)
    monkeypatch.setitem(globals(), "OF_A_MODULE", threading.local())
    both = known, globals()["OF_A_MODULE"]
    gc.freeze()
    for local in both:
        local.name = "main"
    with virtual_time(Simulation()):
        assert [in_a_thread(hasattr, local, "name") for local in both] == [False, False]


def test_modules_are_searched_only_once_per_freeze(monkeypatch):
    searches = []
    gc.freeze()
    first = threading.local()
    assert first in thread_locals.existing_locals()
    monkeypatch.setattr(thread_locals, "_variables_of_modules", lambda: searches.append(1) or ())
    new = threading.local()
    assert new in thread_locals.existing_locals()
    assert not searches


def test_heap_is_not_searched_for_each_thread(virtual, monkeypatch):
    searches, search = [], gc.get_referrers
    in_a_thread(int)
    monkeypatch.setattr(gc, "get_referrers", lambda *kinds: searches.append(1) or search(*kinds))
    for _ in range(5):
        in_a_thread(int)
    assert len(searches) < 5
