"""Every entry point refuses a limit that a total outage would meet by mistake."""

import pytest
from msgspec.structs import replace

from foundation_lab import Backend, Outage, Simulation, Workload, lab, poisson, telemetry
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario

QUICK = {"until": 2, "workers": 0}


def shop(seed=1, slots=2):
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=slots, service_time=0.01, error_rate=0.3)
    Workload(sim, "web", poisson(20), db.request)
    return sim


def scenario(*objectives):
    return {
        "name": "shop",
        "description": "Does it work?",
        "seed": 1,
        "horizon": 2,
        "services": {"db": {"kind": "backend", "service_time": 0.01, "error_rate": 0.3}},
        "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 20}, "call": ["db"]}},
        "objectives": [{"client": "web", **each} for each in objectives],
    }


ENTRY_POINTS = {
    "add_objectives": lambda **limits: shop().add_objectives(**limits),
    "with_objectives": lambda **limits: lab.run(shop, until=2).with_objectives(**limits),
    "gate": lambda **limits: lab.gate(shop, seeds=1, **QUICK, **limits),
    "gate of each": lambda **limits: lab.gate(shop, seeds=1, each=True, **QUICK, **limits),
    "gate of a scenario": lambda **limits: lab.gate(scenario(), seeds=1, **QUICK, **limits),
    "sweep": lambda **limits: lab.sweep(shop, seeds=1, **QUICK, **limits),
    "best": lambda **limits: lab.sweep(shop, seeds=1, **QUICK).best("p99", **limits),
    "find": lambda **limits: lab.find(shop, "slots", [1, 2], **QUICK, **limits),
    "fault_sweep": lambda **limits: lab.fault_sweep(
        shop, until=12, workers=0, seeds=1, faults=[Outage()], **limits
    ),
}


@pytest.mark.parametrize("enter", ENTRY_POINTS.values(), ids=ENTRY_POINTS)
@pytest.mark.parametrize(
    ("limits", "remedy"),
    [
        ({"error_rate": 1}, "'1%'"),
        ({"web.error_rate": "5"}, "'5%'"),
        ({"success": 0.99}, "at_least"),
        ({"journeys.web.success_within_1s": "99%"}, "at_least"),
    ],
)
def test_a_limit_that_an_outage_meets_is_refused(enter, limits, remedy):
    with pytest.raises(ValueError, match=remedy):
        enter(at_most=limits)


@pytest.mark.filterwarnings("ignore:The gate passed", "ignore:The custom metric")
@pytest.mark.parametrize(
    "options",
    [
        {"at_most": {"error_rate": "100%"}},
        {"at_most": {"success": 0.9}, "at_least": {"success": 0.5}},
        {
            "at_most": {"error_rate": 5, "success": 5},
            "measure": lambda _: {"error_rate": 4, "success": 4},
        },
    ],
)
def test_deliberate_limits_are_accepted(options):
    assert lab.gate(shop, seeds=1, **QUICK, **options)


def test_the_count_of_a_users_event_is_no_share():
    def paying(seed):
        sim = shop(seed)
        Workload(sim, "pay", poisson(5), lambda: telemetry.emit("payment.success"))
        return sim

    swept = lab.sweep(paying, seeds=1, at_most={"payment.success": 30}, **QUICK)
    assert swept.frame["met"].to_list() == [True]


REFUSED = [{"metric": "error_rate", "at_most": 1}, {"metric": "success", "at_most": 0.99}]


@pytest.mark.parametrize("objective", [*REFUSED, {"metric": "success", "at_least": 99}])
def test_a_scenario_refuses_them_too(objective):
    with pytest.raises(InvalidFile) as caught:
        load_scenario(scenario(objective))
    assert [problem.path[:13] for problem in caught.value.problems] == ["objectives[0]"]


def test_an_override_is_checked_even_if_the_scenario_was_loaded():
    loaded = load_scenario(scenario({"metric": "error_rate", "at_most": "100%"}))
    assert lab.run(loaded, overrides="seed=2").frame("objectives")["verdict"].to_list() == ["met"]
    with pytest.raises(InvalidFile):
        lab.run(loaded, overrides="objectives[0].at_most=1")


def test_a_range_may_span_two_entries():
    entries = {"metric": "success", "at_most": 0.9}, {"metric": "success", "at_least": 0.5}
    assert len(load_scenario(scenario(*entries)).objectives) == 2


def test_a_stored_scenario_with_such_limits_runs_again():
    run = lab.run(scenario())
    stored = run.facts.scenario | {"objectives": scenario(*REFUSED)["objectives"]}
    run.facts = replace(run.facts, scenario=stored)
    again = lab.run(run, overrides="services.db.error_rate=0.5")
    assert again.frame("objectives")["verdict"].to_list() == ["met", "met"]
