"""The window of an objective selects work by its start, and throughput by its end."""

import pytest
from msgspec.structs import replace

from foundation_lab import Backend, Pause, Simulation, Window, Workload, constant_rate, inject, lab
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.errors import InvalidFile
from tests.analytics.objectives.models import observed

PERIOD = {"start": 10, "until": 20}
QUIET = {"seeds": 1, "until": 40, "workers": 0, "progress": False}


def paused(seed=1):
    """One request per second. Those sent from 16 s to 19 s finish after 20 s."""
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.1, concurrency=20)
    Workload(sim, "web", constant_rate(1), db.request)
    inject(sim, db, Pause(), when=Window(start=15.5, duration=10))
    sim.add_objectives(at_least={"web.success_within_1s": "90%"}, **PERIOD)
    return sim


def scenario(**keys):
    objective = {"client": "web", "metric": "count", "at_least": 1, "from": 2, "until": 4}
    return {
        "name": "slow",
        "description": "Slow requests.",
        "seed": 1,
        "horizon": 10,
        "services": {"db": {"kind": "backend", "service_time": 4.5, "concurrency": 9}},
        "workloads": {"web": {"arrivals": {"kind": "constant", "rate": 1}, "call": ["db"]}},
        "objectives": [objective | keys],
    }


@pytest.fixture(scope="module")
def run():
    return lab.run(paused, until=40)


@pytest.mark.parametrize(
    ("metric", "expected"),
    [
        ("count", 10),
        ("max", 9.6),
        ("success_within_1s", 0.6),
        ("finished", 6),
        ("throughput", 0.6),
        ("goodput", 0.6),
        ("in_flight", 4),
    ],
)
def test_a_window_sees_the_stall_inside_it(run, metric, expected):
    assert observed(run, metric, **PERIOD) == pytest.approx(expected)
    assert observed(run, f"journeys.web.{metric}", **PERIOD) == pytest.approx(expected)


def test_an_objective_agrees_with_the_analyses(run):
    row = lab.percentiles(run, start=10, end=20).frame.row(0, named=True)
    keys = ("count", "p99", "throughput")
    assert [observed(run, key, **PERIOD) for key in keys] == [row[key] for key in keys]
    assert not lab.gate(paused, **QUIET)


def test_a_warm_up_leaves_out_the_work_that_started_in_it():
    row = lab.sweep(paused, warm_up=25.8, **QUIET).frame.row(0, named=True)
    assert row["max"] == pytest.approx(0.1)


def test_a_new_scenario_cannot_choose_a_dating():
    with pytest.raises(InvalidFile, match="dated_by"):
        lab.run(scenario(dated_by="start"))


@pytest.mark.parametrize("dating", ["start", "end"])
def test_a_recording_whose_scenario_chose_a_dating_opens_and_replays(dating, tmp_path):
    run = lab.run(scenario())
    (objective,) = run.facts.scenario["objectives"]
    stored = run.facts.scenario | {"objectives": [objective | {"dated_by": dating}]}
    run.facts = replace(run.facts, scenario=stored)
    loaded = lab.load(run.save(tmp_path / "run"))
    assert objectives(loaded)[0].observed == 2
    assert lab.run(loaded).digest == run.digest


def test_a_sweep_whose_scenario_chose_a_dating_opens_and_reruns(tmp_path):
    sweep = lab.sweep(scenario(), seeds=[1], workers=0, progress=False)
    sweep.save(tmp_path / "sweep")
    file = tmp_path / "sweep/last_results.json"
    text = file.read_text()
    stored = text.replace(r"\"metric\":", r"\"dated_by\":\"start\",\"metric\":")
    assert stored != text
    file.write_text(stored)
    assert lab.percentiles(lab.load(tmp_path / "sweep")).frame.equals(lab.percentiles(sweep).frame)
