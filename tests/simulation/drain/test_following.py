"""Every kind of open work is followed, and gets the outcome that it has in a longer run."""

import asyncio
import json
import pickle
import random

import numpy as np
import polars as pl
import pytest
import simpy
from polars.testing import assert_frame_equal

import foundation_lab as fl
from foundation_lab import lab, telemetry
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.recording.recorder import WATCHERS
from foundation_lab.services import async_operation

END = 60

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.errors.EstimatedSuccess")

KEEP = pytest.mark.parametrize("keep", ["events", "aggregates"])


def longer(model, kind=None, lengths=6):
    """Return the work that started before `END`, as a longer run records it."""
    sim = model()
    sim.run(until=lengths * END)
    return sim.recording.work(kind).filter(pl.col("start") < END - 1e-9)


def assert_same_work(rows, truth, columns=("start", "duration", "outcome", "error")):
    assert rows["sequence"].has_nulls()
    ordered = (
        each.select(columns).sort(pl.col("start").round(6), pl.nth(1)) for each in (rows, truth)
    )
    assert_frame_equal(*ordered)


def figures(source, **options):
    frame = lab.percentiles(source, **options).frame
    return frame.select("count", "error_rate", "throughput", "p50", "p99").row(0)


# -- Calls outside requests ------------------------------------------------------------------------


class Printer(fl.CustomService):
    def main(self):
        while True:
            job, *_ = yield from self.wait_for_jobs()
            yield from self.work(2, jobs=[job])
            job.finish()


class Scanner(fl.CustomService):
    def request(self):
        yield from self.work(40)


def server(sim):
    def handle(call):
        yield from call.work(2)

    return fl.Server(sim, "api").endpoint(handle)


def around(policy, **options):
    def make(sim):
        wrapper, db = policy(sim), fl.Backend(sim, "db", service_time=2)
        return lambda: wrapper.call(db.request, **options)

    return make


def cached(sim):
    cache, db = fl.Cache(sim, "cache", ttl=1), fl.Backend(sim, "db", service_time=2)
    return lambda: cache.call(db.request, key=sim.now)


SERVICES = {
    "backend": lambda sim: fl.Backend(sim, "db", service_time=2).request,
    "shared cores": lambda sim: fl.ProcessorSharing(sim, "db", service_time=1.2).request,
    "event loop": lambda sim: fl.EventLoop(sim, "db", steps=[fl.Cpu(2)]).request,
    "server": server,
    "custom jobs": lambda sim: Printer(sim, "hall").request,
    "custom calls": lambda sim: Scanner(sim, "hall").request,
    "timeout": around(lambda sim: fl.Timeout(sim, "limit", 20)),
    "retry": around(lambda sim: fl.Retry(sim, "retry")),
    "breaker": around(lambda sim: fl.CircuitBreaker(sim, "breaker", call_timeout=None)),
    "bulkhead": around(lambda sim: fl.Bulkhead(sim, "pool", max_concurrent=2, max_wait=None)),
    "link": around(lambda sim: fl.NetworkLink(sim, "link", latency=0.1)),
    "cache": cached,
}


def without_clients(name):
    def model(seed=1):
        sim = fl.Simulation(seed)
        request = SERVICES[name](sim)

        def call():
            try:  # noqa: SIM105
                yield from request()
            except fl.ServiceError:
                pass

        def source():
            yield 0.25
            while True:
                sim.process(call())
                yield 1

        sim.process(source())
        return sim

    return lab.repeatable(model)


@pytest.mark.parametrize("name", SERVICES)
def test_calls_outside_requests_are_followed(name):
    model = without_clients(name)
    rows = lab.run(model, until=END).work()
    assert len(rows) == END
    assert_same_work(rows, longer(model), ["start", "duration", "outcome"])


@pytest.mark.parametrize("name", SERVICES)
def test_backlog_of_calls_gives_bounds_if_it_cannot_be_followed(name, tmp_path):
    lab.run(without_clients(name)(), until=END).save(tmp_path / "run")
    count, error_rate, *_ = figures(lab.load(tmp_path / "run"))
    if name not in {"custom calls", "shared cores"}:  # their calls do not queue
        assert (count, error_rate) == (END, None)
    assert sum(map(len, lab.load(tmp_path / "run").facts.open_calls.values())) > 5


