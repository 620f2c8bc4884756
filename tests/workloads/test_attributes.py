"""Simulated requests with attributes."""

import pytest

from foundation_lab import Backend, Simulation, lab, workloads
from foundation_lab.errors import InvalidFile
from foundation_lab.workloads import constant_rate

LABELS = {"version": "2.4", "region": {"eu": 3, "us": 1}}

KINDS = {
    "open": lambda sim, call, **more: workloads.Workload(
        sim, "web", constant_rate(40), call, **more
    ),
    "paced": lambda sim, call, **more: workloads.PacedUsers(
        sim, "web", 2, constant_rate(40), call, **more
    ),
    "closed": lambda sim, call, **more: workloads.ClosedLoop(
        sim, "web", users=2, call=call, think_time=0.04, **more
    ),
    "sessions": lambda sim, call, **more: workloads.Sessions(
        sim, "web", constant_rate(40), [("home", call)], **more
    ),
    "replay": lambda sim, call, **more: workloads.TraceReplay(
        sim, "web", [(n / 40,) for n in range(400)], lambda _: call(), time=0, **more
    ),
}


def run(kind, **more):
    sim = Simulation(seed=1)
    KINDS[kind](sim, Backend(sim, "db", service_time=0.01, error_rate=0.1).request, **more)
    sim.run(until=10)
    return sim.recording


@pytest.mark.parametrize("kind", KINDS)
def test_requests_draw_attributes_by_weight_and_behave_as_without(kind):
    recording = run(kind, attributes=LABELS)
    requests = recording.with_attributes()
    assert set(requests["version"]) == {"2.4"}
    assert (requests["region"] == "eu").mean() == pytest.approx(0.75, abs=0.07)
    plain = run(kind)
    assert "foundation.request.described" not in plain.counts
    assert recording.calls.drop("sequence", "parent").equals(plain.calls.drop("sequence", "parent"))
    assert recording.calls["parent"].count() == plain.calls["parent"].count()


def test_inner_calls_have_the_attributes_of_their_request():
    recording = run("open", attributes=LABELS)
    regions = recording.with_attributes(recording.calls).group_by("correlation_id").agg("region")
    assert {tuple(each) for each in regions["region"]} == {("eu", "eu"), ("us", "us")}


@pytest.mark.parametrize(
    ("attributes", "error"),
    [
        (["a"], TypeError),
        ({"a": 2.4}, TypeError),
        ({"a": {}}, TypeError),
        ({"a": {"b": 0}}, ValueError),
    ],
)
def test_unusable_attributes_are_refused(attributes, error):
    with pytest.raises(error, match="attributes"):
        run("open", attributes=attributes)


SCENARIO = """
name: canary
description: Is the canary slower?
seed: 1
horizon: 20
services:
  old: {{kind: backend, service_time: 0.01, concurrency: 9}}
  new: {{kind: backend, service_time: {seconds}, concurrency: 9}}
workloads:
  a: {{arrivals: {{kind: poisson, rate: 20}}, call: [old], attributes: {{build: "7"}}}}
  b: {{arrivals: {{kind: poisson, rate: 9}}, call: [new], attributes: {{build: {build}}}}}
"""


def test_compare_slices_runs_of_a_scenario_by_their_attributes(tmp_path):
    path, runs = tmp_path / "canary.yaml", []
    for seconds in (0.01, 0.03):
        path.write_text(SCENARIO.format(seconds=seconds, build='{"8": 1, "9": 1}'))
        runs.append(lab.run(path))
    found = lab.compare(*runs, by="build").regressions
    assert {each.conditions.get("build") for each in found} == {"8", "9"}
    path.write_text(SCENARIO.format(seconds=1, build="2.10"))
    with pytest.raises(InvalidFile, match="quot"):
        lab.run(path)
