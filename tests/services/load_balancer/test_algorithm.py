"""Load-balancing algorithms agree with the systems on which they are based."""

from __future__ import annotations

from collections import Counter
from itertools import pairwise
from typing import TYPE_CHECKING

import numpy as np
import pytest
from hypothesis import assume, given, strategies as st

from foundation_lab.services.load_balancer.algorithm import (
    LeastLoaded,
    PowerOfTwo,
    RandomPick,
    SmoothWeighted,
)
from foundation_lab.services.load_balancer.algorithm_names import ALGORITHMS, as_algorithm
from foundation_lab.services.load_balancer.hashing import (
    ConsistentHash,
    Maglev,
    Preference,
    Ring,
    place_of,
    points_of,
    preference_of,
    table_of,
)
from foundation_lab.services.load_balancer.hosts import HealthStreak, Host
from foundation_lab.services.load_balancer.peak_ewma import PeakEwma
from foundation_lab.simulation.randomness.streams import Streams

if TYPE_CHECKING:
    import random

    from foundation_lab.services.load_balancer.algorithm import Algorithm, Key


def hosts(**weights: float) -> tuple[Host, ...]:
    return tuple(Host(name, lambda: None, weight) for name, weight in weights.items())


def stream(seed: int) -> random.Random:
    return Streams(seed)("picks")


def picks(
    algorithm: Algorithm, of: tuple[Host, ...], count: int, seed: int = 1, key: Key | None = None
) -> list[str]:
    chance = stream(seed)
    return [algorithm.pick(of, 0.0, key, chance).name for _ in range(count)]


# -- round robin ---------------------------------------------------------------------------------


def test_smooth_weighted_round_robin_agrees_with_nginx() -> None:
    """The example of nginx's commit 52327e0627f4; plain weighting would give a a a a a b c."""
    assert "".join(picks(SmoothWeighted(), hosts(a=5, b=1, c=1), 14)) == "aabacaa" * 2


@given(weights=st.lists(st.integers(1, 9), min_size=1, max_size=5))
def test_smooth_weighted_round_robin_picks_each_host_by_its_weight_per_round(
    weights: list[int],
) -> None:
    named = {f"h{number}": weight for number, weight in enumerate(weights)}
    assert Counter(picks(SmoothWeighted(), hosts(**named), sum(weights))) == named


def test_round_robin_continues_in_order_when_hosts_are_missing() -> None:
    algorithm = as_algorithm("round_robin")
    every = hosts(a=1, b=1, c=1)
    assert "".join(picks(algorithm, every, 4)) == "abca"
    assert "".join(picks(algorithm, every[:2], 3)) == "bab"
    assert "".join(picks(algorithm, every[:1], 2)) == "aa"


# -- random algorithms ---------------------------------------------------------------------------


def test_random_picks_match_the_weights_within_four_standard_errors() -> None:
    counts = Counter(picks(RandomPick(), hosts(a=3, b=1), 10_000))
    assert abs(counts["a"] - 7500) < 4 * (10_000 * 0.75 * 0.25) ** 0.5
    even = Counter(picks(RandomPick(), hosts(a=2, b=2), 10_000))
    assert abs(even["a"] - 5000) < 4 * 50


def test_power_of_two_compares_two_different_hosts() -> None:
    """So with two hosts, it always picks the less loaded one."""
    one, other = pair = hosts(a=1, b=1)
    one.active = 1
    assert set(picks(PowerOfTwo(), pair, 200)) == {other.name}
    assert picks(PowerOfTwo(), (one,), 3) == ["a"] * 3


def test_power_of_two_never_picks_the_most_loaded_of_many_hosts() -> None:
    many = hosts(a=1, b=1, c=1, d=1)
    for load, host in enumerate(many):
        host.active = load
    counts = Counter(picks(PowerOfTwo(), many, 6000))
    # of the six possible pairs, a wins three, b two and c one
    assert set(counts) == {"a", "b", "c"}
    for name, share in (("a", 3 / 6), ("b", 2 / 6), ("c", 1 / 6)):
        assert abs(counts[name] - 6000 * share) < 4 * (6000 * share * (1 - share)) ** 0.5


def test_least_loaded_picks_randomly_among_equally_loaded_hosts() -> None:
    one, other, busy = three = hosts(a=1, b=1, c=1)
    busy.active = 1
    counts = Counter(picks(LeastLoaded(), three, 3000))
    assert set(counts) == {one.name, other.name}
    assert abs(counts["a"] - 1500) < 4 * (3000 / 4) ** 0.5


# -- unequal weights ------------------------------------------------------------------------------


LOOKING = ["least_loaded", "power_of_two", "peak_ewma"]


@pytest.mark.parametrize("algorithm", LOOKING)
@given(weights=st.lists(st.integers(1, 9), min_size=2, max_size=5))
def test_idle_hosts_are_picked_in_proportion_to_their_weights(
    algorithm: str, weights: list[int]
) -> None:
    assume(len(set(weights)) > 1)  # equal weights lead to random picks
    named = {f"h{number}": weight for number, weight in enumerate(weights)}
    assert Counter(picks(as_algorithm(algorithm), hosts(**named), sum(weights))) == named