def test_backlog_is_shown_even_if_no_call_has_ended():
    def model(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=100)
        for _ in range(3):
            sim.process(db.request())
        return sim

    assert lab.run(model, until=END).work()["duration"].to_list() == [100, 200, 300]


# -- Journeys --------------------------------------------------------------------------------------


def orders(seed=1):
    """Return a shop whose orders go on through a queue, a vote and a call in the background."""
    sim = fl.Simulation(seed)
    draws = sim.stream("draws")
    db = fl.Backend(sim, "db", concurrency=20, service_time=fl.exponential(2), error_rate=0.1)
    mail = fl.Backend(sim, "mail", concurrency=99, service_time=fl.exponential(15))
    jobs = fl.Queue(sim, "jobs", max_deliveries=2, visibility_timeout=None)
    agents = AgentRegistry(sim, network=Network(sim, latency=1, loss=0.1))
    voters = [agents.register(name).name for name in "ab"]
    coordinator = Coordinator(sim, agents)

    def pack(_message):
        yield 3
        if draws.random() < 0.4:
            raise fl.ServiceError("jammed")

    def order():
        yield from db.request()
        way = draws.randrange(4)
        if way == 0:
            yield from jobs.publish("order", delay=draws.choice([0, 30]))
        elif way == 1:
            async_operation.start(sim, "receipt", mail.request)
        elif way == 2:
            coordinator.coordinate(voters, MajorityVote("Ship?", ["yes"]), timeout=5)

    fl.Consumer(sim, "packer", jobs, pack, concurrency=20)
    fl.Workload(sim, "web", fl.poisson(3), order)
    return sim


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("kind", ["requests", "messages", "sessions", "journeys"])
def test_work_of_each_kind_ends_as_in_a_longer_run(kind, seed):
    rows, truth = (
        lab.run(orders, until=END, seed=seed).work(kind),
        longer(lambda: orders(seed), kind),
    )
    columns = ["start", "duration", "outcome", "error"]
    if kind == "journeys":  # they do not store how they failed
        columns[2:] = [pl.col("outcome") == "ok"]
    if rows["sequence"].has_nulls() or kind != "sessions":
        assert_same_work(rows, truth, columns)


def test_saved_journeys_keep_their_later_parts_in_a_format_of_their_own(tmp_path):
    run = lab.run(orders, until=END)
    run.save(tmp_path / "run")
    assert json.loads((tmp_path / "run" / "manifest.json").read_text())["format_version"] == 6
    for stored in lab.load(tmp_path / "run"), pickle.loads(pickle.dumps(run)):
        assert_frame_equal(stored.work("journeys"), run.work("journeys"))


@pytest.mark.parametrize(("mail", "shown"), [("hangs", (1, 1)), ("loops", (1, None))])
def test_journey_has_the_state_of_its_background_work(mail, shown):
    def model(seed=1):
        sim = fl.Simulation(seed)

        def send():
            while True:
                yield sim.event() if mail == "hangs" else 5

        def order():
            yield 1
            async_operation.start(sim, "receipt", send)

        fl.Workload(sim, "web", fl.timestamps([10]), order)
        return sim

    assert figures(lab.run(model, until=END), stream="journeys")[:2] == shown


# -- Other kinds -----------------------------------------------------------------------------------


def test_messages_between_agents_are_followed():
    def model(seed=1):
        sim = fl.Simulation(seed)
        agents = AgentRegistry(sim, network=Network(sim, latency=0.5, loss=0.1))
        agents.register("slow", behaviour=lambda *_: sim.sleep(1.5))
        sender = agents.register("fast")

        def talk():
            while True:
                sender.send("slow", "note", None)
                yield 1

        sim.process(talk())
        return sim

    assert_same_work(lab.run(model, until=END).work(), longer(model))


