"""The key figures of a run with faults agree with its headline and its table."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.analytics.fault_effects.by_hand import UNTIL, fault
from tests.analytics.fault_effects.fault_tables import steady
from tests.experiments.impact.cards import DURING, USUAL, card_of


def figures_of(*arguments, **options):
    card = card_of(*arguments, **options)
    return {each.label: (each.value, each.tone) for each in card.figures}


def test_extra_failures_exclude_those_of_the_rerun():
    figures = figures_of(steady(failed=DURING), usual=steady(failed=[60, 70]))
    assert figures["extra failures"] == ("48", "bad")
    assert figures["`c0` error rate with the fault"] == ("100 %", "bad")


def test_failures_add_up_over_streams_and_faults():
    faults = [fault(50, 100), fault(200, 220, target="disk")]
    run = steady(failed=[*DURING, *range(200, 220)], clients=2)
    assert figures_of(run, faults, steady(clients=2))["extra failures"] == ("70", "bad")


@pytest.mark.parametrize("usual", [USUAL, None], ids=["rerun", "no rerun"])
def test_figures_of_a_recurring_fault_say_what_they_cover(usual):
    run = steady(failed=[*DURING, *range(200, 220)])
    card = card_of(run, [fault(50, 100), fault(200, 220, target="disk"), fault(250, 255)], usual)
    total, effect, *_ = card.figures
    assert (total.value, "2 fault periods" in total.reference) == ("70", True)
    assert "50–100 s" in card.headline
    assert "50–100 s" in effect.label


def test_total_of_one_fault_and_stream_needs_no_scope():
    assert "total" not in card_of(steady(failed=DURING)).figures[0].reference


def test_failures_do_not_hide_a_delay():
    faults = [fault(50, 100), fault(200, 220, target="disk")]
    figures = figures_of(steady(range(200, 220), failed=DURING), faults)
    assert [*figures][1:3] == ["`c0` error rate with `db` outage", "`c0` p50 with `disk` outage"]


def test_without_a_rerun_no_failure_is_called_extra():
    figures = figures_of(steady(failed=[1, *DURING]), usual=None)
    assert [*figures][:2] == ["failures until recovery", "`c0` error rate during the fault"]
    assert figures["failures until recovery"] == ("50", "bad")


@pytest.mark.parametrize(
    ("run", "expected"),
    [
        (steady(failed=range(50, 110)), ("recovered", "10 s", None)),
        (steady(range(50, UNTIL)), ("recovered", "No", "bad")),
        (steady(hung=DURING), ("partly recovered", "0 s", "bad")),
    ],
)
def test_recovery_counts_from_the_end_of_the_fault(run, expected):
    figure = card_of(run).figures[-1]
    assert (figure.label, figure.value, figure.tone) == expected


def test_the_worst_recovery_of_all_faults_is_shown():
    faults = [fault(50, 100), fault(200, 220, target="disk")]
    figure = card_of(steady(failed=[*DURING, *range(200, 230)]), faults).figures[-1]
    assert (figure.value, figure.reference) == ("10 s", "after `disk` outage ended")


def test_a_harmless_fault_has_no_red_figure_and_no_recovery():
    assert [*figures_of(steady()).values()] == [("0", None), ("500 ms", None), ("500 ms", None)]


def shop(seed=1):
    sim = fl.Simulation(seed)
    fl.Workload(sim, "web", fl.constant_rate(2), fl.Backend(sim, "db", service_time=0.1).request)
    fl.Backend(sim, "mail", service_time=1)
    sim.add_objectives(at_most={"web.p99": "105ms"})
    return sim


def test_no_row_calls_a_fault_harmless_that_broke_an_objective():
    slight = fl.SlowDown(service="db", factor=1.1, start=5, duration=5)
    bystander = fl.SlowDown(service="mail", factor=2, start=15, duration=2)
    impact = lab.impact(lab.run(shop, until=25, inject=[slight, bystander]))
    outcomes = dict(impact.table.select("fault", "outcome").rows())
    assert outcomes == {"db slowdown": "violation", "mail slowdown": "no harm"}
    assert "objective" in impact.headline
    assert (impact._card.figures[0].value, impact._card.figures[0].tone) == ("110 ms", "bad")
    page = impact._repr_html_()
    assert page.index("Extra failures") < page.index("svg") < page.index("Effect of each fault")
