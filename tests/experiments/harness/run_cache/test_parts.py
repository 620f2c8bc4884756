"""An edit changes the digest of the smallest part of a model that holds it."""

import warnings
from functools import partial
from itertools import count
from types import SimpleNamespace

import pytest

from foundation_lab.experiments.harness.models.edits import changed_between
from foundation_lab.experiments.harness.run_cache.parts import CONTENTS, digests_of_parts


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


def test_object_that_warns_when_it_is_pickled_stays_quiet(recwarn):
    class Outdated(Exception):
        def __reduce__(self):
            warnings.warn("outdated", DeprecationWarning, stacklevel=1)
            return int, ()

    digests([Outdated()])
    assert not recwarn


def test_edited_value_in_a_large_dict_is_seen():
    assert digests(dict.fromkeys(range(2001), 1)) != digests(dict.fromkeys(range(2001), 2))


def test_list_to_which_the_model_appends_changes_only_its_contents():
    log = []

    def model():
        log.append(1)

    before = digests_of_parts(model, {})
    model()
    (part,) = changed_between(before, digests_of_parts(model, {}))
    assert part.path[-1] == CONTENTS


def test_cache_that_the_model_fills_changes_only_its_contents():
    cache = {}

    def model():
        cache[1] = 2

    before = digests_of_parts(model, {})
    model()
    (part,) = changed_between(before, digests_of_parts(model, {}))
    assert part.path[-1] == CONTENTS


def test_only_a_sample_of_a_long_list_of_objects_is_read():
    assert digests(["a", "b", *"a" * 1999]) == digests(["a"] * 2001)


def test_every_number_of_a_long_list_is_read():
    assert digests([0, 1, *[0] * 3000]) != digests([0] * 3002)
