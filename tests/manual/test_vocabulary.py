"""What the package prints has one word for each concept: that of `docs/concepts.md`."""

import re
from pathlib import Path

import pytest

import foundation_lab

PACKAGE = Path(foundation_lab.__file__).parent
APPROVED = Path(__file__).parents[1] / "approved"

RIVALS = {
    r"inconclusive|(no|without a) verdict|too close to call": "undecided",
    r"overdue": "stuck",
    r"cut off|the open work": "in flight",
    r"drain phase|(not|was|be) drained": "followed",
    r"\bstalled|standstill|stood still from|were frozen|freezes\b": "stopped finishing, or held up",
    r"main work": "the name of the stream",
    r"\ba finding|^findings$": "a significant change, or a failure",
    r"(has|had|exposes) a bug": "defect",
    r"caveat": "caution",
    r"ghost work|incarnation|timetable|timer wins": "plain words",
}
STRING = re.compile(r'"""(?s:.*?)"""|#.*|"((?:\\.|[^"\\\n])*)"')
"""Matches docstrings and comments too, so that the quotes in them are skipped."""

STORED = ("s without a verdict", "has ended; it does nothing")
"""The ends of texts that events hold. Rewording them would change the digests of runs."""


def rivals_in(texts):
    lines = "\n".join(texts).lower()
    return [
        f"{found[0]!r}: write {word!r}"
        for rival, word in RIVALS.items()
        for found in re.finditer(rf"(?m)(?:{rival}).*", lines)
    ]


def phrases_of(source):
    """Return the strings of a module that have several words, without their placeholders."""
    texts = (re.sub(r"\{.*?\}", "_", text) for text in STRING.findall(source))
    return [text for text in texts if " " in text]


def test_sentences_of_the_package_use_the_words_of_the_concepts():
    sources = (path.read_text(encoding="utf-8") for path in PACKAGE.rglob("*.py"))
    phrases = [each for text in sources for each in phrases_of(text)]
    assert len(phrases) > 5000
    assert rivals_in(each for each in phrases if not each.endswith(STORED)) == []


def test_approved_outputs_use_the_words_of_the_concepts():
    outputs = [path.read_text(encoding="utf-8") for path in APPROVED.glob("*.txt")]
    assert len(outputs) > 5
    assert rivals_in(line for text in outputs for line in text.splitlines()) == []


@pytest.mark.parametrize(
    ("source", "count"),
    [('text = f"{name} has no verdict"', 1), ('"""Has no verdict."""', 0), ('key = "overdue"', 0)],
)
def test_rival_is_noticed_in_a_sentence_but_not_in_a_docstring_or_name(source, count):
    assert len(rivals_in(phrases_of(source))) == count
