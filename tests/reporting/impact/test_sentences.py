"""The sentences on a fault, word for word, with a twin and without one."""

import pytest

from foundation_lab.clock import Clock
from foundation_lab.recording.work.kinds import REQUESTS, SESSIONS, Work
from foundation_lab.reporting.impact.account import faults_of
from foundation_lab.reporting.impact.amplifiers import (
    amplifiers,
    amplifiers_during,
    is_clearly_more,
)
from foundation_lab.reporting.impact.effect import Comparison, Effect
from foundation_lab.reporting.impact.excess import Excess
from foundation_lab.reporting.impact.periods import compared_periods
from foundation_lab.reporting.impact.sentences import sentence
from foundation_lab.telemetry import events as e
from tests.reporting.impact.by_hand import fault, rows
from tests.reporting.worlds import play

USUAL = [0.1] * 40
DURING = range(10, 20)


def effect(run, twin=None, *, of=None, recovered=20, is_clear=True):
    of, twin = of or fault(), rows(USUAL) if twin is None else twin
    excess = Excess(differs=True, is_clear=is_clear, is_harm=is_clear, recovered=recovered)
    last = 40 if recovered is None else max(recovered, of.end)
    return Effect(
        of, Comparison(REQUESTS, run, twin, excess, of.start, last), None, (), is_deterministic=True
    )


def said(first, *others):
    return sentence(first, [first, *others], Clock())


def figures(run, twin=None):
    return said(effect(run, twin)).partition(", ")[2].partition(";")[0]


def slower(wait):
    return [wait if place in DURING else 0.1 for place in range(40)]


def test_failures_are_counted_beside_those_of_the_twin():
    assert said(effect(rows(USUAL, failed=[10, 11]))) == (
        "Because of the outage of db from 10 s to 20 s, 2 of 10 requests failed instead of none; "
        "the system recovered at once."
    )
    assert (
        figures(rows(USUAL, failed=[10, 11]), rows(USUAL[:15], failed=[10]))
        == "2 of 10 requests failed instead of 1 of 5"
    )
    assert figures(rows(USUAL[:15])) == "5 requests began instead of 10"


def test_latency_is_stated_beside_failures_only_if_it_is_much_higher():
    assert (
        figures(rows(slower(0.11))) == "the p95 latency of 10 requests was 110 ms instead of 100 ms"
    )
    assert figures(rows(slower(0.11), failed=[10])) == "1 of 10 requests failed instead of none"
    assert figures(rows(slower(0.12), failed=[10])) == (
        "1 of 10 requests failed instead of none, and p95 latency was 120 ms instead of 100 ms"
    )


def test_lower_latency_is_not_stated_if_most_work_failed_in_both_runs():
    def text(count):
        failed = DURING[:count]
        return figures(rows(slower(0.05), failed=failed), rows(USUAL, failed=failed))

    assert (text(5), text(6)) == (
        "the p95 latency of 10 requests was 50 ms instead of 100 ms",
        "all requests together took 500 ms less",
    )


def test_effect_beyond_the_p95_is_the_total_wait():
    assert figures(rows([*USUAL[:-1], 0.6])) == "all requests together took 500 ms longer"


def test_unfinished_work_is_stated_if_the_twin_has_none_or_far_less():
    assert said(effect(rows(USUAL, unfinished=[10]))) == (
        "Because of the outage of db from 10 s to 20 s, 1 request remained unfinished instead of "
        "none; apart from these, the system recovered at once."
    )
    assert (
        figures(rows(USUAL, failed=[12], unfinished=[10]))
        == "1 of 10 requests failed instead of none, and 1 remained unfinished instead of none"
    )
    assert (
        figures(rows(USUAL, unfinished=range(19)), rows(USUAL, unfinished=[0]))
        == "20 requests began instead of 11, and 19 remained unfinished instead of 1"
    )
    assert "unfinished" not in figures(rows(USUAL, unfinished=[0, 1]), rows(USUAL, unfinished=[0]))


def test_recovery_is_stated_in_relation_to_the_fault():
    def recovery(time, **options):
        found = effect(rows(USUAL, failed=[10]), of=fault(**options), recovered=time)
        return said(found).rpartition("; ")[2]

    assert recovery(23.456) == "the system recovered 3.5 s after the fault, at about 23.5 s."
    assert recovery(None) == "the system did not recover before the run ended at 40 s."
    assert recovery(None, is_open=True) == "the fault and its effect lasted until the run ended."
    assert (
        recovery(15, is_open=True) == "the system recovered at 15 s, while the fault was still on."
    )


def test_doubts_about_an_effect_are_stated():
    unclear = effect(rows(USUAL, failed=[10]), is_clear=False)
    assert said(unclear) == (
        "The effect of the outage of db from 10 s to 20 s cannot be told from the drift between "
        "the run and its repeat without this fault: 1 of 10 requests failed instead of none."
    )
    assert said(unclear._replace(is_deterministic=False)).startswith("The model is not determ")
    of_sessions = unclear._replace(other=unclear.main._replace(kind=SESSIONS))
    assert (
        said(of_sessions).partition(": ")[2]
        == "1 of 10 sessions failed instead of none; requests were not clearly worse."
    )


