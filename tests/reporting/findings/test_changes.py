"""The trend and the correlations of a report, and the answer beside them. Seed 1."""

import re

import numpy as np
import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import (
    Backend,
    CircuitBreaker,
    ErrorRate,
    Server,
    Simulation,
    Window,
    Workload,
    exponential,
    formats,
    inject,
    lab,
    poisson,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.analyses.trends.latency_drift import drift_of
from foundation_lab.prose import plain
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.reporting.pages import render


def requests(shape, seed=1, service="api", count=4000):
    """Return requests of 600 s whose mean duration is 50 ms times `shape` of the elapsed share."""
    dice = np.random.default_rng(seed)
    shares = np.sort(dice.random(count))
    durations = dice.exponential(0.05, count) * shape(shares)
    columns = {"time": 600 * shares, "duration": durations, "outcome": "ok", "service": service}
    return pl.DataFrame(columns)


def column(result, name):
    return result.frame[name].to_list()


def findings(recording):
    evidence = Evidence(recording)
    return answer(evidence), evidence.trends, evidence.correlations


def of_rows(*frames):
    return findings(formats.read_calls(pl.concat(frames), unit="s"))


def test_healthy_services_have_no_finding():
    found, *others = of_rows(requests(np.ones_like), requests(np.ones_like, 2, "db"))
    assert found.card.headline.startswith("Nothing unusual")
    assert {outcome for card in others for outcome in column(card, "outcome")} == {"not found"}


def test_noise_is_no_drift():
    assert not any(
        drift_of(requests(np.ones_like, seed, count=300)).has_trend for seed in range(100)
    )


@pytest.mark.parametrize(
    "shape",
    [lambda t: 1 + t / 2, lambda t: 1 + t, lambda t: 8**t],
    ids=["half", "double", "exponential"],
)
def test_steady_rise_is_the_answer_and_no_period(shape):
    found, trend, _ = of_rows(requests(shape))
    assert found.is_trouble
    assert found.card.headline.startswith("Latency rose steadily from about")
    assert column(trend, "shape") == ["gradual"]


@pytest.mark.parametrize(
    "shape", [lambda t: 1 + (t > 0.6), lambda t: 1 + 8 * (t - 0.6).clip(0)], ids=["step", "late"]
)
def test_step_or_late_rise_is_a_period(shape):
    found, trend, _ = of_rows(requests(shape))
    assert found.card.headline.startswith("From ")
    assert "rose" not in found.card.headline + "".join([*found.card.details, *found.card.findings])
    assert column(trend, "outcome") == ["found"]


def test_rise_and_passing_incident_are_both_in_the_answer():
    found, *_ = of_rows(requests(lambda t: (1 + t) * (1 + 9 * (abs(t - 0.35) < 0.05))))
    assert "rose steadily" in found.card.details[-1]
    assert found.card.headline.startswith("From 1")


def test_short_burst_is_in_the_answer():
    rows = requests(np.ones_like)
    is_in_burst = pl.int_range(pl.len()).is_between(2000, 2007)
    slow = rows.with_columns(duration=pl.when(is_in_burst).then(1.5).otherwise("duration"))
    slow = slow.with_columns(pl.col("time") + pl.col("duration") - rows["duration"])
    found, *_ = of_rows(slow)
    assert found.is_trouble
    assert re.match(r"From (29|30)\d s to .*, requests were slower", found.card.headline)


def test_slow_requests_that_end_together_are_in_the_answer():
    is_in_burst = pl.int_range(pl.len()).is_between(2000, 2007)
    duration = pl.when(is_in_burst).then(1.5).otherwise("duration")
    found, *_ = of_rows(requests(np.ones_like).with_columns(duration=duration))
    assert found.is_trouble
    assert re.search(r"rom (29|30)\d s", found.card.headline)


def test_only_services_that_share_their_course_are_named():
    def wave(shares):
        return np.random.default_rng(5).uniform(1, 4, 60)[(60 * shares).astype(int)]

    frames = requests(wave), requests(wave, 2, "db"), requests(np.ones_like, 3, "cache")
    _, _, correlations = of_rows(*frames)
    assert {column(correlations, name)[0] for name in ("stream", "related")} == {"api", "db"}


def test_the_queue_behind_a_caller_is_named():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=1, service_time=exponential(0.07))
    api = Server(sim, "api", workers=32)
    api.endpoint(lambda _request: db.request(), "get")
    Workload(sim, "users", poisson(10), lambda: api.request("get"))
    sim.run(until=100)
    correlations = Evidence(sim.recording).correlations
    assert "`db` queue length" in correlations.headline


