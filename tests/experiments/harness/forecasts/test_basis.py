"""Which cautions of a learned model apply to a scenario."""

import warnings

import pytest

from foundation_lab import lab
from foundation_lab.errors import DoubtfulUserWarning
from foundation_lab.experiments.harness.forecasts.basis import basis_of, cautions_of_one_run
from tests.scenario.small import small

LIMIT = "services.db.queue_limit"
LOOP = "{kind: closed_loop, users: 2, think_time: 1, call: [db]}"


@pytest.mark.parametrize(
    ("condition", "applies"),
    [
        ("when: always", [True, True, True]),
        (f"unless: {LIMIT}", [True, False, False]),
        (f"once: {LIMIT}", [False, True, True]),
        (f"once: {LIMIT}, below: 4", [False, True, False]),
        ("once: name, below: 4", [True, True, True]),
    ],
)
def test_caution_depends_on_the_value_that_it_names(condition, applies):
    learned = f"learned={{format: 1, cautions: [{{text: Beware., {condition}}}]}}"
    found = [basis_of(small(learned, f"{LIMIT}={each}")) for each in ("null", 3, 4)]
    assert [bool(each.cautions) for each in found] == applies


@pytest.mark.parametrize(
    ("changes", "has_users"),
    [((), False), ((f"workloads.web={LOOP}",), True), ((f"workloads.more={LOOP}",), False)],
)
def test_load_is_that_of_users_if_every_workload_is_a_closed_loop(changes, has_users):
    assert basis_of(small("learned={format: 1}", *changes)).has_users == has_users


@pytest.mark.parametrize(
    ("users", "change", "is_warned"),
    [
        (7, "what_if.load=1.1", True),
        (7, "what_if.load=0.9", False),
        (7, "what_if.slower.db=2", False),
        ("null", "what_if.load=3", False),
    ],
)
def test_one_run_names_the_likely_users_only_if_it_has_more_load(users, change, is_warned):
    scenario = small(f"learned={{format: 1, likely_users: {users}}}", change)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        lab.run(scenario, until=0.01)
    texts = [
        str(each.message) for each in caught if each.category in (UserWarning, DoubtfulUserWarning)
    ]
    assert ["--users 7," in each for each in texts] == [True] * is_warned


def test_one_run_says_that_the_model_misses_its_traces():
    missing = small("learned={format: 1, misfit: {factor: 1.2, text: It misses.}}")
    assert list(cautions_of_one_run(missing)) == ["It misses."]
    assert list(cautions_of_one_run(small())) == []
