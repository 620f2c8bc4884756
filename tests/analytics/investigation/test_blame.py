"""Which end of a slower connection is blamed for the time in transit."""

import polars as pl
import pytest

from foundation_lab.analytics.investigation.blame import _transit_owners


@pytest.mark.parametrize(
    ("of_caller", "of_callee", "is_the_callers"),
    [
        pytest.param(0.05, 0.0, True, id="all connections of the caller are slower"),
        pytest.param(0.0, 0.05, False, id="all connections of the callee are slower"),
        pytest.param(0.001, 0.0, False, id="another of the caller is hardly slower"),
        pytest.param(0.03, 0.05, False, id="another of the callee is slower still"),
    ],
)
def test_transit_is_the_callers_only_if_its_other_connections_suffer_most(
    of_caller, of_callee, is_the_callers
):
    added = {("web", "cart"): 0.05, ("web", "stock"): of_caller, ("cart", "db"): of_callee}
    rows = [(*pair, False, 0.002) for pair in added]
    rows += [(*pair, True, 0.002 + seconds) for pair, seconds in added.items()]
    calls = pl.DataFrame(rows, ["service", "callee", "is_during", "self_time"], orient="row")
    assert (("web", "cart", "web") in _transit_owners(calls).rows()) == is_the_callers
