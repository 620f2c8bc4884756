"""The caveat on work that counts as successful although a timer cut it short."""

import re
import warnings
from contextlib import suppress
from functools import partial
from itertools import cycle

import pytest
import simpy
from foundation_lab.recording.work.declared.lost_races import timed_out_journeys, timed_out_work

from foundation_lab import Simulation, lab, telemetry
from tests.recording.entities.models import arrive, feed, model, use

ENGINES = pytest.mark.parametrize("make", [simpy.Environment, Simulation])
ARRIVALS = range(10, 130, 10)
TIMES = (1, 1, 3)
"""The service times in turn, so that a limit of 2 ends 4 of the 12 arrivals."""


def equip(env):
    env.desk, env.jobs, env.times = simpy.Resource(env, 9), simpy.Store(env), cycle(TIMES)
    return env


def work(env, time):
    with suppress(simpy.Interrupt):
        yield from use(env, env.desk, time)


def compute(env, time):
    with suppress(simpy.Interrupt):
        yield env.timeout(time)


def start(env, time):
    return env.process(work(env, time))


def timer(env, time):
    yield env.timeout(time)


def sleep(env, time):
    yield env.timeout(time)


def server(env):
    while True:
        time, back = yield env.jobs.get()
        yield env.timeout(time)
        back.put("pong") if isinstance(back, simpy.Store) else back.succeed()


def recorded(behave, make=simpy.Environment, **options):
    with model(200, make=make, **options) as env:
        equip(env).process(server(env))

        def request():
            yield from behave(env, next(env.times))

        arrive(env, ARRIVALS, request)
    return env.result


def counts(doubts):
    return {name: [*map(int, re.findall(r"\d+", text)[:2])] for name, text in doubts.items()}


# -- Requests that give up -------------------------------------------------------------------------


def plain(env, time):
    yield start(env, time) | env.timeout(2)


def timer_first(env, time):
    yield env.timeout(2) | start(env, time)


def any_of(env, time):
    yield env.any_of([start(env, time), env.timeout(2)])


def any_of_class(env, time):
    yield simpy.AnyOf(env, [start(env, time), env.timeout(2)])


def nested(env, time):
    yield start(env, time) | env.event() | env.timeout(2)


def both(env, time):
    yield (start(env, time) & start(env, 0.5)) | env.timeout(2)


def timer_in_a_process(env, time):
    yield start(env, time) | env.process(timer(env, 2))


def sleep_in_a_process(env, time):
    yield env.process(compute(env, time)) | env.process(sleep(env, 2))


def no_resource(env, time):
    yield env.process(compute(env, time)) | env.timeout(2)


def interrupt_the_loser(env, time):
    task = start(env, time)
    if task not in (yield task | env.timeout(2)):
        task.interrupt()
        yield task


def leave_afterwards(env, time):
    yield from plain(env, time)
    yield from work(env, 1)


def in_a_sub_process(env, time):
    yield env.process(plain(env, time))


def within_a_longer_limit(env, time):
    yield env.process(plain(env, time)) | env.timeout(9)


def run_out_of_attempts(env, time):
    for _ in range(2):
        task = start(env, time)
        if task in (yield task | env.timeout(2)):
            return
        yield env.timeout(0.5)


def reply_event(env, time):
    event = env.event()
    yield env.jobs.put((time, event))
    yield event | env.timeout(2)


def reply_from_a_process(env, time):
    def answer(back):
        yield from work(env, time)
        back.succeed()

    event = env.event()
    env.process(answer(event))
    yield event | env.timeout(2)


def reply_store(env, time):
    box = simpy.Store(env)
    env.jobs.put((time, box))
    yield box.get() | env.timeout(2)
    yield env.timeout(2)


def two_timeouts(env, time):
    with env.desk.request() as turn:
        yield turn
        service, deadline = env.timeout(time), env.timeout(2)
        yield service | deadline


