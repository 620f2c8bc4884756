"""The caveats on inferred journeys that may not be the time in the system."""

import warnings
from functools import partial

import pytest
import simpy
from foundation_lab.recording.entities.polling import informed_gets
from foundation_lab.recording.work.declared.doubts import doubts_of

from foundation_lab import analytics, lab, telemetry
from tests.recording.entities.models import Job, arrive, feed, model, use, worker
from tests.recording.work.declared.models import line, workshop

IN_PROCESS = {"seeds": 2, "until": 500, "workers": 0, "progress": False}
ANALYSES = [lab.percentiles, lab.trends, lab.anomalies, lab.correlations, lab.breakdown]
UNDECLARED = {"repair": partial(workshop, declare=False), "to_saw": partial(line, declare=False)}


@pytest.mark.parametrize("analyse", ANALYSES)
@pytest.mark.parametrize("name", UNDECLARED)
def test_every_analysis_has_the_caveat(name, analyse):
    run = lab.run(UNDECLARED[name], until=500)
    assert list(doubts_of(run)) == [name]
    assert f"{doubts_of(run)[name]}." in analyse(run).cautions


def test_the_caveat_applies_only_to_the_streams_in_doubt():
    run = lab.run(UNDECLARED["repair"], until=500)
    assert lab.percentiles(run.between(100, 300), stream="repair").cautions
    assert not lab.percentiles(run, stream="mechanic").cautions


def test_a_declared_entity_does_not_hide_the_doubt_about_inferred_journeys():
    run = lab.run(workshop, until=500)
    assert not lab.percentiles(run).cautions
    assert not lab.breakdown(run, stream="downtime").cautions
    assert "`downtime`" in lab.percentiles(run, stream="journeys").cautions[0]
    assert lab.breakdown(run, stream="repair").cautions


@pytest.mark.parametrize("analyse", [lab.percentiles, lab.breakdown])
def test_a_sweep_has_the_caveat_once_even_if_its_first_setting_does_not(analyse):
    results = lab.sweep(UNDECLARED["to_saw"], {"scrap": [0, 0.2, 0.4]}, **IN_PROCESS)
    assert len(analyse(results).cautions) == 1


@pytest.mark.parametrize("metric", ["journeys.mean", "journeys.repair.p99"])
def test_a_gate_warns_and_keeps_its_verdict_even_if_warnings_are_errors(metric):
    with warnings.catch_warnings(record=True, action="error") as warned:
        verdicts = lab.gate(UNDECLARED["repair"], at_most={metric: 50}, **IN_PROCESS)
    assert verdicts
    assert ["`repair`" in str(each.message) for each in warned] == [True]
    assert any("`repair`" in caution for caution in verdicts.cautions)


@pytest.mark.parametrize("metric", ["mechanic.mean_wait", "downtime.p99", "p99"])
def test_a_gate_on_other_metrics_does_not_warn(metric):
    with warnings.catch_warnings(record=True, action="always") as warned:
        assert lab.gate(workshop, at_most={metric: 50}, journeys=True, **IN_PROCESS)
    assert not warned


# -- Processes -------------------------------------------------------------------------------------


def loop_around(env, step, resource=None):
    def machine():
        while True:
            yield env.timeout(3)
            if resource is None:
                yield env.process(step())
                continue
            with resource.request() as turn:
                yield turn
                yield env.process(step())

    for _ in range(3):
        env.process(machine())


def step_that_needs_a_tool(env):
    tool = simpy.Resource(env, 3)

    def step():
        yield from use(env, tool, 2)

    loop_around(env, step, simpy.Resource(env))


def closed_loop_that_requests_in_its_step(env):
    mechanic = simpy.Resource(env)

    def step():
        yield from use(env, mechanic, 2)

    loop_around(env, step)


def laps(env, choose):
    shovel, crusher = simpy.Resource(env), simpy.Resource(env)

    def step(resource):
        yield from use(env, resource, 1)

    def lorry():
        for number in range(1000):
            yield env.process(step([shovel, crusher][choose(number)]))
            yield env.timeout(2)

    for _ in range(3):
        env.process(lorry())


def laps_whose_legs_are_sub_processes(env):
    laps(env, lambda number: number % 2)


def users_whose_jobs_go_to_either_server(env):
    laps(env, lambda number: number % 3 == 0)


def ships_that_call_the_next_from_a_list(env):
    berth, waiting = simpy.Resource(env), []

    def step():
        yield from use(env, berth, 3)
        if waiting:
            env.process(waiting.pop(0))

    arrive(env, range(0, 40, 2), lambda: waiting.append(step()) if berth.count else step())


def users_that_start_their_own_next_job(env):
    server = simpy.Resource(env)

    def step():
        yield from use(env, server, 3)
        env.process(step())

    env.process(step())
    env.process(step())


def trips_from_a_list(env):
    def step():
        yield env.timeout(2)

    arrive(env, range(20), step)