@KEEP
def test_background_jobs_of_a_scenario_are_followed(keep):
    scenario = {
        "name": "mail",
        "description": "A mailer falls behind.",
        "seed": 1,
        "horizon": END,
        "services": {
            "mailer": {"kind": "server", "endpoints": {"send": 2}},
            "api": {
                "kind": "server",
                "endpoints": {"order": [0.1, {"call": "mailer.send", "background": True}]},
            },
        },
        "workloads": {"web": {"arrivals": {"kind": "constant", "rate": 1}, "call": ["api.order"]}},
    }
    results = lab.sweep(scenario, seeds=1, keep=keep, workers=0)
    (jobs,) = results.runs[0].finished[0].consumers
    assert (jobs.count, jobs.error_rate) == (jobs.started, 0)
    assert jobs.latency.max == pytest.approx(jobs.count + 1)  # each waits a second longer


def ward(seed=1):
    env = simpy.Environment()
    beds = simpy.Resource(env, 8)

    def patient():
        with telemetry.span("stay"), beds.request() as bed:
            yield bed
            yield env.timeout(random.expovariate(1 / 5) + np.random.exponential(5))  # noqa: NPY002

    def arrivals():
        while True:
            yield env.timeout(random.expovariate(1))
            env.process(patient())

    env.process(arrivals())
    return env


@pytest.mark.parametrize(("unit", "seconds"), [(None, 1), ("min", 60)])
def test_spans_of_a_plain_model_continue_its_random_numbers(unit, seconds):
    rows, truth = (lab.run(ward, until=end, time_unit=unit).work() for end in (END, 6 * END))
    assert_same_work(rows, truth.filter(pl.col("start") < END * seconds))


def test_plain_model_that_records_itself_is_followed():
    @lab.repeatable
    def recorded(seed=1):
        with lab.record(time_unit="min") as runs:
            ward().run(until=END)
        return runs[0]

    assert figures(lab.run(recorded)) == figures(lab.run(ward, until=END, time_unit="min"))


def test_backlog_of_a_plain_model_that_may_not_run_on_gives_bounds(tmp_path):
    def logged(seed=1):
        env = ward()

        def log():
            yield env.timeout(END * 100)
            (tmp_path / "log").touch()

        env.process(log())
        return env

    run = lab.run(logged, until=5 * END)
    assert figures(run)[-1] is None
    assert "repeatable" in run.facts.estimates[0].reason


def test_span_that_ends_late_has_the_outcome_that_its_word_has_in_the_run():
    def model(seed=1):
        sim = fl.Simulation(seed)

        def look_up(word):
            with telemetry.span("lookup", outcome=word):
                yield 20

        for start in range(0, END, 5):
            word = ["hit", "miss", "timeout"][start % 3]
            sim.call_at(start + 0.5, lambda word=word: look_up(word))
        return sim

    assert_same_work(lab.run(model, until=END).work(), longer(model), ["start", "outcome"])


# -- What is stuck, and what is unknown ------------------------------------------------------------


def with_heartbeat(call, keep="events", *, has_workload=True):
    def model(seed=1):
        sim = fl.Simulation(seed, keep=keep)
        fl.Backend(sim, "db", service_time=1, health_interval=1)
        work = call(sim)
        if has_workload:
            fl.Workload(sim, "web", fl.constant_rate(1), work)
            return sim

        def source():
            while True:
                yield 1
                sim.process(fl.request(sim, "web", work))

        sim.process(source())
        return sim

    return lab.repeatable(model)


def total_of(model):
    return lab.sweep(model, seeds=1, until=END, workers=0).runs[0].finished[0].total


def at_ten(act):
    """Return a call that is quick, unless it is made at ten seconds."""
    return lambda sim: lambda: act(sim) if sim.now == 10 else sim.sleep(0.1)


def for_ever(_sim):
    while True:
        yield 1


WAITS = {
    "event": (lambda sim: sim.event(), "stuck"),
    "a billion seconds": (lambda sim: sim.sleep(1e9), "stuck"),
    "loop": (for_ever, "unknown"),
    "sleep": (lambda sim: sim.sleep(8000), "late"),
    "task": (lambda sim: sim.call(asyncio.sleep(8000)), "late"),  # lab: allow-sleep virtual
}


