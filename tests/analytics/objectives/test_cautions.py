import pytest

from foundation_lab import lab
from foundation_lab.analytics.verdicts.run_verdicts import verdict_table


@pytest.mark.parametrize(
    ("limits", "cautions"),
    [
        ({"shop.p50": 1, "shop.p95": 500}, 1),
        ({"shop.mean": 2.1}, 1),
        ({"shop.p95": 2}, 0),
        ({"shop.p95": "500ms"}, 0),
        ({"shop.count": 500}, 0),
    ],
)
def test_latency_limit_that_is_longer_than_the_run_gets_a_caution(limits, cautions):
    table = verdict_table(lab.run("first_run", until=2).with_objectives(at_most=limits))
    assert (table.all_met, len(table.card.cautions)) == (True, cautions)
