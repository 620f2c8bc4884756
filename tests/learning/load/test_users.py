"""Load tests, whose users wait for each response."""

import json
import warnings
from functools import cache

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ClosedLoop,
    Simulation,
    Workload,
    constant_rate,
    exponential,
    formats,
    lab,
    poisson,
)
from foundation_lab.learning.load.users import estimate_users, find_changing_rate, fit_users
from tests.cli.running import command_line, refused

ONE_RUN = {"seeds": 1, "workers": 0, "progress": False}


@cache
def load_test(users, names=("shop",), think_time=1.0, stages=()):
    """Return a recording in which users call some services in turn."""
    sim = Simulation(seed=1)
    backends = [Backend(sim, name, service_time=exponential(0.15), concurrency=2) for name in names]
    choose = sim.stream("choice").choice
    thinking = exponential(think_time)
    ClosedLoop(
        sim,
        "people",
        users=users,
        think_time=thinking,
        think_first=True,
        stages=stages,
        call=lambda: choose(backends).request(),
    )
    sim.run(until=90)
    return sim.recording


@cache
def model_of(users, given):
    return lab.learn(load_test(users), users=given)


def test_think_time_follows_from_the_number_of_users():
    loop = model_of(12, 12).scenario().workloads["users"]
    assert (loop.users, loop.think_time.mean) == (12, pytest.approx(1, rel=0.1))


@pytest.mark.parametrize(("names", "form"), [(("shop",), "exact"), (("a", "b"), "readable")])
def test_more_load_is_more_users(names, form, monkeypatch):
    monkeypatch.setattr("foundation_lab.learning.model._LEAST_REQUESTS", 0)
    users = 12 * len(names)
    model = lab.learn(load_test(users, names), users=users, form=form)
    forecast = lab.run(model, overrides=["what_if.load=2"]).requests
    real = load_test(2 * users, names).requests
    assert len(forecast) == pytest.approx(len(real), rel=0.1)
    assert forecast["duration"].mean() == pytest.approx(real["duration"].mean(), rel=0.2)


def test_closed_loop_is_suggested_but_not_decided():
    model = model_of(12, None)
    scenario = model.scenario()
    assert scenario.learned.likely_users == pytest.approx(12, abs=3)
    assert [each.kind for each in scenario.workloads.values()] == ["open"]
    assert "--users N" in repr(model)
    assert "--users N" not in repr(model_of(12, 12))


@pytest.mark.parametrize("arrivals", [poisson(10), constant_rate(10)])
def test_open_arrivals_do_not_look_like_users(arrivals):
    sim = Simulation(seed=1)
    shop = Backend(sim, "shop", service_time=exponential(0.15), concurrency=2)
    Workload(sim, "web", arrivals, shop.request)
    sim.run(until=60)
    assert lab.learn(sim.recording).scenario().learned.likely_users is None


def test_saturation_says_what_it_assumes_of_the_load():
    first = {
        given: lab.sweep(
            model_of(12, given), overrides=["what_if.load=3"], until=20, **ONE_RUN
        ).cautions[0]
        for given in (None, 12)
    }
    assert "assumes that requests keep arriving" in first[None]
    assert "further users only wait longer" in first[12]


def test_single_run_with_more_load_warns_of_the_likely_users():
    model = model_of(12, None)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for load in (1, 2):
            lab.run(model, overrides={"what_if.load": load}, until=2)
    assert sum("learn again with --users" in str(each.message) for each in caught) == 1


def test_check_does_not_confirm_a_forecast_by_throttled_arrivals():
    checked = lab.check(model_of(12, None), load_test(18), **ONE_RUN)
    assert "throttled" in checked.frame["verdict"]
    assert not checked
    assert "holds" not in checked.headline


def test_check_runs_the_users_of_the_other_period():
    model, busier = model_of(12, 12), load_test(24)
    assert lab.check(model, busier, users=24, **ONE_RUN)
    assert "The model ran with 12 users" in lab.check(model, busier, **ONE_RUN).cautions[0]
    with pytest.raises(ValueError, match=r"users=24.* without a user count"):
        lab.check(model_of(12, None), busier, users=24)


@pytest.mark.parametrize(("users", "reason"), [(0, "users"), (1, "in progress on average")])
def test_impossible_number_of_users_is_refused(users, reason):
    with pytest.raises(ValueError, match=reason):
        lab.learn(load_test(12), users=users)


def test_too_few_users_and_a_ramp_get_cautions():
    assert "which 5 users cannot cause" in repr(model_of(12, 5))
    assert "The load varied" in repr(lab.learn(load_test(1, stages=((90, 12),)), users=12))
    assert "The load varied" not in repr(model_of(12, 12))


