"""The rows and sentences of the timeline, for changes that are made by hand."""

from types import SimpleNamespace

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.analyses.trends.latency_drift import Drift
from foundation_lab.investigation import timeline
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.incidents import EpisodeGroup
from foundation_lab.investigation.search.signals import FAILURES, OWN_TIME, SILENCE
from tests.investigation.search.made import episode, series, table

TABLE = table(series(np.zeros(99), FAILURES), series(np.zeros(1), service="db"))
SLOWER = "requests took 2.0 times as long"


def change(*episodes, weight=2, kind="incident", start=10):
    return EpisodeGroup(start, start + 4, episodes or (episode(factor=2),), weight, kind)


def test_row_of_an_incident_counts_the_requests_that_a_sample_stands_for():
    verdict = SimpleNamespace(service="db", is_clear=True, is_confirmed=False)
    assert timeline.describe_incident(change(episode(FAILURES)), verdict, TABLE, 3) == {
        "start": 10,
        "end": 14,
        "length": 4,
        "symptom": "50 % of the requests failed instead of 10 %",
        "requests": 3 * 500,
        "harm": 3 * 400,
        "routes": [],
        "confidence": "high",
        "service": "db",
        "cause_confidence": "high",
        "evidence": "strong",
    }


@pytest.mark.parametrize(
    ("weight", "is_clear", "expected"),
    [(1, True, ("low", "high", "weak")), (2, False, ("high", "low", "weak"))],
)
def test_evidence_is_weak_if_the_incident_or_its_cause_is_in_doubt(weight, is_clear, expected):
    verdict = SimpleNamespace(service="db", is_clear=is_clear, is_confirmed=False)
    row = timeline.describe_incident(change(weight=weight), verdict, TABLE, 1)
    assert (row["confidence"], row["cause_confidence"], row["evidence"]) == expected


@pytest.mark.parametrize(("signal", "evidence"), [(signals.LATENCY, "strong"), (OWN_TIME, "weak")])
def test_cause_confirms_a_slight_incident_only_if_users_felt_it(signal, evidence):
    verdict = SimpleNamespace(service="db", is_clear=True, is_confirmed=True)
    slight = change(episode(signal, factor=2), weight=1)
    assert timeline.describe_incident(slight, verdict, TABLE, 1)["evidence"] == evidence


def test_without_a_verdict_the_heaviest_episode_among_several_services_is_suspected():
    made = change(episode(), episode(OWN_TIME, service="db"), episode(OWN_TIME))
    row = timeline.describe_incident(made, None, TABLE, 1)
    assert (row["service"], row["cause_confidence"]) == ("db", "low")
    assert "service" not in timeline.describe_incident(made, None, table(), 1)
    assert "service" not in timeline.describe_incident(change(), None, TABLE, 1)


def test_requests_are_the_missing_ones_or_those_of_the_named_routes():
    routes = [episode(FAILURES, name=name, observations=30) for name in ("/a", "/b")]
    for made, count in (
        (change(episode(SILENCE, observations=77)), 77),
        (change(*routes, episode(FAILURES, observations=100, level=0.3), episode(name="/c")), 60),
    ):
        assert timeline.describe_incident(made, None, TABLE, 1)["requests"] == count


@pytest.mark.parametrize(
    ("observations", "routes"), [(374, []), (375, ["/a"]), (749, ["/a"]), (750, [])]
)
def test_routes_are_named_if_they_have_the_harm_but_not_the_requests(observations, routes):
    whole = episode(FAILURES, level=0.5, usual=0.25)
    route = episode(FAILURES, name="/a", observations=observations, level=0.75, usual=0.25)
    assert timeline.list_routes(change(whole, route)) == routes


def test_caller_of_a_connection_is_no_route():
    assert timeline.list_routes(change(episode(OWN_TIME, name="edge"))) == []


@pytest.mark.parametrize(
    ("signal", "fields", "text"),
    [
        (FAILURES, {"name": "/a"}, "50 % of the requests for /a failed instead of 10 %"),
        (signals.LATENCY, {"name": "/a"}, "requests for /a took 2.0 times as long"),
        (SILENCE, {}, "no request was recorded, although about 3,000 were due"),
        (signals.LOG_SILENCE, {}, "nothing was logged, although about 3,000 lines were due"),
        (signals.MIX, {"name": "/a"}, "/a had 50 % of the requests instead of 10 %"),
        (signals.OWN_FAILURES, {}, "web failed in 50 % of its requests instead of 10 %"),
        (OWN_TIME, {}, "web took longer"),
        (OWN_TIME, {"name": "edge"}, "calls from edge to web took longer"),
        (signals.SHAPE, {"name": "pay → db"}, "web made other calls than usual: pay → db"),
        (signals.LOGGED_ERROR, {"name": "full"}, 'an error was logged more often in web: "full"'),
        (
            signals.LOGGED_ERROR,
            {"name": "full", "service": None},
            'an error was logged more often: "full"',
        ),
        (signals.RESOURCE_METRIC, {"name": "cpu"}, "cpu was far worse than before"),
    ],
)
def test_symptom_of_each_signal(signal, fields, text):
    assert timeline.describe_symptom(change(episode(signal, factor=2, **fields)), 3) == text


def test_symptom_is_that_of_the_whole_service_unless_a_route_has_the_harm():
    whole = change(episode(factor=2), episode(FAILURES, name="/a"), episode(FAILURES, level=0.4))
    failures = "40 % of the requests failed instead of 10 %"
    assert timeline.describe_symptom(whole, 1) == f"{failures}, and {SLOWER}"
    confined = change(episode(FAILURES, level=0.2), episode(FAILURES, name="/a", observations=250))
    assert timeline.describe_symptom(confined, 1).startswith("50 % of the requests for")


def test_other_changes_are_in_the_order_of_time_and_say_what_they_mean():
    early = episode(factor=2, is_at_start=True)
    changes = [change(), change(kind="shift", start=7), change(early, kind="shift", start=0)]
    assert timeline.list_other_changes([*changes, change(kind="queue")], 1, None).rows() == [
        (0, 4, "shift", f"{SLOWER}; the system then improved and stayed that way"),
        (7, 11, "shift", f"{SLOWER}; this is a lasting shift, as after a release"),
        (10, 14, "queue", f"{SLOWER}; a queue grew, which can happen by chance at this load"),
    ]


def test_steady_rise_is_listed_unless_a_change_explains_it():
    rise = Drift(pl.DataFrame({"time": [1.0, 5, 9]}), 0.1, 0.2, has_trend=True, is_steady=True)
    row = (1, 9, "drift", "latency rose steadily from about 100 ms to 200 ms")
    assert timeline.list_other_changes([change()], 1, rise).rows() == [row]
    for drift in (rise._replace(is_steady=False), rise._replace(last=0.05)):
        assert timeline.list_other_changes([], 1, drift).is_empty()
    for kind, count in {"drift": 1, "shift": 1, "mix": 1, "warm-up": 2}.items():
        assert len(timeline.list_other_changes([change(), change(kind=kind)], 1, rise)) == count


@pytest.mark.parametrize(
    ("routes", "cause", "expected"),
    [
        (["/pay", "", ""], "db", [0, 0, 0]),
        (["/pay", "/list", "/pay"], "db", [0, 1, 0]),
        (["/pay", "", ""], None, [0, 1, 1]),
    ],
)
def test_routes_do_not_split_a_finding_whose_cause_also_slowed_all_requests(
    routes, cause, expected
):
    incidents = [EpisodeGroup(0, 1, (episode(name=each),)) for each in routes]
    assert timeline.number_findings(incidents, [{"service": cause}] * len(routes)) == expected
