"""The word lists that give input a meaning stay exactly as they were released."""

import json

import pytest

from tests.released import word_lists
from tests.released.releases import name, parts

RULE = """
The word lists are frozen. Released programs already supply these words, so a changed list silently
changes their results. A new meaning needs a declaration by the user, such as `with_failures`.

Input that is refused today may become accepted. Put its words into a new list, consult that only
where the error is raised, and name it in FOR_REFUSED_INPUT in tests/released/word_lists.py.
If a list has only moved, name it in MOVED.
"""


def released(path):
    lists = json.loads(path.read_bytes())
    return {word_lists.MOVED.get(key, key): words for key, words in lists.items()}


@pytest.mark.parametrize("path", parts(word_lists.FILE), ids=name)
def test_released_word_lists_are_unchanged(path):
    before, today = released(path), word_lists.described()
    assert {key: today.get(key) for key in before} == before, RULE


def test_no_word_list_was_added():
    known = {key for path in parts(word_lists.FILE) for key in released(path)}
    assert word_lists.described().keys() - known - word_lists.FOR_REFUSED_INPUT == set(), RULE
