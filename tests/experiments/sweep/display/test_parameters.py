"""The names, values and units of the parameters that differ between settings."""

from types import SimpleNamespace

import pytest

from foundation_lab.experiments.harness.settings import VARIANT
from foundation_lab.experiments.sweep.display.parameters import (
    are_alternatives,
    parameters_of,
    unit_of_parameter,
)
from foundation_lab.scenario.load import load_scenario


def runs(*settings, json=None):
    return [SimpleNamespace(setting=each, model=SimpleNamespace(json=json)) for each in settings]


def test_labels_have_whole_paths_only_if_the_short_names_are_equal():
    def labels(setting):
        return [each.label(0) for each in parameters_of(runs(setting))]

    assert labels({"services.db.size": 1, VARIANT: "calm"}) == ["size=1", "calm"]
    assert labels({"services.a.size": 1, "workloads.a.size": 2}) == [
        "services.a.size=1",
        "workloads.a.size=2",
    ]


@pytest.mark.parametrize(
    ("values", "numbers"),
    [
        ([1, 2.5], "[1, 2.5]"),
        (["500ms", 2], "[0.5, 2]"),
        (["1.10", "1.9"], "None"),
        ([True, False], "None"),
        ([1, float("inf")], "None"),
    ],
)
def test_values_are_numbers_only_if_all_are_finite_numbers_or_times(values, numbers):
    (parameter,) = parameters_of(runs(*({"n": each} for each in values)))
    assert repr(parameter.numbers) == numbers


def test_variants_are_alternatives_even_if_a_further_parameter_varies_with_them():
    def alternatives(name, values):
        return are_alternatives(runs(*({name: each, "n": n} for n, each in enumerate(values))))

    assert [alternatives(VARIANT, each) for each in ("abc", "aab")] == [True, False]
    assert [alternatives("kind", each) for each in ("abc", "ab", "aaa")] == [False, True, True]


@pytest.fixture(scope="module")
def shop():
    outage = "faults=[{kind: outage, service: db, when: {kind: window, start: 1, duration: 2}}]"
    return load_scenario("first_run", overrides=[outage]).model_dump_json()


@pytest.mark.parametrize(
    ("path", "unit"),
    [
        ("horizon", "s"),
        ("services.payments.reset_timeout", "s"),
        ("services.db_pool.checkout_timeout", "s"),
        ("faults.0.when.duration", "s"),
        ("workloads.shop.arrivals.rate", "per second"),
        ("services.db.concurrency", ""),
        ("services.unknown.timeout", ""),
        ("faults.first.when.duration", ""),
    ],
)
def test_unit_of_a_number_is_that_of_its_key_in_the_scenario(shop, path, unit):
    every = runs({path: 1}, {path: 2}, json=shop)
    assert unit_of_parameter(parameters_of(every)[0], every) == unit
