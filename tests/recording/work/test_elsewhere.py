"""`requests` and `calls` warn if they are empty only because the run has other work."""

import pickle
import warnings

import pytest

from foundation_lab import lab, telemetry


def recorded(*, spans):
    with lab.record() as runs:
        telemetry.emit("till.opened")
        for _ in range(spans):
            with telemetry.span("till.sale", outcome="error"):
                pass
    return runs[0]


def warned_at(read):
    with warnings.catch_warnings(record=True, action="always") as caught:
        read()
    return [each.filename for each in caught]


@pytest.mark.parametrize("name", ["requests", "calls"])
def test_each_read_of_an_applications_empty_frame_names_work(name):
    run = recorded(spans=2)
    for copy in (run, run, pickle.loads(pickle.dumps(run))):
        with pytest.warns(UserWarning, match=r"work\(\)") as caught:
            assert getattr(copy, name).is_empty()
        assert [each.filename for each in caught] == [__file__]


def test_analyses_and_runs_with_nothing_else_are_silent():
    run, idle, model = recorded(spans=2), recorded(spans=0), lab.run("first_run", until=1)
    assert not warned_at(lambda: (run.work(), lab.percentiles(run), repr(run)))
    assert not warned_at(lambda: (idle.requests, idle.calls, idle.work()))
    assert not warned_at(lambda: (model.requests, model.calls))
