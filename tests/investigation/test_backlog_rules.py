"""When messages that are written by hand are a backlog, and in which words."""

import polars as pl
import pytest

from foundation_lab.investigation.backlogs import (
    Backlog,
    _as_incident,
    _describe_incidents,
    _describe_unhandled,
)
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.timeline import INCIDENTS
from tests.reporting.worlds import play


def messages(count, first=0, *, every=1, wait=0.0, took=1.0, outcome="ok", batch=1):
    """Return messages that are sent at a steady rate, wait, and then take some seconds."""
    starts = [float(first + every * number) for number in range(count)]
    return pl.DataFrame({"start": starts}).with_columns(
        sequence=first + pl.int_range(count) // batch,
        time=pl.col("start") + wait + took,
        duration=pl.lit(wait + took, pl.Float64),
        wait=pl.lit(wait, pl.Float64),
        outcome=pl.lit(outcome),
    )


def backlogs(during, usual=None, confidences=("high",)):
    """Return the backlogs if the search has found incidents from 100 s on."""
    every = pl.concat([messages(10) if usual is None else usual, during])
    incidents = pl.DataFrame({"start": 100.0, "end": 999.0, "confidence": confidences})
    return list(_describe_incidents("loader", every, incidents))


def test_backlog_lasts_from_the_first_sending_to_the_last_end():
    assert backlogs(messages(10, 100, wait=1.5, took=2)) == [
        Backlog(
            Period(100, 112.5),
            "loader",
            10,
            "10 messages for loader were late: they took up to 3.5 s from sending to the end of "
            "handling, instead of usually 1 s",
            "it fell behind, so messages waited up to 1.5 s for it",
        )
    ]


def test_ten_messages_must_take_more_than_twice_the_usual_time_of_ten_others():
    assert backlogs(messages(10, 100, took=2.1))
    assert not backlogs(messages(10, 100, took=2))
    assert not backlogs(messages(9, 100, took=9))
    assert not backlogs(messages(10, 100, took=9), usual=messages(9))
    assert not backlogs(messages(10, 100, took=9), usual=messages(10, outcome="error"))


def test_message_counts_in_the_first_incident_that_it_touches():
    (found,) = backlogs(messages(10, 90, wait=9), confidences=["low", "high"])
    assert (found.messages, found.is_sure) == (10, False)
    assert backlogs(messages(10, 990, wait=9))[0].messages == 10


@pytest.mark.parametrize(
    ("made", "reason", "is_in_handling"),
    [
        ({"wait": 2.5, "took": 2}, "it began no work for 2.5 s while messages waited", False),
        ({"wait": 2, "took": 2}, "it fell behind, so messages waited up to 2 s for it", False),
        ({"wait": 1, "took": 3}, "it took 3 s for a message instead of 1 s, and messages", True),
        ({"wait": 1, "took": 3, "batch": 2}, "it took 3 s for a batch instead of 1 s, and", True),
    ],
)
def test_reason_tells_a_pause_from_slow_work_and_from_too_much(made, reason, is_in_handling):
    (found,) = backlogs(messages(10, 100, **made))
    assert (found.reason[: len(reason)], found.is_in_handling) == (reason, is_in_handling)


def test_ten_failures_are_a_backlog_if_their_share_has_more_than_doubled():
    def failing(count, usually):
        usual = pl.concat([messages(10), messages(usually + 1, 20, outcome="error").head(usually)])
        return backlogs(messages(count, 100, outcome="error"), usual)

    symptom = "100 % of the messages for loader failed instead of 0 %"
    reason = "it failed to handle 10 messages"
    assert failing(10, 0) == [
        Backlog(Period(100, 110), "loader", 10, symptom, reason, is_in_handling=True)
    ]
    assert [len(failing(*each)) for each in ((9, 0), (10, 9), (10, 10))] == [0, 1, 0]


def unhandled(handled, waiting, until):
    rows = (each.with_columns(subscription=None) for each in (handled, waiting))
    return _describe_unhandled("loader", *rows, play([], until=until))


def test_overdue_messages_are_a_backlog():
    handled, waiting = messages(10), messages(10, 10, every=0.5)
    assert unhandled(handled, waiting, until=18) == Backlog(
        Period(10, 18),
        "loader",
        10,
        "10 messages for loader were sent but not handled; the oldest had waited 8 s when the "
        "recording ended",
        "it handled no message after 10 s, or its later spans are not in the files",
    )
    assert not unhandled(handled, waiting[1:], 99).is_sure


def test_consumer_that_still_works_is_too_slow():
    found = unhandled(messages(10, wait=16), messages(10, 10, every=0), until=27)
    assert found.reason == "it handled messages more slowly than they were sent"


@pytest.mark.parametrize(
    ("is_sure", "confidence", "evidence"), [(True, "high", "strong"), (False, "low", "weak")]
)
def test_sampled_messages_stand_for_more_in_the_row_of_an_incident(is_sure, confidence, evidence):
    row = _as_incident(Backlog(Period(10, 30), "loader", 11, "late", "slow", is_sure), 2.25)
    assert pl.DataFrame([row], schema=INCIDENTS).drop("finding").row(0) == (
        *(10, 30, 20, "late", 25, 24.75, [], "loader"),
        *(confidence, "high", evidence, False, False),
    )