def test_only_faults_that_overlap_are_named_beside_each_other():
    def beside(*spans, recovered=0):
        others = [
            effect(rows(USUAL), of=fault(span, kind="slow_down"), recovered=recovered)
            for span in spans
        ]
        return said(effect(rows(USUAL, failed=[10])), *others).partition("at once")[2]

    assert beside((5, 10)) == beside((20, 25)) == "."
    assert (
        beside((5, 10), recovered=11)
        == beside((19, 25))
        == "; this is only what it added to the slowdown of db."
    )
    assert beside((12, 13), (14, 15)) == "; this is only what it added to 2 other faults."


@pytest.mark.parametrize(
    ("given", "text"),
    [
        (fault((10, 10), kind="cache_flush"), "the flush of db at 10 s"),
        (fault((10, 40), is_open=True), "the outage of db from 10 s on"),
        (fault((1, 2), (5, 6), is_open=True), "the outage of db (2 times from 1 s to 6 s)"),
        (fault(targets="abcd"), "the outage of a, b, c and d from 10 s to 20 s"),
        (fault(targets="abcde"), "the outage of a, b, c and 2 more from 10 s to 20 s"),
    ],
)
def test_fault_is_named_with_its_targets_and_times(given, text):
    assert given.text(Clock()) == text


# -- Without a twin --------------------------------------------------------------------------------


def periods(work, *faults):
    return compared_periods(work, Work(REQUESTS, play([], until=40)), faults[0], faults)


def test_periods_have_their_failures_their_unfinished_work_and_their_latency():
    work = rows(slower(0.2), failed=[0, *DURING[:5]], unfinished=[39])
    assert periods(work, fault()) == (
        "During the outage of db from 10 s to 20 s, 5 of 10 requests failed, and p95 latency was "
        "200 ms; before it, 10 % failed, and p95 latency was 100 ms; after it, none failed, 1 "
        "remained unfinished, and p95 latency was 100 ms."
    )
    assert periods(rows(USUAL, failed=DURING[:6]), fault((0, 40))) == (
        "During the outage of db from 0 s to 40 s, 6 of 40 requests failed, and p95 latency was "
        "100 ms."
    )
    assert (
        periods(rows(USUAL, failed=DURING[:6]), fault()).partition(";")[0]
        == "During the outage of db from 10 s to 20 s, 6 of 10 requests failed"
    )


def test_periods_of_a_moment_of_a_gap_and_of_a_recurring_fault():
    assert periods(rows(slower(0.2)), fault((10, 10))) == (
        "After the outage of db at 10 s, none of 30 requests failed, and p95 latency was 200 ms; "
        "before it, none failed, and p95 latency was 100 ms."
    )
    assert periods(rows(USUAL[:5]), fault()) == (
        "During the outage of db from 10 s to 20 s, no request was under way; before it, none "
        "failed, and p95 latency was 100 ms."
    )
    assert periods(rows(USUAL), fault((0, 2), (4, 6))) == (
        "During the outage of db (2 times from 0 s to 6 s), none of 4 requests failed, and p95 "
        "latency was 100 ms; between and after these times, none failed, and p95 latency was 100 "
        "ms."
    )


def test_work_during_another_fault_is_not_usual():
    text = periods(rows(USUAL, failed=[2, 30]), fault(), fault((2, 3), (30, 31)))
    assert text.count("none failed") == 2


# -- Amplifiers ------------------------------------------------------------------------------------


def test_a_count_is_clearly_more_beyond_three_deviations():
    assert [is_clearly_more(count, 100) for count in (147, 148)] == [False, True]


def retries(time, count, name="again", attempt=2):
    return [(time, e.retry.AttemptStart(name, attempt, 3))] * count


def test_further_attempts_and_breakers_that_opened_are_named():
    def opened(name):
        return [(15, e.circuit_breaker.StateChange(name, "closed", "open", "failures"))]

    again = [(15, e.queue.Redelivered("jobs", "m", "rejected", 1, 0.0))] * 10
    script = [*retries(15, 20), *retries(15, 50, attempt=1), *retries(25, 50), *again]
    run = play([*script, *opened("usual"), *opened("db")], until=40)
    twin = play([*retries(15, 2), *opened("usual")], until=40)
    assert amplifiers(run, twin, 10, 20) == (
        "20 retries by 'again' added to the load (2 without the fault)",
        "10 redeliveries by 'jobs' added to the load",
        "the circuit breaker 'db' opened and refused calls",
    )


def test_without_a_twin_the_time_before_is_the_reference():
    script = [*retries(0.5, 1), *retries(10, 10), *retries(15, 10, "other")]
    run = play(script, until=40)
    assert amplifiers_during(run, 10, 20) == (
        "20 retries added to the load (1 in as long a time before)",
    )
    assert amplifiers_during(run, 9, 20) == ()


def test_latency_is_that_of_the_successes():
    work = rows([0.4 if place == 10 else 0.1 for place in range(40)], failed=[10])
    assert "p95" not in figures(work)


def test_without_a_twin_faults_are_ranked_by_their_failures_and_then_by_their_latency():
    script = [
        (1, e.fault.Injected("db", "f1", "outage", {})),
        (2, e.request.Finished("web", "error", "Down", 0.25)),
        (3, e.fault.Cleared("db", "f1", "outage", 2.0)),
        (5, e.fault.Injected("db", "f2", "latency", {})),
        (6, e.request.Finished("web", "ok", None, 0.5)),
    ]
    run = play(script, until=9)
    found = faults_of(run, Work(REQUESTS, run), None, may_call_function=True)
    assert [each.harm for each in found.accounts] == [(1, 0), (0, 0.5)]
    unseen = faults_of(run, None, None, may_call_function=True)
    assert [each.is_trouble for each in unseen.accounts] == [False, False]
