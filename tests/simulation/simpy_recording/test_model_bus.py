"""`telemetry.emit` and `telemetry.span` in plain SimPy models."""

import gc
import threading

import pytest
import simpy
import simpy.rt

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from foundation_lab.telemetry.application.caller import CONTEXTS
from foundation_lab.testing import assert_event
from tests.recording.simpy_processes.models import model, use


@pytest.fixture(autouse=True)
def _own_contexts():
    """On buses other than the model's, interleaved spans share one context and leave it set."""
    token = CONTEXTS.set(CONTEXTS.get())
    yield
    CONTEXTS.reset(token)


def lorry(env, ramp, trips=2):
    for number in range(trips):
        with telemetry.span("trip", number=number):
            yield from use(env, ramp, 4)
            telemetry.emit("loaded", tons=7)
            yield env.timeout(1)


def haulage(env, lorries=2):
    ramp = simpy.Resource(env)
    for _ in range(lorries):
        env.process(lorry(env, ramp))
    return env


def trips(run):
    return run.work("trip").select("start", "duration").rows()


TRIPS = [(0, 5), (0, 9), (5, 8), (9, 8)]


def by_steps(env):
    while env.peek() < float("inf"):
        env.step()


def in_two_parts(env):
    env.run(until=6)
    env.run()


class OwnLoop(simpy.Environment):
    def run(self, until=None):
        by_steps(self)


@pytest.mark.parametrize(
    ("make", "advance"),
    [
        (simpy.Environment, lambda env: env.run()),
        (simpy.Environment, by_steps),
        (simpy.Environment, in_two_parts),
        (OwnLoop, lambda env: env.run()),
        (lambda: simpy.rt.RealtimeEnvironment(factor=0, strict=False), lambda env: env.run()),
        (Simulation, lambda env: env.run()),
    ],
)
def test_spans_and_events_are_in_model_time_however_the_model_is_run(make, advance):
    with lab.record() as runs:
        advance(haulage(make()))
    assert trips(runs[0]) == TRIPS
    loaded = runs[0].frame("loaded", ["time", "tons", "process"])
    assert loaded.rows() == [(time, 7, "lorry") for time in (4, 8, 12, 16)]


def test_a_model_function_and_a_saved_recording_have_the_spans(tmp_path):
    run = lab.run(lambda: haulage(simpy.Environment()), until=20)
    run.save(tmp_path / "run")
    loaded = lab.load(tmp_path / "run")
    assert trips(run) == trips(loaded) == TRIPS
    assert lab.breakdown(loaded).frame.equals(lab.breakdown(run).frame)
    assert lab.run(run).digest == run.digest


def test_a_script_has_its_spans(tmp_path):
    script = tmp_path / "haulage.py"
    script.write_text(
        f"import simpy\nfrom {__name__} import haulage\nhaulage(simpy.Environment()).run()\n",
        encoding="utf-8",
    )
    assert trips(lab.run(script)) == TRIPS


def test_each_environment_gets_its_own_events_even_if_one_runs_inside_another():
    def planner(env):
        yield env.timeout(50)
        with telemetry.span("plan"):
            haulage(simpy.Environment()).run()
            inner = Simulation()
            inner.call_in(1, lambda: telemetry.emit("inner"))
            inner.run()
            yield env.timeout(2)

    with lab.record() as runs:
        env = simpy.Environment()
        env.process(planner(env))
        env.run()
    outer, nested, simulated = runs
    assert outer.work("plan").select("start", "duration").rows() == [(50, 2)]
    assert outer.counts.keys().isdisjoint({"trip.stop", "loaded", "inner"})
    assert trips(nested) == TRIPS
    assert simulated.counts["inner"] == 1


def test_a_model_inside_a_running_simulation_gets_its_own_events():
    def record():
        with lab.record() as runs:
            haulage(simpy.Environment()).run()
        found.extend(trips(runs[0]))

    outer, found = Simulation(), []
    outer.call_in(1, record)
    outer.run()
    assert found == TRIPS


def test_a_callback_can_emit():
    with lab.record() as runs:
        env = simpy.Environment(initial_time=10)
        env.process(use(env, simpy.Resource(env), 1))
        env.timeout(3).callbacks.append(lambda _: telemetry.emit("bell"))
        env.run()
    assert runs[0].frame("bell", ["time", "process"]).rows() == [(13, "main")]


