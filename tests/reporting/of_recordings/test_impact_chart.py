"""The lines of a run and of its repeats without faults."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.reporting.of_recordings.impact_chart import impact_chart
from foundation_lab.reporting.palette import BLACK, GREY


def shop(seed=1, outages=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.25)
    fl.Workload(sim, "web", fl.constant_rate(1), db.request)
    for start in range(1, outages + 1):
        fl.inject(sim, db, fl.Outage(start=start, duration=2))
    return sim


@pytest.mark.parametrize(
    ("outages", "lines", "of_no_fault"), [(1, 2, None), (2, 4, GREY), (5, 6, GREY)]
)
def test_up_to_four_faults_have_a_line_and_several_also_a_common_one(outages, lines, of_no_fault):
    impact = lab.impact(lab.run(shop, until=12, overrides={"outages": outages}))
    chart = impact_chart(impact)
    colours = {each.name: each.colour for each in chart.marks}
    assert len(set(colours.values())) == lines
    assert (colours["the run"], colours.get("without any fault")) == (BLACK, of_no_fault)
    assert ("first 4" in chart.subtitle) == (outages == 5)
    assert ("added to the others" in str(impact)) == (outages > 1)
