"""Every run has the same ending. A warning fails these tests, so a sound model is also silent."""

import asyncio
import gc
import inspect
import warnings
from functools import partial

import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Recording,
    Retry,
    Server,
    Simulation,
    TimedOut,
    Workload,
    constant_rate,
    lab,
)
from foundation_lab._user_code.own_code import place_text
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.alerting import AlertRule, InMemoryNotifier, watch
from foundation_lab.errors import ModelDefect, SimulationFailed
from foundation_lab.experiments.harness.models.source import model_to_repeat, source_of
from foundation_lab.experiments.harness.single_run import run_once
from foundation_lab.testing import VacuousWait, always, eventually, leads_to, monitor, never
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

END = 20


def shop(part, seed=1, keep="events"):
    sim = Simulation(seed, keep=keep)
    db = Backend(sim, "db", service_time=0.7, concurrency=9)
    Workload(sim, "web", constant_rate(2), part(sim, db) or db.request)
    return sim


def only_defect(part):
    with pytest.warns(ModelDefect) as caught:
        run = lab.run(partial(shop, part), until=END)
    (warning,), (defect,) = caught, run.facts.defects
    assert defect.text in str(warning.message)
    assert warning.filename == __file__
    return defect


# -- Unstarted calls -------------------------------------------------------------------------------


def late_call(sim, db):
    def page():
        yield from db.request()
        if sim.now > 15:
            db.request()  # here

    return page


def call_of_a_retry(sim, db):
    retry = Retry(sim, "retry")

    def page():
        retry.call(db.request)  # here

    return page


def call_inside_a_call(sim, db):
    breaker = CircuitBreaker(sim, "breaker")

    def query():
        _row = db.request()  # here

    return lambda: breaker.call(query)


def call_while_building(sim, db):
    db.request()  # here


def sleep(sim, db):
    def page():
        sim.sleep(1)  # here

    return page


def work_of_a_server(sim, db):
    @Server(sim, "api").endpoint
    def pay(call):
        call.work(0.1)  # here
        yield 0.1

    return pay


def endpoint(sim, db):
    pay = Server(sim, "api").endpoint(lambda call: db.request(), "pay")

    def page():
        pay()  # here

    return page


def pause():
    yield 1


def global_helper(sim, db):
    def page():
        pause()  # here

    return page


def inner_helper(sim, db):
    def query():
        yield from db.request()

    def page():
        query()  # here

    return page


def helper_that_returns_a_call(sim, db):
    def query():
        return db.request()

    def page():
        query()  # here

    return page


def own_method(sim, db):
    class Client:
        def _query(self):
            yield 1

        def page(self):
            self._query()  # here

    return Client().page


def request_of_an_agent(sim, db):
    def main(agent):
        yield 1
        agent.request("b", None, timeout=1)  # here

    agents = AgentRegistry(sim, network=Network(sim))
    agents.register("a", main=main)
    agents.register("b")


def phase_of_a_protocol(sim, db):
    class Hasty(MajorityVote):
        def run(self, session):
            super().run(session)  # here
            yield 0.1
            return "yes"

    agents = AgentRegistry(sim, network=Network(sim))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(team, Hasty("Buy?", ["yes", "no"]), interval=5, timeout=2)


def call_in_a_coroutine(sim, db):
    async def user():
        db.request()  # here

    sim.task(user())


@pytest.mark.parametrize(
    "part",
    [
        late_call, call_of_a_retry, call_inside_a_call, call_while_building, sleep, endpoint,
        work_of_a_server, global_helper, inner_helper, helper_that_returns_a_call, own_method,
        request_of_an_agent, phase_of_a_protocol, call_in_a_coroutine,
    ],
)  # fmt: skip
def test_unstarted_call_is_named_with_its_line(part) -> None:
    originals = Backend.request, pause
    lines, first = inspect.getsourcelines(part)
    line = next(number for number, text in enumerate(lines, first) if "# here" in text)
    defect = only_defect(part)
    assert defect.kind == "unstarted"
    assert f"(test_ending.py:{line}) never started" in defect.text
    assert ("await sim.do" if part is call_in_a_coroutine else "yield from") in defect.text
    assert (Backend.request, pause) == originals