def own_watchdog(env, time):
    def guard(process):
        yield env.timeout(2)
        if process.is_alive:
            process.interrupt()

    task = start(env, time)
    env.process(guard(task))
    yield task


def watch_the_work(env, time):
    task = start(env, time)
    yield env.timeout(2)
    if task.is_alive:
        task.interrupt()


@ENGINES
@pytest.mark.parametrize(
    "behave",
    [
        *(plain, timer_first, any_of, any_of_class, nested, both, timer_in_a_process),
        *(sleep_in_a_process, no_resource, interrupt_the_loser, leave_afterwards),
        *(in_a_sub_process, within_a_longer_limit, run_out_of_attempts, reply_event),
        *(reply_from_a_process, reply_store, two_timeouts, own_watchdog, watch_the_work),
    ],
)
def test_lost_races_are_counted(behave, make):
    assert counts(timed_out_journeys(recorded(behave, make))) == {"request": [4, 12]}


# -- Healthy requests ------------------------------------------------------------------------------


def never_late(env, time):
    yield start(env, time) | env.timeout(50)


def tie(env, _time):
    limit = env.timeout(2)
    yield limit | env.process(in_time(env))


def in_time(env):
    yield start(env, 2)


def tie_of_timeouts(env, _time):
    deadline = env.timeout(2)
    yield deadline | env.timeout(2.0)


def wake_up(env, time):
    yield from work(env, time)
    for _ in range(3):
        yield env.event() | env.timeout(1)


def break_down(env, time):
    while True:
        task = start(env, time)
        if task in (yield task | env.timeout(2)):
            return
        task.interrupt()
        time -= 2
        yield env.timeout(1)


def break_down_once(env, time):
    task = start(env, time)
    if task not in (yield task | env.timeout(2)):
        task.interrupt()
        yield env.timeout(1)
        yield env.timeout(time - 2)


def outlast_a_failure(env, time):
    def failure():
        yield env.timeout(2)

    yield env.timeout(time) | env.process(failure())


def outlast_the_wear(env, time):
    while True:
        service = env.timeout(1.5)
        if service in (yield service | env.process(compute(env, time))):
            return
        time = 9


def be_left_alone(env, time):
    def upset(event):
        yield env.timeout(time)
        event.succeed()

    env.process(upset(event := env.event()))
    yield event | env.timeout(2)


def two_unnamed_timeouts(env, time):
    yield env.timeout(time) | env.timeout(2)


def poll(env, time):
    task = start(env, time)
    while task.is_alive:
        yield task | env.timeout(0.4)
        yield env.timeout(0.3)


def warn_and_wait(env, time):
    task = start(env, time)
    yield task | env.timeout(2)
    yield env.timeout(0.5)
    yield task


def attempt(env, time):
    task = start(env, time)
    return task in (yield task | env.timeout(2))


def retry(env, time):
    if not (yield from attempt(env, time)):
        yield from attempt(env, 1)


def retry_in_sub_processes(env, time):
    while not (yield env.process(attempt(env, time))):
        time = 1
        yield env.timeout(0.5)


def retry_after_a_slow_answer(env, time):
    def call(time):
        is_in_time = yield from attempt(env, time)
        yield from work(env, 0.5)
        return is_in_time

    if not (yield env.process(call(time))):
        yield env.process(call(1))


def hedge(env, time):
    first = start(env, time)
    if first not in (yield first | env.timeout(2)):
        yield first | start(env, 0.5)


def minimum_duration(env, time):
    yield (start(env, time) | start(env, 9)) & env.timeout(2)


def cancel_the_timer(env, time):
    reminder = env.process(compute(env, 2))
    yield from work(env, time)
    if reminder.is_alive:
        reminder.interrupt()


def end_of_a_shift(env, _time):
    def operator():
        while True:
            yield from work(env, 0.7)

    yield env.process(operator()) | env.timeout(2)


