"""The caveat on spans that succeed although their process left without service."""

import warnings
from contextlib import suppress

import pytest
import simpy
from foundation_lab.recording.work.declared.span_outcomes import doubtful_successes

from foundation_lab import lab, telemetry
from tests.recording.entities.models import arrive, use


def renege(env, desk, _span):
    with desk.request() as turn:
        if turn in (yield turn | env.timeout(1)):
            yield env.timeout(3)
            return True
    return False


def renege_in_a_sub_process(env, desk, span):
    yield env.process(renege(env, desk, span))


def renege_and_say_so(env, desk, span):
    if not (yield from renege(env, desk, span)):
        span.set(outcome="cancelled")


def renege_and_try_again(env, desk, span):
    while not (yield from renege(env, desk, span)):
        yield env.timeout(0.25)


def balk(env, desk, _span):
    if not desk.count:
        yield from use(env, desk, 3)


def be_preempted(env, desk, _span):
    with suppress(simpy.Interrupt):
        yield from use(env, desk, 3, priority=-env.now)


def take_whichever_is_free(env, desk, _span):
    with desk.request() as first, env.other.request() as second:
        yield first | second
        yield env.timeout(3)


def wait_patiently(env, desk, _span):
    yield from use(env, desk, 3)


def shop(behave, *, is_loop=False):
    env = simpy.Environment()
    desk, env.other = simpy.PreemptiveResource(env), simpy.Resource(env, 9)

    def customer():
        for _ in range(5 if is_loop else 1):
            with telemetry.span("visit") as span:
                yield from behave(env, desk, span)
            if is_loop:
                yield env.timeout(19.5)

    arrive(env, [1, 1.5], customer)
    return env


@pytest.mark.parametrize(
    ("behave", "is_loop", "is_doubted"),
    [
        (renege, False, True),
        (renege, True, True),
        (renege_in_a_sub_process, True, True),
        (balk, False, True),
        (be_preempted, True, True),
        (renege_and_say_so, False, False),
        (renege_and_say_so, True, False),
        (renege_and_try_again, True, False),
        (take_whichever_is_free, True, False),
        (wait_patiently, True, False),
    ],
)
def test_a_success_is_doubted_only_if_its_process_gave_up(behave, is_loop, is_doubted):
    run = lab.run(lambda: shop(behave, is_loop=is_loop), until=200)
    assert list(doubtful_successes(run)) == ["visit"] * is_doubted
    assert len(lab.percentiles(run, stream="visit").cautions) == is_doubted


def test_the_caveat_has_the_share_of_the_spans():
    run = lab.run(lambda: shop(renege), until=200)
    assert doubtful_successes(run)["visit"].startswith("50 %")


@pytest.mark.parametrize(
    ("metric", "warns"), [("success", True), ("visit.success", True), ("desk.requests", False)]
)
def test_a_gate_on_such_spans_warns(metric, warns):
    with warnings.catch_warnings(record=True, action="always") as warned:
        verdicts = lab.gate(
            lambda: shop(renege), at_least={metric: 0.9}, until=200, seeds=1, workers=0
        )
    assert verdicts
    assert len(warned) == warns
