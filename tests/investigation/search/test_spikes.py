"""Which brief incidents are spikes, and which occasions are one finding."""

from dataclasses import replace

import pytest

from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.incidents import EpisodeGroup
from foundation_lab.investigation.search.spikes import is_usual_spike, rank_incidents
from foundation_lab.investigation.timeline import describe_slowest_route, number_findings
from tests.investigation.search.made import episode, table


def incident(length, signal=signals.LATENCY, **fields):
    return EpisodeGroup(0, length, (episode(signal, 0, length, **fields),))


@pytest.mark.parametrize(
    ("brief", "lasted", "is_spike"),
    [
        (incident(20), 180, True),
        (incident(30), 80, False),
        (incident(10), 50, False),
        (incident(70), 900, False),
        (incident(20, factor=25), 180, False),
        (incident(20, signals.FAILURES), 180, False),
    ],
)
def test_spike_follows_an_incident_that_lasted_even_without_harm(brief, lasted, is_spike):
    first, second = rank_incidents([brief, incident(lasted, signals.OWN_TIME)], table())
    assert (first.end == lasted, second.is_spike) == (is_spike, is_spike)


@pytest.mark.parametrize(("factor", "occasions", "is_usual"), [(5, 2, 1), (5, 3, 0), (15, 1, 0)])
def test_spike_must_recur_or_stand_out(factor, occasions, is_usual):
    spikes = rank_incidents([incident(9, factor=factor), incident(8), incident(7)], table())
    assert is_usual_spike(spikes[0], spikes, occasions) == is_usual


def test_periods_of_very_different_size_are_not_one_finding():
    made = [incident(8, factor=40), incident(8, factor=4), incident(20, factor=3), incident(200)]
    assert number_findings(made, [{}] * 4) == [0, 1, 1, 2]


def test_slowdown_that_the_percentiles_hide_names_its_route():
    made = EpisodeGroup(0, 9, (episode(factor=2), episode(name="/pay", factor=4)))
    assert describe_slowest_route(made) == "requests for /pay took 4.0 times as long"


@pytest.mark.parametrize(
    ("brief", "lasted", "is_spike"),
    [
        (incident(30), 91, True),
        (incident(30), 89, False),
        (incident(10), 61, True),
        (incident(10, factor=19), 61, True),
    ],
)
def test_a_spike_is_outlasted_threefold_and_by_more_than_a_minute(brief, lasted, is_spike):
    assert rank_incidents([brief, incident(lasted)], table())[1].is_spike == is_spike


@pytest.mark.parametrize(
    ("first", "other", "is_same"),
    [
        (incident(10), incident(99), True),
        (incident(10), incident(101), False),
        (incident(0.1), incident(9), True),
        (incident(0.1), incident(11), False),
        (incident(40), replace(incident(10), is_spike=True), False),
        (incident(9, factor=2), incident(9, factor=7.9), True),
        (incident(9, factor=2), incident(9, factor=8.1), False),
        (incident(9, signals.FAILURES, level=0.1), incident(9, signals.FAILURES, level=0.5), False),
    ],
)
def test_one_finding_spans_ten_times_the_length_and_four_times_the_size(first, other, is_same):
    assert number_findings([first, other], [{}, {}]) == [0, 0 if is_same else 1]


def test_the_route_with_the_most_delay_is_named():
    routes = episode(name="/a", factor=4), episode(name="/b", factor=9, observations=10)
    assert "/a" in describe_slowest_route(EpisodeGroup(0, 9, routes))
    assert "usual for their routes" in describe_slowest_route(incident(9))


def test_a_table_of_metrics_has_no_spikes():
    metrics = table()
    metrics.step = 15
    assert not any(each.is_spike for each in rank_incidents([incident(15), incident(900)], metrics))
