"""A filter that is one repair away from an event warns, and its corrected line finds the event."""

import re
import warnings
from contextlib import contextmanager, nullcontext, suppress
from datetime import timedelta
from enum import Enum, auto
from functools import partial
from unittest.mock import ANY
from uuid import UUID

import pytest

from foundation_lab import Backend, Simulation, telemetry, testing
from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.application import receiving
from foundation_lab.testing import VacuousWait, always, bind, judge, monitor, never, refute_event

TICKET = UUID(int=5)


class Parcel(Enum):
    DELIVERED = auto()
    MISSING = "gone"


def post_office():
    telemetry.emit("parcel.sorted", bay=4, state="missing", ticket=str(TICKET), error_code=0)
    telemetry.emit("parcel.scanned", state=Parcel.MISSING, ticket=TICKET, tags=["big"])
    telemetry.emit("label.failed", reason="out of ink", spare="none")
    telemetry.emit("parcel.weighed", size={"kg": 2, "cm": 30}, message="scale is off", timeout=9)
    telemetry.emit("parcel.rejected", bay=4, why="wet", error=KeyError("zip"), **{"from": "Oslo"})
    with suppress(OSError), telemetry.span("van.load", bay=4):
        raise TimeoutError("the door is stuck")
    with telemetry.span("van.park") as parking:
        parking.set(outcome="towed")
    with telemetry.span("van.wash"):
        pass


@contextmanager
def doubts(action="error"):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter(action)  # "error" must not turn a guess into a failure
        yield caught
    assert {each.category for each in caught} <= {VacuousWait}


def in_block(sim, check):
    with receiving(sim.telemetry), check:
        post_office()


def refuted(*arguments, **fields):
    sim = Simulation()
    in_block(sim, refute_event(sim, *arguments, **{"within": 0} | fields))


def counted(*arguments, **fields):
    sim = Simulation()
    in_block(sim, testing.assert_count(sim, *arguments, **{"within": 0, "exactly": 0} | fields))


def monitored(*arguments, rule=never, **fields):
    sim = Simulation()
    in_block(sim, monitor(sim, rule(*arguments, **fields)))


def judged(*arguments, rule=never, **fields):
    sim = Simulation()
    in_block(sim, nullcontext())
    judge(sim.recording, rule(*arguments, **fields)).check()


def paste(message, function):
    """Pass the arguments of the suggested line to a function."""
    arguments = re.search(r"Did you mean \w+(\(.*\))\?", str(message))[1]
    return eval(f"call{arguments}", {"call": function, "Parcel": Parcel, "bind": bind})


def assert_is_repaired(check, name, fields, action="error"):
    with doubts(action) as caught:
        check(name, **fields)
    (warning,) = caught
    assert warning.filename == __file__
    with pytest.raises(AssertionError):
        paste(warning.message, check)


each_check = pytest.mark.parametrize("check", [refuted, counted, monitored, judged])


@each_check
@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("parcel.sorted", {"state": Parcel.MISSING}),
        ("parcel.sorted", {"state": [Parcel.DELIVERED, Parcel.MISSING]}),
        ("parcel.sorted", {"state": b"missing"}),
        ("parcel.sorted", {"ticket": TICKET}),
        ("parcel.scanned", {"state": "gone"}),
        ("parcel.scanned", {"state": "MISSING"}),
        ("parcel.scanned", {"where": lambda event: event["state"] == "gone"}),
        ("parcel.weighed", {"message": "scale"}),
        ("parcel.weighed", {"message": re.compile("is of+")}),
        ("parcel.weighed", {"size": {"kg": 2}}),
        ("parcel.sorted", {"bay_id": 4}),
        ("parcel.sorted", {"bayNumber": "4"}),
        ("parcel.sorted", {"bay_id": bind("bay")}),
        ("parcel.sorted", {"parcel_state": ...}),
        ("parcel.sorted", {"status": Parcel.MISSING}),
        ("parcel.sorted", {"metadata": {"bay": 4}}),
        ("parcel.sorted", {"timeout": 0.001}),
        ("parcel.sorted", {"timeout_ms": 1, "bay": 4}),
        ("parcel.sorted", {"wait": "1ms"}),
        ("parcel.rejected", {"origin": "Oslo"}),
        ("parcel.rejected", {"sender": "anyone"}),
        ("parcel.sorted", {"where": lambda event: event.get("bay_id") == 4}),
        ("van.load.exception", {"kind": OSError}),
        ("van.load.exception", {"kind": "OSError"}),
        ("van.load.exception", {"error": TimeoutError}),
        ("van.load.exception", {"error": "TimeoutError"}),
        ("van.load.stop", {"outcome": "timeout", "bay": 4}),
        ("van.load.stop", {"outcome": "failed"}),
        ("van.load.stop", {"error": ...}),
        ("van.*.stop", {"kind": TimeoutError}),
        ("van.load.start", {"outcome": "timeout"}),
        ("label.error", {}),
        ("label.failed", {"error": ...}),
        ("label.failed", {"reason": re.compile("ink")}),
        ("parcel.sorted", {"state": "miss*"}),
        ("van.load.failed", {}),
        ("van.load.timeout", {}),
        ("van.park.failed", {}),
        ("van.park.stop", {"outcome": "towed"}),
        ("van.park.exception", {"outcome": "error"}),
        ("van.wash.end", {}),
        ("van.wash.succeeded", {}),
        ("van.wash.stop", {"outcome": "success"}),
    ],
)
def test_a_slip_warns_and_the_corrected_line_fails(check, name, fields):
    assert_is_repaired(check, name, fields)


