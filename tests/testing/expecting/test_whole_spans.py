"""Counts and sequences take a span once under its bare name."""

from contextlib import suppress

import pytest

from foundation_lab import telemetry, testing
from foundation_lab.testing import bind, step

SEND = "mail.send"


def send(status=200, to="ann"):
    with suppress(OSError), telemetry.span(SEND, to=to) as span:
        telemetry.emit("smtp.connected")
        span.set(status=status)
        if status is None:
            raise OSError


def holds(check, *statuses):
    try:
        with check:
            for status in statuses:
                send(status)
    except AssertionError:
        return False
    return True


@pytest.mark.parametrize(
    ("name", "fields", "expected"),
    [
        (SEND, {}, 3),
        ("mail", {}, 3),
        (SEND, {"to": "ann"}, 3),
        (SEND, {"status": 503}, 1),
        (SEND, {"where": lambda record: record.get("status") != 200}, 3),
        (f"{SEND}.start", {}, 3),
        (f"{SEND}.stop", {}, 2),
        (f"{SEND}.*", {}, 6),
        ("mail.**", {}, 6),
    ],
)
def test_count_of_three_calls(sim, name, fields, expected):
    assert holds(testing.assert_count(sim, name, exactly=expected, **fields), 503, None, 200)
    assert not holds(
        testing.assert_count(sim, name, at_least=expected + 1, **fields), 503, None, 200
    )


def test_spans_count_once_if_they_overlap_an_edge_of_the_block(sim):
    earlier, unfinished = telemetry.span(SEND), telemetry.span(SEND)
    earlier.__enter__()
    with testing.assert_count(sim, SEND, exactly=3):
        send()
        earlier.__exit__(None, None, None)
        unfinished.__enter__()
    unfinished.__exit__(None, None, None)


def test_past_spans_count_once(sim):
    send()
    testing.assert_count(sim, SEND, exactly=2, since=0, block=send)


def test_plain_events_with_the_endings_of_a_span_count_separately(sim):
    with testing.assert_count(sim, "engine", exactly=2):
        telemetry.emit("engine.start")
        telemetry.emit("engine.stop")


SUCCEEDS = (SEND, {"status": 200})


@pytest.mark.parametrize("order", ["simple", "strict", "none"])
@pytest.mark.parametrize(
    "steps",
    [
        [SEND, SEND],
        [SEND, SUCCEEDS],
        [(SEND, {"status": 503}), SUCCEEDS],
        [(SEND, {"to": bind("to")})] * 2,
        [SEND, step(SEND, where=lambda record: record.get("status") == 200)],
    ],
)
def test_two_steps_take_two_calls(sim, steps, order):
    assert holds(testing.assert_sequence(sim, steps, order=order), 503, 200)
    assert not holds(testing.assert_sequence(sim, steps, order=order), 200)


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([SEND, "smtp.connected"], True),
        ([(SEND, {"to": "ann"}), "smtp.connected"], True),
        (["smtp.connected", SEND], False),
        (["smtp.connected", SUCCEEDS], True),
        ([SEND, f"{SEND}.stop"], True),
        ([f"{SEND}.start", SEND], False),
    ],
)
def test_span_stands_at_its_start_unless_a_step_needs_its_end(sim, steps, expected):
    assert holds(testing.assert_sequence(sim, steps), 200) is expected


def test_end_of_a_span_is_no_intruder_between_two_recipients(sim):
    steps = [(SEND, {"to": "ann"}), (SEND, {"to": "bob"})]
    with testing.assert_sequence(sim, steps, order="strict"):
        send(to="ann")
        send(to="bob")


def test_failure_says_why_the_end_did_not_count(sim):
    for check, options in [("assert_count", {"at_least": 2}), ("assert_sequence", {})]:
        wanted = SEND if options else [SEND, SEND]
        with pytest.raises(AssertionError, match="counts only once"):
            getattr(testing, check)(sim, wanted, block=send, **options)
