"""The prefix of an id, wherever an id is taken."""

from functools import cache

import polars as pl
import pytest

from foundation_lab import analytics, lab, telemetry
from foundation_lab.reporting import charts
from foundation_lab.reporting.sequence_diagram import mermaid

OF_REQUESTS = {
    "plot": lambda run, name: lab.plot(run, request=name).to_json(),
    "journey": lambda run, name: run.plot(request=name, journey=True).to_json(),
    "waterfall": lambda run, name: charts.waterfall(run, name).to_json(),
    "waterfall of a frame": lambda run, name: charts.waterfall(run.calls, name).to_json(),
    "causes": lambda run, name: analytics.causes(run, name).rows(),
    "critical path": lambda run, name: analytics.critical_path(run, name).rows(),
    "path in pandas": lambda run, name: analytics.critical_path(run.calls.to_pandas(), name).shape,
}
OF_SESSIONS = {
    "plot": OF_REQUESTS["plot"],
    "journey": OF_REQUESTS["journey"],
    "causes": OF_REQUESTS["causes"],
    "messages": lambda run, name: analytics.messages(run, request=name).rows(),
    "diagram": lambda run, name: charts.sequence_diagram(run, request=name).to_json(),
    "mermaid": lambda run, name: mermaid(run, request=name),
    "mermaid of a frame": lambda run, name: mermaid(analytics.messages(run), request=name),
}


@cache
def run_of(name, until):
    return lab.run(name, until=until)


@pytest.mark.parametrize("use", OF_REQUESTS.values(), ids=OF_REQUESTS)
def test_prefix_names_a_request_unless_it_is_ambiguous(use):
    run = run_of("first_run", 3)
    ids = run.requests["correlation_id"]
    assert use(run, ids[3][:8]) == use(run, ids[3])
    shared = ids.str.head(1).mode().min()
    with pytest.raises(
        ValueError, match=f"ambiguous.*{ids.filter(ids.str.starts_with(shared)).min()}"
    ):
        use(run, shared)


@pytest.mark.parametrize("use", OF_SESSIONS.values(), ids=OF_SESSIONS)
def test_prefix_names_a_session(use):
    run = run_of("agents_vote", 8)
    name = run.sessions["session_id"][0]
    assert len(run.sessions) == 1
    assert use(run, name[:-1]) == use(run, name)


def test_prefix_names_a_span():
    with lab.record() as runs, telemetry.span("page"):
        pass
    name = runs[0].work("page")["span_id"][0]
    assert OF_REQUESTS["journey"](runs[0], name[:-1]) == OF_REQUESTS["journey"](runs[0], name)


def test_whole_id_wins_over_longer_ones_and_nothing_is_no_prefix():
    calls = pl.DataFrame(
        {"correlation_id": ["a1", "a10"], "time": [5.0, 9.0], "duration": [1.0, 2.0]}
    )
    assert charts.waterfall(calls, "a1").layout.xaxis.range == (0, 1)
    with pytest.raises(ValueError, match="No calls found"):
        charts.waterfall(calls.head(1), "")
