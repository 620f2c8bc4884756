"""The figures of clients, in a whole run and in a period."""

import msgspec
import pytest

import foundation_lab as fl
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.requests import Client, client_of, clients, total
from foundation_lab.telemetry.events.request import Finished
from tests.reporting.worlds import play


def test_a_client_in_an_older_stored_sweep_has_no_open_work():
    client = client_of("web", 4, {"finished": 4, "ok": 3, "error": 1}, Latency(), 2)
    fields = msgspec.structs.asdict(client)
    for name in ("overdue", "doubtful", "standstill", "mean_age"):
        del fields[name]
    assert Client(**fields) == client
    assert (client.in_flight, client.mean_age, client.goodput) == (0, 0, 1.5)


def test_the_latency_of_all_clients_is_that_of_their_successes():
    ends = [(5, Finished("web", "ok", None, 1)), (6, Finished("app", "error", "Broken", 4))]
    assert total(play(ends, until=10)).latency.max == 1


@pytest.mark.parametrize(
    ("start", "end", "expected"),
    [
        (25, None, (5, 5, 20)),
        (10, 25, (15, 5, 20)),
        (10, 20.25, (11, 1, None)),
        (20, 20.5, (1, 1, 20)),
    ],
)
def test_a_period_has_the_overdue_work_that_began_in_it(start, end, expected):
    sim = fl.Simulation(1)
    fl.Workload(
        sim, "web", fl.timestamps(range(30)), lambda: sim.sleep(0.5 if sim.now < 20 else 99)
    )
    sim.run(until=40)
    (web,) = clients(sim.recording, start, end)
    assert (web.started, web.overdue, web.standstill) == expected


def test_all_clients_together_have_the_open_work_of_each():
    sim = fl.Simulation(1)
    for name, start in {"web": 1, "app": 4}.items():
        fl.Workload(sim, name, fl.timestamps([start]), lambda: sim.sleep(99))
    sim.run(until=10)
    both = total(sim.recording)
    assert (both.name, both.finished, both.overdue, both.mean_age, both.standstill) == (
        "all",
        0,
        2,
        7.5,
        4,
    )
