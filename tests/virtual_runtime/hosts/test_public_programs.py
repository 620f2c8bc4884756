"""Unmodified servers and libraries of other projects run on hosts."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import http.server
import importlib
import socket
import sys
import time
import urllib.request
from importlib.util import find_spec
from itertools import combinations

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import Host, virtual_time
from tests import downloads

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="sockets in memory")

needs_uvicorn = pytest.mark.skipif(find_spec("uvicorn") is None, reason="needs uvicorn")


def http_server():
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(socket.gethostbyaddr(self.client_address[0])[0].encode())

    http.server.ThreadingHTTPServer(("", 80), Handler).serve_forever()


def uvicorn_server():
    async def app(scope, _receive, send):
        await send({"type": "http.response.start", "status": 200})
        caller = socket.gethostbyaddr(scope["client"][0])[0]
        await send({"type": "http.response.body", "body": caller.encode()})

    uvicorn = importlib.import_module("uvicorn")
    uvicorn.run(app, host="0.0.0.0", port=80, lifespan="off", log_config=None, ws="none")


@pytest.mark.parametrize("server", [http_server, pytest.param(uvicorn_server, marks=needs_uvicorn)])
def test_web_server_answers_after_a_restart_and_not_in_a_partition(virtual, server):
    def fetch():
        began = virtual.now
        try:
            with opener.open("http://shop.test/", timeout=5) as response:
                return response.read(), virtual.now - began
        except OSError as error:
            return type(error.reason), virtual.now - began

    def from_a_host():
        client = Host("client.test", fetch)
        time.sleep(10)
        client.crash()
        return client.result

    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    shop = Host("shop.test", server)
    shop.network.set_link(latency=0.25)
    assert from_a_host() == (b"client.test", 1)
    shop.crash()
    assert from_a_host() == (ConnectionRefusedError, 0.5)
    shop.start()
    assert from_a_host() == (b"client.test", 1)
    shop.network.part("client.test", "shop.test")
    assert from_a_host() == (TimeoutError, 5)


# -- Raft -----------------------------------------------------------------------------------------

NAMES = ("a.test", "b.test", "c.test")


@pytest.fixture(scope="module")
def pysyncobj(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pysyncobj")
    downloads.pip("install", "pysyncobj==0.3.17", "--no-deps", "--target", folder)
    with pytest.MonkeyPatch.context() as patches:
        patches.syspath_prepend(folder)
        importlib.import_module("pysyncobj.batteries")
        yield sys.modules["pysyncobj"]


class Cluster:
    """Three hosts with a replicated counter."""

    def __init__(self, pysyncobj):
        def node(name):
            counter = pysyncobj.batteries.ReplCounter()
            others = [f"{other}:4321" for other in NAMES if other != name]
            return pysyncobj.SyncObj(f"{name}:4321", others, consumers=[counter]), counter

        self.hosts = {name: Host(name, lambda name=name: node(name)) for name in NAMES}
        self.network = self.hosts[NAMES[0]].network
        self.network.set_link(latency=0.005, jitter=0.01)
        time.sleep(4)

    def leader(self, *asked):
        """Return the one leader on which some hosts agree, or None if they have none."""
        (leader,) = {self.hosts[name].result[0].getStatus()["leader"] for name in asked or NAMES}
        return leader and leader.host

    def count(self, name):
        return self.hosts[name].result[1].inc(sync=True, timeout=5)

    def counters(self):
        return {name: host.result[1].get() for name, host in self.hosts.items()}


@pytest.mark.download
def test_raft_loses_its_leader_in_a_partition_and_recovers(pysyncobj):
    def history(seed):
        with virtual_time(Simulation(seed)) as sim:
            cluster = Cluster(pysyncobj)
            old = cluster.leader()
            others = [name for name in NAMES if name != old]
            assert cluster.count(old) == 1
            for other in others:
                cluster.network.part(old, other)
            with pytest.raises(pysyncobj.SyncObjException):
                cluster.count(old)
            new = cluster.leader(*others)
            assert new in others
            assert cluster.count(new) == 2
            assert cluster.counters()[old] == 1
            cluster.network.heal()
            time.sleep(10)
            assert cluster.counters() == dict.fromkeys(NAMES, 2)
            return old, new, cluster.leader(), cluster.count(old), sim.now

    assert history(1) == history(1)


@pytest.mark.download
def test_raft_survives_a_crash_of_its_leader_but_not_the_loss_of_its_majority(virtual, pysyncobj):
    cluster = Cluster(pysyncobj)
    old = cluster.leader()
    cluster.hosts[old].crash()
    time.sleep(5)
    assert cluster.count(cluster.leader(*(name for name in NAMES if name != old))) == 1
    cluster.hosts[old].start()
    time.sleep(10)
    assert cluster.counters() == dict.fromkeys(NAMES, 1)
    for pair in combinations(NAMES, 2):
        cluster.network.part(*pair)
    for name in NAMES:
        with pytest.raises(pysyncobj.SyncObjException):
            cluster.count(name)
