"""The unit of time in a SimPy model is unknown, so no analysis of one speaks of seconds."""

from functools import cache

import pytest
import simpy

from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import about_of
from tests.analytics import kinds
from tests.captions import caption_of


@cache
def desk(first=2, later=6, gap=10):
    """Nobody waits. The first 20 visits take `first` units of time, and 20 more take `later`."""
    with lab.record() as runs:
        env = simpy.Environment()
        clerks = simpy.Resource(env, 9)

        def visit(number):
            yield env.timeout(gap * number)
            with clerks.request() as turn:
                yield turn
                yield env.timeout(first if number < 20 else later)

        for number in range(40):
            env.process(visit(number))
        env.run()
    return runs[0]


def caption(result):
    return caption_of(result)


@pytest.mark.parametrize(
    ("analyse", "words"),
    [
        (lambda run: analytics.time_series(run, 120), "windows of 120 units"),
        (lambda run: analytics.heat_map(run, window=1), "windows of 1 unit."),
        (analytics.steady_state, "Mean of duration"),
        (lambda run: analytics.causes(run, 20), "Events that led to event 20"),
        (analytics.journeys, "Time from the first to the last event"),
    ],
)
def test_caption_has_times_in_the_unit_of_the_model(analyse, words):
    result = analyse(desk())
    assert words in caption(result)
    assert caption(result).endswith("Times are in the model's own unit.")
    assert (about_of(result).is_seconds, list(about_of(result).seconds)) == (False, [])


def test_littles_law_has_the_rate_and_the_stay_in_the_unit_of_the_model():
    law = analytics.littles_law(desk(), horizon=(0, 400))
    assert (
        "On average, 0.4 were in the system: 0.1 arrived per unit of model time, and each stayed "
        "for 4 units." in law._repr_html_()
    )
    after_the_end = analytics.littles_law(desk(), horizon=(500, 600))
    assert tuple(after_the_end) == (0, 0, 0, 0)
    assert "stayed for 0 units" in after_the_end._repr_html_()


def test_changes_have_durations_and_rates_in_the_unit_of_the_model():
    (slower,) = lab.compare(desk(2, 2), desk(6, 6), measures="latency").findings
    assert "median 6 units instead of 2 units in 40 resource uses" in slower.summary
    changes = lab.compare(desk(2, 2), desk(2, 2, gap=1), measures="traffic")
    assert changes.findings[0].summary.endswith(" per unit of model time")
    assert "/unit" in changes.headline
    assert "/s" not in str(changes)


def test_times_of_a_simulation_are_seconds():
    journeys = about_of(analytics.journeys(kinds.nested()))
    assert (journeys.is_seconds, list(journeys.seconds)) == (True, ["span"])
    assert not journeys.in_model_time
    assert "windows of 2 min" in caption(analytics.time_series(kinds.nested().requests, 120))
