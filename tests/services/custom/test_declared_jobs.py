"""``work(jobs=...)``: the waits, utilisation and bottleneck of a custom service."""

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.series.grid import Grid
from foundation_lab.analytics.series.service_series import series_of_services
from foundation_lab.analytics.summaries.waiting import among_services
from foundation_lab.analytics.utilisation.totals import rows_of_totals
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.custom_services import doubtful_utilisations, undeclared_services
from foundation_lab.reporting import summarise
from foundation_lab.reporting.views.activity import activity
from foundation_lab.reporting.views.windows import ViewWindows
from tests.captions import caption_of


def service_with(loop):
    return type("Own", (fl.CustomService,), {"main": loop})


def built(loop, times, *, fault=None, patience=None, keep="events"):
    sim = fl.Simulation(seed=1, keep=keep)
    call = (service := service_with(loop)(sim, "it")).request
    if patience is not None:
        limit = fl.Timeout(sim, "patience", patience)
        call = lambda: limit.call(service.request)  # noqa: E731
    fl.Workload(sim, "users", fl.timestamps(times) if isinstance(times, list) else times, call)
    if fault is not None:
        fl.inject(sim, service, fault)
    return sim


def usage(loop, times, until=10, **options):
    """Return the service's row, after checking that a run without events gives the same means."""
    sim, lean = (built(loop, times, keep=keep, **options) for keep in ("events", "aggregates"))
    sim.run(until=until)
    lean.run(until=until)
    row = analytics.resource_usage(sim.recording).row(0, named=True)
    (totals,) = rows_of_totals(lean.aggregates)
    for name in ("capacity", "requests", "utilisation", "mean_level", "mean_queue", "mean_wait"):
        assert totals[name] == pytest.approx(row[name]), name
    return row


def check(row, **expected):
    assert {name: row[name] for name in expected} == pytest.approx(expected)


def one_by_one(self):
    while True:
        job = (yield from self.wait_for_jobs())[0]
        yield from self.work(1, jobs=job)
        job.finish()


def batches(self):
    while True:
        batch = yield from self.wait_for_jobs()
        yield from self.work(2, jobs=iter(batch))
        for job in batch:
            job.finish()


def round_robin(self):
    while True:
        for job in (yield from self.wait_for_jobs()):
            yield from self.work(0.5, jobs=[job])
            job.size -= 0.5
            if not job.size:
                job.finish()


def newest_first(self):
    while True:
        job = (yield from self.wait_for_jobs())[-1]
        job.size = yield from self.work(job.size, jobs=[job], preemptible=True)
        if not job.size:
            job.finish()


def sharing(self):
    while True:
        jobs = yield from self.wait_for_jobs()
        needed = min(job.size for job in jobs) * len(jobs)
        left = yield from self.work(needed, jobs=jobs, preemptible=True)
        for job in jobs:
            job.size -= (needed - left) / len(jobs)
            if job.size < 1e-9:
                job.finish()


def new_jobs(self):
    """Wait for the jobs that the loop has not seen yet."""
    seen = vars(self).setdefault("seen", set())
    while not (new := [job for job in (yield from self.wait_for_jobs()) if job not in seen]):
        yield from self.work(1000, preemptible=True, jobs=[])
    seen.update(new)
    return new


def polling_workers(self):
    taken = set()

    def worker():
        while True:
            jobs = yield from self.wait_for_jobs(len(taken) + 1)
            if free := [job for job in jobs if job not in taken]:
                taken.add(job := free[0])
                yield from self.work(1, jobs=job)
                taken.remove(job)
                job.finish()

    yield self.sim.all_of([self.sim.process(worker(), daemon=True) for _ in range(3)])


def workers_at_a_store(self):
    inbox = self.sim.Store()

    def worker():
        while True:
            yield from self.work(1, jobs=(job := (yield inbox.get())))
            job.finish()

    for _ in range(3):
        self.sim.process(worker(), daemon=True)
    while True:
        for job in (yield from new_jobs(self)):
            inbox.put(job)


def dispatcher(limit):
    def main(self):
        slots = self.sim.Resource(limit)

        def serve(job):
            with slots.request() as turn:
                yield turn
                yield from self.work(1, jobs=job)
            job.finish()

        while True:
            for job in (yield from new_jobs(self)):
                self.sim.process(serve(job))

    return main