@ENGINES
@pytest.mark.parametrize(
    "behave",
    [
        *(never_late, tie, tie_of_timeouts, wake_up, break_down, break_down_once),
        *(outlast_a_failure, outlast_the_wear, be_left_alone, two_unnamed_timeouts),
        *(poll, warn_and_wait, retry),
        retry_after_a_slow_answer,
        *(retry_in_sub_processes, hedge, minimum_duration, cancel_the_timer, end_of_a_shift),
    ],
)
def test_a_timer_may_win_in_a_healthy_model(behave, make):
    assert not timed_out_journeys(recorded(behave, make))


@ENGINES
def test_a_models_own_evaluator_gets_only_its_own_calls(make):
    sizes = []

    def either(events, count):
        sizes.append(len(events))
        return count > 0

    def behave(env, time):
        yield simpy.events.Condition(env, either, [start(env, time), env.timeout(2)]) | env.event()

    recorded(behave, make)
    assert sizes == [2] * len(ARRIVALS)


def test_a_models_locals_stay_as_they_are():
    kept = []

    def behave(env, time):
        variables = locals()
        yield start(env, time) | env.timeout(2)
        kept.append(variables["time"])

    assert counts(timed_out_journeys(recorded(behave))) == {"request": [4, 12]}
    assert len(kept) == len(ARRIVALS)


def test_a_loss_that_is_counted_has_no_caveat():
    with model() as env:
        equip(env).desk = simpy.Resource(env)
        env.process(work(env, 50))
        arrive(env, [1, 5, 60], lambda: interrupt_the_loser(env, 1))
    assert "cancelled" in env.result.work("journeys")["outcome"]
    assert not timed_out_journeys(env.result)


def test_a_stop_condition_is_no_timeout():
    def main():
        yield env.all_of([start(env, time) for time in (1, 2, 30, 40)]) | env.timeout(20)

    with model() as env:
        equip(env).process(main())
    assert not timed_out_journeys(env.result)


def test_a_timer_for_everybody_is_no_timeout():
    def visit():
        yield start(env, 50) | bell

    with model() as env:
        bell = equip(env).timeout(20)
        arrive(env, [1, 2, 3], visit)
    assert not timed_out_journeys(env.result)


# -- Processes that go on to other work ------------------------------------------------------------


def user(env, behave):
    for _ in ARRIVALS:
        yield from behave(env, next(env.times))
        yield env.timeout(5)
    yield env.event()


def taker(env, behave):
    while True:
        job = yield env.jobs.get()
        yield from behave(env, job)


def one_job(env, _job):
    yield from no_resource(env, next(env.times))


def one_slice(env, job):
    job.left = getattr(job, "left", 0) or next(env.times)
    task = start(env, job.left)
    if task not in (yield task | env.timeout(2)):
        task.interrupt()
        job.left -= 2
        env.jobs.put(job)


@pytest.mark.parametrize(
    ("behave", "expected"),
    [
        (plain, {"work": [4, 12]}),
        (in_a_sub_process, {"plain": [4, 12]}),
        (reply_event, {"jobs": [4, 12]}),
        *((each, {}) for each in (retry, retry_in_sub_processes, break_down, poll, hedge)),
    ],
)
def test_a_closed_loop_user(behave, expected):
    with model(200) as env:
        equip(env).process(server(env))
        env.process(user(env, behave))
    assert counts(timed_out_journeys(env.result)) == expected


@pytest.mark.parametrize(("behave", "lost"), [(one_job, [[4, 12]]), (one_slice, [])])
def test_a_worker(behave, lost):
    with model(200) as env:
        equip(env).process(taker(env, behave))
        feed(env, ARRIVALS, env.jobs)
    assert list(counts(timed_out_journeys(env.result)).values()) == lost


