"""A name that had two meanings has a clearer name, and the older one keeps working."""

import pytest
from msgspec import json

from foundation_lab import (
    Queue,
    Simulation,
    Timeout,
    alerting,
    analytics,
    lab,
    services,
    sleep_audit,
    testing,
)
from foundation_lab.scenario.documents.document import RENAMED_KEYS
from foundation_lab.scenario.load import load_scenario
from foundation_lab.services.timeout import Abandon
from tests.cli.running import command_line


def test_older_names_are_the_same_objects():
    assert analytics.compare is analytics.compare_samples
    assert testing.Sweep is testing.SweepVerdicts
    assert alerting.Delivery is alerting.AlertDelivery
    assert analytics.Queue is analytics.QueueFigures
    assert services.Message is services.QueueMessage
    assert sleep_audit.Measurement is sleep_audit.SuiteTiming


def test_replay_is_the_command_print_events_and_not_in_the_help(tmp_path):
    lab.run("first_run", until=0.2).save(tmp_path / "run")
    older, current = (
        command_line(name, "run", "request", folder=tmp_path) for name in ("replay", "print-events")
    )
    assert "request.finished" in current.stdout
    assert older.stdout == current.stdout
    assert "\n  replay " not in command_line("--help", folder=tmp_path).stdout


def test_abandon_is_the_older_name_of_unfinished_work():
    timeout = Timeout(Simulation(), "limit", 1, abandon="ghost")
    assert timeout.unfinished_work == timeout.abandon == "ghost"
    timeout.abandon = Abandon.INTERRUPT
    assert timeout.unfinished_work == "interrupt"


@pytest.mark.parametrize("in_file", ["abandon", "unfinished_work"])
@pytest.mark.parametrize("in_override", ["abandon", "unfinished_work"])
def test_override_replaces_a_key_under_either_name(tmp_path, in_file, in_override):
    limit = {"kind": "timeout", "seconds": 1, in_file: "interrupt"}
    content = {"name": "t", "description": "t", "seed": 1, "horizon": 1, "services": {"t": limit}}
    (tmp_path / "t.yaml").write_bytes(json.encode(content))
    scenario = load_scenario(tmp_path / "t.yaml", overrides=[f"services.t.{in_override}=ghost"])
    assert scenario.services["t"].unfinished_work == "ghost"


def test_overrides_know_every_renamed_argument_of_a_service():
    classes = (getattr(services, name) for name in services.__all__)
    renamed = {pair for each in classes for pair in getattr(each, "older_names", {}).items()}
    assert renamed == set(RENAMED_KEYS)


@pytest.mark.parametrize("name", ["importance", "priority"])
def test_message_with_a_larger_importance_is_delivered_first(name):
    sim, delivered = Simulation(), []
    queue = Queue(sim, "jobs")
    queue.offer("usual")
    queue.offer("urgent", **{name: 1})
    sim.run(sim.process(queue.publish("most urgent", **{name: 2})))
    services.Consumer(sim, "worker", queue, delivered.append)
    sim.run(until=1)
    assert [(each.body, each.importance) for each in delivered] == [
        ("most urgent", 2),
        ("urgent", 1),
        ("usual", 0),
    ]


def test_importance_and_priority_together_are_refused():
    with pytest.raises(TypeError, match="priority is an older name for importance"):
        Queue(Simulation(), "jobs").offer("job", importance=1, priority=2)
