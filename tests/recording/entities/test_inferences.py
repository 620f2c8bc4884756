"""A result says which of its figures are inferred from a SimPy model, and gains no caution."""

import re
from contextlib import suppress
from itertools import cycle

import polars as pl
import pytest
import simpy

from foundation_lab import lab, telemetry
from foundation_lab.presentation.advisory import Varying, merged
from tests.recording.entities.models import arrive, use

pytestmark = pytest.mark.filterwarnings("ignore:The gate")

ARRIVALS = 12


def model_of(entity):
    """Return a model in which the entities' service times are 1, 1 and 3 in turn."""

    def model(seed=0):
        env, times = simpy.Environment(), cycle([1, 1, 3])
        env.desk, env.spare = simpy.Resource(env, 9), simpy.PreemptiveResource(env)
        arrive(env, range(0, 20 * (ARRIVALS + 3 * seed), 20), lambda: entity(env, next(times)))
        return env

    return model


def run_of(entity):
    return lab.run(model_of(entity), until=400)


def gate_of(entity, metric, seeds=(0,)):
    return lab.gate(model_of(entity), until=400, seeds=seeds, workers=0, at_most={metric: 1})


def values_in(result):
    return {each.value for each in result._card.advisories if isinstance(each, Varying)}


# -- Failures --------------------------------------------------------------------------------------


def lookup(env, time):
    for _ in range(3 if time > 1 else 0):
        yield from use(env, env.desk, time)


def page(env, time):
    yield env.timeout(1)
    yield env.process(lookup(env, time))


def declared_page(env, time):
    with telemetry.span("visit"):
        yield from page(env, time)


def first_free(env, time):
    with env.spare.request() as held:
        yield held
        with env.spare.request() as busy, env.desk.request() as free:
            yield busy | free
            yield env.timeout(time)


def urgent(env):
    yield env.timeout(2)
    yield from use(env, env.spare, 1, priority=-1)


def routine(env, time):
    env.process(urgent(env))
    with suppress(simpy.Interrupt):
        yield from use(env, env.spare, time)


@pytest.mark.parametrize(
    ("entity", "names"),
    [
        (page, {"lookup"}),
        (declared_page, {"lookup"}),
        (first_free, {"spare"}),
        (routine, {"routine", "spare"}),
    ],
)
def test_note_names_exactly_the_streams_with_inferred_failures(entity, names):
    run = run_of(entity)
    table = lab.percentiles(run).frame.filter(~pl.col("stream").str.ends_with("(end to end)"))
    assert {name for name, rate in table["stream", "error_rate"].rows() if rate} == names
    assert values_in(lab.percentiles(run)) == values_in(lab.compare(run, run)) == names
    for name in table["stream"]:
        assert values_in(lab.percentiles(run, stream=name)) == names & {name}
        assert values_in(gate_of(entity, f"{name}.error_rate")) == names & {name}


def test_exception_and_utilisation_are_not_inferred():
    def crash(env, time):
        yield from use(env, env.desk, time)
        raise ConnectionError

    def caller(env, time):
        with suppress(ConnectionError):
            yield env.process(crash(env, time))

    assert not values_in(lab.percentiles(run_of(caller)))
    assert not values_in(gate_of(first_free, "spare.utilisation"))


# -- Recursion -------------------------------------------------------------------------------------


def packet(env, time, hops=3):
    yield from use(env, env.desk, time)
    if hops > 1:
        yield env.process(packet(env, time, hops - 1))


def message(env, time):
    yield env.process(packet(env, time))


def attempt(env, time, left=2):
    yield from use(env, env.desk, time)
    if left:
        yield env.process(retry(env, time, left))


def retry(env, time, left):
    yield env.process(attempt(env, time, left - 1))


def in_a_loop(env, time):
    for _ in range(3):
        yield env.process(message_once(env, time))


def message_once(env, time):
    yield env.process(use(env, env.desk, time))


