"""Clock readings are never less apart than the time slept, whatever the rounding."""

from __future__ import annotations

from fractions import Fraction

import pytest
from hypothesis import given, strategies as st

from foundation_lab.virtual_runtime.clocks.readings import SECOND, Exact, Reading

SLEEPS = st.one_of(
    st.sampled_from(["0.01", "0.05", "0.1", "0.2", "0.3", "0.7", "1.1", "2.5", "3600"]),
    st.integers(1, 5 * SECOND).map(lambda nanoseconds: str(Fraction(nanoseconds, SECOND))),
).map(Fraction)
BEGINS = st.floats(0, 5000)
STARTS = st.sampled_from([0, 1000, 86_400, 1_735_689_600, 4_000_000_000])


@given(start=STARTS, begin=BEGINS, seconds=st.floats(1e-9, 1e4))
def test_measured_time_is_never_less_than_the_sleep(
    start: int, begin: float, seconds: float
) -> None:
    clock = Reading.since(start, begin)
    before = clock.seconds(begin)
    assert clock.seconds(begin + seconds) - before >= seconds


@given(
    start=STARTS,
    begin=BEGINS,
    sleeps=st.lists(SLEEPS, min_size=1, max_size=30),
    looks=st.lists(st.integers(0, 29), max_size=10),
)
def test_readings_are_never_less_than_the_sum_of_sleeps_apart(
    start: int, begin: float, sleeps: list[Fraction], looks: list[int]
) -> None:
    clock, instant, slept = Reading.since(start, begin), begin, Fraction(0)
    seen = [(slept, clock.seconds(instant), clock.nanoseconds(instant))]
    for number, seconds in enumerate(sleeps):
        if number in looks:  # an intermediate reading
            clock.seconds(instant + float(seconds) / 3)
        instant, slept = instant + float(seconds), slept + seconds
        now, count = clock.seconds(instant), clock.nanoseconds(instant)
        for before, reading, counted in seen:
            assert now - reading >= float(slept - before)
            assert count - counted >= (slept - before) * SECOND
        seen.append((slept, now, count))


@given(begin=st.integers(0, 5000), sleeps=st.lists(SLEEPS, min_size=1, max_size=30))
def test_nanoseconds_are_exact_while_no_float_is_read(begin: int, sleeps: list[Fraction]) -> None:
    clock, instant = Reading(0, begin), float(begin)
    for seconds in sleeps:
        instant += float(seconds)
        clock.nanoseconds(instant)
    assert clock.nanoseconds(instant) == sum(sleeps) * SECOND


def test_float_reading_is_late_by_at_most_one_rounding_step() -> None:
    clock, instant = Reading.since(1_735_689_600, 0), 0.0
    for _ in range(1000):
        instant += 0.1
        clock.seconds(instant)
    assert 0 <= clock.seconds(instant) - 1_735_689_700 <= 1000 * 2.4e-7


@given(begin=BEGINS, sleeps=st.lists(SLEEPS, min_size=1, max_size=30))
def test_loop_time_never_measures_less_than_the_sleep(begin: float, sleeps: list[Fraction]) -> None:
    clock, instant = Exact(begin), begin
    for seconds in map(float, sleeps):
        before = clock.seconds(instant)
        instant += seconds
        assert clock.seconds(instant) - before >= seconds
        assert clock.seconds(instant) == pytest.approx(instant, abs=1e-10)


@given(instants=st.lists(st.floats(0, 1e4), unique=True))
def test_loop_time_is_otherwise_the_virtual_time(instants: list[float]) -> None:
    clock = Exact(0.0)
    for instant in sorted(instants):
        assert clock.seconds(instant) == pytest.approx(instant, abs=1e-10)
