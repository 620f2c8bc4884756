"""Gates and sweeps give a metric without a prefix the meaning that it has in an objective."""

import pytest

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.errors import UnknownName

pytestmark = pytest.mark.filterwarnings("ignore:All seeds gave the same")

OPTIONS = {"until": 30, "workers": 0, "progress": False}
LIMIT = {"p99": "100ms"}


def app(seed=1, *, is_nested=False, keep="events", checks_from_seed=0):
    """Each checkout takes 300 ms, and comes with three health checks of 1 ms."""
    sim = Simulation(seed, keep=keep)

    def checks():
        for _ in range(3 if seed >= checks_from_seed else 0):
            with telemetry.span("health"):
                yield 0.001

    def visits():
        while True:
            with telemetry.span("checkout"):
                yield 0.3
                if is_nested:
                    yield from checks()
            if not is_nested:
                yield from checks()

    sim.process(visits())
    return sim


@pytest.mark.parametrize(
    "verb",
    [
        lambda: lab.run(app, until=30).with_objectives(at_most=LIMIT),
        lambda: lab.gate(app, seeds=1, at_most=LIMIT, **OPTIONS),
        lambda: lab.gate(app, seeds=1, at_most=LIMIT, overrides={"keep": "aggregates"}, **OPTIONS),
        lambda: lab.gate(app, seeds=3, at_most=LIMIT, overrides={"checks_from_seed": 2}, **OPTIONS),
        lambda: lab.sweep(app, seeds=1, metrics=["p99"], **OPTIONS),
        lambda: lab.sweep(app, seeds=1, **OPTIONS).summary("p99"),
        lambda: lab.sweep(app, {"checks_from_seed": [9, 0]}, seeds=1, **OPTIONS).best("p99"),
        lambda: lab.find(app, "checks_from_seed", [0], at_most=LIMIT, **OPTIONS),
    ],
    ids=["run", "gate", "aggregates", "later seed", "sweep", "summary", "best", "find"],
)
def test_name_that_fits_several_spans_is_refused_with_the_choices(verb):
    with pytest.raises(UnknownName) as refusal:
        verb()
    assert all(f"'{span}.p99'" in str(refusal.value) for span in ("checkout", "health"))


def test_name_means_the_outer_span_however_frequent_the_inner_one_is():
    nested = {"is_nested": True}
    gate = lab.gate(app, seeds=1, at_most=LIMIT, overrides=nested, **OPTIONS)
    run = lab.run(app, until=30, overrides=nested).with_objectives(at_most=LIMIT)
    assert not gate
    assert gate.frame["value"].item() == run.objective_table()["worst"].item() == 0.303


def test_sweep_without_metrics_shows_every_span():
    results = lab.sweep(app, seeds=2, **OPTIONS)
    estimates = dict(results.summary().select("metric", "estimate").rows())
    assert estimates["checkout.p99"] == pytest.approx(0.3, rel=0.01)
    assert estimates["health.p99"] == pytest.approx(0.001, rel=0.01)
    assert "p99" not in results.frame.columns


def test_each_holds_every_span_to_the_limit():
    gate = lab.gate(app, seeds=1, at_most=LIMIT, each=True, **OPTIONS)
    verdicts = dict(gate.objective_table().select("metric", "verdict").rows())
    assert verdicts == {"checkout.p99": "missed", "health.p99": "met"}
