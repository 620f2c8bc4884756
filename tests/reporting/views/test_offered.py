"""The work that a page offers does not depend on the order of a hash table."""

from foundation_lab import lab
from foundation_lab.reporting.views.offered import named_in


def test_the_slowest_work_is_offered_first():
    run = lab.run("first_run", until=10)
    durations = dict(run.requests["correlation_id", "duration"].rows())
    offered = [durations[each.id] for each in named_in(lab.overview(run))[0]]
    assert len(offered) > 10
    assert offered == sorted(offered, reverse=True)
