"""Which names of a run get a colour."""

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    Window,
    Workload,
    constant,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.run_names import context_of, names_in
from foundation_lab.charts.palette import GREY


def shop(clients, seed=1):
    """`db0` has a queue, `db1` fails for a while, and the last one is the slowest."""
    sim = Simulation(seed=seed, name="shop")
    for number in range(clients):
        slots, time = (1, 0.1) if number == 0 else (100, 0.01)
        if number == clients - 1:
            time = 3
        db = Backend(sim, f"db{number}", concurrency=slots, service_time=constant(time))
        Workload(sim, f"web{number}", poisson(rate=5), db.request)
        if number == 1:
            inject(sim, db, ErrorRate(rate=1), when=Window(start=2, duration=2))
    return sim


def test_colours_go_to_streams_then_the_targets_of_faults_then_resources_with_a_queue():
    run = lab.run(shop, until=10, overrides={"clients": 3})
    names = names_in(run)
    assert list(names.colours) == ["web0", "web1", "web2", "db1", "db0"]
    assert len({*names.colours.values(), GREY}) == 6
    assert names.colour("db2") == GREY
    assert names.colour("web1 (end to end)") == names.colour("web1")
    assert names_in(run, with_resources=False).colours.items() < names.colours.items()
    assert context_of(run).text == "`shop` · seed 1 · 10 s simulated · 1 fault"


def test_of_many_streams_only_the_failing_one_and_the_slowest_get_a_colour():
    run = lab.run(shop, until=10, overrides={"clients": 9})
    assert list(names_in(run).colours) == ["web1", "web8", "db1"]
