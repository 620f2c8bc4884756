"""The figures and the claims in the sentences on an episode."""

import pytest

from foundation_lab.analytics.replays.episodes import Episode, period_of
from foundation_lab.analytics.replays.reactions import FALLBACKS, OPENINGS, Reaction
from foundation_lab.clock import Clock
from foundation_lab.reporting.impact import sentences
from foundation_lab.summary.faults import Finding
from tests.analytics.replays.by_hand import UNTIL, effect_of, fault, pieces_of


def work(wait=1, count=20, **places):
    return pieces_of([wait] * count, **places)


OUTAGE = fault(5, 10)
UNCHANGED = effect_of(work(), work())
FAILED = effect_of(work(), work(failed=[0, 1]), "errors", recovered=10)


def of_client(name, recovered):
    return FAILED.changed(group=name, recovery=FAILED.recovery._replace(time=recovered))


def finding(*effects, faults=(OUTAGE,), reactions=(), has_struck=True):
    return Finding(Episode(faults, period_of(faults, UNTIL), effects), list(reactions), has_struck)


@pytest.mark.parametrize(
    ("usual", "affected", "harmed", "ending"),
    [
        (
            work(failed=[0]),
            work(failed=[0, 1]),
            "errors",
            "2 of the 20 requests from 5 s to 300 s failed instead of 1",
        ),
        (work(hung=[0]), work(9, hung=[0, 1]), "unfinished wait", "never ended instead of 1"),
        (work(), work(failed=[0, 1], hung=[2]), "errors unfinished", "failed, and 1 never ended"),
        (work(), work(failed=[0], hung=[1, 2]), "errors unfinished", "never ended, and 1 failed"),
        (
            work(),
            work(2, 9, failed=[0]),
            "errors wait rate",
            "others took 2 s on average instead of 1 s",
        ),
        (work(), work(3.1), "wait", "up to 3.1 s instead of 1 s"),
        (work(), pieces_of([1, 3]), "wait", "2 s on average instead of 1 s"),
        (work(), pieces_of([1, 5]), "wait", "up to 5 s instead of 1 s"),
        (work(count=0), work(2), "wait", "up to 2 s"),
        (work(), work(2, waiting=range(10)), "wait", "10 were still waiting at the end"),
        (work(), work(count=15), "rate", "5 fewer requests began"),
        (work(), work(count=15, failed=[0]), "errors rate", "5 fewer began"),
        (work(), work(), "wait rate", "were held up"),
        (work(failed=[9]), work(failed=[0]), "errors", "failed at other times, but no more often"),
        (
            work(failed=[0]),
            work(2, failed=[1]),
            "errors wait",
            "requests took 2 s on average instead of 1 s",
        ),
        (work(), work(1.1, failed=[0]), "errors wait", "1 of 20 requests failed"),
        (work(), pieces_of([1] * 99 + [2]), "wait", "up to 2 s instead of 1 s"),
    ],
)
def test_harm_is_stated_with_its_two_main_figures(usual, affected, harmed, ending):
    effect = effect_of(usual, affected, *harmed.split(), is_lasting=True)
    assert sentences.harm(finding(effect).episode, Clock()).endswith(ending)


@pytest.mark.parametrize(
    ("usual", "affected", "words"),
    [
        (work(), work(hung=[0, 1], failed=[2]), "2 of 20 requests never ended"),
        (work(), work(failed=[0, 1]), "2 of 20 requests failed."),
        (work(failed=[0]), work(failed=[0, 1]), "failed (10 % instead of 5 % before)"),
        (work(), work(count=0), "no requests were under way"),
        (work(), work(2), "instead of 1 s before."),
        (pieces_of([1, 9]), pieces_of([2, 11]), "instead of 5 s before, which may be chance."),
        (work(), work(), "as long as before"),
        (work(0.333), work(0.334), "as long as before"),
    ],
)
def test_without_a_twin_the_main_work_is_held_against_earlier_work(usual, affected, words):
    effect = effect_of(usual, affected)
    assert sentences.observation(finding(effect, effect), Clock()).count(words) == 1


@pytest.mark.parametrize(
    ("found", "start"),
    [
        (finding(FAILED), "During"),
        (finding(FAILED, faults=[fault(5, 5)]), "After"),
        (finding(), "The run has no work"),
    ],
)
def test_an_observation_claims_only_a_time(found, start):
    assert sentences.observation(found, Clock()).startswith(start)


