"""A retry's backoff is not the own time of the service that calls it."""

import pytest

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.agents import ModelServer
from foundation_lab.recording.calls.backoffs import backoffs_within
from foundation_lab.recording.calls.table import calls_without_clients
from tests.analytics import kinds

OWN_TIME = 0.002


class ReadThrough(fl.CustomService):
    def get(self, load):
        yield from self.work(OWN_TIME)
        yield from fl.invoke(load)


def model(seed=1, wrapping="retry"):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=8, service_time=0.02)
    cache, retry = ReadThrough(sim, "cache"), fl.Retry(sim, "retry", max_attempts=4)
    outer = fl.Retry(sim, "outer", max_attempts=2)
    limited = fl.Retry(sim, "limited", max_attempts=4, total_timeout=0.15)
    timeout = fl.Timeout(sim, "timeout", 0.05)
    load = {
        "retry": lambda: retry.call(db.request),
        "nested": lambda: outer.call(lambda: retry.call(db.request)),
        "total timeout": lambda: limited.call(db.request),
        "cut short": lambda: timeout.call(lambda: retry.call(db.request)),
    }[wrapping]
    fl.Workload(sim, "web", fl.poisson(10), lambda: cache.get(load))
    fl.inject(sim, db, fl.ErrorRate(rate=0.6), when=fl.Window(start=10, duration=20))
    return sim


@pytest.mark.parametrize("wrapping", ["retry", "nested", "total timeout", "cut short"])
def test_own_time_is_the_same_with_and_without_backoffs(wrapping):
    run = lab.run(model, until=50, overrides={"wrapping": wrapping})
    assert len(run.frame("retry.backoff")) > 50
    own = analytics.time_series(run, window=5).filter(series="own time of cache")["value"]
    assert own.to_list() == pytest.approx([OWN_TIME] * 10)


def test_correlations_do_not_blame_the_caller():
    found = lab.correlations(lab.run(model, until=50)).frame
    assert len(found)
    assert not any({"cache", "self_time"} <= set(row) for row in found.rows())


def test_a_backoff_ends_with_its_caller():
    run = lab.run(model, until=50, overrides={"wrapping": "cut short"})
    calls = calls_without_clients(run)
    rows = backoffs_within(run, calls).join(calls, left_on="parent", right_on="sequence")
    assert len(rows) > 50
    assert (rows["time"] <= rows["time_right"]).all()
    assert rows["duration"].to_list() == pytest.approx((rows["time"] - rows["start"]).to_list())


def test_a_run_without_retries_has_no_backoffs():
    assert backoffs_within(kinds.nested(), kinds.nested().calls).is_empty()


def test_the_backoff_of_a_language_models_client_is_not_own_time_either():
    openai = pytest.importorskip("openai")
    sim = fl.Simulation(1, failures=openai.APIError)
    model = ModelServer(sim, lambda _: "yes", first_token=0.02, token_time=0, errors={500: 0.5})
    client, api = model.client(max_retries=4), fl.Server(sim, "api", workers=99)

    @api.endpoint
    async def ask(call):
        await client.responses.create(model="small", input="Ready?")

    fl.Workload(sim, "web", fl.timestamps(range(20)), ask)
    run = lab.run(sim, until=40)
    attempts = run.frame("model.call")
    assert len(attempts) > 25
    own = analytics.time_series(run, window=40).filter(series="own time of api")["value"].item()
    assert own <= attempts["duration"].sum() / 20 + 1e-9
