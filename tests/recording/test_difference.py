from typing import Any

import pytest

from foundation_lab.recording.difference import first_difference, note_on, version_note
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.recording import Recording
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from tests.recording.models import SEED, busy


def record(*rows: tuple[str, dict[str, Any]]) -> Recording:
    sim = Simulation(seed=SEED)
    for name, labels in rows:
        sim.telemetry.emit(name, metadata=labels)
    return sim.recording


def test_equal_recordings_have_no_difference() -> None:
    assert first_difference(busy(steps=4).recording, busy(steps=4, row_limit=7).recording) is None


def test_difference_names_the_first_differing_value() -> None:
    left = record(("shop.a", {"x": "1"}), ("shop.b", {"x": "1"}), ("shop.a", {"x": "2"}))
    right = record(("shop.a", {"x": "1"}), ("shop.b", {"x": "8"}), ("shop.a", {"x": "9"}))
    found = first_difference(left, right)
    assert found is not None
    assert (found.sequence, found.fields) == (1, ("x",))
    assert found.left is not None
    assert found.left["event"] == "shop.b"
    assert str(found) == "event 1 (shop.b) at t=0 differs:\n  x: '1' != '8'"


def test_end_of_the_shorter_recording_is_a_difference() -> None:
    short, long = record(("shop.a", {})), record(("shop.a", {}), ("shop.b", {}))
    one, two = first_difference(short, long), first_difference(long, short)
    assert str(one) == "event 1 (shop.b) exists in the second recording only"
    assert str(two) == "event 1 (shop.b) exists in the first recording only"
    assert one is not None
    assert one.left is None


def test_events_of_different_names_differ_in_their_name() -> None:
    found = first_difference(record(("shop.a", {})), record(("shop.b", {})))
    assert found is not None
    assert found.fields == ("event",)


def test_column_in_one_recording_differs_where_it_has_a_value() -> None:
    left = record(("shop.a", {"x": 1}), ("shop.a", {"x": 2}))
    right = record(("shop.a", {"x": 1}), ("shop.a", {"x": 2, "extra": True}))
    for found in (first_difference(left, right), first_difference(right, left)):
        assert found is not None
        assert (found.sequence, found.fields) == (1, ("extra",))


@pytest.mark.parametrize("other", ["1", 1.0, True, ["1"]])
def test_values_of_different_types_differ(other: object) -> None:
    left, right = (
        record(("shop.a", {}), ("shop.a", {"x": 1})),
        record(("shop.a", {}), ("shop.a", {"x": other})),
    )
    found = first_difference(left, right)
    assert found is not None
    assert found.sequence == 1


def test_lists_and_nulls_are_compared() -> None:
    def started(*agents: str) -> Recording:
        sim = Simulation(seed=SEED)
        sim.telemetry.emit(events.circuit_breaker.CallStart("a", None))
        sim.telemetry.emit(events.coordination.Started("s", "vote", agents))
        return sim.recording

    found = first_difference(started("a", "b"), started("a", "c"))
    assert found is not None
    assert (found.sequence, found.fields) == (1, ("agents",))


def test_earliest_difference_is_returned() -> None:
    found = first_difference(busy(steps=4).recording, busy(seed=SEED + 1, steps=4).recording)
    assert found is not None
    assert found.sequence == 0
    assert "time" in found.fields


@pytest.mark.parametrize("swapped", [False, True])
def test_recording_of_an_earlier_version_is_compared_without_later_events(*, swapped: bool) -> None:
    def run(last: str, *, earlier: bool) -> Recording:
        sim = Simulation()
        if not earlier:
            sim.telemetry.emit(events.timeout.Started("limit", 1.0))
        for label in ("first", last):
            sim.telemetry.emit("shop.a", metadata={"x": label})
        return Recording.of(sim.recorder, Facts(exact_parents=not earlier))

    old, step = run("same", earlier=True), -1 if swapped else 1
    assert first_difference(*[old, run("same", earlier=False)][::step]) is None
    found = first_difference(*[old, run("other", earlier=False)][::step])
    assert found is not None
    assert (found.sequence, found.fields) == (2 if swapped else 1, ("x",))


def test_note_on_an_earlier_recording_names_added_events_or_changed_counts() -> None:
    def run(*emitted, revision):
        sim = Simulation()
        for event in emitted:
            sim.telemetry.emit(event)
        return Recording.of(sim.recorder, Facts(exact_parents=True, revision=revision))

    miss, loaded = (
        events.cache.Miss("c", "k", joined=False),
        events.cache.Loaded("c", "ok", None, 0),
    )
    old = run(miss, revision=0)
    same, other = run(miss, loaded, revision=2), run(miss, loaded, miss, revision=2)
    assert first_difference(old, same) is None
    assert "events (cache.loaded) and fields that were added since" in version_note(old, same, None)
    note = version_note(old, other, first_difference(old, other))
    assert "the run now has 2 cache.miss instead of 1; CHANGELOG.md" in note


@pytest.mark.parametrize(
    ("durations", "words"),
    [
        ((0.1 + 0.2, 2e9 + 1e-6), "their numbers differ only by rounding"),
        ((0.1 + 0.2, 2e9 + 0.001), "the first larger difference is in event 1"),
        ((0.1 + 0.2, float("inf")), "the first larger difference is in event 1"),
        ((0.1 + 0.2,), "the first larger difference is in event 1"),
        ((0.3 + 1e-8, 2e9), None),
    ],
)
def test_note_tells_rounding_from_a_larger_difference(durations, words) -> None:
    def run(*values):
        sim = Simulation()
        for value in values:
            sim.telemetry.emit(events.cache.Loaded("c", "ok", None, value))
        return Recording.of(sim.recorder, Facts())

    recorded, fresh = run(0.3, 2e9), run(*durations)
    note = note_on(recorded, fresh, first_difference(recorded, fresh))
    assert note is None if words is None else words in note


def of_revision(revision: int, *emitted: Any) -> Recording:
    sim = Simulation()
    for event in emitted:
        sim.telemetry.emit(event)
    return Recording.of(sim.recorder, Facts(exact_parents=True, revision=revision))


@pytest.mark.parametrize(
    "stated",
    [
        events.coordination.PeerStarted("s", "auction", "ada", ()),
        events.coordination.PeerProgressed("s", 1, 2),
        events.coordination.PeerCompleted("s", "sold", 1),
        events.coordination.PeerFailed("s", "no_bids", 1),
        events.coordination.PeerEndedAgain("s", "sold", None, 1),
        events.agent.MessageIgnored("ada", "bid"),
    ],
    ids=lambda event: type(event).__name__,
)
def test_statements_of_agents_are_a_difference_only_since_revision_4(stated: Any) -> None:
    assert first_difference(of_revision(3), of_revision(4, stated)) is None
    assert first_difference(of_revision(4), of_revision(5, stated)) is not None


def test_sessions_of_messages_are_compared_only_since_revision_4() -> None:
    def sent(session_id: str) -> Any:
        return events.coordination.MessageSent(session_id, "net-1", "ada", "bela", "bid", 0, None)

    def started(session_id: str) -> Any:
        return events.coordination.Started(session_id, "vote", ())

    assert first_difference(of_revision(3, sent("")), of_revision(4, sent("s"))) is None
    for revision, event in ((4, sent), (3, started)):
        found = first_difference(of_revision(revision, event("")), of_revision(5, event("s")))
        assert found is not None
        assert found.fields == ("session_id",)
