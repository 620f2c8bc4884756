"""A fixture for tests of bounds, which would otherwise need enormous backlogs."""

import pytest

from foundation_lab.simulation.drain import phases


@pytest.fixture(scope="module")
def brief_drain():
    """Keep the load for only two run lengths, however small the run."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(phases, "_FEWEST_STEPS", 0)
        patch.setattr(phases, "_ROUNDS_WITH_LOAD", (1, 1))
        yield
