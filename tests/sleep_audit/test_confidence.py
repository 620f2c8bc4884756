"""How sure the verdict on a sleep is, with one clue and with two that contradict each other."""

import pytest

from foundation_lab.sleep_audit import Purpose
from tests.sleep_audit.suites import findings

WORK, TASK, NOTHING = Purpose.SIMULATED_WORK, Purpose.ASYNC_TASK, Purpose.NEGATIVE_WAIT
TEST = "def test_it():\n  a\n  "

CLUES = {
    "a wait that must fail": (
        TEST + "flag = threading.Event()\n  b\n  c\n  assert not flag.wait(timeout=1)@",
        NOTHING,
        12,
    ),
    "a polling loop": (TEST + "while not b:\n    time.sleep(1)@", Purpose.POLLING, 9),
    "a busy wait": (TEST + "while time.time() < b:@\n    pass", Purpose.POLLING, 8),
    "no duration": (TEST + "time.sleep(0)@", Purpose.YIELD, 7.5),
    "a lock": (TEST + "with lock:\n    time.sleep(1)@\n    b", WORK, 7),
    "a command": (TEST + "subprocess.run(['sleep', '1'])@", WORK, 6),
    "other code": (TEST + "b(asyncio.sleep(1))@", WORK, 6),
    "a teardown": ("def teardown_function():\n  a\n  time.sleep(1)@", Purpose.CLEANUP, 6),
    "finally": (TEST + "try:\n    b\n  finally:\n    time.sleep(1)@", Purpose.CLEANUP, 5),
    "an inner function": (TEST + "def b():\n    c\n    time.sleep(1)@", WORK, 5),
    "equal calls": (TEST + "b.c()\n  time.sleep(1)@\n  b.c()", Purpose.PACING, 4.5),
    "no change": (TEST + "b = 1\n  time.sleep(1)@\n  assert b == 1", NOTHING, 4.5),
    "another function": ("def b():\n  a\n  time.sleep(29)@", WORK, 4),
    "a very long sleep": ("def b():\n  a\n  time.sleep(30)@", WORK, 6),
    "a whole test": ("def test_it():\n  time.sleep(1)@", WORK, 4),
    "an event loop": (TEST + "b.run_until_complete(asyncio.sleep(1))@", TASK, 4),
    "a loop": (TEST + "for b in c:\n    time.sleep(1)@", Purpose.PACING, 3.5),
    "the duration's name": (TEST + "time.sleep(backoff)@", Purpose.RETRY, 3),
    "the next statement": (TEST + "time.sleep(1)@\n  backoff", Purpose.RETRY, 2),
    "the one after it": (TEST + "time.sleep(1)@\n  b\n  backoff", Purpose.RETRY, 1.4),
    "a waiting function": ("def wait_for_it():\n  a\n  time.sleep(1)@", TASK, 1.5),
    "an await": ("async " + TEST + "await asyncio.sleep(1)@", TASK, 1),
    "a result": (TEST + "time.sleep(1)@\n  assert b", TASK, 0.9),
}
"""Code with a single clue, its purpose and its weight; a comment can take the place of the @."""


def verdict(code, comment=""):
    found = findings("import asyncio, subprocess, threading, time\n" + code.replace("@", comment))[
        0
    ]
    return found.purpose, found.confidence


@pytest.mark.parametrize(("code", "purpose", "weight"), CLUES.values(), ids=CLUES)
def test_single_clue_gives_full_confidence_from_the_weight_of_four(code, purpose, weight):
    assert verdict(code) == (purpose, round(min(weight / 4, 1), 2))


@pytest.mark.parametrize(("code", "purpose", "weight"), CLUES.values(), ids=CLUES)
def test_only_the_structure_outweighs_a_word_in_a_comment(code, purpose, weight):
    confidence = round(max(weight, 6) / (weight + 6), 2)
    expected = purpose if weight > 6 else Purpose.BREAKER
    found = verdict(code, "  # breaker")
    assert found[1] == confidence
    assert found[0] == expected or weight == 6


def test_denial_outweighs_the_word_that_it_denies():
    assert verdict(TEST + "time.sleep(1)  # no retry follows") == (NOTHING, 0.52)


def test_evidence_has_four_reasons_with_short_quotations():
    around = (
        "retry_a\n  retry_b\n  time.sleep(1)  # retry" + " again" * 20 + "\n  retry_c\n  retry_d"
    )
    (found,) = findings("import time\n" + TEST + around)
    assert len(found.evidence) == 4
    assert found.evidence[0] == f"the comment says 'retry{' again' * 12}…'"
