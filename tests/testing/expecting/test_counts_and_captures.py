from __future__ import annotations

from typing import Any

import pytest

from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import assert_count, capture_events, mark
from tests.testing.world import Ping, change, says


@pytest.fixture
def sim() -> Simulation:
    return Simulation(seed=13)


# -- assert_count --------------------------------------------------------------------------------


def test_an_exact_count_runs_to_the_timeout(sim: Simulation) -> None:
    with assert_count(sim, Ping, exactly=2, within=3.0) as heard:
        sim.process(says(sim, (1.0, "a"), (2.0, "b"), (0.1, "c")))
    assert (len(heard), sim.now, heard.events) == (2, 3.0, [Ping("a"), Ping("b")])


def test_one_event_too_many_ends_the_count(sim: Simulation) -> None:
    with (
        pytest.raises(
            AssertionError, match=r"occurred 2 times, but exactly 1 was expected"
        ) as caught,
        assert_count(sim, Ping, exactly=1),
    ):
        sim.process(says(sim, (1.0, "a"), (1.0, "b"), (1.0, "c")))
    assert sim.now == 2.0
    assert "matching events:\n  #0 t=1 kit.ping(text='a'" in str(caught.value)


def test_too_few_events_fail_at_the_timeout(sim: Simulation) -> None:
    with pytest.raises(AssertionError) as caught, assert_count(sim, Ping, at_least=2, text="a"):
        sim.process(says(sim, (1.0, "a"), (1.0, "b"), (9.0, "a")))
    message = str(caught.value)
    assert message.startswith(
        "kit.ping(text='a') occurred once, but at least 2 were expected "
        "during the block or within 5 s after it\n"
        "the timeout expired at t=5, with events still scheduled\n"
    )
    assert "text: expected 'a', got 'b'" in message


def test_a_minimum_count_ends_at_the_last_required_event(sim: Simulation) -> None:
    with assert_count(sim, Ping, at_least=2) as heard:
        sim.process(says(sim, (1.0, "a"), (1.0, "b"), (1.0, "c")))
    assert (heard.time, sim.now) == (2.0, 2.0)


def test_counts_accept_ranges_and_zero(sim: Simulation) -> None:
    with assert_count(sim, Ping, at_least=1, at_most=3):
        sim.process(says(sim, (1.0, "a"), (1.0, "b")))
    with assert_count(sim, Ping, exactly=0) as none:
        pass
    assert not none.records
    assert none  # it is an expectation, however many came
    with pytest.raises(AssertionError, match="occurred 0 times, but 1 to 3 were"):  # noqa: SIM117
        with assert_count(sim, Ping, at_least=1, at_most=3):
            pass
    with pytest.raises(AssertionError, match="occurred once, but exactly 0 were"):  # noqa: SIM117
        with assert_count(sim, Ping, at_most=0):
            sim.telemetry.emit(Ping("a"))


@pytest.mark.parametrize(
    "numbers",
    [
        {},
        {"at_least": 0},
        {"at_least": 3, "at_most": 2},
        {"exactly": 1, "at_least": 1},
        {"exactly": -1},
        {"at_least": -2, "at_most": 3},
    ],
    ids=str,
)
def test_meaningless_counts_are_refused(sim: Simulation, numbers: dict[str, int]) -> None:
    with pytest.raises(ValueError, match="missing or invalid bounds"):
        assert_count(sim, Ping, **numbers)  # type: ignore[arg-type]


def test_a_count_fails_if_the_run_stops_early(sim: Simulation) -> None:
    sim.process(says(sim, (9.0, "a")))
    sim.call_in(1.0, sim.stop)
    with pytest.raises(AssertionError, match="the run ended early, so the count"):  # noqa: SIM117
        with assert_count(sim, Ping, at_most=1):
            pass


def test_a_count_with_a_mark_includes_earlier_events(sim: Simulation) -> None:
    sim.telemetry.emit(Ping("not this"))
    here = mark(sim)
    sim.telemetry.emit(Ping("a"))
    with assert_count(sim, Ping, exactly=2, since=here):
        sim.telemetry.emit(Ping("b"))


# -- capture_events ------------------------------------------------------------------------------


def test_pop_takes_the_first_or_the_first_matching_event(sim: Simulation) -> None:
    with capture_events(sim, "kit", "circuit_breaker") as kept:
        for text in "abc":
            sim.telemetry.emit(Ping(text))
        sim.telemetry.emit(change("open"))
    assert kept.pop().event == Ping("a")
    assert kept.pop(Ping, text="c").event == Ping("c")
    assert kept.pop("circuit_breaker.state_change", {"to": "open"})["from"] == "closed"
    assert [record["text"] for record in kept] == ["b"]


def test_a_failed_pop_lists_the_captured_events(sim: Simulation) -> None:
    with capture_events(sim, Ping) as kept:
        sim.telemetry.emit(Ping("a"))
    with pytest.raises(AssertionError) as caught:
        kept.pop(Ping, text="b")
    assert str(caught.value).startswith(
        "capture_events(kit.ping) has no event matching kit.ping(text='b')\n"
        "remaining events (1):\n"
        "  #0 t=0 kit.ping(text='a', tags=()) by main\n"
    )
    kept.clear()
    with pytest.raises(AssertionError, match="the capture is empty"):
        kept.pop()


def test_unconsumed_events_fail_the_block(sim: Simulation) -> None:
    with (  # noqa: PT012  (the block is what raises)
        pytest.raises(AssertionError, match=r"captured events that were not popped: 1\n  #1 t=0"),
        capture_events(sim, Ping, consume=True) as kept,
    ):
        sim.telemetry.emit(Ping("a"))
        sim.telemetry.emit(Ping("b"))
        kept.pop(text="a")
    assert str(kept) == "capture_events(kit.ping, consume=True)"


def test_popped_or_cleared_events_pass_the_block(sim: Simulation) -> None:
    with capture_events(sim, Ping, consume=True) as kept:
        sim.telemetry.emit(Ping("a"))
        kept.pop()
    with capture_events(sim, Ping, consume=True) as kept:
        sim.telemetry.emit(Ping("a"))
        kept.clear()


def test_unconsumed_events_do_not_hide_an_exception(sim: Simulation) -> None:
    with pytest.raises(KeyError), capture_events(sim, Ping, consume=True):  # noqa: PT012
        sim.telemetry.emit(Ping("a"))
        raise KeyError


def test_consume_fails_if_telemetry_is_disabled(sim: Simulation) -> None:
    with (
        pytest.raises(
            AssertionError, match=r"missed events at t=0\. Either telemetry was disabled"
        ),
        capture_events(sim, Ping, consume=True),
    ):
        sim.telemetry.disable()


def test_a_capture_with_a_mark_includes_earlier_events(sim: Simulation) -> None:
    sim.telemetry.emit(Ping("a"))
    with capture_events(sim, Ping, since=0) as kept:
        sim.telemetry.emit(Ping("b"))
    events: Any = kept.events
    assert events == [Ping("a"), Ping("b")]


def test_a_capture_can_be_indexed_without_removing_records() -> None:
    sim = Simulation()
    with capture_events(sim, "door") as captured:
        for name in ("opened", "shut", "locked"):
            sim.telemetry.emit(f"door.{name}")
    assert [captured[0].name, captured[-1].name] == ["door.opened", "door.locked"]
    assert captured[1:] == captured.records[1:]
    assert len(captured) == 3
    with pytest.raises(IndexError):
        captured[3]