def test_code_of_a_built_simulation_is_found_through_its_closures() -> None:
    with pytest.warns(ModelDefect, match=r"db.request\(\) in query"):
        lab.run(shop(call_inside_a_call), until=END)


def test_forgotten_await_is_a_defect_and_python_still_names_its_line() -> None:
    def part(sim, db):
        async def choose():
            return sim.do(db.request())

        async def user():
            await (await choose())
            sim.do(db.request())

        sim.task(user())

    with pytest.warns((ModelDefect, RuntimeWarning)) as caught:
        (defect,) = lab.run(partial(shop, part), until=END).facts.defects
    assert f"in user (test_ending.py:{caught[0].lineno})" in defect.text
    assert "Write 'await'" in defect.text


# -- Bugs and violations ---------------------------------------------------------------------------


def dead_task(sim, db, error=None):
    async def listen():
        await asyncio.sleep(1)  # lab: allow-sleep it is on the virtual clock
        raise error or KeyError("no row in postgres://shop:hunter2@db/shop")

    sim.kept = [sim.task(listen()) for _ in range(3)]


def dead_task_of_a_request(sim, db):
    return lambda: dead_task(sim, db)


def broken_rule(sim, db, *, stop=False):
    monitor(sim, always("request.finished", outcome="error"), stop=stop).attach()


def lost_order(sim, db):
    sim.call_in(1, lambda: sim.telemetry.emit("shop.placed"))
    monitor(sim, leads_to("shop.placed", "shop.paid")).attach()


def bug_in_a_rule(sim, db):
    monitor(sim, always("request.finished", where=lambda event: 1 / 0)).attach()


def broken_invariant(sim, db):
    db.violations = lambda: ["3 permits are lost"]


def bug_in_an_invariant(sim, db):
    db.violations = lambda: 1 / 0


@pytest.mark.parametrize(
    ("part", "kind", "words"),
    [
        (dead_task, "bug", "The task 'listen' died of a bug in listen (test_ending.py:"),
        (dead_task_of_a_request, "bug", "KeyError"),
        (broken_rule, "violation", "s: outcome is 'ok'."),
        (partial(broken_rule, stop=True), "violation", "outcome is 'ok'."),
        (lost_order, "violation", "at t=1 s: nothing followed it."),
        (bug_in_a_rule, "violation", "ZeroDivisionError"),
        (broken_invariant, "violation", "backend 'db' is violated at the end: 3 permits are lost."),
        (bug_in_an_invariant, "violation", "could not be checked: ZeroDivisionError"),
    ],
)
def test_bug_or_violation_is_a_defect(part, kind, words) -> None:
    defect = only_defect(part)
    assert defect.kind == kind
    assert words in defect.text
    assert "hunter2" not in defect.text


def test_failed_run_keeps_its_violations() -> None:
    sim = shop(broken_rule)
    sim.call_in(5, lambda: 1 / 0)
    with pytest.raises(SimulationFailed) as caught:
        lab.run(sim, until=END)
    assert [each.kind for each in caught.value.recording.facts.defects] == ["violation"]


def test_rule_that_could_not_have_been_violated_warns() -> None:
    def misspelt(sim, db):
        monitor(sim, never("request.finished", outcome="eror")).attach()

    with pytest.warns(VacuousWait):
        assert lab.run(partial(shop, misspelt), until=END).facts.defects == ()


# -- Sound models ----------------------------------------------------------------------------------


def calls_that_are_not_needed(sim, db):
    def page():
        spare = db.request()
        db.request().close()
        yield from db.request()
        if sim.now > END:
            db.request()
            yield from spare

    return page


def call_that_a_process_chooses(sim, db):
    def choose():
        yield 0.1
        return db.request()

    def page():
        yield from (yield from choose())

    return page


def namesake(sim, db):
    class Counter:
        def request(self, call):
            sim.process(call)

    def page():
        Counter().request(db.request())

    return page


def simulated_failure_of_a_task(sim, db):
    dead_task(sim, db, ExceptionGroup("all", [TimedOut("late"), ConnectionError()]))


def rules_that_are_cut_off(sim, db):
    def page():
        sim.telemetry.emit("shop.placed")
        yield 0.7
        sim.telemetry.emit("shop.paid")

    sim.call_in(END - 0.1, page)
    rules = leads_to("shop.placed", "shop.paid"), eventually("shop.closed", within=2 * END)
    monitor(sim, *rules).attach()
    return page


