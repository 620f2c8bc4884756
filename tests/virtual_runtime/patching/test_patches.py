"""Changes to the interpreter are undone exactly once, in reverse order."""

import os

import pytest

from foundation_lab.virtual_runtime.patching.patches import (
    outermost,
    replaced,
    replaced_below_mocks,
    undone_by,
)
from tests.platforms import needs

KINDS = pytest.mark.parametrize("replace", [replaced, replaced_below_mocks])


class Place:
    def __init__(self, **attributes):
        vars(self).update(attributes)


def test_undo_is_called_once_also_after_an_exception():
    calls = []
    block = undone_by(lambda: calls.append("undone"))
    with pytest.raises(KeyError), block:
        raise KeyError
    block.__exit__()
    assert calls == ["undone"]


@KINDS
def test_attribute_that_is_replaced_twice_gets_its_first_value_back(replace):
    place = Place(name="first")
    with replace([(place, "name", "second"), (place, "name", "third")]):
        assert place.name == "third"
    assert place.name == "first"


@KINDS
def test_inherited_attribute_is_inherited_again_afterwards(replace):
    class Base:
        name = "inherited"

    class Derived(Base):
        pass

    with replace([(Derived, "name", "own")]):
        assert (Base.name, Derived.name) == ("inherited", "own")
    assert "name" not in vars(Derived)


def test_new_attribute_may_be_deleted_during_the_block():
    place = Place()
    with replaced([(place, "name", "new")]):
        del place.name
    assert vars(place) == {}


@KINDS
def test_patch_that_fails_undoes_the_earlier_ones(replace):
    def patches():
        yield place, "name", "second"
        raise KeyboardInterrupt

    place = Place(name="first")
    with pytest.raises(KeyboardInterrupt), replace(patches()):
        pytest.fail("the block must not begin")
    assert place.name == "first"


@pytest.mark.parametrize(("replace", "left"), [(replaced, 1), (replaced_below_mocks, "mock")])
def test_mock_on_top_of_a_patch_stays_only_on_request(replace, left):
    place = Place(mocked=1, other=1)
    with replace([(place, "mocked", 2), (place, "other", 2)]):
        place.mocked = "mock"
    assert (place.mocked, place.other) == (left, 1)


def test_only_the_outermost_of_nested_blocks_has_an_effect():
    steps = []

    @outermost
    def block():
        steps.append("begin")
        yield
        steps.append("end")

    for _ in range(2):
        with block(), block():
            steps.append("body")
    assert steps == ["begin", "body", "end"] * 2


@needs("os.fork")
@pytest.mark.filterwarnings("ignore:.*fork")
def test_forked_process_undoes_all_open_blocks_from_the_inside_out():
    place = Place(value=3)
    with replaced([(place, "value", 4)]), replaced([(place, "value", 5)]):
        child = os.fork()
        if child == 0:
            os._exit(place.value)
        assert place.value == 5
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 3
