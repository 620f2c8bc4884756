"""The sentences of an investigation whose findings are written by hand."""

import polars as pl
import pytest

from foundation_lab.investigation.clues import CLUES
from foundation_lab.investigation.result import (
    SERVICES,
    Investigation,
    Requests,
    describe_harm,
    describe_inner_change,
    further_clues,
)
from foundation_lab.investigation.timeline import INCIDENTS

USUAL = Requests(1000, 0, 1, 2)


def found(services=(), incidents=(), clues=(), **fields):
    """Return a result in which requests to db were slow from 10 s to 20 s."""
    every = [{"service": "db", "blame": 0.9, "reason": "it was slow"}, *services]
    usual = {"start": 10, "end": 20, "service": "db", "evidence": "strong"}
    usual |= dict.fromkeys(("requests", "events", "periods"), pl.DataFrame())
    usual |= {"during": Requests(1000, 0, 3, 2), "before": USUAL}
    return Investigation(
        services=pl.DataFrame(every, SERVICES),
        incidents=pl.DataFrame([{"is_spike": False} | each for each in incidents], INCIDENTS),
        clues=pl.DataFrame(list(clues), CLUES),
        **usual | fields,
    )


def incident(start, finding=0, length=5, **fields):
    usual = {"symptom": "it was slow", "confidence": "high", "evidence": "weak", "service": "db"}
    when = {"start": start, "end": start + length, "length": length}
    return usual | when | {"finding": finding} | fields


@pytest.mark.parametrize(
    ("now", "harm"),
    [
        (Requests(1000, 0.01, 1.15, 2.3), None),
        (Requests(10, 0.1, 1, 2), None),
        (Requests(1000, 0.015, 1, 2), "1.5 % of the requests failed instead of 0 %"),
        (Requests(5, 0, 1.2, 3), "requests were slower: p50 1.2 s instead of 1 s, p99 3 s instead"),
        (Requests(10_000, 0.99, 9, 9), "99 % of the requests failed instead of 0 %"),
    ],
)
def test_harm_is_stated_beyond_chance_and_beyond_usual_drift(now, harm):
    stated = describe_harm(now, USUAL)
    assert (stated and stated.removesuffix(" of 2 s")) == harm


@pytest.mark.parametrize(
    ("total", "stated"), [(38, []), (40, ["p50"]), (198, ["p50"]), (200, ["p50", "p99"])]
)
def test_percentile_beside_failures_needs_enough_successes(total, stated):
    harm = describe_harm(Requests(total, 0.5, 9, 9), USUAL)
    assert [name for name in ("p50", "p99") if name in harm] == stated
    assert ("and the others were slower" in harm) == bool(stated)


@pytest.mark.parametrize(
    ("now", "sentence"),
    [
        (Requests(100, 0.01, 1.19, 2), "it changed, but requests hardly noticed"),
        (Requests(100, 0, 1.2, 2), "it changed, and requests were 20 % slower"),
        (Requests(100, 0, 1, 2.9), "it changed, but requests hardly noticed"),
        (Requests(100, 0, 1, 3), "it changed, and a few requests were slower"),
        (Requests(10, 0.1, 3, 2), "it changed, and 10 % of the requests failed"),
    ],
)
def test_effect_of_an_inner_change_is_named_from_its_threshold_on(now, sentence):
    assert describe_inner_change("it changed", now, USUAL).startswith(sentence)
    assert describe_inner_change("it changed", Requests(), USUAL) == "it changed"


def test_incident_recurs_from_three_occasions_on_and_lists_twelve():
    def recurrence(count, length=5):
        later = [incident(100 - number) for number in range(1, count)]
        return found(incidents=[incident(100, length=length), incident(1, 1), *later]).recurrence

    assert recurrence(2) is None
    assert recurrence(3) == "happened 3 times, for 5 s each: at 98 s, 99 s and 100 s"
    assert recurrence(3, 9).startswith("happened 3 times, for 5 s to 9 s each")
    assert recurrence(3, 1).startswith("happened 3 times, for 1 s to 5 s each")
    assert recurrence(14).endswith("97 s, 98 s and 2 later times")


def test_further_incidents_have_a_line_each_unless_they_recur():
    others = [incident(30, 1, evidence="strong"), incident(40, 1, confidence="low")]
    others += [incident(start, 2) for start in (50, 60, 70)]
    assert found(incidents=[incident(10), *others]).sentences[2:] == [
        "Also from 30 s to 35 s, it was slow, probably explained by db.",
        "Also from 40 s to 45 s, it was slow, which may be chance.",
        (
            "Also from 50 s to 55 s, it was slow; this happened 3 times, for 5 s each: at 50 s, "
            "60 s and 70 s."
        ),
    ]


