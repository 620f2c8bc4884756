"""Results that a release pickled still load, keep their values, and can be displayed."""

import pickle

import pytest

from foundation_lab import lab
from tests.released import pickles
from tests.released.releases import parts

STORED = {
    f"{archive.parent.name}-{name}": stored
    for archive in parts("pickles.tar.xz")
    for name, stored in pickles.load(archive).items()
}
PLOTTED = ("lab ", "analytics ", "across seeds", "impact", "what_changed", "investigate", "-sweep")


@pytest.mark.parametrize("name", STORED)
def test_pickled_result_keeps_its_values_and_is_displayed(name):
    content, released = STORED[name]
    result = pickle.loads(content)

    today = pickles.values(result)
    kept = {path: today.get(path, "missing") for path in released}
    assert kept == pytest.approx(released, nan_ok=True)
    assert repr(result)
    assert str(result)
    assert not hasattr(result, "_repr_html_") or result._repr_html_()
    # A pickled dataframe is a plain one, and that of `warm_up` has no curves left to plot.
    if any(kind in name for kind in PLOTTED) and "warm_up" not in name:
        assert lab.plot(result).to_json()
