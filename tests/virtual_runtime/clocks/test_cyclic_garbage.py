"""Finding a chain to a kept time rarely requires a search of the whole heap."""

import gc
import sys
from types import SimpleNamespace

import pytest

from foundation_lab.virtual_runtime.clocks import cyclic_garbage


@pytest.fixture
def heap(monkeypatch):
    """A small program with one library, which counts the searches that enter the library."""
    heap = SimpleNamespace(library=[], searches=0)

    def get_referents(holder):
        heap.searches += holder is heap.library
        return gc.get_referents(holder)

    heap.program = []
    modules = {__name__: heap.program, "library": heap.library}
    monkeypatch.setattr(cyclic_garbage, "sys", SimpleNamespace(**vars(sys) | {"modules": modules}))
    monkeypatch.setattr(cyclic_garbage, "gc", SimpleNamespace(get_referents=get_referents))
    return heap


def buried(thing):
    """Return a list in which only a complete search finds the thing."""
    return [*range(500), thing, *range(500)]


def test_global_of_the_running_program_is_found_without_searching_libraries(heap):
    path, kept = cyclic_garbage.LivePath(registry={}), object()
    heap.program.append(buried(kept))
    assert not path.leads_near({id(kept)})

    path.lead_to({id(kept)})

    assert heap.searches == 0
    assert path.leads_near({id(kept)})
    heap.program.clear()
    assert not path.leads_near({id(kept)})


@pytest.mark.parametrize("place", ["library", "program"])
def test_distant_object_is_found_after_repeated_collections(heap, place, monkeypatch):
    monkeypatch.setattr(cyclic_garbage, "MOST_REFERENCES", 100)
    path = cyclic_garbage.LivePath(registry={})
    for kept in (object(), object()):
        getattr(heap, place).append(buried(kept))
        for _ in range(cyclic_garbage.COLLECTIONS_PER_SEARCH):
            assert not path.leads_near({id(kept)})
            path.lead_to({id(kept)})
        assert path.leads_near({id(kept)})


def test_heap_is_searched_only_once_for_a_local_variable(heap):
    kept = object()
    heap.program.append(registry := [kept])
    path = cyclic_garbage.LivePath(registry)
    for _ in range(3 * cyclic_garbage.COLLECTIONS_PER_SEARCH):
        path.lead_to({id(kept)})
    assert heap.searches == 1
    assert not path.leads_near({id(kept)})