@KEEP
@pytest.mark.parametrize("has_workload", [True, False])
@pytest.mark.parametrize("name", WAITS)
def test_recurring_timers_hide_nothing(name, has_workload, keep):
    act, state = WAITS[name]
    total = total_of(with_heartbeat(at_ten(act), keep, has_workload=has_workload))
    counts = {each: getattr(total, each) for each in ("stuck", "unknown", "late")}
    assert counts == dict.fromkeys(counts, 0) | {state: 1}


def test_work_on_shared_cores_is_not_stuck_while_newer_work_resets_their_timer():
    def downloads(sim):
        link = fl.ProcessorSharing(sim, "link", service_time=0.1)
        return lambda: link.request(size=500_000 if sim.now == 10 else 1)

    total = total_of(with_heartbeat(downloads, has_workload=False))
    assert (total.stuck, total.unknown) == (0, 1)


def test_subscriber_that_only_lacks_the_load_is_not_stuck():
    def model(seed=1):
        sim = fl.Simulation(seed)
        news = sim.Store()

        def subscribe():
            while True:
                yield news.get()

        fl.Workload(sim, "feed", fl.timestamps([1]), subscribe)
        fl.Workload(sim, "web", fl.constant_rate(1), lambda: news.put("item"))
        return sim

    total = total_of(model)
    assert (total.stuck, total.unknown) == (0, 1)


@KEEP
@pytest.mark.parametrize(("step", "expected"), [(1, (0, 1)), (1e9, (1, 0))])
def test_message_without_a_request_is_stuck_only_if_its_handler_rests(step, expected, keep):
    def model(seed=1):
        sim = fl.Simulation(seed, keep=keep)
        jobs = fl.Queue(sim, "jobs", visibility_timeout=None)

        def handle(message):
            while message.body == 10:
                yield step

        def source():
            while True:
                yield 1
                yield from jobs.publish(sim.now)

        fl.Consumer(sim, "worker", jobs, handle, concurrency=2)
        sim.process(source())
        return sim

    (jobs,) = lab.sweep(model, seeds=1, until=END, workers=0).runs[0].finished[0].consumers
    assert (jobs.stuck, jobs.unknown) == expected


def beside_a_busy_client(add):
    """Return a model whose rounds are as short as its run, with a database that it overfills."""

    def model(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=fl.exponential(0.02), queue_limit=2)
        fl.Workload(sim, "busy", fl.poisson(50), db.request)
        add(sim, db)
        return sim

    return lab.repeatable(model)


def later_call(delay, *, is_strained=True):
    def add(sim, db):
        target = db if is_strained else fl.Backend(sim, "idle", concurrency=9, service_time=0.1)

        def job():
            yield delay
            yield from target.request()

        fl.Workload(sim, "web", fl.constant_rate(1), job)

    return add


def batches(size, timeout=1e9):
    def add(sim, _db):
        batch, limit = [], fl.Timeout(sim, "limit", timeout)

        def write():
            batch.append(done := sim.event())
            while len(batch) == size:
                for each in batch:
                    each.succeed()
                batch.clear()
            yield done

        fl.Workload(sim, "web", fl.constant_rate(1), lambda: limit.call(write))

    return add


def restocked(at):
    def add(sim, _db):
        stock = sim.event()
        fl.Workload(sim, "web", fl.constant_rate(1), lambda: stock)
        fl.Workload(sim, "supplier", fl.timestamps([at]), stock.succeed)

    return add


def two_timers(sim, _db):
    fl.Workload(sim, "web", fl.constant_rate(1), lambda: sim.timeout(9) & sim.timeout(5000))


NEEDING_LOAD = {
    "call within five run lengths": (later_call(150), True),
    "call after that": (later_call(5000), False),
    "call of an idle service": (later_call(5000, is_strained=False), True),
    "batch": (batches(200), True),
    "batch with a timeout": (batches(200, timeout=600), True),
    "large batch": (batches(1000), False),
    "rare workload": (restocked(200), True),
    "very rare workload": (restocked(2000), False),
    "several timers": (two_timers, True),
}


