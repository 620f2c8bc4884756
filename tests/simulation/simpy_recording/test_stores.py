"""Every store shows its level and its items, and has a role only if the model declares one."""

import weakref
from itertools import count

import pytest
import simpy

import foundation_lab
from foundation_lab import Simulation, analytics, lab, reporting
from foundation_lab.analytics.summaries.waiting import finding
from tests.simulation.simpy_recording.stores import (
    Thing,
    assigned_list,
    bakery,
    batch_with_rework,
    borrowers,
    constant_token,
    crawler,
    dispatcher_and_trips,
    dispatcher_of_jobs,
    every,
    filled,
    filled_by_a_process,
    finished_goods,
    fresh_tokens,
    machines_to_repair,
    numbered_beds,
    overloaded,
    recorded,
    returned_by_cleaners,
    round_robin,
    shared_mailbox,
    workers,
)


def usage(build, **options):
    return analytics.resource_usage(recorded(build, **options)).row(0, named=True)


# -- Pools -----------------------------------------------------------------------------------------


POOLS = [
    numbered_beds, assigned_list, fresh_tokens, filled_by_a_process, dispatcher_and_trips,
    returned_by_cleaners,
]  # fmt: skip


@pytest.mark.parametrize("build", POOLS)
def test_pool_has_the_figures_of_a_resource(build):
    row = usage(build, role="pool")
    assert (row["role"], row["pool_size"], row["mean_hold"]) == ("pool", 2, 3)
    assert row["utilisation"] == pytest.approx((49 * 3 + 2) / 200)


def test_pool_that_is_declared_after_its_first_loan_has_no_utilisation():
    def ward(env, store):
        numbered_beds(env, store)
        env.timeout(50).callbacks.append(lambda _: setattr(store, "role", "pool"))

    assert usage(ward)["utilisation"] is None


@pytest.mark.parametrize("token", [Thing, lambda: "bed"])
def test_pool_grows_with_an_item_that_nobody_has_borrowed(token):
    def ward(env, store):
        def extension():
            yield env.timeout(50.5)
            store.put(token())

        filled(store, [token(), token()])
        borrowers(env, store, 2, 3)
        env.process(extension())

    row = usage(ward, role="pool")
    assert (row["pool_size"], row["mean_hold"]) == (3, 3)


def test_any_process_may_return_an_item_while_its_borrower_lives_on():
    def ward(env, store):
        def patient():
            dirty.put((yield store.get()))
            yield env.timeout(1000)

        filled(store, [Thing(), Thing()])
        workers(env, dirty := simpy.Store(env), 2, 3, store.put)
        every(env, 2, patient)

    row = usage(ward, role="pool")
    assert (row["pool_size"], row["mean_hold"]) == (2, 3)


def test_cleaner_may_return_a_new_token_for_a_borrower_that_has_left():
    def ward(env, store):
        def patient():
            dirty.put((yield store.get()))

        filled(store, [Thing(), Thing()])
        workers(env, dirty := simpy.Store(env), 2, 3, lambda _: store.put(Thing()))
        every(env, 2, patient)

    row = usage(ward, role="pool")
    assert (row["pool_size"], row["mean_hold"]) == (2, 3)


def test_staff_that_is_sent_home_is_not_busy():
    def shifts(env, store):
        def end_of_shift():
            yield env.timeout(50.5)
            store.items.pop()

        filled(store, [Thing(), Thing()])
        borrowers(env, store, 2, 1)
        env.process(end_of_shift())

    row = usage(shifts, role="pool")
    assert (row["pool_size"], row["utilisation"]) == (1, pytest.approx(50 / 150.5))


def test_utilisation_of_a_pool_is_split_by_owner_and_by_window():
    recording = recorded(numbered_beds, role="pool")
    by_owner = analytics.resource_usage(recording, by="owner").filter(owner="borrower")
    assert by_owner.select("utilisation", "mean_hold").row(0) == (0.745, 3)
    windows = analytics.resource_usage(recording, window=50)
    assert windows["utilisation"].to_list() == [0.74, 0.75]


def test_loans_are_the_work_of_a_model():
    recording = recorded(numbered_beds, role="pool")
    assert recording.work().select("wait", "hold", "outcome").unique().rows() == [(0, 3, "ok")]
    assert recording.work()["sequence"].is_unique().all()
    assert analytics.heat_map(recording)["count"].sum() == 49


# -- Queues and stocks -----------------------------------------------------------------------------


QUEUES = [
    overloaded, constant_token, batch_with_rework, round_robin, crawler, shared_mailbox,
    machines_to_repair, dispatcher_of_jobs,
]  # fmt: skip


