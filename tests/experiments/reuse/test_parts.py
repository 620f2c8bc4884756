"""An edit changes the digest of the smallest part of a model that holds it."""

from functools import partial
from itertools import count
from types import SimpleNamespace

import pytest

from foundation_lab.experiments.reuse.parts import digests_of_parts


class Shop:
    def __init__(self, tills):
        self.tills = tills

    def visit(self):
        pass


def holding_itself(value):
    options = {"tills": value}
    options["all"] = options
    return options


def digests(held):
    return digests_of_parts(lambda: held, {})


@pytest.mark.parametrize(
    ("holder", "path"),
    [
        (lambda value: partial(dict, tills=value), ".tills"),
        (lambda value: Shop(value).visit, ".self.tills"),
        (lambda value: SimpleNamespace(tills=value), ".tills"),
        (holding_itself, "['tills']"),
        (lambda value: {"a": {"b": {"c": {"d": value}}}}, "['a']['b']['c']"),
        (
            lambda value: dict.fromkeys(map("till{}".format, range(1000))) | {"till7": value},
            "['till7']",
        ),
        (lambda value: dict.fromkeys(map("till{}".format, range(1001))) | {"till7": value}, ""),
        (lambda value: {*range(3, 3000), value}, ""),
        (lambda value: ["a", value, *"a" * 1998], ""),
        (lambda value: [value, *"a" * 3000], ""),
    ],
    ids=count(),
)
def test_edit_changes_one_part(holder, path):
    before, after = digests(holder(1)), digests(holder(2))
    changed = ["".join(part.path) for part in before if before[part] != after[part]]
    assert changed == [f".held{path}"]