@pytest.mark.parametrize("name", NEEDING_LOAD)
def test_end_of_the_load_neither_fails_work_nor_saves_it(name):
    add, is_known = NEEDING_LOAD[name]
    model = beside_a_busy_client(add)
    rows = lab.run(model, until=END).work("web")
    if not is_known:
        assert rows["outcome"].drop_nulls().is_empty()
    elif name.startswith(("several", "call of")):
        assert rows["outcome"].to_list() == ["ok"] * (END - 1)
    else:
        assert_same_work(rows, longer(model, "web"))


def test_timeouts_that_follow_an_exception_fail_no_work():
    def add(sim, db):
        batches(20, timeout=30)(sim, db)
        sim.call_at(END + 0.1, lambda: 1 / 0)

    assert figures(lab.run(beside_a_busy_client(add), until=END), stream="web")[1] == 0


def test_queued_messages_are_in_doubt_although_their_consumer_was_under_way():
    def model(seed=1):
        sim = fl.Simulation(seed)
        agents = AgentRegistry(sim, network=Network(sim))
        front = agents.register("front")
        agents.register("reviewer", behaviour=lambda *_: sim.sleep(800))
        fl.Workload(sim, "web", fl.constant_rate(3), lambda: front.send("reviewer", "claim") and 0)
        return sim

    run = lab.run(model, until=END)
    assert figures(run, stream="journeys")[:2] == (3 * END - 1, None)


def test_work_behind_a_holder_that_takes_small_steps_is_not_stuck():
    def model(seed=1):
        env = simpy.Environment()
        machine = simpy.Resource(env)

        def use(steps):
            with machine.request() as turn:
                yield turn
                for _ in range(steps):
                    yield env.timeout(0.01)

        def job():
            with telemetry.span("job"):
                yield from use(1)

        env.process(use(200_000))
        env.process(job())
        return env

    assert lab.run(model, until=END).work("job")["outcome"].to_list() == [None]


def test_steps_at_a_slow_queue_of_simpy_weigh_more():
    def arrivals_with(kind):
        sims = []

        @lab.repeatable
        def model(seed=1):
            env = simpy.Environment()
            desk, stock = kind(env), simpy.Store(env)

            def job():
                with telemetry.span("job"), desk.request() as turn:
                    yield turn
                    yield stock.get()

            def arrive():
                while True:
                    yield env.timeout(0.5)
                    env.process(job())

            env.process(arrive())
            sims.append(env)
            return env

        assert lab.run(model, until=END).work()["error"].unique().to_list() == ["stuck"]
        return sims[0].now

    assert arrivals_with(simpy.PriorityResource) < arrivals_with(simpy.Resource) / 4


def test_stuck_work_names_what_it_waits_for():
    def leak(sim):
        pool = fl.Bulkhead(sim, "pool", max_concurrent=1, max_wait=None)
        sim.process(pool.call(sim.event))

        def checkout():
            yield from pool.call(lambda: None)

        return at_ten(lambda _: checkout())(sim)

    model = with_heartbeat(leak)
    gate = lab.gate(model, until=END, seeds=1, at_most={"error_rate": "1%"}, workers=0)
    for result in lab.percentiles(lab.run(model, until=END)), gate:
        assert any("'pool'" in each and "checkout" in each for each in result.cautions)


@pytest.mark.parametrize("is_advancing", [True, False])
def test_unknown_work_says_whether_it_advances(is_advancing):
    def starving(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.1, discipline=fl.Priority())
        fl.ClosedLoop(sim, "hot", users=3, call=lambda: db.request(priority=0))
        fl.Workload(sim, "web", fl.timestamps([10]), lambda: db.request(priority=1))
        return sim

    run = lab.run(with_heartbeat(at_ten(for_ever)) if is_advancing else starving, until=END)
    (followed,) = (each for each in run.facts.followed if each.group == "web")
    assert followed.is_advancing is is_advancing
    assert any("longer run" in each for each in lab.percentiles(run).cautions)


