from __future__ import annotations

import traceback
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab.errors import BackendError, ServiceDown, ServiceError
from foundation_lab.services import Backend, Cache, Timeout
from foundation_lab.services.cache import PendingLoad
from foundation_lab.simulation.engine import Simulation
from tests.sizes import examples

if TYPE_CHECKING:
    from collections.abc import Generator, Hashable

    from foundation_lab.simulation.kernel.process import Process


class Loader:
    """Loader that returns the number of the load after `duration` seconds; some loads fail."""

    def __init__(self, duration: float = 1.0, errors: dict[int, Exception] | None = None) -> None:
        self.duration = duration
        self.errors = errors or {}
        self.began = 0
        self.ended = 0

    def __call__(self) -> Generator[Any, Any, int]:
        self.began += 1
        number = self.began
        yield self.duration
        self.ended += 1
        if number in self.errors:
            raise self.errors[number]
        return number


def asking(
    sim: Simulation, cache: Cache, loader: Any, at: float = 0, key: Hashable = "k"
) -> Process:
    """Start a process that reads a key; its value is (result or error name, end time)."""

    def process() -> Generator[Any, Any, tuple[Any, float]]:
        try:
            yield at - sim.now
            result = yield from cache.call(loader, key=key)
        except (ServiceError, simpy.Interrupt, LookupError, RuntimeError) as error:
            return type(error).__name__, sim.now
        return result, sim.now

    return sim.process(process())


def values(processes: list[Process]) -> list[Any]:
    return [process.value for process in processes]


def evicted(sim: Simulation) -> list[tuple[str, str]]:
    rows: list[Any] = sim.recording.frame(Cache.Evicted).select("key", "reason").rows()
    return rows


def cancel(process: Process) -> None:
    if process.is_alive:
        process.interrupt()


def test_value_expires_exactly_at_its_ttl() -> None:
    sim = Simulation(seed=1)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader()
    calls = [asking(sim, cache, loader, at) for at in (0, 2, 10.5, 11, 13)]
    sim.run()
    assert values(calls) == [(1, 1), (1, 2), (1, 10.5), (2, 12), (2, 13)]
    hits = sim.recording.frame(Cache.Hit)
    assert hits["age"].to_list() == [1, 9.5, 1]
    assert evicted(sim) == [("k", "expired")]
    puts = sim.recording.frame(Cache.Put)
    assert puts.select("ttl", "size", "negative").rows() == [(10, 1, False), (10, 1, False)]


def test_least_recently_used_key_is_evicted() -> None:
    sim = Simulation(seed=2)
    cache = Cache(sim, "prices", ttl=1000, max_size=2)
    for at, key in enumerate(["a", "b", "a", "c", "a", "b"]):
        asking(sim, cache, lambda key=key: key.upper(), at, key)
    sim.run()
    assert evicted(sim) == [("b", "least_used"), ("c", "least_used")]
    assert len(cache) == 2
    assert sim.recording.counts["foundation.cache.hit"] == 2


def test_put_counts_as_a_use_of_the_key() -> None:
    sim = Simulation(seed=21)
    cache = Cache(sim, "prices", ttl=1000, max_size=2)
    for key in "abac":
        cache.put(key, key)
    assert evicted(sim) == [("b", "least_used")]


def test_peek_neither_counts_as_a_use_nor_emits_an_event() -> None:
    sim = Simulation(seed=3)
    cache = Cache(sim, "prices", ttl=5, max_size=2)
    cache.put("a", 1)
    cache.put("b", 2)
    entry = cache.peek("a")
    assert entry is not None
    assert (entry.value, entry.expires) == (1, 5)
    cache.put("c", 3)
    assert cache.peek("a") is None
    sim.run(until=5)
    assert cache.peek("c") is None
    assert (len(cache), bool(cache)) == (2, True)
    assert "foundation.cache.hit" not in sim.recording.counts


def test_falsy_values_are_cached() -> None:
    sim = Simulation(seed=4)
    cache = Cache(sim, "prices", ttl=5)
    loader = Loader()
    cache.put("k", None)
    cache.put(0, 0)
    calls = [asking(sim, cache, loader), asking(sim, cache, loader, key=0)]
    sim.run()
    assert values(calls) == [(None, 0), (0, 0)]
    assert loader.began == 0


