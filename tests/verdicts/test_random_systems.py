"""On random systems, all entry points agree with the oracle and with each other.

``RANDOM_SYSTEMS=1000:2000 pytest --thorough tests/verdicts`` tries these systems. To study
one, ``Case(number, folder).faulty.recording`` gives its run. A third as many mild systems are
tried, here those from 333 to 665; ``Case(number, folder, "mild")`` gives one of them. The
families ``"stalled"`` and ``"timetabled"`` have a sixth as many each.
"""

import pytest

from foundation_lab import lab
from tests.verdicts.case import Case
from tests.verdicts.comparing import check_agreement, check_comparisons, faults_have_ended
from tests.verdicts.judging import check_judgements
from tests.verdicts.numbers import HARSH_SYSTEMS, MILD_SYSTEMS, NUMBERS, USUAL
from tests.verdicts.oracle import EVENTS
from tests.verdicts.tables import check_tables

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # broken systems get cautions


def assert_no_wrong_verdict(case):
    assert not case.wrong, "\n".join([*case.wrong, str(case.system)])


@pytest.mark.grid
@pytest.mark.timeout(360)  # some systems are run dozens of times, by sweeps and searches
@pytest.mark.parametrize("number", HARSH_SYSTEMS)
def test_system_gets_no_wrong_verdict(number, tmp_path):
    case = Case(number, tmp_path)
    check_judgements(case)
    check_comparisons(case)
    check_tables(case)
    assert_no_wrong_verdict(case)


@pytest.mark.parametrize("number", MILD_SYSTEMS)
def test_all_that_is_said_of_a_mild_system_is_true(number, tmp_path):
    case = Case(number, tmp_path, "mild")
    check_agreement(case)
    check_tables(case)
    assert_no_wrong_verdict(case)


@pytest.mark.grid
@pytest.mark.parametrize("number", range(NUMBERS.start // 6, NUMBERS.stop // 6))
@pytest.mark.parametrize("family", ["stalled", "timetabled"])
def test_what_happens_after_the_run_changes_no_verdict(family, number, tmp_path):
    case = Case(number, tmp_path, family)
    case.is_thorough = False
    check_judgements(case)
    assert_no_wrong_verdict(case)


@pytest.mark.trials
def test_another_seed_is_seldom_taken_for_a_regression(tmp_path):
    alarms = []
    for number in range(NUMBERS.start, NUMBERS.start + USUAL):
        run = Case(number, tmp_path).healthy.recording
        if lab.compare(run, lab.run(run, seed=number + 1)).regressions:
            alarms.append(number)
    assert len(alarms) <= USUAL / 10


def test_usual_systems_end_in_every_way_that_the_oracle_knows(tmp_path):
    seen = set()
    for number in (1, 2, 3, 19, 33):
        case = Case(number, tmp_path)
        truths, main = case.faulty.truths, case.faulty.main
        endings = {
            "passes": main.meets_limit,
            "stands still": main.stands_still,
            "hangs in part": main.hung and not main.stands_still,
            "stays broken": main.stays_broken,
            "recovers": main.is_harmed and main.ends_well and faults_have_ended(case),
            "is untouched": case.faulty.is_untouched,
        } | {f"harms {kind}": kind in truths and truths[kind].is_harmed for kind in EVENTS}
        seen |= {name for name, applies in endings.items() if applies}
    assert seen == set(endings)
