"""Likely mistakes in a model become cautions, and reach each entry point once."""

import asyncio
import threading
import time
import warnings
from time import sleep as real_wait

import pytest

from foundation_lab import (
    Backend,
    Cache,
    CapacityLoss,
    Once,
    OnEvent,
    Outage,
    Periodic,
    Poisson,
    Server,
    Simulation,
    Window,
    Workload,
    inject,
    lab,
    poisson,
)

MOMENT = 1e-9
ONE_RUN = {"seeds": 1, "until": 5, "workers": 0}


def warned(call, *args, **options):
    """Return a call's result and warnings. Errors stay switched on, and must not be raised."""
    with warnings.catch_warnings(record=True, action="error") as seen:
        return call(*args, **options), seen


def kinds(run):
    return [caution.kind for caution in run.facts._all_cautions]


def shop(seed=1, step=None, when=None, *, in_background=True):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.01)

    def handle():
        if step is not None:
            step(sim)
        yield from db.request()

    Workload(sim, "web", poisson(2), db.request if in_background else handle)
    if in_background:
        sim.process(handle())
    if when is not None:
        inject(sim, db, Outage(), when=when)
    return sim


def sleeps(_sim):
    real_wait(MOMENT)  # lab: allow-sleep the mistake under test


def forgets_yield(sim):
    sim.timeout(1)


def sleeps_beside_a_task(sim):
    sim.task(asyncio.Event().wait())
    sleeps(sim)  # lab: allow-sleep the mistake under test


def sleeps_in_a_thread(sim):
    thread = threading.Thread(target=sleeps, args=[sim])
    thread.start()
    thread.join()


def sleeps_in_a_task(sim):
    async def blocking():
        sleeps(sim)  # lab: allow-sleep the mistake under test

    sim.task(blocking())


def uses_a_timeout(sim):
    sim.timeout(1).callbacks.append(id)
    if sim.now < 0:
        sim.timeout(1)


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        (sleeps, ["real_sleep"]),
        (sleeps_beside_a_task, ["real_sleep"]),
        (sleeps_in_a_thread, []),
        (sleeps_in_a_task, []),
        (uses_a_timeout, []),
        (lambda _: real_wait(0), []),  # lab: allow-sleep takes no time
    ],
)
def test_lost_wait_is_a_caution_with_one_warning(step, expected):
    for model in (lambda: shop(step=step), shop(step=step)):
        run, seen = warned(lab.run, model, until=5)
        assert (kinds(run), len(seen), run.facts.defects) == (expected, len(expected), ())
    assert real_wait.__self__ is time


def test_waits_outside_processes_are_ignored():
    def model():
        sleeps(sim := shop())  # lab: allow-sleep the mistake under test
        forgets_yield(sim)
        return sim

    assert kinds(lab.run(model, until=5, progress=sleeps)) == []


@pytest.mark.parametrize(
    ("when", "is_late"),
    [
        (Window(start=30_000, duration=5_000), True),
        (Periodic(every=60, duration=1), True),
        (Poisson(rate=1, start=60, duration=1), True),
        (Once(at=5), True),
        (Once(at=4.9), False),
        (Periodic(every=3, duration=1), False),
        (Poisson(rate=1e-9, duration=1), False),
        (OnEvent(event="service.stopped"), False),
    ],
)
def test_fault_after_the_end_is_a_caution_without_a_warning(when, is_late):
    run, seen = warned(lab.run, lambda: shop(when=when), until=5)
    assert (kinds(run), seen) == (["late_fault"] * is_late, [])


@pytest.mark.parametrize(("delay", "expected"), [(2, []), (2000, ["late_fault"])])
def test_next_fault_of_a_chaos_process_is_late_only_if_none_began(delay, expected):
    def chaos(sim):
        inject(sim, sim.components["backend", "db"], Outage(start=sim.now + delay, duration=0.1))

    assert kinds(lab.run(shop(step=chaos, in_background=False), until=5)) == expected


def test_second_fault_is_late_unless_the_run_is_unfinished():
    sim = shop(when=Once(at=1))
    inject(sim, sim.components["backend", "db"], Outage(start=9))
    assert kinds(sim.recording) == []
    sim.run(until=2)
    assert kinds(sim.recording) == ["late_fault"]
    sim.call_at(3, sim.stop)
    sim.run(until=20)
    assert kinds(sim.recording) == []