# -- Waits and utilisation -------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("loop", "workers"),
    [(one_by_one, 1), (polling_workers, 3), (workers_at_a_store, 3), (dispatcher(3), 3)],
)
@pytest.mark.parametrize("load", [0.7, 1.3])
def test_figures_are_those_of_a_backend(loop, workers, load):
    times = np.random.default_rng(1).exponential(1 / (load * workers), 600).cumsum().tolist()
    own, sim = built(loop, times), fl.Simulation()
    backend = fl.Backend(sim, "it", service_time=1, concurrency=workers)
    fl.Workload(sim, "users", fl.timestamps(times), backend.request)
    own.run(until=120)
    sim.run(until=120)
    for options in ({}, {"start": 30, "end": 90}, {"window": 20}):
        found, expected = (
            analytics.resource_usage(each.recording, **options).drop("kind").to_dicts()
            for each in (own, sim)
        )
        assert found == [pytest.approx(row) for row in expected]


def test_a_batch_occupies_one_worker():
    row = usage(batches, [0, 1, 1, 1])
    check(row, capacity=1, requests=4, utilisation=0.4, mean_wait=0.75, mean_hold=2, max_queue=3)


def test_waits_between_slices_count_once_per_job():
    # The second job arrives during the first slice of the first: a a b b. The next two alternate.
    row = usage(round_robin, [0, 0.25, 5, 5.25, 5.25])
    check(row, requests=5, utilisation=0.5, mean_hold=1)
    sim = built(round_robin, [0, 0.25, 5, 5.25, 5.25])
    sim.run(until=10)
    waits = sim.recording.requests["duration"] - 1
    check(row, mean_wait=waits.mean(), max_wait=waits.max(), mean_queue=waits.sum() / 10)


def test_preempted_job_waits():
    row = usage(newest_first, [0, 0.5])
    check(row, requests=2, utilisation=0.2, mean_wait=0.5, max_wait=1, mean_hold=1)


def test_preempted_job_still_waits_at_the_end():
    row = usage(newest_first, [0, 0.5], until=1)
    check(row, requests=2, utilisation=1, mean_queue=0.5, still_waiting=1)


def test_shared_processor_has_no_queue():
    check(usage(sharing, [0, 0.5]), requests=2, utilisation=0.2, mean_wait=0, mean_hold=1.5)


def test_slowdown_keeps_the_worker_busy():
    check(usage(one_by_one, [1, 1], fault=fl.SlowDown(factor=3)), utilisation=0.6, mean_wait=1.5)


def test_set_up_keeps_the_worker_busy_while_the_job_waits():
    def main(self):
        while True:
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(0.5)
            yield from self.work(1, jobs=job)
            job.finish()

    check(usage(main, [0, 5]), utilisation=0.3, mean_wait=0.5, mean_hold=1)


def test_housekeeping_in_another_process_is_no_worker():
    def main(self):
        self.sim.process(self.work(7))
        yield from one_by_one(self)

    check(usage(main, [1]), capacity=1, utilisation=0.1)


def test_worker_that_stays_with_its_job_is_serving_it():
    def main(self):
        while True:
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(0, jobs=job)
            yield 1
            yield from self.work(0.5, jobs=job)
            yield 0.5
            job.finish()

    check(usage(main, [0, 1]), utilisation=0.4, mean_wait=0.5, mean_hold=2)
    check(usage(main, [0, 9.5]), utilisation=0.25, mean_queue=0)
    check(usage(main, [0], patience=1.75), utilisation=0.2, mean_queue=0)


def test_job_waits_between_stages_although_its_first_worker_is_idle():
    def main(self):
        first, second = self.sim.Store(), self.sim.Store()

        def parse():
            while True:
                yield from self.work(0.1, jobs=(job := (yield first.get())))
                second.put(job)

        def render():
            while True:
                yield from self.work(2, jobs=(job := (yield second.get())))
                job.finish()

        self.sim.process(parse(), daemon=True)
        self.sim.process(render(), daemon=True)
        while True:
            for job in (yield from new_jobs(self)):
                first.put(job)

    row = usage(main, [0, 0.5])
    check(row, capacity=2, utilisation=0.21, mean_wait=0.75, mean_hold=2.1, is_bottleneck=True)


def test_job_waits_for_an_answer_from_another_process():
    def main(self):
        (job,) = yield from self.wait_for_jobs()
        yield from self.work(1, jobs=job)
        self.sim.call_in(2, job.finish)
        yield 100

    check(usage(main, [0]), utilisation=0.1, mean_wait=2, mean_hold=1)


