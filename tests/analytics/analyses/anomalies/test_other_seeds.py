"""`lab.anomalies(run, seeds=...)`."""

import random

import pytest
import simpy

from foundation_lab import lab
from foundation_lab.errors import InvalidRecording
from tests.analytics.analyses.anomalies.queues import desk, run_of


def suggests_seeds(data):
    return "seeds=" in str(lab.anomalies(data))


def test_other_seeds_dismiss_chance_rejections():
    run = run_of(0, limit=10)
    found = lab.anomalies(run, seeds=6)
    assert suggests_seeds(run)
    assert (found.outcome, len(found.frame), "seeds=" in str(found)) == ("not found", 0, False)


def test_other_seeds_separate_an_outage_from_chance_rejections():
    run = run_of(7, limit=10, incident="outage")
    assert lab.anomalies(run).frame["outcome"].to_list()[:2] == ["found", "found"]
    starts = lab.anomalies(run, seeds=3).frame.filter(outcome="found")["start"]
    assert starts.to_list() == [pytest.approx(100, abs=1)]


def test_other_seeds_confirm_overloads_and_the_rows_describe_the_run():
    run = run_of(cycle=40)
    found = lab.anomalies(run, seeds=6)
    assert (found.outcome, found.frame.schema) == ("found", lab.anomalies(run).frame.schema)
    for _, metric, start, end, _, value, count, _ in found.frame.rows():
        own = lab.percentiles(run, start=start, end=end).frame
        assert own[metric, "count"].row(0) == (value, count)


def test_reruns_keep_the_arguments_and_use_the_following_seeds(capsys):
    def model(seed, limit=0):
        print(seed, limit)  # noqa: T201  (a list of calls would be part of the model)
        return desk(seed, limit)

    run = lab.run(model, overrides={"limit": 2}, seed=5, until=5)
    assert lab.anomalies({"only": run}, seeds=3).frame.columns[0] == "run"
    assert capsys.readouterr().out.splitlines() == ["5 2", "6 2", "7 2"]


def test_a_saved_scenario_can_be_rerun(tmp_path):
    lab.run("first_run", until=2).save(tmp_path / "run")
    assert "3 seeds" in lab.anomalies(lab.load(tmp_path / "run"), seeds=3).footer


def bank(seed):
    env, fixed = simpy.Environment(), random.Random(0)
    teller = simpy.Resource(env)

    def customer(delay):
        yield env.timeout(delay)
        with teller.request() as turn:
            yield turn
            yield env.timeout(fixed.expovariate(1.1))

    for delay in range(280):
        env.process(customer(delay))
    return env


@pytest.mark.parametrize("model", [lambda: desk(0, cycle=40), bank])
def test_a_model_that_ignores_its_seed_confirms_nothing(model):
    run = lab.run(model, until=300)
    found = lab.anomalies(run, seeds=6)
    assert found.frame.equals(lab.anomalies(run).frame)
    assert "identical run" in str(found.cautions)
    assert "seeds" not in str(found)


def saved(folder):
    run_of(cycle=40).save(folder / "run")
    return lab.load(folder / "run")


def imported(folder):
    run_of(cycle=40).requests.select("time", "duration").write_csv(folder / "requests.csv")
    return lab.read(folder / "requests.csv", unit="s")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("make", "error"),
    [
        (lambda _: run_of(cycle=40).requests, TypeError),
        (lambda _: run_of(cycle=40).between(1), InvalidRecording),
        (lambda _: lab.run(desk(cycle=40), until=300), InvalidRecording),
        (saved, InvalidRecording),
        (imported, InvalidRecording),
    ],
    ids=["frame", "excerpt", "simulation", "saved", "imported"],
)
def test_data_without_a_model_is_neither_offered_nor_allowed_seeds(make, error, tmp_path):
    data = make(tmp_path)
    assert not suggests_seeds(data)
    with pytest.raises(error, match="seeds=6"):
        lab.anomalies(data, seeds=6)


@pytest.mark.parametrize(("count", "error"), [(2, ValueError), (True, TypeError), ([1], TypeError)])
def test_invalid_seeds_are_refused(count, error):
    with pytest.raises(error, match="seeds="):
        lab.anomalies(run_of(cycle=40), seeds=count)


def test_an_edited_model_is_refused():
    limit = 1
    run = lab.run(lambda seed: desk(seed, limit), until=2)
    limit = 2
    with pytest.raises(InvalidRecording, match="limit"):
        lab.anomalies(run, seeds=3)