def test_concurrent_callers_of_a_key_share_one_load() -> None:
    sim = Simulation(seed=5)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader(duration=2)
    calls = [asking(sim, cache, loader, at) for at in (0, 0, 0.5, 1.9)]
    other = asking(sim, cache, loader, 0, key="other")
    sim.run()
    assert values(calls) == [(1, 2)] * 4
    assert other.value == (2, 2)
    missed = sim.recording.frame(Cache.Miss)
    joined = [row["joined"] for row in missed.to_dicts() if row["key"] == "k"]
    assert joined == [False, True, True, True]


@pytest.mark.parametrize(("single_flight", "loads"), [(True, 2), (False, 101)])
def test_single_flight_prevents_a_stampede_when_a_popular_key_expires(
    single_flight: bool,  # noqa: FBT001  (a parameter of the test)
    loads: int,
) -> None:
    sim = Simulation(seed=6)
    backend = Backend(sim, "db", service_time=0.5, concurrency=100)
    cache = Cache(sim, "prices", ttl=10, single_flight=single_flight)
    asking(sim, cache, backend.request)
    calls = [asking(sim, cache, backend.request, 10.5 + k / 1000) for k in range(100)]
    sim.run()
    assert sim.recording.frame(Backend.Served).height == loads
    assert {value[0] for value in values(calls)} == {None}


def test_failed_load_fails_for_all_waiters_and_the_next_call_loads_again() -> None:
    sim = Simulation(seed=7)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader(errors={1: BackendError("no")})
    calls = [asking(sim, cache, loader, at) for at in (0, 0.5, 1.5)]
    sim.run()
    assert values(calls) == [("BackendError", 1), ("BackendError", 1), (2, 2.5)]
    assert sim.recording.frame(Cache.Put).height == 1


def test_bug_in_a_load_is_raised_in_all_waiters() -> None:
    sim = Simulation(seed=8)
    cache = Cache(sim, "prices", ttl=10, negative_ttl=5)
    loader = Loader(errors={1: KeyError("a bug")})
    calls = [asking(sim, cache, loader, at) for at in (0, 0.5, 1.5)]
    sim.run()
    assert values(calls) == [("KeyError", 1), ("KeyError", 1), (2, 2.5)]


def test_errors_are_cached_for_the_negative_ttl() -> None:
    sim = Simulation(seed=9)
    cache = Cache(sim, "prices", ttl=10, negative_ttl=3)
    loader = Loader(errors={1: BackendError("no")})
    calls = [asking(sim, cache, loader, at) for at in (0, 2, 3.5, 4)]
    sim.run()
    assert values(calls) == [("BackendError", t) for t in (1, 2, 3.5)] + [(2, 5)]
    assert sim.recording.frame(Cache.Hit)["negative"].to_list() == [True, True]
    puts = sim.recording.frame(Cache.Put)
    assert puts.select("ttl", "negative").rows() == [(3, True), (10, False)]


def test_traceback_of_a_cached_error_does_not_grow() -> None:
    sim = Simulation(seed=23)
    cache = Cache(sim, "prices", ttl=10, negative_ttl=3)
    lengths: list[int] = []

    def process() -> Generator[Any, Any, None]:
        for _ in range(5):
            try:
                yield from cache.call(Loader(duration=0, errors={1: BackendError("no")}))
            except BackendError as error:
                lengths.append(len(traceback.extract_tb(error.__traceback__)))

    sim.process(process())
    sim.run()
    assert len(set(lengths[1:])) == 1


def test_longest_waiter_loads_again_if_the_loading_caller_is_interrupted() -> None:
    sim = Simulation(seed=10)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader(duration=2)
    calls = [asking(sim, cache, loader, at) for at in (0, 0.2, 0.4)]
    sim.call_at(1, calls[0].interrupt)
    sim.run()
    assert values(calls) == [("Interrupt", 1), (2, 3), (2, 3)]
    assert (loader.began, loader.ended) == (2, 1)


def test_first_waiter_takes_over_the_load_with_its_own_loader() -> None:
    sim = Simulation(seed=22)
    cache = Cache(sim, "prices", ttl=10)
    loaders = [Loader(duration=2) for _ in range(3)]
    calls = [asking(sim, cache, loader, 0.2 * k) for k, loader in enumerate(loaders)]
    sim.call_at(1, calls[0].interrupt)
    sim.run()
    assert [loader.began for loader in loaders] == [1, 1, 0]