def trips_that_log_their_end(env):
    log = simpy.Store(env)

    def step():
        yield env.timeout(2)
        yield log.put(Job())

    arrive(env, range(20), step)


def trips_that_return_the_dispatcher_s_fuel(env):
    tank = simpy.Container(env, init=1)

    def step():
        yield env.timeout(2)
        yield tank.put(1)

    def dispatcher():
        while True:
            yield tank.get(1)
            env.process(step())

    env.process(dispatcher())


def lorries_that_refill_a_tank(env):
    tank = simpy.Container(env)

    def step():
        yield env.timeout(2)
        yield tank.put(5)

    def car():
        yield tank.get(1)
        yield env.timeout(1)

    loop_around(env, step)
    arrive(env, range(50), car)


def callers_that_leave_the_work_to_another_process(env):
    desk = simpy.Resource(env)

    def serve():
        yield from use(env, desk, 1)

    def step():
        yield env.timeout(1)
        env.process(serve())

    arrive(env, range(0, 50, 2), step)


def passengers_of_a_bus_that_needs_a_bay(env):
    bay, gate = simpy.Resource(env), simpy.Resource(env)

    def step():
        yield from use(env, gate, 1)

    def bus():
        while True:
            yield from use(env, bay, 5)
            env.process(step())

    env.process(bus())


@pytest.mark.parametrize(
    ("build", "is_doubted"),
    [
        (step_that_needs_a_tool, True),
        (laps_whose_legs_are_sub_processes, True),
        (ships_that_call_the_next_from_a_list, True),
        (users_whose_jobs_go_to_either_server, False),
        (users_that_start_their_own_next_job, False),
        (trips_from_a_list, True),
        (trips_that_log_their_end, True),
        (trips_that_return_the_dispatcher_s_fuel, True),
        (closed_loop_that_requests_in_its_step, False),
        (lorries_that_refill_a_tank, False),
        (callers_that_leave_the_work_to_another_process, False),
        (passengers_of_a_bus_that_needs_a_bay, False),
    ],
)
def test_a_process_is_doubted_only_if_its_wait_may_lie_elsewhere(build, is_doubted):
    with model() as env:
        build(env)
    assert "step" in env.result.work("journeys")["client"]
    assert list(doubts_of(env.result)) == ["step"] * is_doubted


def test_steps_with_the_same_doubt_share_one_caveat():
    def mine():
        yield env.timeout(5)

    def travel():
        yield env.timeout(2)

    with model() as env:
        loop_around(env, mine)
        loop_around(env, travel)
    assert list(doubts_of(env.result)) == ["mine", "travel"]
    assert len([each for each in lab.percentiles(env.result).cautions if "`mine`" in each]) == 1
    assert len(lab.percentiles(env.result).cautions) == 1


@pytest.mark.parametrize("hidden_wait", [0, 0.1])
def test_journeys_that_differ_from_a_declared_event_are_doubted(hidden_wait):
    def ship():
        yield from use(env, berth, 1)
        telemetry.emit("call", duration=1 + hidden_wait)

    with model() as env:
        berth = simpy.Resource(env)
        arrive(env, range(0, 40, 2), ship)
    assert len(lab.breakdown(env.result).cautions) == bool(hidden_wait)
    assert not lab.percentiles(env.result).cautions


# -- Items -----------------------------------------------------------------------------------------


def router(env, store, routes, transit=0):
    """Send each item to the next of the routes in turn; ``None`` drops it."""

    def carry(job, onward):
        yield env.timeout(transit)
        yield onward.put(job)

    for number in range(10_000):
        job = yield store.get()
        yield env.timeout(0.5)
        if (onward := routes[number % len(routes)]) is not None:
            env.process(carry(job, onward)) if transit else onward.put(job)


@pytest.mark.parametrize(
    ("at_first", "at_second", "transit", "doubt"),
    [
        ("second", "", 0, None),
        ("second", "done", 0, None),
        ("second", "", 30, None),
        ("second other", "", 0, None),
        ("second", "- first", 0, None),
        ("second second second -", "", 0, ("25 %", "`first`")),
        ("second bin", "done", 0, ("50 %", "`first`")),
        ("second", "done done done -", 0, ("25 %", "`second`")),
        ("second", "bin done done done", 0, ("25 %", "`second`")),
    ],
)
def test_items_are_doubted_only_if_some_end_early(at_first, at_second, transit, doubt):
    with model(until=90) as env:
        first, second, other = simpy.Store(env), simpy.Store(env), simpy.Store(env)
        stores = {"first": first, "second": second, "other": other}
        stores |= {"done": simpy.Store(env), "bin": simpy.Store(env)}
        routes = [[*map(stores.get, text.split() or "-")] for text in (at_first, at_second)]
        feed(env, range(0, 80, 2), first)
        env.process(router(env, first, routes[0], transit))
        env.process(router(env, second, routes[1]))
        env.process(worker(env, other, 1))
    found = doubts_of(env.result)
    assert list(found) == ["first"] * bool(doubt)
    assert all(part in found["first"].statement for part in doubt or ())