def test_command_takes_the_users(tmp_path):
    folder = str(load_test(12).save(tmp_path / "test"))
    remarks = json.loads(
        command_line("learn", folder, "--users", "12", "--json", folder=tmp_path).stdout
    )["remarks"]
    assert any(each.startswith("The load is 12 users") for each in remarks)
    assert "in progress on average" in refused(
        command_line("learn", folder, "--users", "1", folder=tmp_path)
    )


# -- Requests that are written by hand -------------------------------------------------------------

SECOND = 10**9


def rows(times, target="shop.get"):
    starts, ends = (
        np.round(SECOND * np.array(each)).astype(int) for each in zip(*times, strict=True)
    )
    return pl.DataFrame({"start": starts, "end": ends, "target": target})


def test_users_think_for_the_rest_of_their_time_and_choose_as_recorded():
    requests = pl.concat([rows([(0, 1)] * 3, "a.get"), rows([(0, 1)], "b.get")])
    users = fit_users(2, requests, seconds=4)
    assert users == (2, 1, {"a.get": 0.75, "b.get": 0.25})
    assert users.describe_workload("a.get")["think_first"]
    assert fit_users(1, requests, seconds=4).think_time == pytest.approx(1e-4)
    with pytest.raises(ValueError, match="only messages"):
        fit_users(1, requests.clear(), seconds=4)


@pytest.mark.parametrize(
    ("first", "last", "changes"),
    [(10, 37, False), (10, 38, True), (400, 599, False), (400, 600, True)],
)
def test_rate_has_changed_if_the_difference_is_large_and_beyond_chance(first, last, changes):
    starts = SECOND * np.repeat([1, 3, 5, 7, 9], [first] * 4 + [last])
    assert find_changing_rate(starts, 10) == ((first / 2, last / 2) if changes else None)


def loop(users, count, *, think=1.0, seed=1):
    """Return the first requests of users who wait about 1 s for each response."""
    dice, times = np.random.default_rng(seed), []
    for _ in range(users):
        moments = (dice.exponential(size=(count, 2)) * [think, 1]).cumsum()
        times += moments.reshape(-1, 2).tolist()
    return sorted(times)[:count]


def test_users_are_estimated_from_enough_requests_that_avoid_busy_moments():
    assert [estimate_users(rows(loop(2, count))) for count in (49, 50)] == [None, 2]
    assert [estimate_users(rows(loop(10, count))) for count in (60, 150, 400)] == [None, 10, 10]
    assert estimate_users(rows([(0, 0)] * 60)) is None


def test_a_ramp_at_the_start_does_not_hide_the_users():
    ramp = [(second - 400, second - 390) for second in range(0, 400, 11)]
    assert estimate_users(rows([*ramp, *loop(10, 400)])) == 10


def test_a_crowd_at_one_moment_is_not_explained_by_users():
    def with_crowd(size):
        return estimate_users(rows([*loop(2, 600), *[(100, 100.001)] * size]))

    assert (with_crowd(2), with_crowd(5)) == (3, None)


def test_a_change_in_the_first_part_of_a_recording_counts_too():
    starts = SECOND * np.repeat([0.5, 2.5, 4.5, 6.5, 8.5], [200, 100, 100, 100, 100])
    assert find_changing_rate(starts, 10) == (50, 100)


def test_paced_requests_to_the_busiest_target_are_no_users_among_other_requests():
    paced = rows([(n, n + 0.9) for n in range(200)], "a.get")
    # Others come while nothing is in progress, so that all gaps together are irregular.
    others = rows([(n + 0.95, n + 0.951) for n in range(200) if n % 4], "b.get")
    assert estimate_users(pl.concat([paced, others])) is None
    assert estimate_users(pl.concat([paced, others]).with_columns(target=pl.lit("a.get"))) == 1


def test_a_long_ramp_hides_the_users():
    ramp = [(second - 660, second - 650) for second in range(0, 660, 11)]
    assert estimate_users(rows([*ramp, *loop(10, 300)])) is None


@cache
def one_client():
    """Return requests of 12 ms from a client that sends the next at once, but sometimes pauses."""
    random = np.random.default_rng(1)
    durations = random.normal(0.012, 0.001, 300)
    pauses = np.where(random.random(300) < 0.8, 0.0002, random.exponential(0.02, 300))
    starts = np.cumsum(durations + pauses) - durations
    calls = pl.DataFrame({"start": starts, "duration_s": durations, "service": "shop"})
    return formats.read_calls(calls.with_columns(status=200))


def test_given_users_are_not_taken_for_workers_with_a_queue():
    scenario = lab.learn(one_client(), users=1).scenario()
    assert scenario.services["shop"].workers is None
    assert lab.run(scenario).requests["duration"].median() == pytest.approx(0.012, rel=0.1)


def test_fewer_workers_than_users_remain_a_limit():
    assert lab.learn(one_client(), users=9).scenario().services["shop"].workers == 1


def test_a_caution_says_that_estimated_workers_may_be_the_users():
    assert "--users 1" in " ".join(str(lab.learn(one_client())).split())