def test_a_time_slice_from_a_plain_list():
    def run(job):
        with suppress(simpy.Interrupt):
            yield env.timeout(job["remaining"])

    def cpu(ready):
        for job in ready:
            task = env.process(run(job))
            if task not in (yield task | env.timeout(2)):
                task.interrupt()
                ready.append({"remaining": job["remaining"] - 2})
            yield env.timeout(0.1)

    with model() as env:
        env.process(cpu([{"remaining": time} for time in (1, 5, 1, 3)]))
    assert not timed_out_journeys(env.result)


# -- Declarations and results ----------------------------------------------------------------------


def in_a_span(behave, env, time):
    with telemetry.span("call"):
        yield from behave(env, time)


@ENGINES
@pytest.mark.parametrize(
    ("behave", "expected"),
    [(plain, {"call": [4, 12]}), (in_a_sub_process, {"call": [4, 12]}), (retry, {}), (hedge, {})],
)
def test_a_span_without_an_outcome(behave, expected, make):
    assert counts(timed_out_work(recorded(partial(in_a_span, behave), make))) == expected


def test_an_outcome_on_an_inner_span_leaves_the_outer_one_in_doubt():
    def declares_inside(env, time):
        with telemetry.span("attempt") as span:
            if not (yield from attempt(env, time)):
                span.set(outcome="timeout")

    run = recorded(partial(in_a_span, declares_inside))
    assert counts(timed_out_work(run)) == {"call": [4, 12]}


@ENGINES
def test_the_suggested_lines_count_the_timeouts(make):
    opening, setting = re.findall("`(.+?)`", timed_out_journeys(recorded(plain))["request"].advice)
    names = {"telemetry": telemetry, "attempt": attempt}
    source = f"def pasted(*given):\n {opening}\n  if not (yield from attempt(*given)): {setting}"
    exec(source, names)
    run = recorded(names["pasted"], make)
    result = lab.percentiles(run, stream="entity")
    assert result.frame["error_rate"].to_list() == [pytest.approx(4 / 12)]
    assert timed_out_journeys(run) == timed_out_work(run) == {}
    assert not lab.percentiles(run).cautions


@pytest.mark.parametrize("outcome", ["ok", "timeout"])
def test_an_event_may_declare_the_outcome(outcome):
    def emitting(env, time):
        is_in_time = yield from attempt(env, time)
        telemetry.emit("call", duration=min(time, 2), outcome="ok" if is_in_time else outcome)

    run = recorded(emitting)
    assert bool(timed_out_journeys(run)) == bool(timed_out_work(run)) == (outcome == "ok")


def test_the_counts_leave_out_the_warm_up():
    assert counts(timed_out_journeys(recorded(plain, warm_up=35))) == {"request": [3, 9]}


def test_results_show_the_caveat_and_keep_their_outcomes(tmp_path):
    run = recorded(plain)
    doubt = timed_out_journeys(run)["request"]
    assert set(run.work("journeys")["outcome"]) == {"ok"}
    assert not run.facts.cautions
    assert f"{doubt}." in lab.percentiles(run).cautions
    assert "4 of 12" in run._repr_html_()
    lab.report(run, tmp_path / "report.md")
    assert "4 of 12" in (tmp_path / "report.md").read_text()
    run.save(tmp_path / "run")
    assert timed_out_journeys(lab.load(tmp_path / "run")) == {"request": doubt}


@pytest.mark.parametrize(("metric", "warns"), [("journeys.error_rate", 1), ("desk.mean_wait", 0)])
def test_a_gate_warns_and_keeps_its_verdict(metric, warns):
    def shop():
        env = equip(simpy.Environment())
        arrive(env, ARRIVALS, lambda: plain(env, next(env.times)))
        return env

    with warnings.catch_warnings(record=True, action="error") as warned:
        assert lab.gate(shop, at_most={metric: 0.01}, until=200, seeds=1, workers=0)
    assert ["4 of 12" in str(each.message) for each in warned] == [True] * warns
