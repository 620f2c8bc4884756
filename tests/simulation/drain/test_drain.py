"""A run with suspect work goes on, and is judged by what then happens."""

import asyncio
import contextlib

import pytest

import foundation_lab as fl
from foundation_lab import lab, reporting
from foundation_lab.errors import ModelDefect
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.work.kinds import work_named
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.reporting.pages import printed

END = 100
KEEP = pytest.mark.parametrize("keep", ["events", "aggregates"])


def shop(seed=1, keep="events", *, exports=(), export_time=60, faults=(), backend=None):
    sim = fl.Simulation(seed, keep=keep)
    options = {"concurrency": 2, "service_time": fl.exponential(mean=0.1)} | (backend or {})
    db = fl.Backend(sim, "db", **options)
    fl.Workload(sim, "web", fl.poisson(2), db.request)
    if exports:
        exporter = fl.Backend(sim, "exporter", concurrency=100, service_time=export_time)
        fl.Workload(sim, "exports", fl.timestamps(exports), exporter.request)
    for fault, start, duration in faults:
        fl.inject(sim, db, fault, when=fl.Window(start=start, duration=duration))
    return sim


def gate(limits=None, model=shop, **values):
    limits = limits or {"at_least": {"success": 0.99}}
    return lab.gate(model, seeds=[1], until=END, overrides=values, workers=0, **limits)


def outcome(model=shop, **values):
    return lab.sweep(model, seeds=[1], until=END, overrides=values, workers=0).runs[0].finished[0]


@KEEP
def test_long_jobs_under_way_are_late_and_count_with_their_durations(keep):
    values = {"keep": keep, "exports": [50, 70]}
    _, exports = outcome(**values).clients
    assert (exports.stuck, exports.late, exports.standstill) == (0, 2, None)
    assert (exports.finished, exports.latency.max) == (0, 60)
    assert gate(**values)
    slowest = gate({"at_most": {"max": 59}}, **values).objectives[0]
    assert (slowest.verdict, slowest.observed) == ("missed", "60 s")
    assert not gate({"at_most": {"p999": 30}}, **values)


LOSS = fl.LostResponse(probability=0.3)
BROKEN = {
    "lost responses": {"faults": [(LOSS, 20, 20)]},
    "losses after a longer pause": {"faults": [(fl.Pause(), 10, 40), (LOSS, 70, 15)]},
    "a pause without an end": {"faults": [(fl.Pause(), 70, 1e9)]},
}


@pytest.mark.parametrize("name", BROKEN)
def test_broken_system_fails_alike_with_events_and_with_aggregates(name):
    gates = [gate(keep=keep, **BROKEN[name]) for keep in ("events", "aggregates")]
    assert [verdicts.objectives[0].verdict for verdicts in gates] == ["missed", "missed"]
    of_events, of_aggregates = (verdicts.results.runs[0].finished[0].total for verdicts in gates)
    assert of_events.stuck == of_aggregates.stuck > 5
    assert (of_events.standstill is None) == (of_aggregates.standstill is None)
    assert not of_events.unknown


@KEEP
def test_stall_that_clears_after_the_run_has_no_failure_but_meets_no_limit(keep):
    values = {"keep": keep, "faults": [(fl.Pause(), 70, 31)]}
    verdicts = gate({"at_most": {"error_rate": 0.01, "p99": 5, "max": 99}}, **values)
    total = verdicts.results.runs[0].finished[0].total
    assert [each.verdict for each in verdicts.objectives] == ["undecided", "missed", "undecided"]
    assert (total.error_rate, total.count, total.late) == (0, total.started, total.in_flight)
    assert total.standstill == pytest.approx(70, abs=3)


@KEEP
def test_stream_that_a_fault_held_from_its_start_has_stalled(keep):
    total = outcome(keep=keep, faults=[(fl.Pause(), 0, 110)]).total
    assert (total.error_rate, total.standstill) == (0, pytest.approx(0, abs=2))