@pytest.mark.parametrize(("count", "has_more"), [(5, False), (6, True)])
def test_five_events_and_five_further_incidents_are_listed(count, has_more):
    events = pl.DataFrame([(9.0, "restart", "db", "by hand")] * count, orient="row")
    incidents = [incident(10 * number, number) for number in range(count + 1)]
    assert found(events=events).sentences[2:] == [
        *["9 s: restart db (by hand)"] * 5,
        *["and 1 more events"] * has_more,
    ]
    assert found(incidents=incidents).sentences[7:] == (
        ["All 7 incidents are in the frame `incidents`."] * has_more
    )


@pytest.mark.parametrize(("blame", "runner_up"), [(0.009, None), (0.01, "web")])
def test_runner_up_needs_a_hundredth_of_the_blame(blame, runner_up):
    assert found([{"service": "web", "blame": blame, "reason": "it failed"}]).runner_up == runner_up


@pytest.mark.parametrize(("before", "usual"), [(None, ""), (1, " instead of 1 s")])
def test_slowest_service_is_mentioned_if_another_has_its_blame(before, usual):
    web = {"service": "web", "blame": 0, "self_time": 4, "self_time_before": before}
    assert len(found([web]).sentences) == 2
    assert (
        found([web | {"reason": "it waited"}]).sentences[2].endswith(f"web: 4 s per call{usual}.")
    )


def test_two_clues_of_each_source_are_quoted_and_those_of_the_suspect_first():
    rows = [("web", "logs", 0, "old"), ("web", "logs", 9, "a"), ("web", "logs", 8, "b")]
    rows += [("web", "metrics", 0.5, "c"), ("db", "logs", 2, "own"), ("db", "traces", 9, "calls")]
    rows += [("db", "logs", 9, "it was slow")]
    clues = [dict(zip(("service", "source", "strength", "text"), row, strict=True)) for row in rows]
    result = found(clues=clues, affected=("x", "y", "z"), traffic="more came")
    assert further_clues(result) == ["x", "y", "more came", "own", "a", "c", "old"]
    assert further_clues(found(traffic="more came", is_overload=True)) == []


def test_opening_says_if_the_incident_recurs_or_may_be_chance():
    assert found().sentences == [
        "From 10 s to 20 s, requests were slower: p50 3 s instead of 1 s.",
        "The cause is in db or behind it: it was slow.",
    ]
    opening = found(incidents=[incident(n, confidence="low") for n in (10, 30, 50)]).sentences
    assert opening[1].startswith("This happened 3 times")
    assert opening[2].endswith("so it may not be an incident.")


def test_result_without_a_period_still_names_its_candidate():
    assert found(start=None).sentences == [
        "The behaviour did not change.",
        "If something was wrong, start with db: it was slow.",
    ]
    assert found(start=None, service=None).sentences == ["The behaviour did not change."]


@pytest.mark.parametrize(("source", "has_advice"), [("logs", False), ("metrics", True)])
def test_source_that_cannot_be_searched_says_what_it_needs(source, has_advice):
    (sentence,) = found(status="too few", unexamined=(source,)).sentences
    assert sentence.startswith(f"The {source} cannot be searched for a period")
    assert ("at least 40 samples" in sentence) == has_advice


@pytest.mark.parametrize(
    ("further", "words"),
    [
        ([incident(30, 1, is_spike=True)], "was a brief spike of latency, for 5 s, at 30 s."),
        ([incident(30, 1, is_spike=True), incident(50, 2, 2, is_spike=True)], "for 2 s to 5 s"),
        (
            [incident(30, 1, is_spike=True), incident(50, 2, is_spike=True, evidence="strong")],
            "db probably explains 1 of them",
        ),
    ],
)
def test_spikes_are_summed_up_with_their_lengths_and_sure_causes(further, words):
    assert words in str(found(incidents=[incident(10), *further]))


def test_overdue_work_comes_first_unless_there_is_an_incident():
    calm = {"start": None, "end": None, "service": None, "status": "unchanged"}
    first, second, *_ = found(overdue="Work hangs.", **calm).sentences
    assert first == "Work hangs."
    assert "calls that ended" in second
    assert found(overdue="Work hangs.").sentences.index("Work hangs.") > 0
    assert "No incident stands out" in str(found(has_outcomes=False, **calm))


def test_a_recurring_incident_is_not_listed_again_beside_the_others():
    text = str(
        found(
            incidents=[
                incident(10),
                incident(30),
                incident(50),
                incident(70, 1, symptom="it failed"),
            ]
        )
    )
    assert (text.count("3 times"), text.count("30 s"), text.count("it failed")) == (1, 1, 1)