@pytest.mark.parametrize("ending", ["raises", "stops"])
def test_model_that_ends_with_its_run_keeps_exact_figures(ending):
    def model(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", concurrency=4, service_time=fl.exponential(1.2))
        fl.Workload(sim, "web", fl.poisson(2), db.request)
        sim.call_at(END, sim.stop if ending == "stops" else lambda: 1 / 0)
        return sim

    assert lab.gate(model, until=END, seeds=5, at_most={"error_rate": 0, "p99": 30}, workers=0)


def test_events_after_the_end_are_not_kept():
    recorders = []
    WATCHERS.append(recorders.append)
    try:

        def model(seed=1):
            sim = fl.Simulation(seed)
            fl.Workload(sim, "web", fl.constant_rate(300), lambda: sim.sleep(0.001))
            fl.Workload(sim, "feed", fl.timestamps([1]), lambda: chatter(sim))
            return sim

        def chatter(sim):
            while True:
                yield 1
                sim.telemetry.emit("feed.item")

        run = lab.run(model, until=END)
    finally:
        WATCHERS.pop()
    (recorder,) = recorders
    assert recorder.rows > 5 * len(run) > recorder.rows - recorder.first
    assert (recorder.parts, len(run.frame("feed.item"))) == ([], END - 2)


# -- Healthy runs ----------------------------------------------------------------------------------


def healthy(seed=1, mean=1.5):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=40, service_time=fl.exponential(mean), error_rate=0.05)
    fl.Workload(sim, "web", fl.poisson(10), db.request)
    return sim


def test_open_work_is_followed_only_if_it_matters():
    run = lab.run(healthy, until=END)
    assert figures(run)[0] == run.counts["foundation.request.started"]
    run = lab.run(healthy, until=10 * END)
    assert not run.facts.is_drained
    assert figures(run)[0] == len(run.requests) < run.counts["foundation.request.started"]


@pytest.mark.parametrize(
    "analysis", ["percentiles", "breakdown", "trends", "anomalies", "histogram"]
)
@pytest.mark.parametrize("seed", range(3))
def test_following_adds_no_caution(analysis, seed):
    followed, held = lab.run(healthy, until=END, seed=seed), lab.run(healthy(seed), until=END)
    assert followed.facts.is_drained
    assert len(getattr(lab, analysis)(followed).cautions) <= len(
        getattr(lab, analysis)(held).cautions
    )


def test_declaring_failures_leaves_a_healthy_run_exact():
    def model(seed=1):
        def look_up():
            with telemetry.span("lookup", status=200):
                yield 2

        sim = fl.Simulation(seed)
        for start in range(END):
            sim.call_at(start, look_up)
        return sim

    run = lab.run(model, until=END)
    assert figures(run)[:2] == (END, 0)
    assert figures(run.with_failures(pl.col("status") >= 500))[:2] == (END - 2, 0)


def leaky(sim):
    draws = sim.stream("draws")
    ways = [sim.event, lambda: for_ever(sim), *[lambda: sim.sleep(9)] * 8]
    return ways[draws.randrange(10)]


@pytest.mark.parametrize(
    "model",
    [healthy, with_heartbeat(at_ten(lambda sim: sim.event())), with_heartbeat(leaky)],
    ids=["late", "stuck", "unknown"],
)
def test_rows_of_work_give_the_same_figures(model):
    run = lab.run(model, until=END)
    shown = lab.percentiles(run).frame.row(0, named=True)
    rows = run.work()
    successes = rows.filter(outcome="ok")
    failed = (rows["outcome"] != "ok").sum() / len(rows)
    assert shown["count"] == len(rows)
    assert shown.get("error_rate_at_least", shown["error_rate"]) == pytest.approx(failed)
    assert shown["throughput"] == pytest.approx((successes["time"] <= END).sum() / END)
    if not rows["outcome"].has_nulls():
        assert shown["p99"] == pytest.approx(successes["duration"].quantile(0.99, "linear"))
    for of_rows, of_run in zip(figures(rows), figures(run), strict=True):
        assert of_rows == (None if of_run is None else pytest.approx(of_run, rel=0.03))