def test_job_is_in_service_until_its_last_worker_ends():
    def main(self):
        (job,) = yield from self.wait_for_jobs()
        yield self.sim.all_of([self.sim.process(self.work(each, jobs=job)) for each in (3, 1)])
        job.finish()

    check(usage(main, [0]), mean_wait=0, mean_hold=3, mean_level=0.4)


def test_jobs_that_give_up_have_waited():
    row = usage(one_by_one, [0, 0.1, 0.2], patience=1.5)
    check(row, requests=3, withdrawn=1, utilisation=0.2, mean_queue=0.24, mean_wait=0.45)


def test_crash_drops_the_queue_and_keeps_the_capacity():
    row = usage(one_by_one, [0, 0.25, 6], fault=fl.Crash(start=0.5, down_for=4))
    check(row, capacity=1, requests=3, withdrawn=1, utilisation=0.15, mean_queue=0.025)


def test_time_after_a_final_crash_counts():
    check(usage(one_by_one, [0], fault=fl.Crash(start=4)), capacity=1, utilisation=0.1)


def test_workers_that_survive_a_restart_are_counted():
    row = usage(polling_workers, [0, 7], fault=fl.Crash(start=4, down_for=1))
    # An old worker and a new one both take the second job.
    check(row, capacity=6, utilisation=3 / (3 * 5 + 6 * 5))


def test_rejected_and_instant_answers_need_no_work():
    def main(self):
        for action in ("work", "hit", "reject"):
            job = (yield from self.wait_for_jobs())[0]
            if action == "work":
                yield from self.work(1, jobs=job)
            job.fail(fl.Rejected("full")) if action == "reject" else job.finish()
        yield 100

    check(usage(main, [0, 0.5, 3]), requests=3, rejected=1, mean_wait=0.25, utilisation=0.1)


# -- The number of workers -------------------------------------------------------------------------


@pytest.mark.parametrize("loop", [polling_workers, workers_at_a_store])
def test_workers_that_never_get_a_job_count(loop):
    sim = built(loop, [1])
    service_with(loop)(sim, "twin")
    sim.run(until=10)
    (row,) = analytics.resource_usage(sim.recording).to_dicts()
    check(row, capacity=3, utilisation=1 / 30)


@pytest.mark.parametrize("times", [[0, 0.5, 0.7, 5], [9.5]])
def test_dispatcher_that_never_reaches_its_limit_has_no_utilisation(times):
    row = usage(dispatcher(5), times)
    check(row, capacity=None, utilisation=None, mean_wait=0, is_bottleneck=False)


def test_waits_below_the_peak_establish_no_limit():
    def main(self):
        def serve(job):
            yield from self.work(1, jobs=job)
            job.finish()

        while True:
            for job in (yield from new_jobs(self)):
                yield 0.5
                self.sim.process(serve(job))

    row = usage(main, fl.poisson(3), until=100)
    check(row, capacity=None, utilisation=None, is_bottleneck=True)


# -- Arguments -------------------------------------------------------------------------------------


@pytest.mark.parametrize("jobs", [3, "job", [None], ([],)])
def test_other_things_than_jobs_are_refused(jobs):
    service = service_with(one_by_one)(fl.Simulation(), "it")
    with pytest.raises(TypeError, match="wait_for_jobs"):
        next(service.work(1, jobs=jobs))


def test_jobs_of_another_service_are_refused():
    def main(self):
        yield from other.work(1, jobs=(yield from self.wait_for_jobs()))

    other = service_with(one_by_one)(sim := built(main, [0]), "other")
    with pytest.raises(ValueError, match=r"'it'.*'other'"):
        sim.run()


def test_finished_jobs_are_harmless():
    def main(self):
        while True:
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(1, jobs=[job, job])
            job.finish()
            yield from self.work(1, jobs=job)
            job.finish()

    check(usage(main, [0, 1]), requests=2, utilisation=0.4, mean_wait=0.5, mean_hold=1)


# -- In the analyses -------------------------------------------------------------------------------


def renderer(declared):
    def main(self):
        for number in range(10**6):
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(0.1, jobs=[job] if declared(number) else None)
            job.finish()

    return main


def admits_at_once(self):
    """All waits of these jobs come after their first turn."""
    while True:
        jobs = yield from self.wait_for_jobs()
        yield from self.work(0, jobs=jobs)
        jobs[0].size = yield from self.work(jobs[0].size, jobs=jobs[0], preemptible=True)
        if not jobs[0].size:
            jobs[0].finish()


DECLARED, UNDECLARED = renderer(lambda _: True), renderer(lambda _: False)


