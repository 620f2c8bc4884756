import math

import numpy as np
import pytest

from foundation_lab import (
    Backend,
    Simulation,
    SlowDown,
    Window,
    Workload,
    analytics,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
    uniform,
)
from foundation_lab.experiments.sweep.transients.curves import Course, InjectedFault
from foundation_lab.experiments.sweep.transients.rule import cut_off, transient_in

TIME = np.arange(100.0)
COLD = np.where(TIME < 20, 30.0, 10.0)


def curves(shape, seeds=5, noise=1.0):
    values = shape + np.random.default_rng(1).normal(0, noise, (seeds, len(TIME)))
    return [Course(np.arange(101.0), own) for own in values]


@pytest.mark.parametrize("noise", [0, 1])
def test_cut_off_is_the_end_of_the_transient(noise):
    assert cut_off(curves(COLD, noise=noise)) == ("settled", pytest.approx(21, abs=1))


def test_work_in_flight_at_the_start_of_a_fault_is_no_warm_up():
    freeze = InjectedFault(30, 35, "pause", "db")
    found = transient_in(curves(np.where((TIME >= 29) & (TIME < 35), 500, 10), noise=0), [freeze])
    assert (found.verdict, found.end, found.mistaken) == ("settled", 0, [freeze])


@pytest.mark.parametrize(
    "shape",
    [TIME, COLD[::-1], 10 + 5 * np.sin(TIME / 8), np.where(TIME < 70, 30, 10)],
    ids=["growth", "late step", "cycle", "long transient"],
)
def test_curve_that_never_settles_has_no_cut_off(shape):
    assert cut_off(curves(shape)) == ("not settled", None)


@pytest.mark.parametrize(
    "given",
    [
        curves(COLD, seeds=1),
        curves(np.where(TIME < 60, COLD, np.nan)),
        curves(TIME * np.nan),
        curves(COLD + np.arange(-40, 41, 20)[:, None], noise=5),
    ],
    ids=["one seed", "stall", "no values", "seeds stay apart"],
)
def test_too_little_evidence_is_undecided(given):
    assert cut_off(given) == ("undecided", None)


def test_negligible_drift_needs_no_warm_up():
    assert cut_off(curves(10 + TIME / 1000, noise=0)) == ("settled", 0)


def test_lists_are_cut_by_position_and_plotted_with_their_cut_off():
    def model(seed, cold):
        return {"wait": [9.0] * cold + [1.0] * (1001 - cold)}

    found = analytics.warm_up(lab.sweep(model, {"cold": [0, 100, 200]}, seeds=2, workers=0))
    assert found["warm_up"].to_list() == [0, 100, 200]
    assert set(found["verdict"]) == {"settled"}
    figure = lab.plot(found)
    assert [shape.x0 for shape in figure.layout.shapes if shape.type == "line"] == [100, 200]
    assert "cold=200" in figure.layout.title.text


def test_overload_leads_the_result_and_an_earlier_warm_up_is_ignored():
    def shop(seed, slots):
        sim = Simulation(seed)
        db = Backend(sim, "db", concurrency=slots, service_time=exponential(0.1))
        Workload(sim, "web", poisson(20), db.request)
        return sim

    results = lab.sweep(shop, {"slots": [8, 1]}, seeds=3, until=20, warm_up=15, workers=0)
    found = analytics.warm_up(results)
    assert found["verdict"].to_list() == ["settled", "not settled"]
    assert "slots=1" in str(found).splitlines()[0]
    assert min(lab.plot(found).data[-1].x) < 1


def test_single_run_with_a_huge_batch_has_ten_windows():
    found = analytics.warm_up(lab.sweep(lambda seed: [1.0] * 99, seeds=1, workers=0), batch=999)
    assert found["verdict"].to_list() == ["undecided"]
    assert len(lab.plot(found).data[-1].x) == 10


@pytest.mark.parametrize(
    ("cycles", "seeds", "verdict"),
    [(5, 5, "not settled"), (10, 8, "not settled"), (10, 3, "undecided")],
)
def test_short_load_cycles_do_not_average_out(cycles, seeds, verdict):
    shape = 10 + 8 * np.sin(2 * np.pi * cycles * TIME / 100)
    assert cut_off(curves(shape, seeds)) == (verdict, None)


def test_wide_swings_that_the_seeds_do_not_share_are_noise():
    assert cut_off(curves(10, noise=20))[0] == "settled"


@pytest.mark.parametrize(
    ("cold", "factor", "expected"),
    [(0, 5, 0), (4, 5, 4), (16, 1.01, 16)],
    ids=["warm", "cold before the fault", "cold during the fault"],
)
def test_fault_is_no_warm_up(cold, factor, expected):
    def shop(seed):
        sim = Simulation(seed)
        db = Backend(sim, "db", concurrency=9, service_time=uniform(0.019, 0.021))

        def call():
            yield from db.request()
            yield sim.timeout(0.05 * (sim.now < cold))

        Workload(sim, "web", constant_rate(5), call)
        inject(sim, db, SlowDown(factor=factor), when=Window(start=10, duration=4))
        return sim

    found = analytics.warm_up(lab.sweep(shop, seeds=3, until=40, workers=0))
    assert found["warm_up"].item() == pytest.approx(expected, abs=1)
    assert "slowdown" in found._repr_html_()


@pytest.mark.parametrize(("duration", "expected"), [(4, "settled"), (99, "not settled")])
def test_late_fault_unsettles_a_run_only_if_it_lasts(duration, expected):
    def shop(seed):
        sim = Simulation(seed)
        db = Backend(sim, "db", concurrency=9, service_time=uniform(0.019, 0.021))
        Workload(sim, "web", constant_rate(5), db.request)
        inject(sim, db, SlowDown(factor=5), when=Window(start=26, duration=duration))
        return sim

    found = analytics.warm_up(lab.sweep(shop, seeds=3, until=40, workers=0))
    assert found["verdict"].item() == expected
    assert (found["warm_up"].item() or 0) < 1


def test_unrelated_fault_does_not_shorten_a_warm_up():
    def shop(seed, start):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=uniform(0.015, 0.025))
        mail = Backend(sim, "mail", service_time=1)

        def call():
            yield from db.request()
            yield sim.timeout(0.06 * math.exp(-sim.now / 5))

        Workload(sim, "web", constant_rate(5), call)
        inject(sim, mail, SlowDown(factor=2), when=Window(start=start, duration=2))
        return sim

    found = analytics.warm_up(lab.sweep(shop, {"start": [9, 12, 50]}, seeds=3, until=60, workers=0))
    assert found["warm_up"].n_unique() == 1


@pytest.mark.parametrize(("start", "is_surge"), [(0, False), (200, True)])
def test_surge_after_a_level_start_gets_a_caution(start, is_surge):
    def model(seed):
        return {"wait": [9.0 if start <= place < 300 else 1.0 for place in range(1001)]}

    found = analytics.warm_up(lab.sweep(model, seeds=2, workers=0))
    assert found["warm_up"].item() == 300
    assert ("t=200" in found._repr_html_()) == is_surge
