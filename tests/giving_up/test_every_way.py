"""A caller that gives up at the instant of the grant loses nothing, in any order of the events."""

from __future__ import annotations

import pytest

from tests.giving_up.scene import Scene
from tests.giving_up.things import THINGS
from tests.giving_up.ways import WAYS

STEPS = 9
"""Number of positions within the instant that are tested; no instant has more events."""


@pytest.mark.parametrize("way", WAYS, ids=lambda way: way.__name__)
@pytest.mark.parametrize("thing", THINGS, ids=lambda thing: thing.__name__)
def test_resource_is_not_lost_if_the_wait_ends_at_the_instant_of_the_grant(thing, way):
    for steps in range(STEPS):
        scene = Scene(thing, steps)
        scene.play(way)
        assert (steps, scene.served, scene.thing.left()) == (steps, ["first", "third"], (1, 0))
