"""The explanation of a stall names the places in the user's code and in libraries."""

import threading

import simpy

from foundation_lab.testing.plugin.search_rounds import stalls


def stacks(*files):
    return "".join(
        f'Thread 1 (most recent call first):\n  File "{each}", line 7 in f\n' for each in files
    )


def test_threads_that_wait_in_python_or_in_this_package_are_not_named():
    idle = stacks(threading.__file__, stalls.__file__)
    assert stalls.explain_stall(idle).startswith(f"{stalls.BLOCKED}. ")
    text = stalls.explain_stall(idle + stacks(simpy.__file__, "shop.py")).replace("\\", "/")
    assert text.startswith(f"{stalls.BLOCKED} in shop.py:7 and simpy/__init__.py:7. ")
