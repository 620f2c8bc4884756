from __future__ import annotations

import linecache
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import emit
from foundation_lab.testing import (
    assert_any,
    assert_condition,
    assert_count,
    assert_event,
    assert_sequence,
    refute_event,
    settings,
)
from foundation_lab.testing.past_events import past_records
from tests.testing.world import Ping, change, says

if TYPE_CHECKING:
    from collections.abc import Generator
    from contextlib import AbstractContextManager

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.steps import Step


@pytest.fixture(autouse=True)
def _short_messages_even_with_vv():
    with settings(verbose=False):
        yield


@pytest.fixture
def sim() -> Simulation:
    return Simulation(seed=42, name="messages")


def failure_of(expectation: AbstractContextManager[object]) -> str:
    with pytest.raises(AssertionError) as caught, expectation:
        pass
    return str(caught.value)


def test_a_complete_failure_message(sim: Simulation, request: pytest.FixtureRequest) -> None:
    def stuck(sim: Simulation) -> Generator[Any, Any, None]:
        yield sim.wait("a reply that nobody sends")

    sim.telemetry.emit(Ping("wanted"))
    sim.process(says(sim, (1.0, "other"), (1.0, "another")))
    sim.process(stuck(sim))
    where = f"{__file__}:{stuck.__code__.co_firstlineno + 1}"
    assert (
        failure_of(assert_event(sim, Ping, text="wanted", process=str))
        == f"""\
no kit.ping(text='wanted', process=str) during the block or within 5 s after it
nothing is left to run at t=2, so waiting longer would not help
closest of 2 with this name:
  #2 t=2 kit.ping
      text: expected 'wanted', got 'another'
  #1 t=1 kit.ping
      text: expected 'wanted', got 'other'
it occurred once before the block, most recently: #0 t=0 kit.ping(text='wanted', tags=()) by main
waiting processes:
  stuck waits for a reply that nobody sends ({where})
seed 42, 'messages' at t=2
rerun: pytest {request.node.nodeid}
last 3 of 3 events:
  #0 t=0 kit.ping(text='wanted', tags=()) by main
  #1 t=1 kit.ping(text='other', tags=()) by says
  #2 t=2 kit.ping(text='another', tags=()) by says"""
    )


def test_near_misses_are_ranked_by_the_number_of_fields_that_differ(sim: Simulation) -> None:
    sim.call_in(1.0, lambda: sim.telemetry.emit(change("half_open", "open")))
    sim.call_in(2.0, lambda: sim.telemetry.emit(change("closed", "half_open")))
    message = failure_of(assert_event(sim, change("x").event_name, to="half_open", from_="closed"))
    first, second = message.index("#0 t=1"), message.index("#1 t=2")
    assert first < second
    assert "      from: expected 'closed', got 'open'\n" in message
    assert "      to: expected 'half_open', got 'closed'\n" in message


def test_only_the_nearest_misses_are_shown(sim: Simulation) -> None:
    sim.process(says(sim, *((0.1, str(n)) for n in range(30))))
    message = failure_of(assert_event(sim, Ping, text="x"))
    assert "closest of 30 with this name:\n  #29" in message
    assert message.count("expected 'x'") == 3
    assert "last 10 of 30 events:\n  #20" in message


def test_a_failed_predicate_differs_from_a_field_mismatch(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a")))
    message = failure_of(assert_event(sim, Ping, text="a", where=lambda record: record.time > 9))
    assert "no kit.ping(text='a', where=lambda record: record.time > 9) during the block" in message
    assert "      all fields match, but the predicate was false" in message


def test_a_lambda_is_shown_as_source_text(sim: Simulation, monkeypatch: pytest.MonkeyPatch) -> None:
    sim.process(says(sim, (1.0, "é")))
    message = failure_of(assert_event(sim, Ping, text=lambda text, least=1: "é" in text[least:]))
    assert 'kit.ping(text=lambda text, least=1: "é" in text[least:]) during the block' in message
    assert """text: expected lambda text, least=1: "é" in text[least:], got 'é'""" in message
    many = "sim.now in {1_000_001, 1_000_002, 1_000_003, 1_000_004, 1_000_005}"
    long = assert_condition(
        sim, lambda: sim.now in {1_000_001, 1_000_002, 1_000_003, 1_000_004, 1_000_005}
    )
    assert failure_of(long).startswith(f"waited 5 s for lambda: {many[:60]}…\n")
    monkeypatch.setitem(linecache.cache, "<string>", (16, None, ["another: program"], "<string>"))
    nowhere: Any = eval("lambda: False")
    assert failure_of(assert_condition(sim, nowhere)).startswith("waited 5 s for <lambda>\n")


def test_long_values_are_shortened_unless_verbose(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "x" * 5000)))
    message = failure_of(assert_event(sim, Ping, text="y" * 5000))
    assert "… (5,002 characters)" in message
    assert len(message) < 2000
    with settings(verbose=True):
        sim.process(says(sim, (1.0, "x" * 5000)))
        assert "x" * 5000 in failure_of(assert_event(sim, Ping, text="y"))


