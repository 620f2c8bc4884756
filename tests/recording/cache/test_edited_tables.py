"""Editing a table that a run handed out leaves the run as it was."""

from operator import attrgetter, methodcaller

import pytest

from foundation_lab import lab

TABLES = [
    *map(attrgetter, ("events", "calls", "requests", "sessions", "open_sessions")),
    *(methodcaller("work", kind) for kind in ("requests", "messages", "sessions", "journeys")),
    *(methodcaller("frame", name) for name in ("request.finished", "clients")),
    methodcaller("summary"),
]


@pytest.fixture(scope="module")
def run():
    return lab.run("food_delivery", until=10)


@pytest.mark.parametrize("take", TABLES, ids=repr)
def test_a_table_is_the_same_after_an_edit_in_place(run, take):
    edited, before = take(run), take(run).clone()
    edited.replace_column(0, edited.to_series(0).reverse().alias("mine"))
    edited.drop_in_place(edited.columns[-1])
    assert take(run).equals(before)