@pytest.mark.parametrize(
    "part",
    [
        calls_that_are_not_needed,
        call_that_a_process_chooses,
        namesake,
        simulated_failure_of_a_task,
        rules_that_are_cut_off,
    ],
)
def test_sound_model_has_no_defect(part) -> None:
    assert lab.run(partial(shop, part), until=END).facts.defects == ()
    gc.collect(1)  # a monitor that was not checked would warn now


# -- Every way to run ------------------------------------------------------------------------------


def all_three(sim, db):
    dead_task(sim, db)
    broken_rule(sim, db)
    return late_call(sim, db)


KINDS = ["bug", "violation", "unstarted"]


def ran(seed=1):
    sim = shop(all_three, seed)
    sim.run(until=END)
    return sim


WAYS = {
    "function": lambda: lab.run(partial(shop, all_three), until=END),
    "aggregates": lambda: lab.aggregate(lambda: shop(all_three, keep="aggregates"), until=END),
    "aggregates of events": lambda: lab.aggregate(lambda: shop(all_three), until=END),
    "own run": lambda: lab.run(ran),
    "own recording": lambda: lab.run(lambda: ran().recording),
    "nested simulation": lambda: lab.run(lambda: lab.run(shop(all_three), until=END)),
    "nested function": lambda: lab.run(lambda: lab.run(partial(shop, all_three), until=END)),
}


@pytest.mark.parametrize("way", WAYS)
def test_each_way_to_run_finds_the_same_and_warns_once(way) -> None:
    with pytest.warns(ModelDefect) as caught:
        assert [each.kind for each in WAYS[way]().facts.defects] == KINDS
    assert len(caught) == 1


@pytest.mark.parametrize("function", [ran, lambda seed: ran(seed).now])
def test_run_of_an_experiment_has_its_defects(function) -> None:
    outcome = run_once(source_of(function).model({}), None, 1)
    assert outcome.error is None
    assert len(outcome.defects) == len(KINDS)


def test_defects_are_saved_and_change_no_digest(tmp_path) -> None:
    plain = shop(late_call)
    plain.run(until=END)
    with pytest.warns(ModelDefect):
        run = lab.run(partial(shop, late_call), until=END)
    assert run.digest == plain.recording.digest
    assert lab.reproduce(run).recording.facts.defects == run.facts.defects
    run.save(tmp_path / "run")
    assert Recording.load(tmp_path / "run").facts.defects == run.facts.defects


def test_fixture_has_the_same_ending(pytester) -> None:
    pytester.makepyfile(
        """
        from tests.simulation.checks import test_ending as parts

        def test_it(sim):
            db = parts.Backend(sim, "db", service_time=16)
            parts.dead_task(sim, db)
            sim.process(parts.late_call(sim, db)())
            sim.call_in(1, parts.inner_helper(sim, db))
            sim.run(until=20)
        """
    )
    result = run_pytest(pytester, "-W", "default::UserWarning")
    result.assert_outcomes(passed=1, errors=1, warnings=3)  # an unstarted call fails the teardown
    summary = result.stdout.str().partition("warnings summary")[2].partition("short test")[0]
    for defect in ("died of a bug", "The call query() in page", "The call db.request() in page"):
        assert summary.count(defect) == 1


# -- Alerts ----------------------------------------------------------------------------------------


class Pager(InMemoryNotifier):
    flushes = 0

    def flush(self):
        self.flushes += 1


def paged(pager):
    def part(sim, db):
        busy = AlertRule("Busy", "sum(rate(request_finished_total[30s])) > 1")
        sim.alerts = watch(sim, [busy], notifiers=[pager])

    return partial(shop, part)


def test_run_sends_its_alerts_and_a_repeat_does_not() -> None:
    pager = Pager()
    run = lab.run(paged(pager), until=60)
    assert (len(pager.notifications), pager.flushes) == (1, 1)
    model_to_repeat(run).repeat(lambda sim: None)
    assert (len(pager.notifications), pager.flushes) == (1, 1)
    lab.run(run, notify=True)
    assert (len(pager.notifications), pager.flushes) == (2, 2)
    assert lab.reproduce(run).identical
    assert (len(pager.notifications), pager.flushes) == (3, 2)