@pytest.mark.parametrize(
    ("found", "words", "in_short"),
    [
        (finding(UNCHANGED), "no effect on requests", "no effect"),
        (finding(effect_of(work(0.333), work(0.334))), "had next to no effect", "next to no"),
        (finding(UNCHANGED, has_struck=False), "struck nothing", "nothing was struck"),
        (finding(effect_of(work(), work(1.1))), "had a measurable effect", "counts as harm"),
        (
            finding(effect_of(work(), work(failed=[0]))),
            "failed, which may be chance",
            "no clear harm",
        ),
        (
            finding(UNCHANGED, reactions=[Reaction(FALLBACKS, ("spare",), 3, 0).with_effective(3)]),
            "because the fallback 'spare' stood in for 3 failed calls",
            "fallback",
        ),
        (
            finding(UNCHANGED, reactions=[Reaction(FALLBACKS, ("spare",), 3, 0).with_effective(0)]),
            "had no effect",
            "no effect",
        ),
    ],
)
def test_a_harmless_fault_comes_with_its_reason(found, words, in_short):
    assert words in sentences.statement(found, Clock())
    assert in_short in sentences.lack_of_harm(found)


@pytest.mark.parametrize("kind", ["slow_down", "outage"])
def test_only_a_slowdown_that_struck_no_agent_gets_a_hint(kind):
    found = finding(UNCHANGED, faults=[fault(5, kind=kind)], has_struck=False)
    found.is_on_agent = True
    assert ("think()" in sentences.statement(found, Clock())) == (kind == "slow_down")


@pytest.mark.parametrize(
    ("effect", "words"),
    [
        (FAILED, "2 of 20"),
        (UNCHANGED, "added nothing"),
        (effect_of(work(), work(1.1)), "added a measurable effect, but none that counts as harm"),
        (effect_of(work(), work(failed=[0])), "added no clear harm"),
    ],
)
def test_a_fault_added_nothing_only_if_all_work_is_equal(effect, words):
    assert words in sentences.addition(finding(effect), Clock())


@pytest.mark.parametrize(
    ("found", "words"),
    [
        (finding(FAILED), "recovered at 10 s"),
        (
            finding(of_client("web", 12), of_client("app", 10), of_client("api", 10)),
            "Requests of app and requests of api recovered at 10 s, and requests of web at 12 s.",
        ),
        (finding(FAILED, faults=[fault(4, 6), OUTAGE]), "recovered by 10 s"),
        (finding(FAILED, faults=[fault(4, 6), fault(5, 7)]), "recovered at 10 s"),
        (finding(effect_of(work(), work(2), "wait", is_lasting=True)), "did not recover"),
        (finding(effect_of(work(), work(2), "wait")), "little work follows"),
    ],
)
def test_a_recovery_is_stated_as_exactly_as_it_is_known(found, words):
    assert words in sentences.statement(found, Clock())


def test_a_recurring_fault_is_the_reason_why_no_recovery_is_known():
    episode = finding(effect_of(work(), work(2), "wait")).episode
    recurring = episode._replace(period=episode.period._replace(is_recurring=True))
    assert "kept recurring" in sentences.ending(recurring, Clock())


@pytest.mark.parametrize(
    ("reaction", "words"),
    [
        (Reaction(OPENINGS, ("guard",), 1, 0), "'guard' opened once"),
        (Reaction(OPENINGS, ("a", "b"), 9, 1), "2 circuit breakers opened 9 times instead of 1"),
        (Reaction(FALLBACKS, ("spare",), 3, 0).with_effective(3), "stood in for 3 failed calls"),
        (
            Reaction(FALLBACKS, ("spare",), 3, 0),
            "got 3 failed calls, and some of their requests failed all the same",
        ),
        (
            Reaction(FALLBACKS, ("spare",), 3, 0).with_effective(1),
            "got 3 failed calls, of which 2 failed again",
        ),
        (
            Reaction("retries", ("again",), 30, 0).with_effective(4),
            "'again' made 30 retries, of which 4 reached",
        ),
        (
            Reaction("retries", ("again",), 30, 0).with_effective(0),
            "none of which reached a server",
        ),
        (Reaction("retries", ("a", "b"), 30, 2), "2 services made 30 retries instead of 2."),
    ],
)
def test_reactions_are_named_only_beside_harm(reaction, words):
    assert words in sentences.reactions(finding(FAILED, reactions=[reaction]))
    assert not sentences.reactions(finding(UNCHANGED, reactions=[reaction]))


@pytest.mark.parametrize(
    ("waits", "words"),
    [
        ([0.5, 0.12, 0.4], "failed"),
        ([0.5, 0.1, 0.6], "600 ms instead of 100 ms"),
        ([0.5, 0.2, 0.4], "200 ms on average instead of 100 ms"),
    ],
)
def test_open_work_is_a_delay_only_if_it_has_outlasted_the_failures(waits, words):
    effect = effect_of(work(0.1), pieces_of(waits, failed=[0], waiting=[2]), "errors", "wait")
    assert sentences.harm(finding(effect).episode, Clock()).endswith(words)