def behind_a_gateway(loop, rate=11, seed=1):
    sim = fl.Simulation(seed=seed)
    service, gateway = service_with(loop)(sim, "it"), fl.Server(sim, "gateway", workers=8)
    page = gateway.endpoint(lambda _call: service.request(), "page")
    fl.Workload(sim, "users", fl.poisson(rate), page)
    return sim


def verdicts(sim, until=120):
    sim.run(until=until)
    return dict(analytics.resource_usage(sim.recording)["resource", "is_bottleneck"].rows())


def test_declaring_jobs_keeps_the_digest():
    sims = [behind_a_gateway(each) for each in (DECLARED, UNDECLARED)]
    assert len({sim.run(until=20) or sim.recording.digest for sim in sims}) == 1


@pytest.mark.parametrize(
    "loop", [DECLARED, round_robin, admits_at_once, dispatcher(2)], ids=range(4)
)
def test_service_is_the_bottleneck_behind_a_waiting_server(loop):
    assert verdicts(behind_a_gateway(loop)) == {"it": True, "gateway": False}


@pytest.mark.parametrize(
    "loop", [UNDECLARED, renderer(lambda number: number % 2 == 0)], ids=["no", "some"]
)
def test_server_that_waits_for_an_undeclared_service_is_not_the_bottleneck(loop):
    assert verdicts(sim := behind_a_gateway(loop)) == {"gateway": None}
    assert undeclared_services(sim.recording) == {"it"}


@pytest.mark.parametrize(("rate", "expected"), [(9.5, None), (1, True)])
def test_unrelated_queue_is_named_only_if_it_holds_more_time(rate, expected):
    sim = built(UNDECLARED, fl.poisson(rate))
    fl.Workload(sim, "clerks", fl.poisson(7), fl.Backend(sim, "db", service_time=0.1).request)
    assert verdicts(sim) == {"db": expected}


def test_backend_that_holds_up_the_worker_is_the_bottleneck():
    def main(self):
        while True:
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(0.01, jobs=job)
            yield from db.request()
            job.finish()

    db = fl.Backend(sim := built(main, fl.poisson(3)), "db", service_time=0.1)
    fl.ClosedLoop(sim, "reports", users=5, think_time=0.01, call=db.request)
    assert verdicts(sim) == {"it": False, "db": True}
    assert analytics.resource_usage(sim.recording)["waits_for"].to_list() == ["db", None]


@pytest.mark.parametrize("loop", [one_by_one, round_robin, newest_first, workers_at_a_store])
def test_breakdown_has_only_the_work_as_service(loop):
    run = lab.run(lambda seed: built(loop, fl.poisson(0.9)), until=600)
    phases = dict(lab.breakdown(run).frame.filter(stage="it")["phase", "slowest"].rows())
    assert phases["service"] == pytest.approx(1)
    assert phases["waiting"] > 0


def test_breakdown_has_the_waits_of_each_worker_at_a_backend():
    def main(self):
        def worker():
            while True:
                job = yield inbox.get()
                yield from self.work(0.01, jobs=job)
                yield from db.request()
                job.finish()

        inbox = self.sim.Store()
        for _ in range(8):
            self.sim.process(worker(), daemon=True)
        while True:
            for job in (yield from new_jobs(self)):
                inbox.put(job)

    db = fl.Backend(sim := built(main, fl.poisson(8)), "db", service_time=0.1)
    sim.run(until=100)
    service = lab.breakdown(sim.recording).frame.filter(phase="service")
    assert service["typical", "slowest"].sum().row(0) == pytest.approx((0.11, 0.11))


def away(before=0, after=0, *, is_declared=False):
    def main(self):
        yield from self.work(0)
        while True:
            job = (yield from self.wait_for_jobs())[0]
            if is_declared:
                yield from self.work(0, jobs=job)
            yield before
            yield from self.work(1, jobs=job)
            job.finish()
            yield after
            if is_declared:
                job.finish()

    return main


@pytest.mark.parametrize(("before", "after"), [(2, 0), (0, 2), (1, 1)])
@pytest.mark.parametrize("is_declared", [False, True])
def test_time_outside_work_is_declared_or_doubted(before, after, is_declared):
    loop = away(before, after, is_declared=is_declared)
    check(usage(loop, [0, 1]), utilisation=0.6 if is_declared else 0.2)
    run = lab.run(lambda seed: built(loop, [0, 1]), until=10)
    assert list(doubtful_utilisations(run.facts)) == ([] if is_declared else ["it"])
    assert run.facts.resources[0].away_seconds == (0 if is_declared else 4)
    caption = caption_of(analytics.resource_usage(run))
    assert ("job.finish()" in caption) != is_declared


