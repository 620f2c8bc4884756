"""The autoscaler follows the calculation, rules and intervals of the Kubernetes HPA."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.services import Autoscaler, Backend, ReplicaSet, ScalingPolicy, ScalingRules
from foundation_lab.services.replica_set.autoscaler import desired_replicas
from foundation_lab.services.replica_set.scaling_rules import (
    SCALE_DOWN,
    SCALE_UP,
    DesiredSize,
    ScalingHistory,
)
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator

# -- calculation ---------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("ready", "unready", "metric", "target", "desired"),
    [
        # "Algorithm details" of the documentation: 200 m at a target of 100 m doubles, 50 m halves
        pytest.param(1, 0, 200, 100, 2, id="doubled"),
        pytest.param(4, 0, 50, 100, 2, id="halved"),
        pytest.param(10, 0, 110, 100, 10, id="within the tolerance"),
        pytest.param(10, 0, 111, 100, 12, id="outside of the tolerance"),
        pytest.param(10, 0, 90, 100, 10, id="within the tolerance below"),
        # kubernetes, replica_calculator_test.go
        pytest.param(3, 0, 50, 30, 5, id="TestReplicaCalcScaleUp"),
        pytest.param(2, 1, 60, 30, 4, id="TestReplicaCalcScaleUpUnreadyLessScale"),
        pytest.param(1, 2, 40, 30, 3, id="TestReplicaCalcScaleUpUnreadyNoScale"),
        pytest.param(3, 0, 20_000, 15_000, 4, id="TestReplicaCalcScaleUpCM"),
        pytest.param(5, 0, 28, 50, 3, id="TestReplicaCalcScaleDown"),
        pytest.param(5, 0, 12_000, 20_000, 3, id="TestReplicaCalcScaleDownCM"),
        pytest.param(3, 2, 30, 50, 2, id="TestReplicaCalcScaleDownExcludeUnreadyPods"),
        pytest.param(3, 0, 102, 100, 3, id="TestReplicaCalcTolerance"),
        pytest.param(0, 3, 0, 1, 3, id="nothing to go by"),
        pytest.param(2, 1, 1.55, 1, 3, id="damped into the tolerance"),
        pytest.param(2, 8, 0, 1, 0, id="nothing to do"),
    ],
)
def test_desired_replicas_agree_with_kubernetes(
    ready: int, unready: int, metric: float, target: float, desired: int
) -> None:
    assert desired_replicas(ready, metric, target, unready=unready) == desired


# -- rules ---------------------------------------------------------------------------------------


def judged(history: ScalingHistory, now: float, present: int, recommended: int) -> DesiredSize:
    """Return the verdict and record the scaling that follows from it."""
    verdict = history.judge(now, present, recommended)
    if verdict.replicas != present:
        history.changed(now, present, verdict.replicas)
    return verdict


@pytest.mark.parametrize(
    ("rules", "steps"),
    [
        ({}, [4, 8, 16, 32, 60]),
        ({"up": SCALE_UP}, [5, 10, 20, 40, 60]),
        ({"down": SCALE_DOWN}, [5, 10, 20, 40, 60]),
    ],
)
def test_steps_depend_on_whether_there_is_a_behavior(rules, steps) -> None:
    history, present, seen = ScalingHistory(1, 100, **rules), 1, []
    for tick in range(5):
        present = judged(history, 15.0 * tick, present, 60).replicas
        seen.append(present)
    assert seen == steps


@pytest.mark.parametrize(("rules", "replicas"), [({}, 20), ({"up": SCALE_UP}, 10)])
def test_growth_towards_an_earlier_peak_continues_only_without_a_behavior(rules, replicas) -> None:
    history = ScalingHistory(1, 100, **rules)
    assert judged(history, 0, 5, 30).replicas == 10
    assert judged(history, 15, 10, 2).replicas == replicas


def test_replicas_added_within_the_period_count_towards_the_policy() -> None:
    history = ScalingHistory(1, 100, SCALE_UP)
    assert judged(history, 0, 10, 15) == (15, "")
    assert judged(history, 14, 15, 50) == (20, "policy")
    assert judged(history, 14.5, 20, 50) == (20, "policy")
    assert judged(history, 15, 20, 50) == (30, "policy")  # 5 of 10 have expired, so 15 can double


def test_scaling_down_uses_the_highest_recommendation_of_five_minutes() -> None:
    history, present, seen = ScalingHistory(1, 100), 10, []
    for tick, recommended in enumerate([10, 4, 6, *[2] * 25]):
        verdict = judged(history, 15.0 * tick, present, recommended)
        present = verdict.replicas
        seen.append(present)
    # the 10 expires after 300 s, then the 4 and the 6; the 2 remains
    assert seen == [10] * 20 + [6, 6] + [2] * 6
    assert history.judge(420, 2, 1) == (2, "stabilisation")


def test_scaling_down_waits_for_a_full_stabilisation_window() -> None:
    history = ScalingHistory(1, 100)
    verdicts = [judged(history, 15.0 * tick, 10, 5) for tick in range(20)]
    assert set(verdicts) == {(10, "stabilisation")}
    assert judged(history, 300, 10, 5) == (5, "")


def test_limits_apply_and_are_given_as_the_reason() -> None:
    none = ScalingRules(())
    quick = ScalingRules((ScalingPolicy(10, "percent", 60), ScalingPolicy(1, "replicas", 60)))
    assert ScalingHistory(1, 6).judge(0, 3, 9) == (6, "maximum")
    assert ScalingHistory(1, 9, up=none).judge(0, 3, 9) == (3, "policy")
    assert ScalingHistory(1, 99, down=quick).judge(0, 50, 10) == (45, "policy")
    assert ScalingHistory(2, 99, down=quick).judge(0, 3, 0) == (2, "minimum")
    assert ScalingHistory(1, 99, down=none).judge(0, 3, 1) == (3, "policy")
    slow = ScalingRules(SCALE_UP.policies, stabilisation=60)
    history = ScalingHistory(1, 99, up=slow)
    assert [judged(history, t, 3, 6).replicas for t in (0, 15, 30, 45, 60)] == [3, 3, 3, 3, 6]


# -- service -------------------------------------------------------------------------------------


def scaled(sim: Simulation) -> list[tuple[Any, ...]]:
    frame = sim.recording.frame(Autoscaler.Scaled)
    return frame.select("time", "from", "to", "reason").rows()


def replica_set(sim: Simulation, replicas: int = 2, start_time: float = 0) -> ReplicaSet:
    def make(name: str) -> Backend:
        return Backend(sim, name, service_time=1, concurrency=4)

    return ReplicaSet(sim, "web", make, replicas=replicas, start_time=start_time)


def test_autoscaler_scales_up_at_once_and_down_after_five_minutes() -> None:
    sim = Simulation(seed=1)
    replicas = replica_set(sim)
    Autoscaler(sim, "web", replicas, target=0.5, maximum=8)

    def customers() -> Generator[Any, Any, None]:
        for rate, until in ((4, 300), (16, 900), (4, 1800)):
            while sim.now < until:
                sim.process(replicas.request())
                yield 1 / rate

    sim.process(customers())
    sim.run(until=1800)
    # all slots are in use until there are enough replicas, so the number doubles twice
    assert scaled(sim) == [
        (315, 2, 4, "metric above target"),
        (330, 4, 8, "metric above target"),
        (1200, 8, 2, "metric below target"),
    ]
    assert replicas.ready == 2
    sim.check_invariants()


def test_autoscaler_evaluates_the_mean_of_its_samples_every_15_seconds() -> None:
    sim = Simulation(seed=2)
    values = iter(range(1, 31))
    scaler = Autoscaler(
        sim, "web", replica_set(sim), metric=lambda _: float(next(values)), target=8, maximum=20
    )
    sim.run(until=30.5)
    rows = sim.recording.frame(Autoscaler.Evaluated)
    assert rows.select("time", "metric", "recommended", "desired").rows() == [
        (15, 8.0, 2, 2),
        (30, 23.0, 6, 4),
    ]
    assert scaler.metrics() == {"desired": 4, "ready": 4}


def test_unready_replicas_reduce_the_next_step() -> None:
    sim = Simulation(seed=3)
    replicas = replica_set(sim, start_time=100)
    Autoscaler(sim, "web", replicas, metric=lambda _: 2.0, target=1, maximum=20)
    sim.run(until=100)
    # from 2 to 4 first; then 2 of 4 ready at twice the target count as 4 at the target
    assert [row[:3] for row in scaled(sim)] == [(15, 2, 4)]
    sim.run(until=121)
    # The new replicas are ready for only a part of the period before 120 s.
    assert [row[:3] for row in scaled(sim)] == [(15, 2, 4), (120, 4, 6)]


def test_autoscaler_respects_its_limits_and_ignores_a_set_scaled_to_0() -> None:
    sim = Simulation(seed=4)
    replicas = replica_set(sim, replicas=9)
    scaler = Autoscaler(sim, "web", replicas, metric=lambda _: 9.0, target=1, minimum=3, maximum=5)
    sim.run(until=16)
    assert scaled(sim) == [(15, 9, 5, "outside of 3 to 5")]
    replicas.scale(1)
    sim.run(until=31)
    assert scaled(sim)[1] == (30, 1, 3, "outside of 3 to 5")
    sim.run(until=46)
    assert scaled(sim)[2] == (45, 3, 5, "metric above target, limited by maximum")
    replicas.scale(0)
    sim.run(until=100)
    assert (len(scaled(sim)), scaler.evaluate()) == (3, 0)


def test_autoscaler_pauses_without_ready_replicas_or_a_running_set() -> None:
    sim = Simulation(seed=5)
    replicas = replica_set(sim, start_time=40)
    scaler = Autoscaler(sim, "web", replicas, metric="queue_length", target=1)
    for backend in replicas.backends():
        backend.kill()
    sim.run(until=31)
    assert sim.recording.frame(Autoscaler.Evaluated).height == 0
    replicas.kill()
    assert scaler.evaluate() == 2
    scaler.kill()
    replicas.restart()
    sim.run(until=91)
    assert sim.recording.frame(Autoscaler.Evaluated).height == 0
    scaler.restart()
    sim.run(until=106)
    assert sim.recording.frame(Autoscaler.Evaluated)["metric"].to_list() == [0.0]


def test_mean_of_the_samples_is_rounded_alike_on_every_python() -> None:
    sim = Simulation(seed=2)
    Autoscaler(sim, "web", replica_set(sim), metric=lambda _: 0.1, target=1, samples=10)
    sim.run(until=16)
    assert sim.recording.frame(Autoscaler.Evaluated)["metric"][0] == 0.9999999999999999 / 10


def test_queue_length_can_be_the_metric() -> None:
    sim = Simulation(seed=6)
    replicas = replica_set(sim)
    Autoscaler(sim, "web", replicas, metric="queue_length", target=2, maximum=50)
    for _ in range(200):
        sim.process(replicas.request())
    sim.run(until=16)
    # 8 requests are served per second: 192, 184, …, 80 wait for two replicas, 68 each on average
    assert [row[:3] for row in scaled(sim)] == [(15, 2, 4)]
    metric = sim.recording.frame(Autoscaler.Scaled)["metric"][0]
    assert metric == pytest.approx(sum(200 - 8 * n for n in range(1, 16)) / 15 / 2, abs=5)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"target": 0}, "target=0"),
        ({"metric": "cpu"}, r"metric='cpu'.* one of utilisation, queue_length"),
        ({"minimum": 0}, "minimum=0"),
        ({"minimum": 5, "maximum": 4}, "maximum=4 is invalid. Expected an integer >= 5"),
        ({"sync_period": 0}, "sync_period=0"),
        ({"samples": 0}, "samples=0"),
        ({"tolerance": -1}, "tolerance=-1"),
    ],
)
def test_invalid_argument_is_rejected(arguments: dict[str, Any], message: str) -> None:
    sim = Simulation(seed=7)
    replicas = replica_set(sim)
    with pytest.raises(ValueError, match=message):
        Autoscaler(sim, "web", replicas, **({"target": 1} | arguments))
    assert ("autoscaler", "web") not in sim.components


def test_invalid_policy_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"unit='pods'.* 'replicas' or 'percent'"):
        ScalingPolicy(1, "pods")  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="value and period must both be positive"):
        ScalingPolicy(0, "replicas")


def autoscaled(replicas: int, metric: Any, start_time: float = 0) -> ReplicaSet:
    sim = Simulation(seed=1)
    web = ReplicaSet(
        sim,
        "web",
        lambda name: Backend(sim, name, service_time=0.1),
        replicas=replicas,
        start_time=start_time,
    )
    Autoscaler(sim, "hpa", web, target=0.6, metric=metric, maximum=100)
    return web


@pytest.mark.parametrize("start_time", [0, 7, 14, 40, 60])
def test_constant_load_gets_no_more_replicas_than_it_needs(start_time: float) -> None:
    web = autoscaled(2, lambda web: min(1.0, 10 / web.ready), start_time)
    web.sim.run(until=900)
    assert 16 <= web.desired == max(row[2] for row in scaled(web.sim)) <= 17  # 10 / 0.6


@pytest.mark.parametrize(
    "metric", [lambda web: 12 / web.ready, lambda _: 0.6], ids=["load", "constant"]
)
@pytest.mark.parametrize(("unavailable", "surge"), [(5, 0), (10, 0), (5, 5), (0, 10)])
def test_rolling_deploy_causes_no_scaling(metric: Any, unavailable: int, surge: int) -> None:
    web = autoscaled(20, metric, start_time=22)
    web.sim.run(until=400)
    web.rolling_deploy(max_unavailable=unavailable, max_surge=surge)
    web.sim.run(until=600)
    assert scaled(web.sim) == []


@pytest.mark.parametrize("missing", [math.nan, math.inf, None])
def test_measurements_without_a_value_are_left_out(missing: float | None) -> None:
    web = autoscaled(2, lambda web: 1.2 if 20 < web.sim.now < 25 else missing)
    web.sim.run(until=600)
    assert [row[:3] for row in scaled(web.sim)] == [(30, 2, 4)]


def test_metric_that_is_no_number_names_the_autoscaler() -> None:
    with pytest.raises(TypeError, match=r"metric.* autoscaler 'hpa'.* 'high'"):
        autoscaled(2, lambda _: "high").sim.run(until=20)
