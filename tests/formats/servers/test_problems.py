"""The reasons for which the answers of a server with the API of Prometheus may be incomplete."""

import json

import pytest

from foundation_lab.formats.servers import prometheus
from foundation_lab.formats.servers.connection import ServerApi
from tests.formats.servers.programs import front

SERIES = {"metric": {"job": "shop"}, "values": [[60, "1"], [120, "1"]]}


def matrix(series=SERIES, **more):
    return {"status": "success", "data": {"resultType": "matrix", "result": [series]}, **more}


def problems(answer, status=200):
    """Return the problems of a query at 60 s and 120 s, to which a server gives this answer."""

    def respond(request):
        if "query_range" in request.path:
            return status, json.dumps(answer).encode()
        return 200, b'{"status": "success", "data": {"version": "3.5.0"}}'

    with front(respond) as (url, _), ServerApi(url) as connection:
        server = prometheus.Prometheus(connection)
        list(server.steps("up", 60_000, 120_000, 60_000))
    return server.problems


@pytest.mark.parametrize(
    ("answer", "problem"),
    [
        (matrix(warnings=["a store is down"]), "a store is down"),
        (matrix(isPartial=True), "the result is partial, because a storage node did not respond"),
        (
            matrix(SERIES | {"histograms": [[60, {}]]}),
            "native histograms are skipped; use histogram_quantile or _count",
        ),
        (
            matrix(SERIES | {"values": [[45, "1"]]}),
            "the server shifted the evaluation times, so alerts may be off by one interval",
        ),
    ],
    ids=["warning", "partial", "histograms", "moved"],
)
def test_problem_of_an_answer_is_kept_with_its_query(answer, problem):
    assert problems(answer) == {problem: "up"}


def test_complete_answer_has_no_problem():
    assert problems(matrix()) == {}


def test_search_for_failing_steps_says_that_it_was_given_up(monkeypatch):
    monkeypatch.setattr(prometheus, "_SEARCHES", 0)
    (problem,) = problems({"status": "error", "error": "many-to-many matching"}, 422)
    assert problem.endswith("steps around its failures are also skipped")