def test_load_passes_to_the_next_waiter_if_two_callers_are_interrupted_at_once() -> None:
    sim = Simulation(seed=11)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader(duration=2)
    calls = [asking(sim, cache, loader, at) for at in (0, 0.2, 0.4)]
    for call in calls[:2]:
        sim.call_at(1, call.interrupt)
    sim.run()
    assert values(calls) == [("Interrupt", 1), ("Interrupt", 1), (2, 3)]
    sim.check_invariants()


def test_outer_timeout_of_one_caller_does_not_affect_the_others() -> None:
    sim = Simulation(seed=12)
    cache = Cache(sim, "prices", ttl=10, negative_ttl=5)
    timeout = Timeout(sim, "api", 1)
    loader = Loader(duration=2)

    def impatient() -> Generator[Any, Any, str]:
        try:
            yield from timeout.call(lambda: cache.call(loader, key="k"))
        except ServiceError as error:
            return type(error).__name__
        return "in time"

    first = sim.process(impatient())
    patient = asking(sim, cache, loader, 0.5)
    sim.run()
    assert (first.value, patient.value) == ("TimedOut", (2, 3))
    assert sim.recording.frame(Cache.Put)["negative"].to_list() == [False]


def test_inner_timeout_is_a_failure_of_the_load() -> None:
    sim = Simulation(seed=13)
    cache = Cache(sim, "prices", ttl=10, negative_ttl=5)
    timeout = Timeout(sim, "api", 1)
    loader = Loader(duration=2)
    calls = [asking(sim, cache, lambda: timeout.call(loader), at) for at in (0, 0.5, 3)]
    sim.run()
    assert values(calls) == [("TimedOut", 1), ("TimedOut", 1), ("TimedOut", 3)]
    assert loader.began == 1


@pytest.mark.parametrize("single_flight", [True, False])
def test_result_of_a_load_begun_before_an_invalidation_is_not_cached(
    single_flight: bool,  # noqa: FBT001  (a parameter of the test)
) -> None:
    sim = Simulation(seed=14)
    cache = Cache(sim, "prices", ttl=10, single_flight=single_flight)
    loader = Loader(duration=2)
    old = asking(sim, cache, loader)
    sim.call_at(1, lambda: cache.invalidate("k"))
    new = asking(sim, cache, loader, 1.5)
    last = asking(sim, cache, loader, 5)
    sim.run()
    assert values([old, new, last]) == [(1, 2), (2, 3.5), (2, 5)]
    assert cache.invalidate("k")
    assert not cache.invalidate("k")
    assert evicted(sim) == [("k", "invalidated")]


def test_older_load_does_not_replace_a_value_stored_with_put() -> None:
    sim = Simulation(seed=15)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader(duration=2)
    old = asking(sim, cache, loader)
    sim.call_at(1, lambda: cache.put("k", "by hand"))
    new = asking(sim, cache, loader, 3)
    sim.run()
    assert values([old, new]) == [(1, 2), ("by hand", 3)]


def test_crash_clears_the_cache_and_rejects_waiters() -> None:
    sim = Simulation(seed=16)
    cache = Cache(sim, "prices", ttl=10)
    loader = Loader(duration=2)
    cache.put("other", 1)
    calls = [asking(sim, cache, loader, at) for at in (0, 0.5, 1.5)]
    sim.run(until=1)
    cache.kill()
    with pytest.raises(ServiceDown):
        cache.put("k", 2)
    sim.run(until=2)
    cache.restart()
    after = asking(sim, cache, loader, 2.5)
    sim.run()
    assert values(calls) == [(1, 2), ("ServiceDown", 1), ("ServiceDown", 1.5)]
    assert after.value == (2, 4.5)
    assert cache.metrics() == {"size": 1, "loading": 0}


def test_load_that_requests_its_own_key_raises_runtime_error() -> None:
    sim = Simulation(seed=17)
    cache = Cache(sim, "prices", ttl=10)
    first = asking(sim, cache, lambda: cache.call(Loader(), key="k"))
    patient = asking(sim, cache, Loader(), 1)
    heir = asking(sim, cache, lambda: cache.call(Loader(), key="k"), 1.2)
    sim.call_at(1.5, patient.interrupt)
    sim.run()
    assert values([first, patient]) == [("RuntimeError", 0), ("Interrupt", 1.5)]
    assert heir.value == ("RuntimeError", 1.5)


