"""What a cached function holds."""

from functools import lru_cache

import pytest

from foundation_lab.experiments.harness.run_cache.caches import entries_of


@pytest.mark.parametrize(("size", "kept"), [(None, "abc"), (2, "bc"), (0, "")])
def test_entries_are_the_calls_that_are_kept(size, kept):
    cached = lru_cache(size)(lambda name: {"name": name})
    assert entries_of(cached) == []
    for name in "abc":
        cached(name)
    assert [result for _, result in entries_of(cached)] == [{"name": name} for name in kept]
    assert ["".join(key) for key, _ in entries_of(cached)] == list(kept)
