"""Blocks of virtual time, and threads, for the tests of this folder."""

import threading
import time
from contextlib import contextmanager, suppress

import pytest

from foundation_lab import Simulation
from foundation_lab.telemetry import real_threads
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import poller_of


def suite(sim=None):
    """Return the block in which ``--lab-virtual`` runs a test; a suite has one simulation."""
    sim = Simulation(seed=7) if sim is None else sim
    poller_of(sim).is_of_a_suite = True
    return virtual_time(sim, start=0)


@contextmanager
def failing_block():
    """Run a block that ends with an exception, so that it unwinds its threads."""
    with suppress(KeyError), virtual_time(Simulation(seed=7)) as sim:
        yield sim
        raise KeyError


def started(function, *arguments, **options):
    thread = threading.Thread(target=function, args=arguments, **options)
    thread.start()
    return thread


def leave(function, *arguments):
    """Start a daemon, and let it run for a second."""
    thread = started(function, *arguments, daemon=True)
    time.sleep(1)  # lab: allow-sleep it is on the virtual clock
    return thread


def later(seconds, function, *arguments):
    threading.Timer(seconds, function, arguments).start()


def in_a_thread(function, *arguments):
    """Call a function in a thread of `threading`; return its result, or raise its exception."""
    return _outcome(lambda work: started(work).join(), function, arguments)


def in_a_real_thread(function, *arguments):
    """Do the same in a real thread, also in virtual time; no virtual thread runs meanwhile."""

    def body(work, ended):
        work()
        threading._active.pop(threading.get_ident(), None)  # it would count as alive forever
        ended.release()

    def run(work):
        with (ended := real_threads.new_lock()):
            real_threads.start_thread(body, (work, ended))
            real_threads.acquire_really(ended)

    return _outcome(run, function, arguments)


def _outcome(run, function, arguments):
    results, errors = [], []

    def work():
        try:
            results.append(function(*arguments))
        except (Exception, pytest.fail.Exception) as error:  # noqa: BLE001  (raised below)
            errors.append(error)

    run(work)
    if errors:
        raise errors[0]
    return results[0]
