import ssl
import subprocess
from functools import partial
from types import SimpleNamespace

import pytest

from foundation_lab import Simulation, testing
from foundation_lab.virtual_runtime.real_io import poller
from foundation_lab.virtual_runtime.threads import system_waits
from tests.platforms import CAT
from tests.virtual_runtime.blocks import suite


@pytest.fixture
def virtual():
    """A simulation in a block of virtual time."""
    with testing.virtual_time(Simulation(seed=7), start=0) as sim:
        yield sim


@pytest.fixture(params=["own clocks", "shared clock"])
def block(request):
    """Makes the blocks of successive tests, as the fixture does or as ``--lab-virtual`` does."""
    if request.param == "shared clock":
        return partial(suite, Simulation())
    return lambda: testing.virtual_time(Simulation())


@pytest.fixture
def wall(monkeypatch):
    """A stand-in for the real clock: `now` is the real time that the simulation has waited.

    Each pause of the poller takes `step` seconds on it, and none in reality.
    """
    clock = SimpleNamespace(now=0.0, step=0.25)

    def pause(_seconds):
        clock.now += clock.step

    monkeypatch.setattr(poller, "_sleep", pause)
    monkeypatch.setattr(poller, "_monotonic", lambda: clock.now)
    monkeypatch.setattr(system_waits, "_real_now", lambda: clock.now)
    return clock


@pytest.fixture
def silent_child():
    """A child process that writes nothing until it gets input."""
    with subprocess.Popen(CAT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        yield child
        child.kill()


@pytest.fixture
def tls():
    """The contexts of a server and a client that need no certificate."""
    server, client = map(ssl.SSLContext, (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT))
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    for context in (server, client):
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("AECDH:@SECLEVEL=0")
    return server, client
