"""The cautions on a forecast, by how busy its resources are."""

import pytest

from foundation_lab.analytics.run_metrics.load import MeanLoad
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.harness.forecasts.basis import Basis, OpenCaution
from foundation_lab.experiments.harness.forecasts.reliability import trust_of


def cautions(utilisation, in_progress=None, given=(), **options):
    basis = Basis({}, dict.fromkeys(in_progress or (), 1.0), given, **options)
    (trust,) = trust_of([(basis, [Outcome(load=MeanLoad(utilisation, in_progress or {}))])])
    return [each.partition(". ")[0] for each in trust.cautions]


def test_busy_resources_are_named_in_order_and_users_need_no_caution_on_steepness():
    assert cautions({"a": 0.8, "b": 0.9, "c": 0.79}) == ["Over 80 % busy: b, a"]
    assert cautions({"a": 0.9}, has_users=True) == []
    assert cautions({"a": 0.95, "b": 0.94}, has_users=True) == ["Saturated: a"]
    assert cautions({"a": 0.95}) == [
        "Saturated: a",
        "No call times out in the model, but traces reveal only the time limits that expired",
    ]


@pytest.mark.parametrize(("misfit", "order"), [(1.0, [0, 1, 2, 3]), (1.5, [1, 0, 2, 3])])
def test_saturation_outweighs_all_but_a_model_that_misses_its_traces(misfit, order):
    given = [
        OpenCaution("later", "api", "busier"),
        *(OpenCaution(text, None, "always") for text in "xy"),
    ]
    found = cautions({"a": 1.0}, {"api": 2.0}, tuple(given), misfit=misfit, has_users=True)
    assert found == [["Saturated: a", "x", "y", "later"][place] for place in order]


def test_first_services_that_are_far_busier_than_in_the_traces_are_named():
    def named(names):
        (text,) = cautions({}, {"calm": 1.7} | dict.fromkeys(names, 1.8))
        return text.partition(": ")[2]

    assert (named("abcd"), named("abcde")) == ("a, b, c, d", "a, b, c, d and others")


def test_load_is_open_unless_the_basis_says_otherwise_and_an_absent_service_is_not_busy():
    basis = Basis({}, {"idle": 0.01}, ())
    (trust,) = trust_of([(basis, [Outcome(load=MeanLoad({"a": 0.9}, {}))])])
    assert [each.partition(". ")[0] for each in trust.cautions] == ["Over 80 % busy: a"]


@pytest.mark.parametrize(
    ("has_users", "words"), [(True, "further users only wait"), (False, "requests keep arriving")]
)
def test_saturation_is_explained_for_the_kind_of_load(has_users, words):
    basis = Basis({}, {}, (), has_users=has_users)
    (trust,) = trust_of([(basis, [Outcome(load=MeanLoad({"a": 1.0}, {}))])])
    assert words in trust.cautions[0]
