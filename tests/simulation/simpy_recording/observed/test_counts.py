"""Exceptions, withdrawals, preemptions and timer wins are plain counts."""

from contextlib import suppress
from itertools import count

import pytest
import simpy

from foundation_lab import lab
from tests.recording.simpy_processes.models import arrive, model, use

COUNTS = {"desk.withdrawn": 2, "desk.preempted": 1, "guest.timer_wins": 2, "fire.exceptions": 1}


def hotel():
    def guest():
        with suppress(simpy.Interrupt), desk.request(priority=1) as turn:
            if turn in (yield turn | env.timeout(1)):
                yield env.timeout(100)

    def fire():
        yield from use(env, desk, 1, priority=0)
        raise KeyError

    env = simpy.Environment()
    desk = simpy.PreemptiveResource(env)
    arrive(env, [0, 2, 4], guest)
    arrive(env, [8], lambda: setattr(env.process(fire()), "defused", True))
    return env


def observed(run, metric, **period):
    limited = run.with_objectives(at_most={metric: 0}, **period)
    return limited.objective_table()["worst"][0]


@pytest.mark.parametrize(("metric", "number"), COUNTS.items())
def test_count_is_the_same_in_a_run_a_gate_and_a_stored_sweep(metric, number, tmp_path):
    run = lab.run(hotel, until=20)
    run.save(tmp_path / "run")
    assert observed(run, metric) == observed(lab.load(tmp_path / "run"), metric) == number
    options = {"until": 20, "seeds": 1, "workers": 0}
    for limit, verdict in ((number, "met"), (number - 1, "missed")):
        assert lab.gate(hotel, at_most={metric: limit}, **options).objectives[0].verdict == verdict
    lab.sweep(hotel, out=tmp_path / "sweep", **options)
    assert lab.load(tmp_path / "sweep").summary(metric)["estimate"].to_list() == [number]


def test_overview_shows_the_counts():
    text = str(lab.overview(lab.run(hotel, until=20).with_objectives(at_most=COUNTS)))
    lines = [line.split() for line in text.splitlines()]
    assert ["guest", "0", "2"] in lines
    assert ["fire", "1", "0"] in lines
    assert "4 of 4 objectives met" in text


@pytest.mark.parametrize("unit", [None, "minutes"])
def test_counts_cover_only_their_period(unit):
    run = lab.run(hotel, until=20, time_unit=unit)
    assert observed(run, "guest.timer_wins", start=4) == 1
    assert observed(run, "guest.timer_wins", until=5) == 1
    assert observed(run.between(4), "guest.timer_wins") == 1
    assert observed(run.between(0, 6), "fire.exceptions") == 0
    warmed = lab.sweep(hotel, until=20, warm_up=4, seeds=1, workers=0, time_unit=unit)
    assert warmed.summary("guest.timer_wins")["estimate"].to_list() == [1]


@pytest.mark.parametrize(
    ("condition", "wins"),
    [
        (lambda work, timer: work(2) | timer(1), 1),
        (lambda work, timer: timer(2) | work(1), 0),
        (lambda work, timer: work(1) & timer(2), 0),
        (lambda work, timer: (work(1) & work(3)) | timer(2), 1),
        (lambda work, timer: (work(1) | work(3)) | timer(2), 0),
        (lambda work, timer: (work(3) | timer(1)) & work(2), 1),
        (lambda work, timer: work(1) | work(2), 0),
        (lambda _, timer: timer(1) & timer(2), 0),
        (lambda _, timer: (only := timer(1)).env.any_of([only]), 0),
        (lambda _, timer: timer(1) | timer(2), None),
    ],
    ids=count(),
)
def test_timer_wins_only_if_the_condition_needed_it(condition, wins):
    def sleep(time):
        yield env.timeout(time)

    def racer():
        yield condition(lambda time: env.process(sleep(time)), env.timeout)

    with model() as env:
        env.process(racer())
    if wins is None:
        with pytest.raises(ValueError, match="against each other"):
            observed(env.result, "racer.timer_wins")
    else:
        assert observed(env.result, "racer.timer_wins") == wins