@pytest.mark.parametrize(
    ("stores", "gap", "expected"), [("ab", 0, ["a", "b"]), ("ab", 1, []), ("aa", 0, [])]
)
def test_items_that_enter_several_queues_at_once_are_doubted(stores, gap, expected):
    def source():
        while True:
            yield env.timeout(5)
            queues[stores[0]].put(Job())
            yield env.timeout(gap)
            queues[stores[1]].put(Job())

    with model(until=90) as env:
        a, b = simpy.Store(env), simpy.Store(env)
        queues = {"a": a, "b": b}
        for store in (a, b):
            store.put(Job())
            env.process(worker(env, store, 1))
        env.process(source())
    assert sorted(doubts_of(env.result)) == expected


@pytest.mark.parametrize(
    ("check", "expected", "utilisation"),
    [("counter", ["buffer"], None), ("items", [], None), ("nothing", [], 0.1)],
)
def test_a_worker_that_polls_its_own_counter_is_doubted(check, expected, utilisation):
    def sender():
        taken = 0
        while True:
            if buffer.items if check == "items" else (check == "nothing" or taken < env.now // 10):
                yield buffer.get()
                taken += 1
                yield env.timeout(1)
            else:
                yield env.timeout(0.75)

    with model(until=90) as env:
        buffer = simpy.Store(env)
        feed(env, range(10, 100, 10), buffer)
        env.process(sender())
    assert list(doubts_of(env.result)) == expected
    found = analytics.resource_usage(env.result)["utilisation"].item()
    assert found == pytest.approx(utilisation, abs=0.02)


@pytest.mark.parametrize(
    ("burst", "rounds", "expected"), [(1, 4, 0), (1, 5, 5), (2, 3, 6), (3, 3, 0)]
)
def test_polling_needs_five_gets_of_which_half_empty_the_store(burst, rounds, expected):
    def sender():
        for due in times:
            yield env.timeout(due + 1 - env.now)
            for _ in range(burst):
                yield buffer.get()
                yield env.timeout(1)

    times = range(10, 10 * rounds + 1, 10)
    with model(until=90) as env:
        buffer = simpy.Store(env)
        buffer.role = "queue"
        feed(env, sorted([*times] * burst), buffer)
        env.process(sender())
    assert len(informed_gets(env.result)) == expected


def test_a_poller_that_waits_at_another_store_has_no_utilisation():
    def sender():
        for due in range(10, 90, 10):
            yield env.timeout(due - env.now)
            env.process(grant())
            yield grants.get()
            yield buffer.get()
            yield env.timeout(1)

    def grant():
        yield env.timeout(1)
        grants.put(Job())

    with model(until=90) as env:
        buffer, grants = simpy.Store(env), simpy.Store(env)
        feed(env, range(10, 90, 10), buffer)
        env.process(sender())
    assert analytics.resource_usage(env.result)["utilisation"].to_list() == [None, None]


@pytest.mark.parametrize(("seconds", "expected"), [(3, ["dial"]), (1, [])])
def test_a_process_that_sometimes_starts_no_successor_is_doubted(seconds, expected):
    def dial():
        yield env.timeout(0.1)
        if not agent.count:
            env.process(use(env, agent, seconds))

    with model() as env:
        agent = simpy.Resource(env)
        arrive(env, range(0, 40, 2), dial)
    found = doubts_of(env.result)
    assert list(found) == expected
    assert all("50 %" in doubt.statement for doubt in found.values())


def test_scrap_is_traced_back_to_the_process_that_began_the_journey():
    def order():
        yield from use(env, clerk, 0.5)
        first.put(Job())

    with model() as env:
        clerk, first, second = simpy.Resource(env), simpy.Store(env), simpy.Store(env)
        arrive(env, range(40), order)
        env.process(router(env, first, [second, None]))
        env.process(worker(env, second, 1))
    assert list(doubts_of(env.result)) == ["order"]


@pytest.mark.parametrize(
    ("gap", "in_advance", "is_doubted"), [(10, True, True), (0, True, False), (10, False, False)]
)
def test_processes_that_sleep_until_their_arrival(gap, in_advance, is_doubted):
    def timetable(seed):
        env = simpy.Environment()
        desk = simpy.Resource(env)

        def visitor(delay):
            yield env.timeout(delay)
            yield from use(env, desk, 5)

        def door():
            for number in range(20):
                env.process(visitor(gap * number if in_advance else 0))
                yield env.timeout(0 if in_advance else gap)

        env.process(door())
        return env

    assert bool(lab.percentiles(lab.run(timetable, until=500)).cautions) == is_doubted
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        assert lab.gate(timetable, at_most={"journeys.p95": 400}, **IN_PROCESS | {"seeds": 1})
    assert bool(caught) == is_doubted