def test_jitter_shortens_each_ttl_by_at_most_its_fraction() -> None:
    sim = Simulation(seed=18)
    cache = Cache(sim, "prices", ttl=100, jitter=0.2)
    for key in range(200):
        cache.put(key, key)
    ttls = sim.recording.frame(Cache.Put)["ttl"].to_list()
    assert 80 < min(ttls) < 82
    assert 98 < max(ttls) <= 100
    assert sum(ttls) / len(ttls) == pytest.approx(90, abs=1.5)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"ttl": 0}, "ttl=0"),
        ({"ttl": 1, "max_size": 0}, "max_size=0"),
        ({"ttl": 1, "negative_ttl": -1}, "negative_ttl=-1"),
        ({"ttl": 1, "jitter": 1}, "jitter=1"),
    ],
)
def test_invalid_argument_is_rejected(arguments: dict[str, Any], message: str) -> None:
    sim = Simulation(seed=19)
    with pytest.raises(ValueError, match=message):
        Cache(sim, "prices", **arguments)
    assert not sim.components


@examples(200)
@given(
    single_flight=st.booleans(),
    negative_ttl=st.sampled_from([None, 1.0]),
    calls=st.lists(
        st.tuples(
            st.sampled_from([0.0, 0.5, 1.0, 2.0, 3.0]),
            st.sampled_from(["a", "b", "c"]),
            st.sampled_from([None, None, 0.0, 0.5, 1.0]),  # delay until the interrupt
        ),
        max_size=12,
    ),
    errors=st.dictionaries(st.integers(1, 6), st.just(BackendError("no"))),
    restart=st.sampled_from([None, 1.0, 1.5]),
    invalidate=st.sampled_from([None, 0.5, 2.0]),
)
def test_every_caller_gets_an_answer_and_no_load_remains(
    *,
    single_flight: bool,
    negative_ttl: float | None,
    calls: list[tuple[float, str, float | None]],
    errors: dict[int, Exception],
    restart: float | None,
    invalidate: float | None,
) -> None:
    sim = Simulation(seed=20)
    cache = Cache(
        sim, "c", ttl=2, max_size=2, negative_ttl=negative_ttl, single_flight=single_flight
    )
    loader = Loader(errors=errors)
    processes = []
    for at, key, interrupt in calls:
        processes.append(asking(sim, cache, loader, at, key))
        if interrupt is not None:
            sim.call_at(at + interrupt, partial(cancel, processes[-1]))
    if restart is not None:
        sim.call_at(restart, cache.kill)
        sim.call_at(restart, cache.restart)
    if invalidate is not None:
        sim.call_at(invalidate, lambda: cache.invalidate("a"))
    for now in (0.25, 0.75, 1.25, 1.75, 2.75):
        sim.run(until=now)
        sim.check_invariants()
    sim.run()
    sim.check_invariants()
    assert not sim.living()
    assert cache.loading == 0
    for (answer, _), (_, _, interrupt) in zip(values(processes), calls, strict=True):
        assert isinstance(answer, int) or answer in {
            *(["BackendError"] if errors else []),
            *(["Interrupt"] if interrupt is not None else []),
            *(["ServiceDown"] if restart is not None else []),
        }


def test_invariants_detect_too_many_keys_or_loads() -> None:
    sim = Simulation(seed=24)
    cache = Cache(sim, "prices", ttl=10, max_size=2, single_flight=False)
    cache.put("a", 1)
    cache.put("b", 2)
    for _ in range(2):
        asking(sim, cache, Loader(duration=5))
    sim.run(until=1)
    sim.check_invariants()
    cache.max_size, cache.single_flight = 1, True
    assert cache.violations() == ["2 keys exceed max_size=1", "key 'k' is loaded 2 times at once"]


def test_invariants_detect_a_load_whose_process_has_ended() -> None:
    sim = Simulation(seed=25)
    cache = Cache(sim, "prices", ttl=10)
    cache._loads = {"k": [PendingLoad(sim.process(nothing()))]}
    assert cache.violations() == []
    sim.run()
    assert cache.violations() == ["the load of key 'k' belongs to a process that has ended"]


def nothing() -> Generator[Any, Any, None]:
    yield 1.0
