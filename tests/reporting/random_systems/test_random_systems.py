"""On random systems, the records behind reports and comparisons agree with the raw events.

``RANDOM_SYSTEMS`` selects the systems, as in `tests/verdicts`.
"""

import pytest

from tests.reporting.random_systems.changes import check_change_rows
from tests.reporting.random_systems.reading import check_displayed_outcomes, check_texts
from tests.verdicts.case import Case
from tests.verdicts.numbers import HARSH_SYSTEMS, MILD_SYSTEMS

_LATE_RECOVERY = "what is shown of the faulty run is true: the work was as usual well before that"
KNOWN_MISSES = {
    # The baseline is unusually quiet and the run ends in a busy spell, as if harm had lasted.
    ("harsh", 359): "the run alone denies no true recovery",
    ("harsh", 7015): "the run alone denies no true recovery",
    # A pause only halves the rate of sessions, which one run cannot tell from a change in load.
    ("harsh", 453): "the run alone shows no false recovery",
    # Later work is slower than a short baseline by chance, so the recovery is 7 s late.
    ("harsh", 640): _LATE_RECOVERY,
}
"""The one check that each of these systems fails. All concern a fault table without a rerun."""

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # broken systems get cautions


def assert_no_wrong_verdict(case, family):
    """Fail on a wrong verdict. A known miss is an expected failure, until it no longer occurs."""
    known = KNOWN_MISSES.get((family, case.seed))
    are_known = [text.startswith(f"NOT: {known}") for text in case.wrong]
    assert are_known == ([True] if known else []), "\n".join([*case.wrong, str(case.system)])
    if known:
        pytest.xfail(known)


@pytest.mark.grid
@pytest.mark.parametrize("number", HARSH_SYSTEMS)
def test_all_that_is_said_of_a_system_is_true(number, tmp_path):
    case = Case(number, tmp_path)
    check_change_rows(case)
    check_displayed_outcomes(case)
    check_texts(case)
    assert_no_wrong_verdict(case, "harsh")


@pytest.mark.parametrize("number", MILD_SYSTEMS)
def test_all_that_is_said_of_a_mild_system_is_true(number, tmp_path):
    case = Case(number, tmp_path, "mild")
    check_change_rows(case)
    check_texts(case)
    assert_no_wrong_verdict(case, "mild")
