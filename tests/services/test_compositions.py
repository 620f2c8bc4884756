"""Random compositions of services under random faults keep their invariants and lose nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

import pytest
from hypothesis import given, seed, strategies as st

from foundation_lab.telemetry import events
from tests.services.world_course import Course
from tests.sizes import examples

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tests.services.worlds import Pick

T = TypeVar("T")

OUTCOMES = {"ok", "error", "timeout", "rejected", "cancelled"}


class Picks:
    """Repeat recorded picks."""

    def __init__(self, numbers: Sequence[int]) -> None:
        self._numbers = iter(numbers)

    def __call__(self, options: Sequence[Any], /) -> Any:
        """Return the next recorded option."""
        return options[next(self._numbers, 0) % len(options)]


class Noted:
    """Record the picks made by another function."""

    def __init__(self, pick: Pick) -> None:
        self._pick = pick
        self.numbers: list[int] = []

    def __call__(self, options: Sequence[Any], /) -> Any:
        """Pick an option and record its number."""
        number = self._pick(range(len(options)))
        self.numbers.append(number)
        return options[number]


def check(pick: Pick) -> Course:
    """Run a world up to three times; check its invariants and that all runs agree."""
    noted = Noted(pick)
    course = Course(noted)
    course.run()
    requests_are_told_of(course)
    digest, fate = course.world.sim.recording.digest, course.fate()
    again = Course(Picks(noted.numbers))
    again.run()
    assert again.world.sim.recording.digest == digest
    assert again.fate() == fate
    if not course.needs_telemetry:
        silent = Course(Picks(noted.numbers), telemetry=False)
        silent.run()
        assert silent.fate() == fate
    if not course.world.forever:
        course.works_again()
    return course


def requests_are_told_of(course: Course) -> None:
    """Check that each request finished once, with the outcome that its caller saw."""
    recording = course.world.sim.recording
    started = recording.frame(events.request.Started)
    finished = recording.frame(events.request.Finished)
    delayed = recording.frame(events.request.Delayed)
    began = dict(zip(started["correlation_id"], started["time"], strict=True))
    late = dict(zip(delayed["correlation_id"], delayed["delay"], strict=True))
    assert len(began) == started.height == finished.height
    ends: dict[Any, Any] = {}
    for row in finished.iter_rows(named=True):
        assert row["outcome"] in OUTCOMES
        assert row["duration"] == row["time"] - began[row["correlation_id"]]
        ends[row["correlation_id"]] = row
    assert len(ends) == finished.height
    asked = dict.fromkeys(ends, 0)
    for answer in course.world.answers:
        if not answer.client.startswith("client"):
            continue
        assert answer.correlation_id is not None
        row = ends[answer.correlation_id]
        asked[answer.correlation_id] += 1
        assert (row["time"], row["outcome"]) == (answer.ended, answer.outcome)
        due = began[answer.correlation_id] + late.get(answer.correlation_id, 0.0)
        assert answer.began == pytest.approx(due, abs=1e-9)
    for request, times in asked.items():
        assert times == 1 or (times == 0 and ends[request]["outcome"] == "cancelled")


@pytest.mark.parametrize(
    "part", [0, *(pytest.param(part, marks=pytest.mark.trials) for part in range(1, 8))]
)
def test_random_worlds_violate_no_invariant_and_lose_nothing(part: int) -> None:
    @seed(part)
    @examples(10)
    @given(st.data())
    def worlds(data: st.DataObject) -> None:
        check(lambda options: options[data.draw(st.integers(0, len(options) - 1))])

    worlds()
