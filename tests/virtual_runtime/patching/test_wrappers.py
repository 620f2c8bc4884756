"""Whatever virtual time replaces can be pickled, copied and inspected, if the original can."""

import _thread
import asyncio
import copy
import inspect
import multiprocessing
import os
import pickle
import socket
import sqlite3  # noqa: F401  (it is patched)
import sys
import threading
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from tests.virtual_runtime.blocks import suite


def functions_of_python():
    """Return the public functions of the standard library's modules and classes, by their place."""
    names = [name for name in sys.modules if name.partition(".")[0] in sys.stdlib_module_names]
    loaded = [sys.modules[name] for name in names if name not in {"_threading_local", "typing"}]
    modules = list(filter(inspect.ismodule, loaded))
    classes = [one for each in modules for one in vars(each).values() if isinstance(one, type)]
    return {
        (place, name): inspect.getattr_static(place, name)
        for place in {*modules, *classes}
        for name in (dir(place) if place is socket.socket else vars(place))
        if not name.startswith("_") and callable(inspect.getattr_static(place, name))
    }


def traits_of(function):
    """Return what tools can do with a function; what fails is left out."""
    traits = {"is its copy": copy.copy(function) is copy.deepcopy(function) is function}
    with suppress(pickle.PicklingError, TypeError, AttributeError):
        traits["is picklable"] = callable(pickle.loads(pickle.dumps(function)))
    if not isinstance(function, type):
        traits["name"] = function.__name__
        with suppress(ValueError):
            traits["signature"] = str(inspect.signature(function))
    return traits


@pytest.mark.parametrize("block", [suite, lambda: virtual_time(Simulation())])
def test_replacements_and_originals_keep_the_traits_of_the_originals(block):
    async def look():
        after = functions_of_python()
        changed = [key for key in before if after.get(key, before[key]) is not before[key]]
        return {key: (after[key], traits_of(after[key]), traits_of(before[key])) for key in changed}

    before = functions_of_python()
    with block():
        changed = asyncio.run(look())

    assert {(os, "read"), (socket, "getaddrinfo"), (asyncio, "as_completed")} <= {*changed}
    differences = []
    for key, (replacement, of_the_replacement, of_the_original) in changed.items():
        expected = traits_of(before[key])
        # Of these, pickle finds only the replacement.
        is_of_a_class = isinstance(key[0], type) or isinstance(before[key], type)
        if not is_of_a_class and (lost := expected.items() - of_the_original.items()):
            differences.append(("original", key, lost))
        if isinstance(replacement, type):  # a class of locks stands for the function that makes one
            expected = {name: True for name in expected if name.startswith("is ")}
        if lost := expected.items() - of_the_replacement.items():
            differences.append((replacement, key, lost))
    assert not differences, "\n".join(map(str, differences))


def test_originals_get_their_modules_back():
    with suite():
        pass

    assert (socket.getaddrinfo.__module__, _thread.get_ident.__module__) == ("socket", "_thread")


def test_only_the_replacement_of_a_function_in_python_becomes_a_method(virtual):
    class Tools:
        name, look_up = socket.gethostname, socket.getaddrinfo

    tools = Tools()
    assert (tools.name(), tools.look_up.__self__) == (socket.gethostname(), tools)


def test_another_process_calls_a_replacement_and_an_original():
    original, context = threading.get_ident, multiprocessing.get_context("spawn")
    with suite(), ProcessPoolExecutor(1, mp_context=context) as pool:
        calls = [pool.submit(os.system, "exit 0"), pool.submit(original)]
        assert [type(call.result()) for call in calls] == [int, int]