@pytest.mark.parametrize(
    ("entity", "name"), [(packet, "packet"), (message, "packet"), (attempt, "attempt")]
)
def test_recursive_process_gets_the_number_of_journeys(entity, name):
    run = run_of(entity)
    levels, journeys = (lab.percentiles(run, stream=each) for each in (name, "journeys"))
    assert (levels.frame["count"][0], journeys.frame["count"][0]) == (3 * ARRIVALS, ARRIVALS)
    for result in levels, lab.trends(run), lab.compare(run, run), gate_of(entity, f"{name}.p50"):
        assert values_in(result) == {ARRIVALS}
        assert 'stream="journeys"' in str(result)
    assert not values_in(journeys)
    assert not values_in(lab.percentiles(run, stream="desk"))
    assert not levels.cautions


def test_journeys_of_other_entities_are_not_counted():
    def traffic(env, time):
        return packet(env, time) if time > 1 else message_once(env, time)

    assert values_in(lab.percentiles(run_of(traffic))) == {ARRIVALS // 3}


def test_nested_processes_of_different_functions_are_no_recursion():
    assert not values_in(lab.percentiles(run_of(in_a_loop)))


def test_sweep_gives_the_range_of_journeys_once_also_after_loading(tmp_path):
    options = {"until": 400, "seeds": 3, "workers": 0, "at_most": {"packet.p50": 9}}
    results = lab.sweep(model_of(packet), out=tmp_path / "runs", **options)
    for result in results, lab.Results.load(tmp_path / "runs"), lab.percentiles(results):
        assert str(result).count("12 to 18") == 1


def test_names_of_several_runs_are_listed_once():
    varying = [Varying("<", name, ">") for name in "bab"]
    assert merged(["same", *varying, "same"]) == ["same", "<`a`, `b`>"]


# -- Races against timers --------------------------------------------------------------------------


def work(env, time):
    with suppress(simpy.Interrupt):
        yield from use(env, env.desk, time)


def tick(env, time):
    yield env.timeout(time)


def order(env, time):
    yield env.process(work(env, time)) | env.timeout(2)


def same_day_order(env, time):
    yield from order(env, time)


def purchase(env, time):
    fail_after = env.timeout(2)
    yield fail_after | env.process(work(env, time))


def with_a_signal(env, time):
    signal = env.event()
    env.process(work(env, time)).callbacks.append(lambda _: signal.succeed())
    yield signal | env.timeout(2)


def with_a_timer_process(env, time):
    yield env.process(tick(env, 2)) | env.process(work(env, time))


def two_timeouts(env, time):
    yield env.timeout(time) | env.timeout(2)


def nested(env, time):
    yield env.process(work(env, time)) | env.timeout(2) | env.event()


def in_time(env, time):
    yield env.process(work(env, time)) | env.timeout(3.5)


def without_a_timer(env, time):
    yield env.process(work(env, time)) | env.process(work(env, 2))


def counts_in(gate):
    notes = (each for each in gate._card.advisories if isinstance(each, str))
    return [[*map(int, re.findall(r"\d+", note)[:2])] for note in notes]


@pytest.mark.parametrize(
    "entity",
    [order, same_day_order, purchase, with_a_signal, with_a_timer_process, two_timeouts, nested],
)
def test_gate_counts_lost_races_whatever_the_names(entity):
    gate = gate_of(entity, "journeys.error_rate", seeds=(0, 1))
    assert gate
    assert counts_in(gate) == [[4 + 5, 12 + 15]]
    assert f"`{entity.__name__}`" in gate._card.advisories[-1]
    assert "9 of 27" in str(gate)


@pytest.mark.parametrize("entity", [in_time, without_a_timer, page])
def test_gate_says_nothing_if_no_timer_won(entity):
    assert counts_in(gate_of(entity, "journeys.error_rate")) == []


def test_gate_mentions_two_timers_even_if_the_first_always_wins():
    def hopeless(env, time):
        yield env.timeout(0.5) | env.timeout(time)

    assert counts_in(gate_of(hopeless, "journeys.error_rate")) == [[0, ARRIVALS]]


def test_gate_counts_the_interrupts_of_a_watchdog_but_not_of_a_machine():
    def shift(env, victim):
        yield env.timeout(2)
        if victim.is_alive:
            victim.interrupt()

    def job(env, time):
        env.process(shift(env, env.active_process))
        yield from work(env, time)

    def machine(env, time):
        env.process(shift(env, env.active_process))
        for _ in range(2):
            yield from work(env, time + 0.5)

    assert counts_in(gate_of(job, "journeys.error_rate")) == [[4]]
    assert counts_in(gate_of(machine, "journeys.error_rate")) == []