def test_a_matcher_error_does_not_hide_the_failure(sim: Simulation) -> None:
    sim.telemetry.emit("shop.told", {}, {"text": None})
    with pytest.raises(AssertionError, match=r"no shop\.told"):  # noqa: SIM117
        with assert_event(sim, "shop.told", text=lambda text: text.upper() == "A"):
            sim.telemetry.emit("shop.told", {}, {"text": "b"})


def test_other_event_names_are_counted(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a"), (1.0, "b")))
    message = failure_of(assert_event(sim, "circuit_breaker.state_change", to="open"))
    assert "no event with this name occurred during the wait; saw kit.ping ×2" in message


def test_a_timeout_differs_from_a_run_without_events(sim: Simulation) -> None:
    sim.process(says(sim, (9.0, "late")))
    message = failure_of(assert_event(sim, Ping, within=2.5))
    assert (
        "during the block or within 2.5 s after it\n"
        "the timeout expired at t=2.5, with events still scheduled\n" in message
    )
    assert "no events occurred during the wait" in message
    assert "  says waits for a timeout of 9 s" in message
    assert message.endswith("no events were emitted")


def test_a_simulation_without_processes_is_described(sim: Simulation) -> None:
    message = failure_of(assert_event(sim, Ping))
    assert "nothing is left to run at t=0" in message
    assert "no processes are waiting" in message


def test_a_long_list_of_waiting_processes_is_shortened(sim: Simulation) -> None:
    for _ in range(13):
        sim.process(says(sim, (9.0, "late")))
    message = failure_of(assert_event(sim, Ping, within=1.0))
    assert message.count("says waits for") == 10
    assert "  ... and 3 more" in message


def test_a_refuted_event_is_shown_with_all_fields(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a"), (1.0, "b")))
    message = failure_of(refute_event(sim, Ping, text="b"))
    assert message.startswith(
        "kit.ping(text='b') occurred unexpectedly during the block or within 5 s after it\n"
        "matching event: #1 t=2 kit.ping(text='b', tags=()) by says\n"
    )
    assert "seed 42, 'messages' at t=2" in message


def test_a_failed_sequence_shows_its_progress(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "b"), (1.0, "a"), (1.0, "x")))
    steps: list[Step] = [(Ping, {"text": "a"}), (Ping, {"text": "b"}), Ping]
    message = failure_of(assert_sequence(sim, steps))
    assert message.startswith(
        "step 2 of 3, kit.ping(text='b'), occurred before step 1 instead of after it\n"
        "nothing is left to run at t=3, so waiting longer would not help\n"
        "matching event: #0 t=1 kit.ping(text='b', tags=()) by says\n"
        "so far:\n"
        "  1. #1 t=2 kit.ping(text='a', tags=()) by says\n"
        "  2. missing: kit.ping(text='b')\n"
        "  3. not reached: kit.ping()\n"
        "closest of 1 with this name:\n"
        "  #2 t=3 kit.ping\n"
        "      text: expected 'b', got 'x'\n"
    )


def test_a_broken_strict_sequence_shows_the_unexpected_event(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a"), (1.0, "x")))
    steps = [(Ping, {"text": "a"}), (Ping, {"text": "b"})]
    message = failure_of(assert_sequence(sim, steps, order="strict"))
    assert message.startswith(
        "unexpected event at step 2 of 2: expected kit.ping(text='b')\n"
        "got #1 t=2 kit.ping(text='x', tags=()) by says\n"
        "so far:\n"
        "  1. #0 t=1 kit.ping(text='a', tags=()) by says\n"
        "  2. missing: kit.ping(text='b')\n"
    )


def test_events_of_other_steps_are_not_suggested(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "once")))
    message = failure_of(assert_sequence(sim, [Ping, Ping], order="none"))
    assert "already matched by another step" in message
    assert "did you mean" not in message