BACKLOGS = {
    "a long slowdown": {"faults": [(fl.SlowDown(factor=20_000), 70, 1e6)]},
    "starvation": {"backend": {"concurrency": 1, "service_time": 0.7, "discipline": fl.Lifo()}},
}


@KEEP
@pytest.mark.parametrize("name", BACKLOGS)
def test_backlog_that_outlasts_the_load_gives_bounds(name, keep):
    total = outcome(keep=keep, **BACKLOGS[name]).total
    assert (total.stuck, total.error_rate, total.late + total.unknown) == (0, None, total.in_flight)
    assert total.bounds["error_rate"] == pytest.approx((0, total.unknown / total.started))
    assert total.bounds["max"].low > END or name == "starvation"


def pooled(seed=1, keep="events"):
    sim = fl.Simulation(seed, keep=keep)
    db = fl.Backend(sim, "db", concurrency=2, service_time=0.1)
    pool = fl.Bulkhead(sim, "pool", max_concurrent=4, max_wait=15)
    fl.Workload(sim, "web", fl.constant_rate(3), lambda: pool.call(db.request))
    fl.inject(sim, db, LOSS, when=fl.Window(start=60, duration=42))
    return sim


@KEEP
def test_work_behind_lost_requests_fails_and_only_those_are_stuck(keep):
    total = outcome(pooled, keep=keep).total
    assert (total.stuck, total.failed) == (4, total.started - total.ok)


def pooled_for_long(seed=1, keep="events"):
    sim = fl.Simulation(seed, keep=keep)
    db = fl.Backend(sim, "db", concurrency=2, service_time=0.1)
    pool = fl.Bulkhead(sim, "pool", max_concurrent=4, max_wait=20)
    fl.Workload(sim, "web", fl.poisson(3), lambda: pool.call(db.request))
    fl.inject(sim, db, LOSS, when=fl.Window(start=10, duration=20))
    return sim


@KEEP
def test_timeouts_of_most_requests_do_not_hide_the_lost_ones(keep):
    total = outcome(pooled_for_long, keep=keep).total
    assert total.finished > 2 * total.ok
    assert total.stuck == 4


def test_only_the_lost_requests_are_overdue():
    values = {"faults": [(LOSS, 20, 20)], "backend": {"concurrency": 50, "service_time": 3}}
    requests = work_named(lab.run(shop, until=END, overrides=values), "requests")
    lost = requests.unfinished.filter(requests.unfinished["start"] < 50)
    assert 0 < len(lost) < len(requests.unfinished)
    assert requests.overdue.equals(lost)


@KEEP
@pytest.mark.parametrize(
    "faults",
    [
        pytest.param([(fl.Pause(), start, 5) for start in range(17, 200, 20)], id="usual stalls"),
        pytest.param([(fl.Latency(delay=0.01), 0, 101)], id="a fault that holds nothing"),
    ],
)
def test_fault_at_the_end_is_not_blamed_for_long_jobs(faults, keep):
    assert not outcome(keep=keep, exports=[50, 70], faults=faults).total.stuck


@KEEP
def test_overloaded_queue_that_keeps_its_order_has_no_overdue_work(keep):
    total = outcome(keep=keep, faults=[(fl.SlowDown(factor=50), 60, 1e6)]).total
    assert (total.in_flight > 50, total.stuck, total.late) == (True, 0, total.in_flight)


@KEEP
@pytest.mark.parametrize(("export_time", "expected"), [(204, (0, 5)), (9e4, (0, 5)), (2e5, (5, 0))])
def test_wait_of_a_thousand_run_lengths_is_a_hang(export_time, expected, keep):
    _, exports = outcome(keep=keep, exports=range(5, 100, 20), export_time=export_time).clients
    assert (exports.stuck, exports.late, exports.unknown) == (*expected, 0)