@pytest.mark.parametrize("build", [*POOLS, *QUEUES, bakery, finished_goods])
def test_store_without_a_role_has_items_and_a_level_but_no_utilisation(build):
    row = usage(build)
    assert (row["role"], row["utilisation"], row["pool_size"]) == (None, None, None)
    assert not row["is_bottleneck"]
    assert row["items"] > 0
    assert row["mean_level"] >= 0
    assert (row["mean_item_wait"] is None) == (build is finished_goods)


@pytest.mark.parametrize(
    ("build", "role", "is_bottleneck"),
    [(overloaded, None, None), (overloaded, "stock", False), (finished_goods, None, False)],
)
def test_bottleneck_is_unknown_if_the_items_that_wait_may_be_work(build, role, is_bottleneck):
    assert usage(build, role=role)["is_bottleneck"] is is_bottleneck


@pytest.mark.parametrize(("role", "stuck"), [(None, 0), ("stock", 0), ("queue", 90)])
def test_only_the_items_of_a_queue_can_be_stuck(role, stuck):
    def shelf(env, store):
        def taker():
            for _ in range(10):
                yield store.get()

        every(env, 1, lambda: store.put(Thing()))
        env.process(taker())

    run = recorded(shelf, role=role).with_objectives(at_least={"it.stuck": 1000})
    (verdict,) = reporting.summarise(run).objectives
    most = verdict.bounds.high if stuck else verdict.observed  # the model is not followed
    assert most == pytest.approx(stuck, abs=stuck / 10)
    assert lab.percentiles(run).frame["count", "error_rate"].rows() == [(10, None)]


@pytest.mark.parametrize(
    ("environment", "store"),
    [(simpy.Environment, simpy.Store), (Simulation, foundation_lab.PriorityStore)],
)
def test_queue_has_the_figures_of_its_items_beside_those_of_its_gets(environment, store):
    row = usage(overloaded, environment=environment, store=store, role="queue")
    assert (row["items"], row["items_left"], row["taken_share"]) == (100, 50, 0.5)
    assert (row["mean_item_wait"], row["is_bottleneck"]) == (24.5, True)
    assert (row["requests"], row["mean_wait"], row["still_waiting"]) == (50, 0, 0)


def test_filter_store_gives_each_item_its_own_wait():
    def picky(env, store):
        def worker():
            while True:
                yield store.get(lambda number: number % 2)
                yield env.timeout(1)

        numbers = count()
        every(env, 1, lambda: store.put(next(numbers)))
        env.process(worker())

    row = usage(picky, store=simpy.FilterStore)
    assert (row["mean_item_wait"], row["items_left"]) == (0, 50)


def test_job_that_the_model_removes_has_given_up():
    def impatient(env, store):
        def customer():
            store.put(job := Thing())
            yield env.timeout(0.5)
            if job in store.items:
                store.items.remove(job)

        every(env, 1, customer)
        workers(env, store, 1, 1.75)

    items = recorded(impatient).work()
    assert sorted(items.select("outcome", "error", "wait").unique().rows()) == [
        ("cancelled", "removed", 0.5),
        ("ok", None, 0),
    ]


def test_subclass_that_needs_no_requests_has_a_level_and_waits():
    class Buffer(simpy.Store):
        def _do_put(self, item):
            self.items.append(item)

        def _do_get(self):
            return self.items.pop(0)

    def line(env, store):
        def machine():
            while True:
                yield env.timeout(0.5)
                store._do_get()
                yield env.timeout(0.5)

        every(env, 1, lambda: store._do_put(Thing()))
        env.process(machine())

    row = usage(line, store=Buffer)
    assert (row["mean_level"], row["mean_item_wait"]) == (0.5, 0.5)


@pytest.mark.parametrize("delay", [0, 0.25])
def test_items_that_a_subclass_moves_to_another_list_stay_in_the_store(delay):
    class Oven(simpy.Store):
        def __init__(self, env):
            super().__init__(env)
            self.baked = []

        def put(self, loaf):
            self.items.append((loaf, delay))
            self._env.process(self.bake())

        def bake(self):
            yield self._env.timeout(delay)
            self.baked.append(self.items.pop(0)[0])

        def get(self):
            return self._trigger_get(None)

        def _trigger_get(self, _event):
            return self.baked.pop()  # the latest first

    waits = []

    def line(env, store):
        def seller():
            yield env.timeout(0.5)
            while True:
                waits.append(env.now - store.get()[0])
                yield env.timeout(2)

        every(env, 1, lambda: store.put([env.now]))
        env.process(seller())

    row = usage(line, store=Oven)
    assert (row["mean_item_wait"], set(waits)) == (0.5, {0.5})
    assert row["items_left"] == len(waits)
    assert row["mean_level"] == pytest.approx(len(waits) / 2, abs=1)


