"""An analysis opens with what it examined, and its footer still states that."""

import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab


def tills(seed=4):
    sim = Simulation(seed)
    for number in (10, 2, 1):
        till = Backend(sim, f"till{number}", service_time=0.1)
        Workload(sim, f"lane{number}", constant_rate(2), till.request)
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(tills, until=10)


@pytest.mark.parametrize("analysis", [lab.percentiles, lab.trends, lab.anomalies, lab.histogram])
def test_the_first_line_names_the_model_the_seed_and_the_period(run, analysis):
    assert str(analysis(run)).splitlines()[0] == "`tills` · seed 4 · 10 s simulated"
    part = analysis(run, start=2, end=6)
    assert str(part).splitlines()[0] == "`tills` · seed 4 · 2–6 s"
    assert part.footer.startswith("Seed 4, 2–6 s.")


def test_only_a_single_run_gives_its_streams_colours(run):
    assert lab.percentiles(run)._card.context.names.has_key("lane2")
    both = lab.percentiles({"a": run, "b": run})._card.context
    assert (both.text, both.names.has_key("lane2")) == ("`tills` · 2 runs · 0–10 s", False)


def test_streams_that_are_not_ranked_are_in_natural_order(run):
    for result in (lab.overview(run), lab.compare(run, run), lab.percentiles(run)):
        streams = result.frame["stream"].unique(maintain_order=True)
        assert streams.to_list() == ["lane1", "lane2", "lane10"]
