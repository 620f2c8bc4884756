"""A comparison repeats the cautions of its runs, and says if their lengths differ."""

import pytest

from foundation_lab import (
    Backend,
    Crash,
    Simulation,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
)


def shop(seed=1, *, outage=None, workers=1, forgets=False):
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", service_time=0.01, concurrency=workers)

    def page():
        if forgets:
            db.request()
        yield from db.request()

    Workload(sim, "web", constant_rate(20), page)
    if outage:
        inject(sim, db, Crash(), when=Window(start=outage, duration=2))
    return sim


def test_a_run_that_ends_before_the_fault_is_not_simply_an_improvement():
    whole = lab.run(shop, until=20, overrides={"outage": 10})
    short = lab.run(whole, until=8, overrides={"workers": 2})
    [late] = short.facts.cautions

    change = lab.compare(whole, short)

    assert change.replay.change == "workers=2, until=8"
    assert f"after: {late.note}" in change.cautions
    assert f"before: {late.note}" in lab.compare(short, whole).cautions
    assert lab.compare(short, short).cautions == (late.note,)
    assert lab.compare(whole, whole).cautions == ()


def test_a_defect_is_a_caution():
    run = lab.run(shop, until=8)
    with pytest.warns(Warning, match="yield from"):
        broken = lab.run(run, overrides={"forgets": True})
    [defect] = broken.facts.defects
    assert lab.compare(run, broken).cautions == (f"after: {defect.text}",)


@pytest.mark.filterwarnings("ignore::foundation_lab.errors.ModelDefect")
def test_the_impact_of_a_fault_repeats_a_defect():
    run = lab.run(shop, until=8, overrides={"forgets": True, "outage": 3})
    [defect] = run.facts.defects
    assert lab.impact(run).cautions == (defect.text,)


@pytest.mark.parametrize(("outage", "count"), [(3, 1), (None, 0)])
def test_unequal_lengths_are_a_caution_only_if_they_dilute_a_fault(outage, count):
    run = lab.run(shop, until=20, overrides={"outage": outage})
    assert len(lab.compare(run, lab.run(run, until=8)).cautions) == count
