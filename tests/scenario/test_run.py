"""A run of a scenario gets its options, and its recording can repeat it."""

import pickle

import pytest

from foundation_lab import lab
from foundation_lab.alerting import InMemoryNotifier, Recipients, Route
from foundation_lab.errors import EventsNotKept, SimulationFailed
from foundation_lab.recording.source_model import model_of
from foundation_lab.scenario import run as running
from foundation_lab.scenario.run import RecordedScenario, run_scenario
from foundation_lab.scenario.sections.what_if.changes import with_what_ifs
from tests.scenario.small import small

ALWAYS = "alerts=[{alert: Always, expr: vector(1)}]"
QUIET = "workloads.web.arrivals.rate=1"


@pytest.fixture
def built(monkeypatch):
    """The simulations that are built of scenarios."""
    found, build = [], running.build

    def noting(*arguments, **options):
        found.append(build(*arguments, **options))
        return found[-1]

    monkeypatch.setattr(running, "build", noting)
    return found


def test_simulation_keeps_only_what_is_asked_for(built):
    scenario = small("horizon=0.1")
    lab.aggregate(scenario)
    lab.sweep(scenario, seeds=1, workers=0).recording(0)
    lab.sweep(scenario, seeds=1, workers=0, keep="events")
    lab.sweep(scenario, seeds=1, workers=0, measure=len)
    assert [each.keep for each in built] == ["aggregates"] * 2 + ["events"] * 3


def test_row_limit_reaches_the_recorder():
    with pytest.raises(ValueError, match="row_limit"):
        lab.run(small(), row_limit=-1)


def test_scenario_that_keeps_aggregates_has_no_recording():
    with pytest.raises(EventsNotKept, match="keeps aggregates only"):
        lab.run(small("keep=aggregates"))


def test_seed_replaces_that_of_the_scenario():
    for verb in (lab.run, lab.aggregate):
        assert verb(small(), until=0.1, seed=5).facts.seed == 5


@pytest.mark.parametrize("verb", [lab.run, lab.aggregate])
def test_alerts_reach_the_notifiers_that_the_recipients_choose(verb):
    pager, mail = InMemoryNotifier("pager"), InMemoryNotifier("mail")
    to = Recipients(notifiers=[pager, mail], routes=[Route(notifiers=["pager"])])
    verb(small(ALWAYS, QUIET), until=100, recipients=to)
    assert [len(each.notifications) for each in (pager, mail)] == [1, 0]
    verb(small(ALWAYS, QUIET), until=100, notifiers=[mail])
    assert len(mail.notifications) == 1


def test_repeat_notifies_under_the_same_names_but_sends_nothing():
    pager = InMemoryNotifier("pager")
    run = lab.run(small(ALWAYS, QUIET), until=100, notifiers=[pager])
    assert model_of(run).repeat().digest == lab.run(run).digest == run.digest
    assert len(pager.notifications) == 1


def test_failed_run_keeps_its_what_ifs_and_is_repeated_through_its_last_instant():
    def fail(sim):
        sim.call_in(0.2, lambda: 1 / 0)

    with pytest.raises(SimulationFailed) as failed:
        run_scenario(small("what_if.load=2"), 1, prepare=fail)
    run = failed.value.recording
    assert run.facts.before_what_if["what_if"]["load"] == 2
    recorded = RecordedScenario(run.facts)
    assert recorded.repeat(fail).digest == run.digest
    assert recorded.scenario().horizon == 10


def test_complete_run_is_replayed_with_its_own_length():
    run = pickle.loads(pickle.dumps(run_scenario(small("keep=aggregates"), 0.1)))
    assert lab.run(run).digest == run.digest


def test_memory_of_a_what_if_does_not_tell_equal_scenarios_apart(tmp_path):
    asked = with_what_ifs(small("what_if.load=2", "horizon=0.1"))
    written = type(asked).model_validate(asked.model_dump())
    assert asked == written
    options = {"seeds": 1, "workers": 0, "out": tmp_path}
    assert [lab.sweep(each, **options).resumed for each in (asked, written)] == [0, 1]


def test_keys_with_another_name_in_python_survive_changes_and_what_ifs():
    period = "objectives=[{client: web, metric: success, at_least: 99%, from: 0.05}]"
    run = lab.run(small(period, "what_if.load=2"), until=0.1, overrides="objectives.0.from=0.02")
    (objective,) = run.facts.scenario["objectives"]
    assert (objective["from"], objective["at_least"]) == (0.02, 0.99)


def test_limit_on_a_rate_may_have_a_unit():
    (objective,) = small("objectives=[{client: web, metric: goodput, at_least: 30 rpm}]").objectives
    assert objective.at_least == 0.5
