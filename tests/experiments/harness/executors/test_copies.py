"""An argument keeps its parameters, even if its usual copy has another type."""

import pickle
from unittest import mock

import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.executors.copies import copied
from foundation_lab.experiments.harness.executors.pickler import pickled


class Price:
    def __new__(cls, amount=None):
        return object.__new__(cls if amount else Free)

    def __init__(self, amount=None):
        self._amount = amount

    @property
    def amount(self):
        return self._amount


class Free(Price):
    amount = 0


class Basket(list):
    def __reduce__(self):
        return list, (self[:],)


def total(seed, prices):
    return seed * 0 + sum(price.amount for price in prices["all"])


@pytest.mark.parametrize("workers", [0, 1])
def test_a_nested_argument_keeps_its_parameters(workers):
    prices = {"all": [Price(20), Price(3)]}
    results = lab.sweep(total, overrides={"prices": prices}, seeds=2, workers=workers)
    assert results.frame["value"].to_list() == [23, 23]


def test_nothing_is_shared_with_the_copy():
    given = {"price": Price(20), "other": [1], "basket": Basket([1])}
    given["price"].history = [given["price"], given["other"]]
    copy = copied(given)
    assert not any(copy[name] is given[name] for name in given)
    assert (type(copy["price"]), copy["price"].amount) == (Price, 20)
    assert list(map(id, copy["price"].history)) == [id(copy["price"]), id(copy["other"])]
    assert pickle.loads(pickled(given))["price"].amount == 20


def test_a_class_may_copy_itself():
    class Discounted(Price):
        def __deepcopy__(self, memo):
            return Price(self.amount - 1)

    assert copied(Discounted(20)).amount == 19


@pytest.mark.parametrize("kind", [mock.Mock, mock.MagicMock])
def test_each_run_gets_a_fresh_mock(kind):
    rate = kind(side_effect=[5, 10])
    assert [copied([rate])[0]() for _ in range(2)] == [5, 5]
    assert type(copied(rate)) is not type(rate)  # a mock keeps its magic methods on its class


def test_an_object_that_was_never_copied_keeps_its_parameters_on_a_worker():
    class Fare(Price):
        pass

    def model(seed, fare=Fare(20)):  # noqa: B008  (a default is sent with its function)
        return seed * 0 + fare.amount

    assert lab.sweep(model, seeds=1, workers=1).frame["value"].to_list() == [20]