def test_few_requests_give_no_claim():
    _, *others = of_rows(requests(np.ones_like, count=8), requests(np.ones_like, 2, "db", count=8))
    assert all("found" not in column(card, "outcome") for card in others)


def test_incident_does_not_hide_failed_votes_or_an_open_breaker():
    sim = Simulation(seed=1)
    db, breaker = (
        Backend(sim, "db", concurrency=8, service_time=0.01),
        CircuitBreaker(sim, "guard", reset_timeout=99),
    )
    Workload(sim, "users", poisson(10), lambda: breaker.call(db.request))
    inject(sim, db, ErrorRate(rate=1), when=Window(start=40, duration=30))
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=0.6))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(team, MajorityVote("buy?", ["yes"]), interval=5, timeout=2)
    sim.run(until=60)
    page = BeautifulSoup(render(sim.recording), "html.parser")
    opening = page.select_one("#answer").text
    assert all(name in opening for name in ("db", "users", "vote", "guard"))
    assert "trace back to" in page.text


def test_a_trend_that_the_mix_of_clients_hides_is_named_with_its_client():
    visitors = requests(lambda share: 1 + share, service="visitors", count=8000)
    buyers = requests(lambda share: 4 * np.ones_like(share), 2, "buyers", count=8000)
    dice = np.random.default_rng(3)
    fewer_buyers = buyers.filter(dice.random(len(buyers)) > buyers["time"].to_numpy() / 600)
    assert not drift_of(pl.concat([visitors, fewer_buyers])).has_trend
    _, trend, *_ = of_rows(visitors, fewer_buyers)
    assert column(trend, "stream") == ["visitors", "buyers"]
    assert column(trend, "shape") == ["gradual", "flat"]


def test_a_slowdown_that_recurs_is_counted_in_the_answer():
    found, *_ = of_rows(requests(lambda share: 1 + 9 * (abs(share * 6 % 1 - 0.5) < 0.06)))
    assert found.card.details[0].startswith("This happened 6 times")
    assert "Also from" not in " ".join(found.card.findings)


def test_slight_trend_of_a_simulation_is_a_finding_but_no_trouble():
    sim = Simulation(seed=1)
    dice = np.random.default_rng(1)

    def request():
        yield sim.timeout(dice.uniform(0.09, 0.11) * (1 + 0.14 * sim.now / 100))

    Workload(sim, "users", poisson(10), request)
    sim.run(until=100)
    assert not findings(sim.recording)[0].is_trouble
    page = BeautifulSoup(render(sim.recording), "html.parser")
    assert plain(lab.trends(sim.recording).headline) in " ".join(
        page.find(id="answer").text.split()
    )
    for analysis in (lab.trends, lab.correlations, lab.anomalies):
        assert plain(analysis(sim.recording).headline) in " ".join(page.text.split())


def outage(start):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=8, service_time=exponential(0.01))
    Workload(sim, "users", poisson(10), db.request)
    inject(sim, db, ErrorRate(rate=1), when=Window(start=start, duration=8))
    return lab.run(sim, until=100)


@pytest.mark.parametrize(("start", "part"), [(5, (0, 25)), (70, (57.5, 82.5)), (90, (75, 100))])
def test_a_large_run_is_correlated_around_its_largest_anomaly(start, part):
    evidence = Evidence(outage(start))
    evidence.weight = 4
    card = evidence.correlations
    assert column(card, "failures")[0] == (evidence.requests["outcome"] != "ok").sum()
    stated = [float(number) for number in re.findall(r"([\d.]+) s", card.cautions[0])]
    assert stated == pytest.approx(part, abs=0.5)
