"""The answer on imported traces, word for word, when the findings of the search are changed."""

from copy import copy
from dataclasses import replace

import polars as pl
import pytest

from foundation_lab.analytics.analyses.trends.latency_drift import Drift
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.units.formatting import duration_text
from tests.reporting.worlds import imported_incident

RISE = Drift(None, 0.04, 0.06, has_trend=True, is_steady=True)


def lines_of(card):
    return [*card.details, *card.findings]


@pytest.fixture(scope="module")
def told():
    """Return a function that gives the answer and the reasons for changed findings."""
    usual = Evidence(imported_incident())
    answer(usual)
    reasons(usual)

    def told(known=None, **changes):
        evidence = copy(usual)
        evidence.search = copy(usual.search)
        evidence.search.found = replace(usual.search.found, **changes)
        vars(evidence).pop("examples")  # they depend on the period
        for each in (evidence, evidence.search):
            vars(each).update(known or {})
        return answer(evidence), dict(reasons(evidence))

    told.found, told.requests = usual.search.found, usual.requests
    return told


def test_cause_is_worded_by_the_kind_of_incident(told):
    def cause(**changes):
        return " ".join(lines_of(told(affected=(), **changes)[0].card))

    more, incidents = "twice as many requests came", told.found.incidents
    assert f"Clue: {more}." in cause(traffic=more)
    overload = {"traffic": more, "is_overload": True}
    assert f"a rise of traffic: {more}. The bottleneck is db" in cause(**overload)
    assert "The bottleneck may be db" in cause(**overload, evidence="weak")
    assert "may not be an incident" in cause(
        incidents=incidents.with_columns(confidence=pl.lit("low"))
    )
    assert "in db or behind it" in cause(services=told.found.services.head(1))
    assert "only one service" in cause(has_one_service=True, service=None)


def test_failures_at_normal_times_are_added_unless_the_change_states_them(told):
    def findings(share, known):
        return " ".join(
            told(known, before=told.found.before._replace(errors=share))[0].card.details
        )

    only_a_rise = {"drift": RISE, "periods": told.found.periods.clear()}
    assert "1.5 % of the requests failed at normal times." in findings(0.015, only_a_rise)
    assert "normal times" not in findings(0.01, only_a_rise) + findings(0.05, {})


def test_errors_of_the_period_are_listed_if_they_are_more_than_usual(told):
    listed = [
        "Errors" in told(during=told.found.during._replace(errors=each))[1] for each in (0.01, 0.02)
    ]
    assert listed == [False, True]


@pytest.mark.parametrize(("later", "has_recovered"), [(3, False), (4, True)])
def test_a_few_later_requests_show_no_recovery(told, later, has_recovered):
    end = told.requests["time"].sort()[-later - 1]
    assert ("Recovery" not in told(end=end)[1]) == has_recovered


def test_slow_request_of_the_period_is_added_if_the_slowest_lies_outside(told):
    def is_added(start, end):
        _, why = told(start=start, end=end, periods=told.found.periods.clear())
        return "A slow one in the period" in why

    assert not is_added(0.0, 90.0)
    assert is_added(0.0, 20.0) or is_added(70.0, 90.0)


def test_sample_is_described_once(told):
    assert "Sample" not in told()[1]
    found, why = told({"weight": 2}, scope="Some were searched.")
    assert why["Sample"] == "Calls between services are estimated from one request in 2."
    assert str([found.card.findings, why]).count("Some were searched.") == 1


def test_steady_rise_and_other_periods_follow_the_change(told):
    def last(known, **changes):
        return told(known, **changes)[0].card.details[-1]

    found, uneven = told.found, {"drift": RISE._replace(is_steady=False)}
    assert last({"drift": RISE}) == "Latency rose steadily from about 40 ms to 60 ms."
    passing = {"passing_periods": [(found.start, found.end)]}
    assert last(uneven | passing) == "Latency rose from about 40 ms to 60 ms."
    assert "rose" not in last(uneven | {"passing_periods": []})
    only_a_rise, _ = told({"drift": RISE, "periods": found.periods.clear()})
    assert only_a_rise.card.headline.startswith("Latency rose steadily")

    first = found.incidents.head(1)
    incidents = pl.concat([first, first.with_columns(start=1.0, end=5.0)])
    earlier = told({}, incidents=incidents)[0].card.findings[-1]
    assert earlier.startswith("Also from 09:00:01 to 09:00:05 UTC")
    assert earlier.endswith("probably explained by db.")


def test_recording_without_a_change_is_described_by_what_was_examined(told, monkeypatch):
    monkeypatch.setattr(Evidence, "has_streams", False)  # the analyses would find the incident

    def said(known=None, errors=0.0, **changes):
        calm = {"start": None, "end": None, "during": told.found.during._replace(errors=errors)}
        empty = {name: getattr(told.found, name).clear() for name in ("clues", "other_changes")}
        found, why = told(known, **calm | empty | changes)
        assert not {"Evidence", "Recovery", "Errors"} & why.keys()
        return found.card.headline.partition(":")[0], found.is_trouble

    assert said(errors=0.01) == ("Nothing unusual", False)
    assert said(unexamined=("logs",)) == ("No period stands out", False)
    assert said(errors=0.02)[1]
    none = {"requests": told.requests.clear(), "drift": None, "examples": []}
    assert said(none, examined=()) == ("No request ended in this recording.", False)
    assert said(none, examined=("logs",)) == (
        "This recording has logs but no requests; no period stands out.",
        False,
    )
    assert said(none, examined=(), unexamined=("metrics", "logs")) == (
        "This recording has logs and metrics but no requests; there is too little to search.",
        False,
    )


def test_a_change_is_trouble_and_its_slowest_request_is_described(told):
    found, why = told()
    assert found.is_trouble
    assert why["Slowest request"].startswith(
        f"{duration_text(told.requests['duration'].max())}, ended at"
    )
