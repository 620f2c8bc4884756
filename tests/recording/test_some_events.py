"""Reports and analyses read the events that they need, and never the frame of all of them."""

import pytest

from foundation_lab import Recording, alerting, analytics, lab
from foundation_lab.recording.events import Events
from tests.recording.mixed_models import MODELS, results_of


@pytest.fixture
def without_all_events(monkeypatch):
    # `pytest.fail` is no `Exception`, so a report cannot turn it into a note on a missing section.
    refusing = property(lambda _run: pytest.fail("all events were loaded"))
    monkeypatch.setattr(Events, "events", refusing)


@pytest.mark.usefixtures("without_all_events")
@pytest.mark.parametrize("name", MODELS)
def test_no_result_loads_all_events(name):
    run = MODELS[name]()
    assert all(results_of(run))
    assert lab.compare(run, run.between(0, 20))._repr_html_()


@pytest.mark.usefixtures("without_all_events")
def test_the_causes_of_alerts_need_not_all_events():
    assert alerting.alert_causes(lab.run("failing_database"))["cause"].count()


@pytest.mark.parametrize("is_saved", [False, True])
def test_chains_in_a_recording_are_those_in_its_events(is_saved, tmp_path):
    run = MODELS["with_agents_that_call"]()
    if is_saved:
        run = Recording.load(run.save(tmp_path / "run"))
    for follow in (analytics.causes, analytics.effects):
        for sequence in (0, *run.frame("fault.struck")["sequence"][:3], len(run) - 1):
            assert follow(run, sequence).equals(follow(run.events, sequence))
        for sequence in (-1, len(run)):
            with pytest.raises(ValueError, match="No event found"):
                follow(run, sequence)
    fault = run.frame("fault.struck")["fault_id"][0]
    assert analytics.affected(run, run, fault).equals(analytics.affected(run.events, run, fault))
