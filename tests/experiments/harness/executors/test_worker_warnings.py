"""Warnings of a worker are given again in the user's process."""

import warnings

import pytest

from foundation_lab.experiments.harness.executors.worker_warnings import collected


def test_the_first_different_warnings_are_given_again_with_the_nearest_known_class():
    class Local(RuntimeWarning):
        pass

    with collected() as found:
        warnings.simplefilter("always")
        for number in range(60):
            warnings.warn(str(number // 2), Local, stacklevel=1)
    assert [each.text for each in found] == [str(number) for number in range(20)]
    with pytest.warns(RuntimeWarning, match="^0$") as given:
        found[0].give()
    assert given[0].filename == __file__
