"""The breakdown of spans in SimPy models, and of waits that cannot be told from service."""

import pytest
import simpy

from foundation_lab import Backend, Simulation, lab, telemetry
from foundation_lab.recording.work.declared.span_steps import steps
from tests.recording.simpy_processes.models import Job, arrive, model, use
from tests.recording.work.declared.models import line, workshop


def paths(run, name):
    """Return the steps of each span as texts such as ``wait desk 1-2``."""
    return [
        [
            f"{'wait ' * waits}{'mixed ' * mixed}{stage} {began:g}-{end:g}"
            for _, stage, waits, began, end, mixed in own.iter_rows()
        ]
        for own in steps(run, run.work(name)).partition_by("journey")
    ]


@pytest.mark.parametrize("make", [simpy.Environment, Simulation])
def test_each_lap_of_a_looping_process_has_its_own_waits(make):
    def drive():
        yield env.timeout(2)

    def lorry():
        while True:
            with telemetry.span("trip"):
                yield from use(env, ramp, 4)
                yield env.process(drive())
                yield env.timeout(1)

    with model(until=16, make=make) as env:
        ramp = simpy.Resource(env)
        for _ in range(2):
            env.process(lorry())
    assert paths(env.result, "trip") == [
        ["ramp 0-4", "drive 4-6", "trip 6-7"],
        ["wait ramp 0-4", "ramp 4-8", "drive 8-10", "trip 10-11"],
        ["wait ramp 7-8", "ramp 8-12", "drive 12-14", "trip 14-15"],
    ]


def test_consecutive_steps_in_one_stage_are_merged():
    def polish():
        yield env.timeout(2)

    def car():
        with telemetry.span("wash"), bay.request() as turn:
            yield turn
            yield env.timeout(1)
            yield env.process(polish())

    with model() as env:
        bay = simpy.Resource(env)
        arrive(env, [5], car)
    assert paths(env.result, "wash") == [["bay 5-8"]]


def test_what_began_before_the_span_counts_within_it():
    def prepare():
        yield from use(env, oven, 3)

    def guest():
        with table.request() as seat:
            yield seat
            meal, turn = env.process(prepare()), till.request()
            yield env.timeout(1)
            with telemetry.span("dinner"):
                yield meal
                yield turn
                till.release(turn)
                yield env.timeout(1)

    with model() as env:
        table, oven, till = simpy.Resource(env), simpy.Resource(env), simpy.Resource(env)
        env.process(use(env, till, 5))
        env.process(guest())
    assert paths(env.result, "dinner") == [["wait till 1-5", "table 5-6"]]


def test_a_nested_span_names_its_time_except_for_waits_at_resources():
    def scan():
        with telemetry.span("scan"):
            yield env.timeout(1)

    def patient():
        with telemetry.span("stay"), telemetry.span("visit"):
            with telemetry.span("visit.exam"):
                yield from use(env, doctor, 2)
                with telemetry.span("visit.notes"):
                    yield env.timeout(1)
            yield env.process(scan())
            yield env.timeout(1)

    with model() as env:
        doctor = simpy.Resource(env)
        env.process(use(env, doctor, 3))
        env.process(patient())
    assert paths(env.result, "visit.exam") == [["wait doctor 0-3", "doctor 3-5", "visit.notes 5-6"]]
    inner = ["wait doctor 0-3", "visit.exam 3-5", "visit.notes 5-6"]
    assert paths(env.result, "visit") == [[*inner, "scan 6-7", "visit 7-8"]]


def test_a_wait_for_a_reply_is_not_attributed_to_a_store():
    def clerk():
        while True:
            job = yield inbox.get()
            yield env.timeout(2)
            job.done.succeed()

    def caller():
        with telemetry.span("call"):
            job = Job()
            job.done = env.event()
            yield inbox.put(job)
            yield job.done

    with model() as env:
        inbox = simpy.Store(env)
        env.process(clerk())
        arrive(env, [0, 1], caller)
    assert paths(env.result, "call") == [["mixed call 0-2"], ["mixed call 1-4"]]


def ferry(inner_span, crossing=3):
    """Passengers wait in a list for a ferry, which comes every 10 units of time."""
    waiting = []

    def passenger():
        with telemetry.span("trip"):
            waiting.append(called := env.event())
            if inner_span:
                with telemetry.span("trip.quay"):
                    yield called
            else:
                yield called
            yield env.timeout(crossing)

    def boat():
        while True:
            yield env.timeout(10)
            while waiting:
                waiting.pop().succeed()

    with model(until=1000) as env:
        env.process(boat())
        arrive(env, range(4, 90, 10), passenger)
    return env.result


def test_a_wait_for_a_plain_event_is_declined_until_a_span_declares_it():
    assert paths(ferry(inner_span=False), "trip")[0] == ["mixed trip 4-10", "trip 10-13"]
    assert len(lab.breakdown(ferry(inner_span=False), stream="trip").cautions) == 1
    assert paths(ferry(inner_span=True), "trip")[0] == ["wait trip.quay 4-10", "trip 10-13"]
    assert not lab.breakdown(ferry(inner_span=True), stream="trip").cautions


def test_a_negligible_wait_for_a_plain_event_needs_no_caution():
    assert not lab.breakdown(ferry(inner_span=False, crossing=200), stream="trip").cautions


def test_a_timeout_that_wins_against_a_plain_event_is_service():
    def part():
        with machine.request() as turn:
            yield turn
            yield env.timeout(1) | breakdown

    with model() as env:
        machine, breakdown = simpy.Resource(env), env.event()
        arrive(env, range(10), part)
    assert not lab.breakdown(env.result).cautions


def test_a_process_that_calls_a_service_is_declined():
    def customer():
        yield from use(sim, door, 1)
        yield from db.request()

    with model(make=Simulation) as sim:
        door, db = simpy.Resource(sim, 9), Backend(sim, "db", service_time=2)
        arrive(sim, range(10), customer)
    assert any("`customer`" in caution for caution in lab.breakdown(sim.result).cautions)


def test_the_breakdown_of_a_span_adds_up_to_the_waits_at_its_resource():
    run = lab.run(workshop, until=2000)
    uses = run.work("resource_uses").sort("duration")
    slowest = uses[int(0.95 * len(uses)) :]
    for part in (run, run.between(0, 2000)):
        assert lab.breakdown(part, stream="downtime").frame["phase", "slowest"].rows() == [
            ("waiting", pytest.approx(slowest["wait"].mean())),
            ("service", pytest.approx(slowest["hold"].mean())),
        ]


def test_an_event_has_no_stages():
    run = lab.run(line, until=200)
    with pytest.raises(ValueError, match="stages of 'part'"):
        lab.breakdown(run, stream="part")


def test_a_span_that_another_process_closes_has_no_stages():
    def source():
        for _ in range(3):
            waiting.append(telemetry.span("ticket").__enter__())
            yield env.timeout(1)

    def clerk():
        for _ in range(3):
            yield env.timeout(2)
            waiting.pop(0).__exit__(None, None, None)

    with model() as env:
        waiting = []
        env.process(source())
        env.process(clerk())
    first = lab.percentiles(env.result).frame.row(0, named=True)
    assert (first["stream"], first["p50"]) == ("ticket", 3)
    with pytest.raises(ValueError, match="stages of 'ticket'"):
        lab.breakdown(env.result)
