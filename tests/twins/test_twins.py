"""However a random system is written, each answer about it is right or declined.

`systems` draws a system, `stopwatch` and `truth` work out what happens in it, `ways` lists the ways
of writing it, and `questions` judges the package's answers.

``RANDOM_TWINS=1000:1200 pytest --thorough tests/twins`` tries these seeds. The two costly questions
take turns unless ``EVERY_CHECK=1`` is set. To study a failure, ``Twin(WAYS[way], seed).run`` gives
its recording.
"""

import os

import pytest

from tests.twins.questions import QUESTIONS, Twin
from tests.twins.systems import TRAITS, draw_system
from tests.twins.truth import is_clearly_slower, truth_of
from tests.twins.ways import EVERYTHING, WAYS

QUICK = range(3)
SEEDS = range(*map(int, os.environ.get("RANDOM_TWINS", "0:9").split(":")))
COSTLY = ("change", "gate")


def default_seed(name):
    """Return the quick seed on which a way runs by default.

    Three successive ways share a seed, so that `questions_for` asks each costly question about it.
    """
    seeds = [seed for seed in QUICK if WAYS[name].needs <= draw_system(seed, slow=True).traits]
    return seeds[list(WAYS).index(name) // 3 % len(seeds)]


TWINS = [
    pytest.param(seed, name, marks=() if seed == default_seed(name) else pytest.mark.trials)
    for seed in SEEDS
    for name, way in WAYS.items()
    if way.needs <= draw_system(seed, slow=True).traits
]


def questions_for(seed, name):
    """Return the questions for one twin. The costly ones and a break rotate by seed and way."""
    turn = (*COSTLY, None)[(seed + list(WAYS).index(name)) % 3]
    put_off = set() if os.environ.get("EVERY_CHECK") else set(COSTLY) - {turn}
    return [each for each in QUESTIONS if each not in {*WAYS[name].skips, *put_off}]


@pytest.mark.parametrize(("seed", "name"), TWINS)
def test_answers_are_right_or_declined(seed, name):
    way = WAYS[name]
    twin = Twin(way, seed)
    ends = {trip.job: trip.end for trip in twin.truth.finished(twin.system.routes)}
    assert way.stopwatch(twin.system) == pytest.approx(ends), "the twin is a different system"

    faults = [
        f"{question} is {answer.verdict}: {answer.detail}"
        for question in questions_for(seed, name)
        for answer in twin.ask(question)
        if answer.verdict == "wrong" or (answer.verdict == "declined" and question in way.answers)
    ]
    assert not faults, "\n".join([*faults, str(twin.system)])


def test_quick_seeds_have_every_trait_and_a_clear_answer_to_every_question():
    truths = [truth_of(seed, slow=True) for seed in QUICK]
    assert {trait for truth in truths for trait in truth.system.traits} == set(TRAITS)
    assert any(truth.bottleneck() for truth in truths)
    assert any(truth.has_backlog() for truth in truths)
    assert any(
        is_clearly_slower(truth_of(seed, slow=False), truth_of(seed, slow=True), {"order"})
        for seed in QUICK
    )
    assert set(QUESTIONS) == EVERYTHING