def test_a_failed_sequence_names_the_period_without_events(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a")))
    message = failure_of(assert_sequence(sim, [Ping, "circuit_breaker.state_change"]))
    assert "no events occurred after #0" in message
    message = failure_of(assert_sequence(sim, [Ping, "shop.sold"], order="none", since=0))
    assert "no other events occurred during the wait" in message


def test_a_failed_count_lists_each_event_once(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a")))
    message = failure_of(assert_count(sim, Ping, exactly=2))
    assert (
        "matching events:\n  #0 t=1 kit.ping(text='a', tags=()) by says\nno processes are waiting"
        in message
    )


def test_an_invalid_duration_is_named_by_its_argument(sim: Simulation) -> None:
    for name in ("gap", "total", "within"):
        with pytest.raises(ValueError, match=f"{name} must be .* seconds, got -1$"):
            assert_sequence(sim, [Ping], **{name: -1})  # type: ignore[arg-type]
    with pytest.raises(ValueError, match=r"within must be .* or math\.inf, got None"):
        assert_event(sim, Ping, within=None)  # type: ignore[arg-type]


def test_assert_any_lists_near_misses_of_each_choice(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a")))
    choices: list[Step] = [(Ping, {"text": "b"}), ("circuit_breaker.state_change", {"to": "open"})]
    message = failure_of(assert_any(sim, choices))
    assert message.startswith(
        "none of kit.ping(text='b'), circuit_breaker.state_change(to='open') during"
    )
    assert "text: expected 'b', got 'a'" in message
    assert "no event with this name occurred during the wait" in message


def test_past_records_equal_those_passed_to_handlers(sim: Simulation) -> None:
    given: list[Record] = []
    sim.telemetry.attach("all", "**", given.append)
    sim.telemetry.emit(Ping("a", ("x", "y")))
    sim.telemetry.emit("foundation.service.health_check", metadata={
        "service": "db", "kind": "backend", "status": "healthy", "metrics": {"waiting": 3.0},
    })  # fmt: skip
    sim.process(says(sim, (1.5, "b")))
    sim.run()
    sim.telemetry.emit("shop.order.placed", {"amount": 3.0}, {"customer": "ann"})
    sim.telemetry.emit("shop.order.packed", {"weight": 0.5}, {"items": ["tea"], "box": {"w": 1}})
    past = past_records(sim, lambda _name: True)
    assert past == given
    assert [
        record.sequence for record in past_records(sim, lambda _n: True, since=1, before=3)
    ] == [1, 2]
    assert [r.event for r in past_records(sim, "kit.ping".__eq__, most=1)] == [Ping("b")]


def test_a_failure_without_recorded_events_says_so() -> None:
    sim = Simulation(seed=42, keep="aggregates")
    sim.telemetry.emit(Ping("other"))
    message = failure_of(assert_event(sim, Ping, text="wanted"))
    assert "keeps aggregates only, so its events cannot be shown" in message
    assert "1 events so far" in message


def test_a_missing_field_suggests_similar_names(sim: Simulation) -> None:
    sim.call_in(1.0, lambda: sim.telemetry.emit("shop.order.placed", {"amount": 3.0}))
    message = failure_of(assert_event(sim, "shop.order.placed", amuont=3.0))
    assert "amuont: expected 3.0, but there is no such field; did you mean 'amount'?" in message


def test_a_misspelt_custom_event_suggests_the_right_name(sim: Simulation) -> None:
    sim.call_in(1.0, lambda: sim.telemetry.emit("shop.order.placed", {"amount": 3.0}))
    message = failure_of(assert_event(sim, "shop.order.plaecd"))
    assert "saw shop.order.placed ×1; did you mean shop.order.placed?" in message


def test_verbose_messages_show_more_events(sim: Simulation) -> None:
    sim.process(says(sim, *((0.1, str(n)) for n in range(30))))
    with settings(verbose=True):
        message = failure_of(assert_event(sim, Ping, text="x"))
    assert message.count("expected 'x'") == 20
    assert "last 30 of 30 events:" in message


def test_only_the_fixture_simulation_adds_its_seed_to_the_command(
    request: pytest.FixtureRequest,
) -> None:
    test = request.node.nodeid
    assert f"rerun: pytest {test}\n" in failure_of(assert_event(Simulation(3), Ping))
    fixture = Simulation(3, name=test)
    assert f"rerun: pytest {test} --lab-replay=3\n" in failure_of(assert_event(fixture, Ping))


def test_messages_outside_pytest_have_no_command(
    sim: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTEST_CURRENT_TEST")
    assert "rerun:" not in failure_of(assert_event(sim, Ping))


def test_another_step_is_not_offered_as_a_correction(sim: Simulation) -> None:
    def stop() -> None:
        sim.telemetry.emit("ledger.stopped")

    with pytest.raises(AssertionError) as alone:
        assert_sequence(sim, ["ledger.flush.stop"], block=stop)
    with pytest.raises(AssertionError) as with_that_step:
        assert_sequence(sim, ["ledger.flush.stop", "ledger.stopped"], block=stop)
    assert "did you mean" in str(alone.value)
    assert "did you mean" not in str(with_that_step.value)


def test_names_and_numbers_are_shown_as_the_application_wrote_them(sim: Simulation) -> None:
    with pytest.raises(AssertionError) as failure, assert_event(sim, "cache.miss", attempt=2):
        emit("cache.miss", attempt=1, share=0.5)
    assert "foundation." not in str(failure.value)
    assert "cache.miss(attempt=1, share=0.5)" in str(failure.value)
    assert "1.0" not in str(failure.value)
