"""Trees in columns, beside a recursive walk."""

import numpy as np
import pytest

from foundation_lab.recording.traces.trees import NO_ROW, Trees, rows_of


@pytest.mark.parametrize("seed", range(20))
def test_walk_is_that_of_a_recursion_and_leaves_out_cycles(seed):
    random = np.random.default_rng(seed)
    parents = random.integers(-8, 40, 40).clip(NO_ROW)

    def below(parent):
        children = np.flatnonzero(parents == parent).tolist()
        return [row for child in children for row in (child, *below(child))]

    trees = Trees(parents)
    assert trees.depth_first().tolist() == below(NO_ROW)
    assert trees.first_children().tolist() == [
        next(iter(np.flatnonzero(parents == row)), NO_ROW) for row in range(40)
    ]
    for root in np.flatnonzero(parents == NO_ROW):
        assert (trees.roots()[[root, *below(root)]] == root).all()


@pytest.mark.parametrize("scale", [1, -1, 10**12])
def test_rows_are_found_among_dense_and_sparse_keys(scale):
    wanted, keys = np.array([4, 0, -2, 5, 3, 9, 2]), np.array([2, 4, 0])
    assert rows_of(wanted * scale, keys * scale).tolist() == [1, 2, *[NO_ROW] * 4, 0]