@pytest.mark.parametrize(
    ("check", "name", "fields"),
    [
        (refuted, "parcel.scanned", {"ticket": str(TICKET)}),
        (judged, "parcel.scanned", {"ticket": TICKET}),
        (refuted, "parcel.scanned", {"state": "Parcel.MISSING"}),
        (refuted, "parcel.rejected", {"error": "KeyError"}),
        (judged, "parcel.rejected", {"error": KeyError}),
        (refuted, "parcel.rejected", {"error": KeyError("zip")}),
        (refuted, "parcel.scanned", {"tags": "big"}),
        (refuted, "parcel.sorted", {"bay": [3, 4]}),
        (monitored, "parcel.sorted", {"within": 3}),
    ],
)
def test_the_repair_suits_the_kind_of_check(check, name, fields):
    assert_is_repaired(check, name, fields, "always")


@each_check
@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("parcel.sorted", {"error": ANY}),
        ("parcel.weighed", {"error": ...}),
        ("parcel.sorted", {"previous_state": "missing"}),
        ("parcel.sorted", {"attempt": 4}),
        ("parcel.sorted", {"bay_id": 5}),
        ("parcel.sorted", {"timeout": True}),
        ("parcel.sorted", {"timeout": "connect"}),
        ("parcel.sorted", {"state": "missing", "bay": 5}),
        ("parcel.sorted", {"where": lambda event: event["state"] != "missing"}),
        ("parcel.scanned", {"state": Parcel.DELIVERED}),
        ("parcel.weighed", {"timeout": 1}),
        ("parcel.weighed", {"size": {"kg": 3}}),
        ("parcel.weighed", {"message": "ale"}),
        ("parcel.rejected", {"bay": 5}),
        ("parcel.returned", {"wait": 3}),
        ("label.failed", {"address": ANY}),
        ("label.timeout", {}),
        ("label.failed", {"spare": None}),
        ("van.load.stop", {}),
        ("van.load.stop", {"outcome": "ok"}),
        ("van.load.stop", {"where": lambda event: event["bay"] == 4}),
        ("van.load.start", {"bay": 5}),
        ("van.load.rejected", {}),
        ("van.load.exception", {"kind": "KeyError"}),
        ("van.load.*", {"outcome": "error"}),
        ("van.park.exception", {}),
        ("van.wash.failed", {}),
    ],
)
def test_a_sound_filter_does_not_warn(check, name, fields):
    with doubts() as caught:
        check(name, **fields)
    assert caught == []


def test_a_value_in_another_field_of_a_failure_is_kept():
    with doubts() as caught:
        counted("parcel.rejected", origin="Oslo", exactly=None, at_most=2)
    suggested = paste(caught[0].message, lambda _, **fields: fields)
    assert suggested == {"from_": "Oslo", "at_most": 2, "within": 0}


@pytest.mark.parametrize("limit", [60, "1m", timedelta(minutes=1)])
def test_timeout_warns_without_any_event_unless_it_is_in_a_dict(limit):
    with doubts() as caught:
        refuted("parcel.returned", {"timeout": limit})
        refuted("parcel.rejected", {"timeout": limit})
        assert caught == []
        refuted("parcel.returned", timeout=limit)
    assert len(caught) == 1


def test_a_failed_assertion_suggests_the_time_limit():
    sim = Simulation()
    with pytest.raises(AssertionError) as failure:
        in_block(sim, testing.assert_event(sim, "parcel.sorted", timeout=7, within=0))
    assert paste(failure.value, lambda _, **fields: fields) == {"within": 7}


def test_a_built_in_event_suggests_the_time_limit():
    sim = Simulation()
    Backend(sim, "db", service_time=1)
    with pytest.raises(UnknownName, match="within=7"):
        refute_event(sim, Backend.Served, timeout=7)


@pytest.mark.parametrize("check", [monitored, judged])
@pytest.mark.parametrize(
    ("name", "fields", "count"),
    [
        ("van.load.stop", {"outcome": "ok"}, 1),
        ("van.wash.end", {"outcome": "ok"}, 1),
        ("van.park.end", {"outcome": "ok"}, 1),
        ("van.load.stop", {"bay": 4}, 0),
        ("van.load.stop", {"parcels": 12}, 0),
        ("van.wash.stop", {"outcome": "ok"}, 0),
    ],
)
def test_always_warns_if_it_missed_the_end_of_a_span(check, name, fields, count):
    with doubts() as caught:
        check(name, rule=always, **fields)
    assert len(caught) == count


def test_events_before_the_check_are_no_evidence():
    sim = Simulation()
    in_block(sim, nullcontext())
    failed = {"outcome": "timeout"}
    with doubts() as caught, receiving(sim.telemetry), monitor(sim, never("van.load.stop", failed)):
        refute_event(sim, "van.load.stop", failed, within=0, block=partial(telemetry.emit, "a.b"))
    assert caught == []


def test_a_predicate_with_side_effects_is_not_called_again():
    seen = []
    with doubts():
        refuted("van.load.stop", outcome="timeout", where=lambda event: bool(seen.append(event)))
    assert seen == []


def test_a_matcher_that_raises_for_other_values_fails_no_test():
    class SameWeight:
        __hash__ = None

        def __eq__(self, other):
            return other.kg == 2

    with doubts() as caught:
        refuted("parcel.sorted", load=SameWeight())
    assert caught == []
