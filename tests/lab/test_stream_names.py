"""A stream name that one function prints or accepts works in all analyses."""

import pytest

from foundation_lab import lab
from foundation_lab.errors import UnknownName
from tests.lab.inputs import application, car_wash, depot_run, depot_sweep


@pytest.mark.parametrize(
    ("make", "name", "printed"),
    [
        (depot_run, "requests of web", "web"),
        (depot_run, "labels (messages)", "labels"),
        (depot_run, "votes", "votes"),
        (depot_run, "requests", "requests"),
        (depot_run, "all requests", "all requests"),
        (depot_run, "web (end to end)", "web (end to end)"),
        (depot_run, "journeys.office", "office (end to end)"),
        (lambda: lab.run(car_wash), "car", "car"),
        (lambda: lab.run(car_wash), "bay (resource uses)", "bay"),
        (application, "checkout", "checkout"),
    ],
)
def test_a_name_selects_the_same_work_everywhere(make, name, printed):
    run = make()
    rows = run.work(name)
    successes = rows.filter(outcome="ok")["duration"]
    found = lab.percentiles(run, stream=name).frame["stream", "count", "p50"].rows()
    assert found == [(printed, len(rows), pytest.approx(successes.median(), abs=1e-8))]
    assert lab.histogram(run, stream=name).frame["count"].sum() == len(successes)
    for analysis in (lab.trends, lab.anomalies, lab.correlations):
        assert set(analysis(run, stream=name).frame["stream"]) <= {printed}
    assert run.plot(name).data


def test_a_pooled_stream_can_be_split_again():
    frame = lab.percentiles(application(), stream="checkout", by="service").frame
    assert dict(frame["service", "count"].rows()) == {"eu": 20, "us": 10}
    assert set(application().summary()["stream"]) == {"eu", "us", "tax"}


def test_a_pooled_stream_is_not_explained_by_its_parts():
    related = set(lab.correlations(depot_run(1), stream="requests").frame["related"])
    assert "db" in related
    assert related.isdisjoint({"web", "office"})


@pytest.mark.parametrize("make", [depot_run, depot_sweep])
def test_a_service_name_selects_its_calls(make):
    expected = lab.percentiles(make(), by="service").frame.filter(service="db")
    assert lab.percentiles(make(), stream="db").frame.equals(expected)


def test_services_and_streams_cannot_share_a_table():
    with pytest.raises(UnknownName, match='by="service"'):
        lab.percentiles(depot_run(), stream=["web", "db"])


def test_a_breakdown_accepts_other_spellings_of_its_journeys():
    run = depot_run()
    assert set(lab.breakdown(run, stream="requests of web").frame["stream"]) == {"web"}
    assert set(lab.breakdown(run, stream="requests").frame["stream"]) == {"web", "office"}
    with pytest.raises(UnknownName, match=r"stages of.*'web'"):
        lab.breakdown(run, stream="labels")


def test_p9_is_refused_because_a_limit_meant_for_p99_would_pass():
    with pytest.raises(UnknownName, match="p99"):
        lab.gate("first_run", at_most={"p9": "10ms"}, seeds=1, until=2, workers=0)
    with pytest.raises(UnknownName, match="p09"):
        depot_run().with_objectives(at_most={"web.p9": 1})
    judged = depot_run().with_objectives(at_most={"web.p09": 1, "web.p5": 1})
    assert judged.objective_table().select("metric", "verdict").rows() == [
        ("web.p09", "met"),
        ("web.p5", "met"),
        ("web.error_rate", "missed"),
    ]
