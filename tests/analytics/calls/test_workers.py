"""`worker_pools`, and what the service map and the report show of it."""

import re
from functools import partial

import pytest

import foundation_lab as fl
from foundation_lab import Backend, Retry, Server, Simulation, Timeout, analytics, lab
from foundation_lab.reporting import charts
from foundation_lab.services import pipeline
from tests.reporting.pages import Page, render


def recorded(**options):
    """Two requests from 0 to 10 s wait for `slow`; a third, alone, only works, for 20 s."""
    sim = Simulation()
    api = Server(sim, "api", **options)
    quick, slow = (
        Backend(sim, n, service_time=t, concurrency=2) for n, t in [("q", 3), ("slow", 8)]
    )
    policy = pipeline(Retry(sim, "retry"), Timeout(sim, "limit", 99))

    @api.endpoint
    def get(call):
        yield from call.work(2)
        yield from call.parallel(quick.request, partial(policy.call, slow.request))

    sim.run(sim.process(get()) & sim.process(get()))
    sim.run(sim.process(api.endpoint(lambda call: call.work(20), "report")()))
    return sim.recording


@pytest.mark.parametrize(
    ("options", "row", "words"),
    [
        ({"workers": 2}, (2, 40 / 60, 10, 0.2, "slow", 0.8), "80 % of it blocked on `slow`"),
        ({"workers": 4}, (4, 40 / 120, 0, 0.6, "slow", 0.4), "never full, and spent 60 %"),
        ({"workers": 2, "asynchronous": True}, (2, 24 / 60, 2, 1, None, 0), "of it working"),
    ],
)
def test_time_of_workers_is_divided_while_all_are_busy(options, row, words):
    ((_, *found, finding),) = analytics.worker_pools(recorded(**options)).rows()
    assert found == pytest.approx(row)
    assert words in finding


def test_a_wait_for_a_call_that_hangs_is_not_blamed_on_another_call():
    sim = Simulation()
    api = Server(sim, "api")
    cache, db = (Backend(sim, name, service_time=1, abandoned="served") for name in ("cache", "db"))
    fl.inject(sim, db, fl.Hang(start=0))

    @api.endpoint
    def get(call):
        yield from cache.request()
        yield from db.request()

    fl.Workload(sim, "web", fl.constant_rate(0.05), partial(Timeout(sim, "limit", 10).call, get))
    sim.run(until=35)
    ((*_, waits_for, waiting, finding),) = analytics.worker_pools(sim.recording).rows()
    assert (waits_for, waiting) == ("cache", 0.1)
    assert "90 % of it blocked on something unknown" in finding


def test_recording_without_servers_has_no_pools_and_a_frame_is_refused():
    assert analytics.worker_pools(Simulation().recording).is_empty()
    with pytest.raises(TypeError, match="the recording itself"):
        analytics.worker_pools(Simulation().recording.calls)


def test_service_map_shows_utilisation():
    recording = recorded(workers=4)
    pairs = analytics.service_map(recording.calls, analytics.worker_pools(recording))
    assert pairs["service", "utilisation"].drop_nulls().rows() == [
        ("server:api", pytest.approx(1 / 3))
    ]
    assert "server<br>api<br>33 % busy" in charts.plot(pairs).data[-1].text


def test_critical_path_follows_the_slowest_branch_and_no_background_call():
    sim = Simulation()
    a, b, c, d = (
        Backend(sim, n, service_time=t) for n, t in zip("abcd", (3, 2, 2, 9), strict=True)
    )

    def both():
        yield from b.request()
        yield from c.request()

    @Server(sim, "api").endpoint
    def get(call):
        call.background(d.request)
        yield from call.parallel(a.request, both)

    sim.process(get())
    sim.run()
    assert analytics.critical_path(sim.recording.calls)["service"].to_list() == ["b", "c"]


def test_report_says_where_workers_wait():
    page = render(lab.run("slow_payments", until=40))
    assert re.search(
        r"orders was full for .* s, [\d.]+ % of it blocked on payments.charge",
        Page(page).text.replace("\xa0", " "),
    )
    assert "32/32 busy" in page


def test_a_brief_time_in_which_all_workers_were_busy_decides_the_finding():
    sim = fl.Simulation(1)
    api, db = (
        fl.Server(sim, "api", workers=2),
        fl.Backend(sim, "db", service_time=0.1, concurrency=2),
    )
    query, compute = (
        api.endpoint(lambda _call: db.request(), "query"),
        api.endpoint(lambda call: call.work(5), "compute"),
    )
    fl.Workload(sim, "web", fl.timestamps([0, 0]), query)
    fl.Workload(sim, "batch", fl.timestamps([1]), compute)
    sim.run(until=10)
    assert analytics.worker_pools(sim.recording)["all_busy", "waits_for", "waiting"].rows() == [
        (0.1, "db", 1)
    ]
