"""Fixtures for the tests of the compiled core."""

import subprocess
import sys

import pytest

# Prints how many references an object loses when `list.append` runs out of memory.
FAILING_APPEND = """
import _testcapi, os, sys
def append(items):
    items.append(spare[0])
spare = [object()] * 100
for _ in range(100):  # until the interpreter has specialised the call
    append([])
before, items = sys.getrefcount(spare[0]), []
try:
    _testcapi.set_nomemory(0, 1)
    append(items)
except MemoryError:
    print(before - sys.getrefcount(spare[0]), flush=True)
os._exit(0)
"""


@pytest.fixture(scope="session")
def capi():
    """Return the module that makes allocations fail, if the interpreter itself survives that.

    In Python 3.15.1, a `list.append` that runs out of memory releases its argument twice. The
    process then crashes later, whatever the compiled core does.
    """
    module = pytest.importorskip("_testcapi")
    if int(subprocess.check_output([sys.executable, "-c", FAILING_APPEND])):
        pytest.skip("this Python frees the argument of a failed list.append twice")
    return module
