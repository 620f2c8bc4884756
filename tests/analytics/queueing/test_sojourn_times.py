import numpy as np
import polars as pl
import pytest
from hypothesis import given, strategies as st

from foundation_lab import Backend, Simulation, Workload, timestamps
from foundation_lab.analytics import littles_law, mmc
from tests.analytics import kinds

SEED = 20_260_107
STAYS = st.lists(st.tuples(st.floats(0.0, 100.0), st.floats(0.0, 50.0)), max_size=40)


def stays(pairs: list[tuple[float, float]]) -> pl.DataFrame:
    schema = {"start": pl.Float64, "end": pl.Float64}
    return pl.DataFrame([(a, a + stay) for a, stay in pairs], schema=schema, orient="row")


@given(STAYS, st.floats(0.0, 60.0), st.floats(1.0, 100.0))
def test_littles_law_holds_as_an_identity_on_any_horizon(
    pairs: list[tuple[float, float]], begin: float, length: float
) -> None:
    law = littles_law(stays(pairs), horizon=(begin, begin + length))
    assert law.difference == pytest.approx(0.0, abs=1e-9)


@given(STAYS)
def test_mean_number_is_the_total_overlap_with_the_horizon(
    pairs: list[tuple[float, float]],
) -> None:
    law = littles_law(stays(pairs), horizon=(20.0, 70.0))
    overlap = sum(max(0.0, min(a + stay, 70.0) - max(a, 20.0)) for a, stay in pairs)
    assert law.mean_number == pytest.approx(overlap / 50.0, abs=1e-9)


def test_sojourns_are_cut_off_at_the_horizon() -> None:
    frame = pl.DataFrame({"start": [-5.0, 4.0, 20.0], "end": [5.0, None, 30.0]})
    assert littles_law(frame, horizon=(0.0, 10.0)) == pytest.approx((1.1, 0.2, 5.5, 0.0))


def test_long_simulation_agrees_with_the_closed_form() -> None:
    rng = np.random.default_rng(SEED)
    arrivals = np.cumsum(rng.exponential(1.0, 200_000))
    services = rng.exponential(0.5, 200_000)
    work_before = np.cumsum(services) - services
    begins = work_before + np.maximum.accumulate(arrivals - work_before)
    law = littles_law(pl.DataFrame({"start": arrivals, "end": begins + services}))
    expected = mmc(1.0, 2.0, 1)
    assert law.mean_time == pytest.approx(expected.mean_time, rel=0.05)
    assert law.mean_number == pytest.approx(expected.mean_number, rel=0.05)
    assert law.difference == pytest.approx(0.0, abs=1e-6)


def test_columns_may_have_other_names() -> None:
    frame = pl.DataFrame({"came": [0, 4], "went": [4, 6]})
    assert littles_law(frame, "came", "went").mean_time == 3.0


def test_empty_system_has_a_mean_number_of_0() -> None:
    assert littles_law(stays([]), horizon=(0.0, 1.0)) == (0.0, 0.0, 0.0, 0.0)


def test_horizon_is_required_for_open_sojourns_and_empty_frames() -> None:
    for frame in (stays([]), pl.DataFrame({"start": [0.0], "end": [None]})):
        with pytest.raises(ValueError, match="infer the horizon"):
            littles_law(frame)


def test_empty_horizon_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"horizon=\(1.0, 1.0\) .* start < end"):
        littles_law(stays([(0.0, 2.0)]), horizon=(1.0, 1.0))


def test_a_recording_stands_for_its_requests_and_not_their_nested_calls() -> None:
    run = kinds.traces()
    assert littles_law(run) == pytest.approx(littles_law(run.requests))


def test_unfinished_requests_are_in_the_system() -> None:
    sim = Simulation(seed=1)
    Workload(sim, "web", timestamps([0, 0, 0]), Backend(sim, "db", service_time=4).request)
    sim.run(until=5)
    assert littles_law(sim.recording).mean_number == 3