@pytest.mark.parametrize(("work", "is_doubted"), [(3, True), (0.5, False)])
def test_answer_names_a_full_queue_whose_waits_for_room_are_unknown(work, is_doubted):
    def line(env, store):
        def first_machine():
            while True:
                item = yield store.get()
                yield env.timeout(1.5)
                while len(buffer.items) == buffer.capacity:
                    yield env.timeout(0.25)
                buffer.items.append(item)

        def second_machine():
            while True:
                yield env.timeout(work)
                if buffer.items:
                    buffer.items.pop(0)

        buffer = simpy.Store(env, 2)
        buffer.role = store.role = "queue"
        every(env, 1, lambda: store.put(Thing()))
        env.process(first_machine())
        env.process(second_machine())

    answer = "; ".join(finding(recorded(line))[0]).replace("`", "")
    assert ("waits for room in buffer are not recorded" in answer) == is_doubted


def test_beds_that_open_late_and_return_through_a_queue_are_a_pool():
    def ward(env, beds):
        def opening():
            yield env.timeout(0.5)
            for number in range(4):
                beds.put(number)

        def patient():
            bed = yield beds.get()
            yield env.timeout(1.5)
            dirty.put(bed)

        def cleaner():
            while True:
                bed = yield dirty.get()
                yield env.timeout(0.5)
                beds.put(bed)

        dirty = simpy.Store(env)
        env.process(opening())
        env.process(cleaner())
        every(env, 1, patient)

    rows = analytics.resource_usage(recorded(ward, role="pool"))
    assert rows.select("role", "pool_size").rows() == [("pool", 4), (None, None)]
    assert rows["utilisation"][0] == pytest.approx(0.5, abs=0.02)


def test_new_token_that_has_the_id_of_a_freed_one_ends_the_loan():
    def tools(env, store):
        def borrower():
            yield store.get()
            yield env.timeout(1)
            store.put(Thing())

        filled(store, [Thing(), Thing()])
        every(env, 2, borrower)

    row = usage(tools, role="pool")
    assert (row["role"], row["pool_size"], row["utilisation"]) == ("pool", 2, 0.25)


def test_recording_keeps_no_finished_job_alive():
    in_progress, most = weakref.WeakSet(), []

    def shop(env, store):
        def order():
            in_progress.add(job := Thing())
            store.put(job)
            most.append(len(in_progress))

        every(env, 1, order)
        workers(env, store, 1, 0.5)

    assert usage(shop)["items"] == 100
    assert max(most) <= 2


def test_full_buffer_passes_the_blame_to_the_workers_behind_it():
    def line(env, store):
        def first_machine():
            while True:
                item = yield store.get()
                yield env.timeout(0.5)
                yield buffer.put(item)

        buffer = simpy.Store(env, 2)
        buffer.role = store.role = "queue"
        every(env, 1, lambda: store.put(Thing()))
        env.process(first_machine())
        workers(env, buffer, 1, 2)

    rows = analytics.resource_usage(recorded(line)).select("resource", "waits_for", "is_bottleneck")
    assert rows.rows() == [("it", "buffer", False), ("buffer", None, True)]


@pytest.mark.parametrize(("stated", "role"), [("stock", "stock"), ("nurses", None)])
def test_model_can_state_the_role(stated, role):
    def build(env, store):
        store.role = stated
        overloaded(env, store)

    assert usage(build)["role"] == role


def test_items_count_from_the_warm_up_and_in_a_part_of_the_run():
    assert recorded(overloaded, warm_up=40).work()["start"].to_list() == list(range(40, 50))
    assert usage(overloaded, warm_up=40)["mean_item_wait"] == 44.5
    assert recorded(overloaded).between(10, 25).work()["start"].to_list() == list(range(10, 25))


def test_saved_recording_keeps_the_roles(tmp_path):
    recording = recorded(returned_by_cleaners, role="pool")
    recording.save(tmp_path / "run")
    saved = analytics.resource_usage(lab.load(tmp_path / "run"))
    assert saved.equals(analytics.resource_usage(recording))


# -- Experiments -----------------------------------------------------------------------------------


def office(seed, clerks):
    def build(env, store):
        every(env, 1, lambda: store.put(Thing()))
        workers(env, store, clerks, 2.5)

    return recorded(build)


def test_sweep_shows_the_gets_and_the_items_of_a_store():
    results = lab.sweep(office, {"clerks": [1, 3, 9]}, seeds=2, workers=0)
    of_items = ["it.mean_item_wait", "it.p95_item_wait", "it.items_left"]
    of_gets = ["it.mean_wait", "it.p95_wait", "it.still_waiting"]
    assert [metric.name for metric in results.metrics()] == [*of_gets, *of_items]
    assert "Only 40 % (clerks=1) of the items in it were taken" in results.cautions[0]


def test_find_counts_the_items_that_were_never_taken():
    found = lab.find(office, "clerks", [1, 2], "it.mean_item_wait", at_most=50, workers=0)
    assert found.value == 2
