"""A plot stands alone, so it has its result's context and cautions, but not its method."""

import signal
from functools import cache

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.prose import plain
from foundation_lab.reporting import charts
from tests.documents.sections.formats import page_of

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.errors.RunInterrupted")


def shop(seed=1, tills=2, stop=3):
    sim = fl.Simulation(seed=seed)
    db = fl.Backend(sim, "db", service_time="50ms", concurrency=tills)
    fl.Workload(sim, "web", fl.poisson(rate=10), db.request)
    if seed == stop:
        sim.call_at(2, lambda: signal.raise_signal(signal.SIGINT))
    return sim


@cache
def run(seed=3):
    return lab.run(shop, until=4, seed=seed)


@cache
def sweep():
    return lab.sweep(shop, {"tills": [1, 2]}, seeds=4, until=4, workers=0)


def cautions_in(figure):
    return [line for line in figure.layout.title.subtitle.text.split("<br>") if "⚠" in line]


RESULTS = {
    "overview": lambda: lab.overview(run()),
    "percentiles": lambda: lab.percentiles(run()),
    "comparison": lambda: lab.compare(run(1), run()),
    "sweep": sweep,
    "percentiles of a sweep": lambda: lab.percentiles(sweep()),
    "best setting": lambda: sweep().best("p99"),
}


@pytest.mark.parametrize("name", RESULTS)
def test_plot_of_an_interrupted_result_has_each_caution_once(name):
    result = RESULTS[name]()
    for figure in (result.plot(title="Mine"), lab.plot(result)):
        assert len(cautions_in(figure)) == len(result.cautions) > 0
        assert figure.layout.title.subtitle.text.count(plain(result.cautions[0])[1:30]) == 1


def test_charts_of_a_run_say_that_it_was_interrupted_also_in_a_picture_and_a_report():
    (caution,) = cautions_in(run().plot())
    assert cautions_in(charts.throughput(recording=run())) == [caution]
    assert caution in run().plot().svg()
    for figure in (run().plot(), charts.waterfall(run())):
        assert page_of(figure).html.count(caution) == 1
    (named,) = cautions_in(lab.plot({"whole": run(1), "stopped": run()}))
    assert "stopped" in named
    assert not cautions_in(run(1).plot())


def test_gate_says_that_it_was_interrupted():
    gate = lab.gate(shop, seeds=4, until=4, workers=0, at_most={"p99": 1})
    assert "interrupted" in gate.plot().svg()


def test_plot_has_the_context_but_not_the_method():
    result = lab.percentiles(run(1))
    subtitle = result.plot().layout.title.subtitle.text
    assert "seed 1" in subtitle
    assert "excludes failures" in result.footer
    assert "excludes failures" not in subtitle
