"""The errors that authors of their own components meet name a remedy."""

import pytest

from foundation_lab import Backend, Crash, ServiceDown, Simulation, inject, lab, telemetry
from foundation_lab.errors import SimulationFailed, UnknownName


def bakery(seed=1, loaves=3):
    sim = Simulation(seed)
    oven = Backend(sim, "oven", service_time=1)
    inject(sim, oven, Crash(start=10))

    def bake():
        while True:
            yield from oven.request()
            telemetry.emit("bakery.baked", loaves=loaves)

    sim.process(bake())
    return sim


def test_failure_in_a_background_process_says_where_to_catch_it():
    advice = r"The process bake\(\) did not catch .*except ServiceError"
    with pytest.raises(SimulationFailed, match=advice):
        lab.run(bakery, until=20)
    with pytest.raises(ServiceDown) as raised:
        bakery().run(until=20)
    assert "bake() did not catch" in raised.value.__notes__[0]


def test_event_that_is_no_work_points_to_its_frame():
    with pytest.raises(UnknownName, match=r"'duration'.*frame\('bakery.baked'\)"):
        lab.run(bakery, until=5).work("bakery.baked")


def test_field_of_an_event_as_a_metric_gets_a_measure_that_works():
    options = {"seeds": 2, "until": 5, "workers": 0}
    with pytest.raises(UnknownName) as raised:
        lab.sweep(bakery, {"loaves": [2]}, **options).summary("bakery.baked.loaves.mean")
    measure = eval(str(raised.value).partition("measure=")[2])
    results = lab.sweep(bakery, {"loaves": [2]}, measure=measure, **options)
    assert list(results.summary("loaves")["estimate"]) == [2]