def test_finished_watch_is_not_flushed_again() -> None:
    sim = paged(pager := Pager())()
    lab.finish(sim, 60, before_seal=sim.alerts.finish)
    assert pager.flushes == 1


def test_experiment_notifies_but_does_not_flush() -> None:
    model = source_of(paged(pager := Pager()), until=60).model({})
    model.run(1)
    model.run(1, events=True)
    assert (len(pager.notifications), pager.flushes) == (2, 0)


def test_alert_that_is_due_at_the_end_changes_no_digest() -> None:
    plain = paged(Pager())()
    plain.run(until=30)
    assert lab.run(paged(Pager()), until=30).digest == plain.recording.digest


# -- Limits and wording ----------------------------------------------------------------------------


def defects_of(sim, until=1):
    with warnings.catch_warnings(action="ignore", category=ModelDefect):
        return [each.text for each in lab.run(sim, until=until).facts.defects]


def test_first_ten_violations_are_kept_as_lines_of_valid_text() -> None:
    sim = Simulation()
    Backend(sim, "db", service_time=1).violations = lambda: [
        f"\ud83d\n{each}" for each in range(11)
    ]
    assert [text.partition(": ")[2] for text in defects_of(sim)] == [
        f"? {each}." for each in range(10)
    ]


def test_invariants_of_a_failed_run_are_not_checked() -> None:
    sim = shop(broken_invariant)
    sim.call_in(1, lambda: 1 / 0)
    with pytest.raises(SimulationFailed) as caught:
        lab.run(sim, until=END)
    assert caught.value.recording.facts.defects == ()


@pytest.mark.parametrize(
    ("earlier_wait", "age", "is_violated"),
    [(0, 9, False), (0, 11, True), (3, 29, False), (3, 31, True)],
)
def test_open_case_may_last_a_tenth_of_the_run_or_ten_earlier_waits(
    earlier_wait, age, is_violated
) -> None:
    sim = Simulation()
    monitor(sim, leads_to("shop.placed", "shop.paid")).attach()
    for time, step in [(0, "placed"), (earlier_wait, "paid"), (100 - age, "placed"), (200, "paid")]:
        sim.call_at(time, partial(sim.telemetry.emit, f"shop.{step}"))
    assert bool(defects_of(sim, until=100)) == is_violated


@pytest.mark.parametrize(
    ("file", "place"),
    [("code/shop.py", "shop.py:7"), ("kernel/4711.py", "line 7"), ("<cell>", "line 7")],
)
def test_place_in_a_notebook_has_no_file(file, place) -> None:
    assert place_text(pause.__code__.replace(co_filename=file), 7) == f"pause ({place})"


def test_coroutine_that_a_process_drops_gets_the_remedy_for_processes() -> None:
    async def fetch():
        pass

    def page():
        fetch()
        yield 0.1

    sim = Simulation()
    sim.process(page())
    with pytest.warns(RuntimeWarning, match="never awaited"):
        (text,) = defects_of(sim)
    assert "sim.call(" in text


def test_run_that_is_loaded_with_its_function_pages_nobody(tmp_path) -> None:
    saved = lab.run(paged(Pager()), until=31).save(tmp_path / "run")
    lab.load(saved, paged(pager := Pager()))
    assert not pager.notifications


def test_dropped_call_of_a_partial_function_is_found() -> None:
    sim, rest = Simulation(), partial(pause)

    def page():
        rest()
        yield 0.1

    sim.process(page())
    (text,) = defects_of(sim)
    assert "rest() in page" in text


def test_repeat_of_a_function_that_calls_run_itself_pages_nobody() -> None:
    pager = Pager()
    run = lab.run(lambda: lab.run(paged(pager), until=31))
    assert (len(pager.notifications), pager.flushes) == (1, 1)
    model_to_repeat(run).repeat(is_muted=True)
    assert (len(pager.notifications), pager.flushes) == (1, 1)


def test_number_from_an_inner_run_has_the_defects_of_that_run() -> None:
    def events(seed):
        return len(lab.run(partial(shop, broken_invariant), until=1))

    (defect,) = run_once(source_of(events).model({}), None, 1).defects
    assert defect.kind == "violation"