@pytest.mark.parametrize(("after", "count"), [(0.2, 0), (0.3, 1)])
def test_gate_warns_of_a_doubtful_utilisation(after, count, recwarn):
    def model(seed):
        return built(away(after=after), [0, 1])

    assert lab.gate(model, seeds=1, until=10, at_most={"it.utilisation": 0.5}, workers=0)
    assert len(recwarn) == count


def at_slots(self):
    yield from self.slots.acquire()
    yield 1
    self.slots.release()


def at_claimed_slots(self):
    if turn := self.slots.claim():
        yield turn | self.sim.timeout(99)
    yield 1
    self.slots.release()


def at_an_event(self):
    earlier, self.last = self.last, (done := self.sim.event())
    if earlier is not None:
        yield earlier
    yield 1
    done.succeed()


def at_a_resource(self):
    with self.resource.request() as turn:
        yield turn
        yield 1


def at_a_backend(self):
    yield from self.db.request()


def at_another_service(self):
    yield from self.other.request()


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        (at_slots, {"it"}),
        (at_claimed_slots, {"it"}),
        (at_an_event, {"it"}),
        (at_a_resource, set()),
        (at_a_backend, set()),
        (at_another_service, {"other"}),
    ],
)
def test_method_that_queues_its_callers_unrecorded_is_undeclared(request_, expected):
    sim = fl.Simulation()
    service = type("Own", (fl.CustomService,), {"request": request_})(sim, "it")
    service.other = type("Other", (fl.CustomService,), {"request": at_slots})(sim, "other")
    service.slots = service.other.slots = fl.Slots(sim, 1)
    service.last, service.resource = None, sim.Resource(1)
    service.db = fl.Backend(sim, "db", service_time=1)
    fl.Workload(sim, "users", fl.timestamps([0, 0.1, 0.2]), service.request)
    sim.run(until=9)
    assert undeclared_services(sim.recording) == expected


def test_saved_run_period_summary_and_sweep_agree(tmp_path):
    def model(seed):
        return built(round_robin, fl.poisson(0.8))

    run = lab.run(model, until=100)
    run.save(tmp_path / "run")
    rows = analytics.resource_usage(run)
    assert analytics.resource_usage(Recording.load(tmp_path / "run")).equals(rows)
    period = analytics.resource_usage(run, start=20, end=60)
    assert analytics.resource_usage(run.between(20, 60)).equals(period)
    (row,) = rows.to_dicts()
    assert summarise(run).usage[0].utilisation == pytest.approx(row["utilisation"])
    sweep = lab.sweep(model, seeds=1, until=100, workers=0, progress=False)
    for name in ("utilisation", "mean_wait", "p95_wait"):
        assert sweep.summary(f"it.{name}")["estimate"].item() == pytest.approx(row[name])


def test_self_time_leaves_out_the_wait():
    run = lab.run(lambda seed: built(round_robin, fl.poisson(0.9)), until=300)
    series = series_of_services(run, Grid.over(0, 300, 300), 10).series
    found = {one.measure: one.values.item() for one in series if one.subject == "it"}
    row = analytics.resource_usage(run).row(0, named=True)
    check(found, **{"own time": 1, "utilisation": row["utilisation"], "queue": row["mean_queue"]})


def test_process_per_job_needs_constant_memory_without_events():
    sim = built(dispatcher(3), fl.poisson(2), keep="aggregates")
    sim.run(until=1000)
    log = sim.components["own", "it"]._CustomService__log
    assert len(log.latest) < 200
    assert rows_of_totals(sim.aggregates)[0]["utilisation"] == pytest.approx(2 / 3, rel=0.1)


def test_report_shows_the_line_to_add():
    sim = behind_a_gateway(UNDECLARED)
    sim.run(until=60)
    assert "jobs=[job]" in among_services(sim.recording)[0]


def test_playback_shows_workers_and_waiting_jobs():
    sim = built(batches, [0, 1, 1, 1])
    sim.run(until=10)
    run = sim.recording
    services = activity(run, run.calls, ViewWindows(run.horizon, run.clock)).services
    (own,) = (each for each in services if each.name == "it")
    assert (own.busy.max(), own.waiting.max(), own.capacity.max()) == pytest.approx((1, 3, 1))