@KEEP
def test_long_job_is_judged_by_its_whole_duration(keep):
    limits = {"at_least": {"success": 1}, "at_most": {"max": 3599}}
    verdicts = gate(limits, keep=keep, exports=[5], export_time=3600)
    assert sorted(each.verdict for each in verdicts.objectives) == ["met", "missed"]


@KEEP
@pytest.mark.parametrize("client", ["web", "exports"])
def test_job_in_service_hides_no_lost_request(client, keep):
    def one_is_lost(seed):
        sim = shop(seed, keep, exports=[5], export_time=3600)
        sim.call_at(10, lambda: fl.request(sim, client, sim.event))
        return sim

    assert outcome(one_is_lost).total.stuck == 1


@pytest.mark.parametrize("client", ["web", "exports"])
def test_long_jobs_that_wait_for_their_turn_do_not_starve(client):
    def one_exporter(seed):
        sim = shop(seed)
        exporter = fl.Backend(sim, "exporter", service_time=80)
        for start in (40, 50, 60):
            sim.call_at(start, lambda: fl.request(sim, client, exporter.request))
        return sim

    total = outcome(one_exporter).total
    assert (total.stuck, total.late >= 3) == (0, True)


@KEEP
def test_request_that_fails_long_after_the_run_has_failed(keep):
    def patient(seed):
        sim = fl.Simulation(seed, keep=keep)
        limit = fl.Timeout(sim, "limit", 90)
        fl.Workload(
            sim,
            "web",
            fl.constant_rate(1),
            lambda: limit.call(lambda: sim.sleep(1e9 if 50 <= sim.now < 53 else 0.1)),
        )
        return sim

    total = outcome(patient).total
    assert (total.failed, total.stuck, total.late) == (3, 0, 0)


@KEEP
def test_standstill_of_one_client_vetoes_only_its_own_limits(keep):
    def two_clients(seed):
        sim = shop(seed, keep)
        fl.ClosedLoop(
            sim, "robots", users=2, call=lambda: sim.event() if sim.now > 30 else sim.sleep(0.2)
        )
        return sim

    verdicts = gate({"at_least": {"success": 0.99, "robots.success": 0.99}}, two_clients)
    assert [objective.verdict for objective in verdicts.objectives] == ["met", "undecided"]
    assert "`robots` requests stopped finishing" in verdicts.results.cautions[0]


@KEEP
@pytest.mark.parametrize(("flush_at", "overdue"), [(150, False), (None, True)])
def test_messages_and_spans_are_followed_too(flush_at, overdue, keep):
    def batched(seed):
        sim = fl.Simulation(seed, keep=keep)
        jobs = fl.Queue(sim, "jobs")
        fl.Workload(sim, "web", fl.poisson(1), lambda: jobs.publish("job"))

        def flush():
            with sim.telemetry.span("flush"):
                yield sim.event() if flush_at is None else sim.timeout(flush_at)
                fl.Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.01))

        sim.process(flush())
        return sim

    kinds = {kind.name: work.stuck > 0 for kind, work in outcome(batched).kinds}
    assert kinds == {"messages": overdue, "flush": overdue}


def test_fault_after_the_end_does_not_strike_the_open_work():
    def doomed(seed):
        sim = shop(seed, exports=[50, 70])
        exporter = sim.components["backend", "exporter"]
        fl.inject(sim, exporter, fl.Outage(), when=fl.Once(at=END + 1))
        return sim

    assert outcome(doomed).clients[1].late == 2


def test_look_changes_no_event_and_its_verdict_is_saved(tmp_path):
    run = lab.run(shop, until=END, overrides={"exports": [50, 70]})
    by_hand = lab.run(shop(exports=[50, 70]), until=END)
    assert (run.digest, run.horizon) == (by_hand.digest, by_hand.horizon)
    assert reporting.summarise(by_hand).requests.unknown == 2

    run.save(tmp_path / "run")
    Aggregates.of(run).save(tmp_path / "run.json")
    summaries = [
        reporting.summarise(lab.load(tmp_path / "run")),
        reporting.summarise(run.between(40)),
        reporting.summarise_aggregates(Aggregates.load(tmp_path / "run.json")),
    ]
    assert [(summary.requests.stuck, summary.requests.late) for summary in summaries[::2]] == [
        (0, 3)
    ] * 2
    assert summaries[1].requests.stuck == 0