@pytest.mark.parametrize(("workers", "share", "count"), [(None, 0.5, 1), (None, 1, 0), (4, 0.5, 0)])
def test_losing_some_of_unlimited_workers_has_no_effect(workers, share, count):
    sim = Simulation()
    inject(sim, Server(sim, "api", workers=workers), CapacityLoss(share=share))
    assert kinds(lab.run(sim, until=1)) == ["ineffective_fault"] * count


def test_caution_on_a_scenario_is_saved_and_shown_once(tmp_path):
    lab.run("library_outage", until=1).save(tmp_path / "run")
    run = lab.load(tmp_path / "run")
    (caution,) = run.facts.cautions
    assert lab.aggregate("library_outage", until=1).facts.cautions == (caution,)
    for text in (run._repr_html_(), str(run), str(lab.percentiles(run))):
        assert text.count(caution.text.partition("`")[0]) == 1


def test_late_fault_warns_only_in_a_passing_gate():
    options = {"overrides": {"when": Once(at=30_000)}, **ONE_RUN}
    results, of_sweep = warned(lab.sweep, shop, **options)
    passed, of_pass = warned(lab.gate, shop, at_most={"p99": 1}, **options)
    failed, of_failure = warned(lab.gate, shop, at_most={"p99": 0.001}, **options)
    assert (bool(passed), bool(failed)) == (True, False)
    assert (len(of_sweep), len(of_pass), len(of_failure)) == (0, 1, 0)
    (caution,) = passed.cautions
    assert caution in results.cautions


@pytest.mark.parametrize("workers", [0, 1])
def test_gate_warns_once_of_a_real_sleep(workers):
    options = {"overrides": {"step": sleeps}, "seeds": 2, "until": 5, "workers": workers}
    verdicts, seen = warned(lab.gate, shop, at_most={"p99": 1}, **options)
    assert verdicts
    assert [str(each.message) for each in seen] == verdicts.cautions != []


def test_function_that_returns_a_number_names_the_affected_setting():
    def events(seed, slow):
        return len(lab.run(shop(seed, sleeps if slow else None), until=5))

    results, seen = warned(lab.sweep, events, {"slow": [0, 1]}, seeds=1, workers=0)
    assert len(seen) == 1
    assert "slow=1" in results.cautions[0]


def cached(seed=1, keys=({},), ttl=60):
    sim = Simulation(seed)
    cache, db = Cache(sim, "prices", ttl=ttl), Backend(sim, "db", service_time=MOMENT)
    for number, key in enumerate(keys):
        Workload(sim, f"web{number}", poisson(5), lambda key=key: cache.call(db.request, **key))
    return sim


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({}, ["keyless_cache"]),
        ({"keys": [{"key": ""}]}, []),
        ({"keys": [{}, {"key": "tea"}]}, []),
        ({"ttl": MOMENT}, []),
    ],
    ids=["no key", "explicit key", "some keys", "no hits"],
)
def test_cache_that_is_never_given_a_key_gets_a_caution(values, expected):
    run, seen = warned(lab.run, cached, until=5, overrides=values)
    assert (kinds(run), seen) == (expected, [])


def test_cache_without_keys_is_shown_and_saved(tmp_path):
    lab.run(cached, until=5).save(tmp_path / "run")
    run = lab.load(tmp_path / "run")
    assert run.facts.cautions == lab.aggregate(cached, until=5).facts.cautions
    assert kinds(run) == ["keyless_cache"]
    shown = str(run), run._repr_html_(), *lab.percentiles(run).cautions
    assert ["has a key" in text for text in shown] == [True] * 3


def test_passing_gate_warns_of_a_cache_without_keys():
    verdicts, seen = warned(lab.gate, cached, at_least={"success": 0.99}, **ONE_RUN)
    assert verdicts
    assert ["prices" in str(each.message) for each in seen] == [True]


def test_explicit_empty_key_gives_the_same_events():
    explicit = lab.run(cached, until=5, overrides={"keys": [{"key": ""}]})
    assert explicit.digest == lab.run(cached, until=5).digest


def test_scenario_that_declares_one_key_gets_no_caution():
    assert kinds(lab.run("cache_stampede", until=5)) == []
