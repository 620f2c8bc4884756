"""The verdict of all sources on a period, and which period a user's time stands for."""

import polars as pl
import pytest

from foundation_lab.investigation.attribution import Ranking
from foundation_lab.investigation.clues import Clue
from foundation_lab.investigation.investigation import (
    _events,
    _find_nearest,
    _read_period,
)
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.result import SERVICES
from foundation_lab.investigation.search.incidents import EpisodeGroup
from foundation_lab.investigation.search.signals import OWN_TIME
from foundation_lab.investigation.sources.freezes import Freeze
from foundation_lab.investigation.verdict import JudgedPeriod, reach_verdict, with_sole_cause
from foundation_lab.telemetry import events as e
from tests.investigation.search.made import episode
from tests.reporting.worlds import play

PERIOD = Period(100, 140)


def ranking(blames, **changed):
    """Return what the traces show if each service's cost is its share of the blame."""
    rows = [{"service": name, "blame": blame, "reason": "slow"} for name, blame in blames.items()]
    usual = {"ambiguous": 0.0, "is_certain": True, "has_queue": False, "is_worse_itself": True}
    return Ranking(pl.DataFrame(rows, SERVICES).with_columns(cost="blame", **usual | changed))


def verdict(traces, *clues):
    return reach_verdict(PERIOD, traces, list(clues), {})


def logged(strength, service="cart"):
    return Clue(service, "logs", strength, "it logged errors")


@pytest.mark.parametrize(
    ("changed", "strength"),
    [({}, 7), ({"ambiguous": 0.49}, 7), ({"ambiguous": 0.5}, 4), ({"is_certain": False}, 4)],
)
def test_traces_count_half_unless_most_of_their_cost_is_measured(changed, strength):
    assert verdict(ranking({"db": 1}, **changed)).clues == [
        Clue("db", "traces", strength, "db: slow")
    ]


def test_service_needs_a_hundredth_of_the_blame_for_a_clue():
    found = verdict(ranking({"db": 0.981, "web": 0.01, "tax": 0.009}))
    assert [each.service for each in found.clues] == ["db", "web"]


def test_clear_traces_decide_and_confirm_a_cause_that_is_worse_itself():
    found = verdict(ranking({"db": 1}), logged(9))
    assert (found.service, found.evidence, found.is_confirmed) == ("db", "strong", True)
    only_first = pl.col("service") == "db"
    queued = verdict(
        ranking({"db": 1, "web": 0}, has_queue=only_first, is_worse_itself=~only_first)
    )
    assert (queued.has_queue, queued.is_confirmed) == (True, False)
    others = ranking({"db": 1, "web": 0}, has_queue=~only_first, is_certain=~only_first)
    assert (verdict(others).has_queue, verdict(others).evidence) == (False, "weak")


def test_other_sources_share_the_blame_with_unclear_traces():
    found = verdict(ranking({"db": 0.5, "web": 0.5, "tax": 0}), logged(7))
    assert (found.service, found.evidence) == ("cart", "strong")
    assert found.services.select("service", "blame", "reason").rows() == [
        ("cart", 0.5, "it logged errors"),
        ("web", 0.25, "slow"),
        ("db", 0.25, "slow"),
        ("tax", 0, "slow"),
    ]


def test_slight_clue_is_no_change_but_gives_a_candidate_on_request():
    slight = verdict(None, logged(1.9), logged(0, "web"), logged(1.95, None))
    assert (slight.is_change, slight.evidence, slight.clues) == (False, None, [logged(0, "web")])
    candidate = slight.with_any_candidate()
    assert (candidate.evidence, candidate.clues[0]) == ("weak", logged(1.9))
    assert candidate.services.select("service", "blame").rows() == [("cart", 1)]
    assert verdict(None, logged(2)).service == "cart"
    assert verdict(None, logged(2, None)).is_change


def test_verdict_without_its_cause_keeps_its_clues():
    found = verdict(ranking({"db": 1})).without_cause()
    assert (found.service, found.is_clear, len(found.services), len(found.clues)) == (None, 0, 0, 1)


@pytest.mark.parametrize(
    ("length", "given", "expected"),
    [
        (100, (50, None, None), (40, 60)),
        (1_200, (500, None, None), (440, 560)),
        (12_000, (500, None, None), (400, 600)),
        (100, (5, None, None), (0, 15)),
        (100, (None, None, 0), (0, 0)),
        (100, (None, 100, None), (100, 100)),
    ],
)
def test_time_stands_for_a_minute_on_each_side_within_the_recording(length, given, expected):
    assert _read_period(play([], until=length).clock, *given) == Period(*expected)


@pytest.mark.parametrize(
    ("given", "words"),
    [((None, 5, 5), "after start"), ((None, 101, None), "outside"), ((5, 5, None), "either")],
)
def test_impossible_period_is_refused(given, words):
    with pytest.raises(ValueError, match=words):
        _read_period(play([], until=100).clock, *given)


@pytest.mark.parametrize(
    ("start", "length", "rise", "time", "is_apart"),
    [
        (500, 101, 1.1, 550, True),
        (500, 100, 1.1, 550, False),
        (500, 101, 1, 550, False),
        (400, 200, 1.1, 550, False),
        (500, 101, 1.1, 420, False),
    ],
)
def test_second_cause_is_explained_on_its_own_if_it_is_large_and_nearer(
    start, length, rise, time, is_apart
):
    main = episode(OWN_TIME, 0, 400, rise=4)
    second = episode(OWN_TIME, start, length, rise=rise, service="db")
    incident, earlier = EpisodeGroup(0, 700, (main, second)), EpisodeGroup(-90, -10, (episode(),))
    harmless = EpisodeGroup(time, time, (episode(),), kind="mix")
    found = _find_nearest([harmless, earlier, incident], Period(-50, 900), time)
    assert found == (EpisodeGroup(start, start + length, (second,)) if is_apart else incident)
    assert _find_nearest([harmless, earlier], Period(0, 900), time) is None


@pytest.mark.parametrize(("began", "first"), [(100, 90), (99, 89)])
def test_events_are_listed_from_a_quarter_of_the_period_before_its_first_request(began, first):
    stops = [
        (time, e.service.Stopped("db", "backend", "normal")) for time in (88, 89, 90, 140, 141)
    ]
    requests = pl.DataFrame({"start": [0.0, began], "time": [1.0, 110]})
    listed = _events(play(stops, until=200), requests, PERIOD)
    assert (listed["time"].min(), listed["time"].max()) == (first, 140)


def test_a_sole_cause_comes_first_and_has_all_the_blame():
    services = pl.DataFrame(
        [{"service": "api", "blame": 0.7}, {"service": "db", "blame": 0.3}], SERVICES
    )
    ranked = with_sole_cause(services, "db", "it froze")
    assert ranked.schema == services.schema
    assert ranked["service", "blame", "reason"].rows() == [("db", 1, "it froze"), ("api", 0, None)]


def test_a_freeze_replaces_the_clues_of_traces_and_keeps_the_others():
    slow, logged = Clue("db", "traces", 9, "slow"), Clue("db", "logs", 9, "logged")
    is_clear, services = False, pl.DataFrame(schema=SERVICES)
    frozen = JudgedPeriod(Period(0, 9), "db", is_clear, services, [slow, logged]).with_freeze(
        Freeze("api", "it froze")
    )
    assert (frozen.clues[1:], frozen.is_confirmed) == ([logged], True)