def test_processes_keep_their_own_spans_and_pass_them_on_to_sub_processes():
    def pack(env):
        with telemetry.span("pack"):
            yield env.timeout(1)

    def order(env, name):
        with telemetry.span("order", correlation_id=name):
            yield env.timeout(1)
            yield env.process(pack(env))

    with model() as env:
        env.process(order(env, "a"))
        env.process(order(env, "b"))
    orders, packs = env.result.work("order"), env.result.work("pack")
    assert "parent_span_id" not in orders.columns
    assert packs["parent_span_id"].to_list() == orders["span_id"].to_list()
    assert packs["correlation_id"].to_list() == ["a", "b"]


def test_a_span_that_is_interrupted_or_unfinished_is_no_success():
    def visit(env):
        try:
            with telemetry.span("visit"):
                yield env.timeout(500)
        except simpy.Interrupt:
            pass

    def close(env, visitor):
        yield env.timeout(3)
        visitor.interrupt()

    with model() as env:
        env.process(close(env, env.process(visit(env))))
        env.process(visit(env))
    run = env.result
    del env
    gc.collect()
    assert run.work("visit").select("duration", "outcome").rows() == [(3, "cancelled")]
    assert run.counts["visit.start"] == 2


def test_the_clean_up_of_an_earlier_model_stays_out_of_the_recording():
    def tidy(env):
        try:
            yield env.timeout(100)
        finally:
            telemetry.emit("left", duration=env.now)

    def collect(env):
        yield env.timeout(1)
        garbage.clear()
        gc.collect()

    garbage = [simpy.Environment()]
    garbage[0].process(tidy(garbage[0]))
    garbage[0].run(until=1)
    with model(until=200) as env:
        env.process(collect(env))
        env.process(tidy(env))
    assert env.result.frame("left")["duration"].to_list() == [100]


def test_another_thread_does_not_write_into_the_model():
    def wait_for_thread(env):
        yield env.timeout(1)
        thread = threading.Thread(target=telemetry.emit, args=["foreign"])
        thread.start()
        thread.join()

    with model() as env:
        env.process(wait_for_thread(env))
    assert "foreign" not in env.result.counts


def test_an_assertion_around_a_recorded_model_still_sees_its_events(sim):
    with model() as env, assert_event(sim, "loaded", tons=7):
        haulage(env).run()
    assert trips(env.result) == TRIPS


def test_emit_returns_a_number_that_serves_as_a_cause():
    def ring(env):
        first = telemetry.emit("first")
        yield env.timeout(1)
        telemetry.emit("second")
        telemetry.emit("third", cause=first)

    with model() as env:
        env.process(ring(env))
    first = env.result.frame("first")["sequence"].item()
    assert env.result.frame("third")["cause"].item() == first


def test_events_stay_in_order_of_time_after_a_store_was_filled_without_a_name():
    def late(env):
        yield env.timeout(5)
        telemetry.emit("late")

    with lab.record() as runs:
        env = simpy.Environment()
        env.process(late(env))
        simpy.Store(env).put("part")
        by_steps(env)
    assert runs[0].lazy().select("time").collect().to_series().is_sorted()


@pytest.mark.parametrize("fields", [{"size": "large"}, {"time": 3}])
def test_an_invalid_event_warns_and_does_not_stop_the_model(fields):
    def careless(env):
        telemetry.emit("box", size=1)
        telemetry.emit("box", **fields)
        yield env.timeout(1)
        telemetry.emit("done")

    with pytest.warns(NotRecorded, match=next(iter(fields))), model() as env:
        env.process(careless(env))
    assert env.result.counts["done"] == 1


def test_an_event_outside_the_run_warns():
    def record():
        with lab.record() as runs:
            haulage(simpy.Environment()).run()
            telemetry.emit("afterwards", duration=3)
        return runs[0]

    with pytest.warns(NotRecorded, match="afterwards"):
        run = record()
    assert "afterwards" not in run.counts


def test_a_model_that_continues_after_the_block_changes_nothing():
    with lab.record() as runs:
        env = haulage(simpy.Environment())
        env.run(until=6)
    digest = runs[0].digest
    env.run()
    assert (runs[0].digest, trips(runs[0])) == (digest, TRIPS[:1])
