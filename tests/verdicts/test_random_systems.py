"""On random systems, all entry points agree with the oracle and with each other.

``RANDOM_SYSTEMS=1000:2000 pytest --thorough tests/verdicts`` tries these systems. To study
one, ``Case(number, folder).faulty.recording`` gives its run. A third as many mild systems are
tried, here those from 333 to 665; ``Case(number, folder, "mild")`` gives one of them. The
families ``"stalled"`` and ``"timetabled"`` have a sixth as many each.
"""

import os
import pkgutil

import pytest

from foundation_lab import lab
from foundation_lab.agents import protocols
from foundation_lab.scenario import services
from tests.verdicts.case import Case
from tests.verdicts.comparing import check_agreement, check_comparisons, faults_have_ended
from tests.verdicts.judging import check_judgements
from tests.verdicts.oracle import EVENTS
from tests.verdicts.reading import check_texts
from tests.verdicts.systems import draw_system

USUAL = 34
NUMBERS = range(*map(int, os.environ.get("RANDOM_SYSTEMS", f"0:{USUAL}").split(":")))
ONCE_MISJUDGED = (
    48,  # most of the waiting is at the workers of replicas
    73,  # a consumer hangs soon after it has handled a few very old messages
    80,  # the last jobs are quick by chance, which makes the earlier ones look slow
    100,  # two jobs are slow by chance just after a backlog has cleared
    107,  # no request begins between the end of the faults and the first calm one
    124,  # one request is slow after a pause, during which a fallback answered at once
    137,  # a pause causes one further election, which succeeds
    165,  # instant heartbeats after a pause make the run without it a slight regression
    348,  # the requests that an earlier episode lost are still in flight
    358,  # the harmed requests wait for a token before they reach their endpoint
    434,  # the timeouts of a pool hide the requests that were lost
    495,  # a request is slow by chance a few seconds after the breaker has closed
    643,  # a fallback serves all requests, with the usual mean latency but a higher median
    668,  # a retry storm clears half a minute before the end
    737,  # the first heartbeats take no time, and are part of the baseline
    756,  # one request is lost just before one of two hosts hangs for a while
    867,  # lost requests are still waiting when the next fault begins, and time out later
    5495,  # two thirds of the heartbeats stay away, which is just within the noise at the end
    6011,  # late bids end a failed tender again
    6019,  # a breaker refuses requests before they reach a route
)
_LATE_RECOVERY = "what is shown of the faulty run is true: the work was as usual well before that"
KNOWN_MISSES = {
    # The baseline is unusually quiet and the run ends in a busy spell, as if harm had lasted.
    ("harsh", 359): "the run alone denies no true recovery",
    # A pause only halves the rate of sessions, which one run cannot tell from a change in load.
    ("harsh", 453): "the run alone shows no false recovery",
    # Later work is slower than a short baseline by chance, so the recovery is 7 s late.
    ("harsh", 640): _LATE_RECOVERY,
}
"""The one check that each of these systems fails. All concern a fault table without a rerun."""

MILD = range(NUMBERS.start // 3, NUMBERS.stop // 3)
QUICK_MILD = (0, 31)
"""These run by default: background errors with three clients; a late recovery, and agents."""

ONCE_MISJUDGED_MILD = (
    215,  # the eight requests of a rare client's baseline are quick by chance
    229,  # a backlog delays only three requests after a pause
    287,  # requests are slow by chance long after a fault that only made them fail
    304,  # two votes fail by chance half a minute after a fault
)

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # broken systems get cautions


def assert_no_wrong_verdict(case, family):
    """Fail on a wrong verdict. A known miss is an expected failure, until it no longer occurs."""
    known = KNOWN_MISSES.get((family, case.seed))
    are_known = [text.startswith(f"NOT: {known}") for text in case.wrong]
    assert are_known == ([True] if known else []), "\n".join([*case.wrong, str(case.system)])
    if known:
        pytest.xfail(known)


@pytest.mark.grid
@pytest.mark.timeout(360)  # some systems are run dozens of times, by sweeps and searches
@pytest.mark.parametrize("number", sorted({*NUMBERS, *ONCE_MISJUDGED}))
def test_system_gets_no_wrong_verdict(number, tmp_path):
    case = Case(number, tmp_path)
    check_judgements(case)
    check_comparisons(case)
    check_texts(case)
    assert_no_wrong_verdict(case, "harsh")


@pytest.mark.parametrize(
    "number",
    [
        *QUICK_MILD,
        *(
            pytest.param(number, marks=pytest.mark.trials)
            for number in sorted({*MILD, *ONCE_MISJUDGED_MILD} - {*QUICK_MILD})
        ),
    ],
)
def test_all_that_is_said_of_a_mild_system_is_true(number, tmp_path):
    case = Case(number, tmp_path, "mild")
    check_agreement(case)
    check_texts(case)
    assert_no_wrong_verdict(case, "mild")


@pytest.mark.grid
@pytest.mark.parametrize("number", range(NUMBERS.start // 6, NUMBERS.stop // 6))
@pytest.mark.parametrize("family", ["stalled", "timetabled"])
def test_what_happens_after_the_run_changes_no_verdict(family, number, tmp_path):
    case = Case(number, tmp_path, family)
    case.is_thorough = False
    check_judgements(case)
    assert_no_wrong_verdict(case, family)


@pytest.mark.trials
def test_another_seed_is_seldom_taken_for_a_regression(tmp_path):
    alarms = []
    for number in range(NUMBERS.start, NUMBERS.start + USUAL):
        run = Case(number, tmp_path).healthy.recording
        if lab.compare(run, lab.run(run, seed=number + 1)).regressions:
            alarms.append(number)
    assert len(alarms) <= USUAL / 10


def test_usual_systems_have_every_service_and_protocol():
    systems = [draw_system(number) for number in range(USUAL)]
    kinds = {service["kind"] for system in systems for service in system.services.values()}
    assert kinds == set(services.KINDS), "add the new service to tests/verdicts/systems.py"
    modules = {module.name for module in pkgutil.iter_modules(protocols.__path__)} - {"protocol"}
    assert modules <= {system.protocol for system in systems}, "add it to tests/verdicts/teams.py"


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
