"""Servers whose requests share cores or a lock, and servers without a limit of workers."""

import pytest

from foundation_lab import (
    Outage,
    Pause,
    Server,
    SlowDown,
    Timeout,
    Workload,
    exponential,
    inject,
    poisson,
    timestamps,
)
from foundation_lab.analytics import worker_pools
from foundation_lab.faults import Once
from foundation_lab.reporting import summarise


def serving(sim, seconds, **options):
    server = Server(sim, "api", workers=None, **options)
    return server, server.endpoint(lambda call: call.work(seconds), "get")


def ends(sim):
    sim.run()
    return sim.recording.frame(Server.Finished)["time"].to_list()


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, [4, 4, 4]),
        ({"cores": 3}, [4, 4, 4]),
        ({"cores": 2}, [6, 6, 6]),
        ({"cores": 0.5}, [24, 24, 24]),
        ({"serial": 1}, [12, 12, 12]),
        ({"serial": 0.25}, [6, 6, 6]),  # 3 s side by side, then 1 s for each
        ({"serial": 0.25, "cores": 2}, [7.5, 7.5, 7.5]),
    ],
)
def test_requests_that_arrive_together_share_the_cores(sim, options, expected):
    _, get = serving(sim, 4, **options)
    Workload(sim, "web", timestamps([0, 0, 0]), get)
    assert ends(sim) == pytest.approx(expected)


def test_serial_work_needs_a_core_too(sim):
    _, get = serving(sim, 4, cores=1, serial=0.5)
    Workload(sim, "web", timestamps([0, 2]), get)
    assert ends(sim) == pytest.approx([6, 8])


@pytest.mark.parametrize(
    ("options", "rate", "mean"),
    [
        ({"cores": 1}, 0.5, 1 / (1 - 0.5)),  # M/G/1 with processor sharing
        ({"cores": 2}, 1.0, 1 / (1 - 0.5**2)),  # as M/M/2, for any distribution
        ({"serial": 0.4}, 1.25, 0.6 + 0.4 / (1 - 0.5)),  # a delay, then M/G/1
    ],
)
@pytest.mark.parametrize("seconds", [1.0, exponential(1.0)])
@pytest.mark.grid
def test_the_mean_time_is_that_of_processor_sharing(sim, options, rate, mean, seconds):
    _, get = serving(sim, seconds, **options)
    Workload(sim, "web", poisson(rate), get)
    sim.run(until=20_000 / rate)
    assert sim.recording.frame(Server.Finished)["duration"].mean() == pytest.approx(mean, rel=0.05)


def test_a_cancelled_request_leaves_its_core_to_the_others(sim):
    _, get = serving(sim, 4, cores=1, serial=0.25)
    limit = Timeout(sim, "limit", seconds=2)
    Workload(sim, "hasty", timestamps([0]), lambda: limit.call(get))
    Workload(sim, "patient", timestamps([0]), get)
    assert ends(sim) == pytest.approx([2, 5])
    computed = sim.recording.frame(Server.Computed).select("work", "serial", "duration", "cores")
    assert computed.rows() == [(1, 0.25, 2, 1), (4, 1, 5, 1)]


@pytest.mark.parametrize(
    ("fault", "start", "expected"),
    [(SlowDown(factor=3), 0, 24), (Pause(), 1, 18), (Outage(), 1, 1)],
)
def test_faults_affect_work_on_shared_cores(sim, fault, start, expected):
    server, get = serving(sim, 4, cores=1)
    inject(sim, server, fault, when=Once(at=start, duration=10))
    Workload(sim, "web", timestamps([0, 0]), get)
    assert ends(sim) == pytest.approx([expected, expected])


def test_a_server_without_a_limit_has_no_utilisation(sim):
    _, get = serving(sim, 4)
    Workload(sim, "web", timestamps([0] * 50), get)
    assert ends(sim) == [4] * 50
    pool = worker_pools(sim.recording).row(0, named=True)
    assert (pool["workers"], pool["utilisation"], pool["all_busy"]) == (None, None, 0)
    assert pool["finding"].startswith("`api` has no limit on workers, and spent 100 %")
    (server,) = summarise(sim.recording).servers
    assert (server.workers, server.utilisation, server.mean_busy) == (None, None, 50)


def test_a_limit_can_be_removed_during_a_run(sim):
    server, get = serving(sim, 4)
    server.resize(1)
    Workload(sim, "web", timestamps([0, 0, 0]), get)
    sim.run(until=1)
    server.resize(None)
    assert ends(sim) == [4, 5, 5]