def test_late_request_counts_in_the_period_in_which_it_began(tmp_path):
    (tmp_path / "s.yaml").write_text(
        """
        name: reports
        description: One report takes a minute.
        seed: 1
        horizon: 100
        services: {db: {kind: backend, concurrency: 9, service_time: 0.1}}
        workloads: {web: {arrivals: {kind: constant, rate: 1}, call: [db]}}
        faults: [{kind: latency, service: db, start: 69.5, duration: 1, delay: 60}]
        objectives:
          - {client: web, metric: max, at_most: 1, until: 50}
          - {client: web, metric: max, at_most: 1, from: 50}
        """,
        encoding="utf-8",
    )
    objectives = reporting.summarise(lab.run(tmp_path / "s.yaml")).objectives
    assert [objective.observed for objective in objectives] == pytest.approx([0.1, 60.1])


def continued(act):
    """Return a model with two long jobs, which does something soon after the end of its run."""

    def model(seed=1):
        sim = shop(seed, exports=[50, 70])
        sim.call_at(END + 1, act)
        return sim

    return model


def test_model_that_breaks_after_its_end_is_still_followed():
    run = lab.run(continued(lambda: 1 / 0), until=END)
    assert (run.facts.status, run.work("exports")["duration"].to_list()) == ("complete", [60, 60])


def page(seed=1, *, ending="gather", returns_numbers=False):
    sim = fl.Simulation(seed)

    async def avatar():
        raise KeyError("no avatar")

    async def handle():
        picture = asyncio.create_task(avatar())
        body = asyncio.sleep(15)  # lab: allow-sleep it is on the virtual clock
        if ending == "gather":
            await asyncio.gather(picture, body, return_exceptions=True)
            return
        await body
        if ending == "never":
            await asyncio.Event().wait()
        with contextlib.suppress(KeyError):
            await picture

    sim.task(handle())
    if returns_numbers:
        sim.run(until=10)
        return {"pages": 1}
    return sim


@pytest.mark.parametrize("ending", ["gather", "await"])
def test_failed_task_that_is_awaited_after_the_end_is_no_defect(ending):
    facts = lab.run(page, until=10, overrides={"ending": ending}).facts
    assert facts.is_drained
    assert not facts.defects
    values = {"ending": ending, "returns_numbers": True}
    assert lab.gate(page, seeds=1, overrides=values, at_least={"pages": 1}, workers=0)


def test_failed_task_that_is_never_awaited_stays_a_defect():
    with pytest.warns(ModelDefect, match="no avatar"):
        lab.run(page, until=10, overrides={"ending": "never"})
    values = {"ending": "never", "returns_numbers": True}
    with pytest.warns(ModelDefect, match="no avatar"):
        assert not lab.gate(page, seeds=1, overrides=values, at_least={"pages": 1}, workers=0)


def test_partial_outage_that_the_model_makes_itself_misses_a_latency_limit_and_is_reported():
    def locked(seed=1):
        sim = fl.Simulation(seed)
        shards = sim.stream("shards")

        def query():
            is_locked = shards.random() < 0.5 and 70 < sim.now < 130
            return sim.at(130) if is_locked else sim.sleep(0.1)

        fl.Workload(sim, "web", fl.poisson(2), query)
        return sim

    assert gate({"at_most": {"p95": 30}}, locked).objectives[0].verdict == "missed"
    run = lab.run(locked, until=END)
    assert "delayed past the end" in printed(answer(Evidence(run)).card)