@pytest.mark.parametrize("algorithm", LOOKING)
def test_weight_is_divided_by_the_load_including_the_new_request(algorithm: str) -> None:
    """The weights 6, 4 and 1 become 6 / 2, 4 / 4 and 1 / 1."""
    three = hosts(a=6, b=4, c=1)
    three[0].active, three[1].active = 1, 3
    assert Counter(picks(as_algorithm(algorithm), three, 500)) == {"a": 300, "b": 100, "c": 100}


def test_peak_ewma_also_divides_the_weight_by_the_latency() -> None:
    """The weights 2 and 1 become 2 / 4 and 1 / 1; a host without a latency counts as average."""
    algorithm, three = PeakEwma(), hosts(a=2, b=1, c=2.5)
    for host, latency in zip(three[:2], (4.0, 1.0), strict=True):
        algorithm.ended(host, latency, now=0.0)
    assert Counter(picks(algorithm, three, 500)) == {"a": 100, "b": 200, "c": 200}


@pytest.mark.parametrize("pause", [100.0, 1e4, 1e6])
@pytest.mark.parametrize("algorithm", LOOKING)
def test_shares_match_the_weights_again_soon_after_a_pause_or_high_load(
    algorithm: str, pause: float
) -> None:
    picker, three, chance = as_algorithm(algorithm), hosts(a=2, b=1, c=1), stream(1)
    for host in three:
        picker.ended(host, 0.05, now=0.0)
        host.active = 1000
    for _ in range(50):
        picker.pick(three, 0.0, None, chance)
    for host in three:
        host.active = 0
    later: Counter[str] = Counter()
    for number in range(400):
        now = pause + number / 10
        host = picker.pick(three, now, None, chance)
        picker.ended(host, 0.05, now)
        later[host.name] += 1
    assert later["a"] == pytest.approx(200, abs=10)
    assert later["b"] == pytest.approx(100, abs=10)


# -- peak EWMA -----------------------------------------------------------------------------------


def test_peak_ewma_rises_at_once_and_decays_with_time() -> None:
    algorithm = PeakEwma(decay_time=10)
    (host,) = hosts(a=1)
    algorithm.ended(host, 1.0, now=0.0)
    assert algorithm.load(host, 0.0) == 1.0
    algorithm.ended(host, 3.0, now=0.0)
    assert algorithm.load(host, 0.0) == 3.0
    algorithm.ended(host, 1.0, now=10.0)  # 3/e + (1 - 1/e)
    assert algorithm.load(host, 10.0) == pytest.approx(1.735759, abs=1e-6)
    host.active = 2
    assert algorithm.load(host, 20.0) == pytest.approx(3 * 1.735759 / 2.718282, abs=1e-5)


def test_peak_ewma_sends_a_new_host_one_request_until_it_answers() -> None:
    algorithm, (known, fresh) = PeakEwma(), hosts(a=1, b=1)
    algorithm.ended(known, 0.1, now=0.0)
    chance = stream(4)
    assert algorithm.pick((known, fresh), 0.0, None, chance) is fresh
    fresh.active = 1
    known.active = 1000
    assert {algorithm.pick((known, fresh), 0.0, None, chance) for _ in range(50)} == {known}
    algorithm.forget_all()
    known.active = 0
    assert algorithm.pick((known, fresh), 0.0, None, chance) is known


# -- consistent hashing --------------------------------------------------------------------------


def test_hash_ring_agrees_with_ketama() -> None:
    """The lookups in spymemcached's KetamaNodeLocatorTest with four nodes."""
    nodes = [Host(f"127.0.0.1:{10_000 + number}", lambda: None) for number in range(4)]
    ring = Ring((node, 40) for node in nodes)
    keys = ("dustin", "noelani", "some other key")
    assert [nodes.index(ring.host(ring.at(place_of(key)))) for key in keys] == [0, 2, 0]
    assert len(points_of("a", 40)) == 160


KEYS = [f"user-{number}" for number in range(10_000)]


def owners(algorithm: Algorithm, of: tuple[Host, ...]) -> list[str]:
    chance = stream(1)
    return [algorithm.pick(of, 0.0, key, chance).name for key in KEYS]


@pytest.mark.parametrize("algorithm", [ConsistentHash(), Maglev(table_size=5003)])
def test_consistent_hashing_moves_few_keys_when_a_host_is_added_or_removed(
    algorithm: Algorithm,
) -> None:
    ten = hosts(**{f"h{number}": 1.0 for number in range(10)})
    before, after = owners(algorithm, ten[:9]), owners(algorithm, ten)
    moved = [new for old, new in zip(before, after, strict=True) if old != new]
    if isinstance(algorithm, ConsistentHash):
        assert set(moved) == {"h9"}
        assert len(moved) == pytest.approx(len(KEYS) / 10, rel=0.25)
    else:  # Maglev moves a few more keys
        assert len(KEYS) / 10 * 0.9 < len(moved) < len(KEYS) / 10 * 2
    assert owners(algorithm, ten[:9]) == before


def test_consistent_hashing_distributes_keys_evenly() -> None:
    """The Maglev paper reports an even table; 160 ring points per host vary by 1/sqrt(160), 8 %."""
    ten = hosts(**{f"h{number}": 1.0 for number in range(10)})
    for algorithm, spread in ((ConsistentHash(), 3.5 / 160**0.5), (Maglev(5003), 0.15)):
        counts = Counter(owners(algorithm, ten))
        assert len(counts) == 10
        assert all(abs(count / 1000 - 1) < spread for count in counts.values()), counts
    places = Counter(table_of([preference_of(h.name, 5003) for h in ten], 5003))
    assert max(places.values()) - min(places.values()) <= 1


def test_consistent_hashing_respects_the_weights() -> None:
    three = hosts(a=1, b=1, c=2)
    for algorithm in (ConsistentHash(hashes=400), Maglev(table_size=5003)):
        counts = Counter(owners(algorithm, three))
        assert counts["c"] == pytest.approx(5000, rel=0.1)


def test_bounded_hashing_limits_the_load_of_each_host() -> None:
    four, algorithm = hosts(a=1, b=1, c=1, d=1), ConsistentHash(bound=1.25)
    chance = stream(2)
    for number in range(1, 101):
        algorithm.pick(four, 0.0, "the same key", chance).active += 1
        assert max(host.active for host in four) <= -(-125 * number // 400)
    loads = sorted(host.active for host in four)
    assert (sum(loads), loads[-1]) == (100, 32)  # 1.25 * 100 / 4, rounded up


def test_equal_keys_hash_alike_as_text_number_or_bytes() -> None:
    algorithm = ConsistentHash()
    ten = hosts(**{f"h{number}": 1.0 for number in range(10)})
    assert len(set(picks(algorithm, ten, 20, key=42) + picks(algorithm, ten, 1, key="42"))) == 1
    assert picks(algorithm, ten, 1, key=b"42") == picks(algorithm, ten, 1, key=42)
    assert len(set(picks(algorithm, ten, 200))) == 10
    assert len(set(picks(Maglev(251), ten, 200))) == 10
    with pytest.raises(TypeError, match=r"key=1\.5.* bytes"):
        place_of(1.5)  # type: ignore[arg-type]


def test_maglev_table_agrees_with_the_paper() -> None:
    """Table 1 of the paper: B0, B1 and B2 in a table of size 7, then without B1."""
    wishes = [Preference(3, 4), Preference(0, 2), Preference(3, 1)]
    assert table_of(wishes, 7) == [1, 0, 1, 0, 2, 2, 0]
    assert table_of([wishes[0], wishes[2]], 7) == [0, 0, 0, 0, 1, 1, 1]


# -- health checks and arguments -----------------------------------------------------------------


@given(good=st.lists(st.booleans(), max_size=30))
def test_health_changes_only_after_the_threshold_of_consecutive_checks(good: list[bool]) -> None:
    streak = HealthStreak(unhealthy_threshold=3, healthy_threshold=2)
    verdicts = [True, *(streak.seen(good=each) for each in good)]
    for end, (before, after) in enumerate(pairwise(verdicts), 1):
        run = good[max(0, end - (3 if before else 2)) : end]
        full = len(run) == (3 if before else 2)
        assert (before != after) == (
            full
            and all(each != before for each in run)
            and all(v == before for v in verdicts[end - len(run) : end])
        )


def test_unknown_algorithms_and_invalid_arguments_are_rejected() -> None:
    assert set(ALGORITHMS) >= {"random", "round_robin", "weighted", "least_loaded", "maglev"}
    with pytest.raises(ValueError, match="unknown algorithm 'round_robbin'; did you mean"):
        as_algorithm("round_robbin")
    with pytest.raises(TypeError, match=r"algorithm=7.* one of round_robin"):
        as_algorithm(7)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match=r"table_size=1000.* prime"):
        Maglev(table_size=1000)
    with pytest.raises(ValueError, match=r"bound=1 is invalid. Expected a finite number > 1"):
        ConsistentHash(bound=1)
    with pytest.raises(ValueError, match="decay_time=0"):
        PeakEwma(decay_time=0)
    with pytest.raises(TypeError, match=r"'a' must be a backend.* got 5"):
        Host("a", 5)


@pytest.mark.parametrize("algorithm", [Maglev(251), ConsistentHash()])
def test_host_of_a_key_depends_on_neither_order_nor_type_of_number(algorithm: Algorithm) -> None:
    one = hosts(a=1, b=2, c=1, d=1, e=3, f=1)
    other = one[::-1]
    expected = [picks(algorithm, one, 1, key=key) for key in range(500)]
    assert [picks(algorithm, other, 1, key=key) for key in np.arange(500)] == expected
