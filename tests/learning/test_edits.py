"""What the user entered in a model's file survives learning again."""

import pytest
from typer.testing import CliRunner

from foundation_lab.cli import app
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.document import read_yaml
from tests.learning.traced import World, entry


def learned(count=3, callee="db", pods=1):
    handle = entry(lambda web: web.call(callee, 0.2, pod=web.number % pods))
    return World(handle, rate=1, count=count).learned()


@pytest.fixture
def file(tmp_path):
    return learned().save(tmp_path / "shop.yaml")


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new, 1))


def test_changed_added_and_deleted_values_survive_and_the_others_are_learned_anew(file):
    edit(file, "workers: null", "workers: 12")
    edit(file, "db.get: db.get", "db.get: {call: [limit, db.get]}")
    edit(file, "\nworkloads:", "\n  limit: {kind: timeout, seconds: 0.123456}\nworkloads:")
    edit(file, "    abandoned: served", "    # abandoned: served")
    for count in (5, 7):
        model = learned(count)
        assert len(model.edits_in(file)) == 4
        data = read_yaml(model.save(file, force=True)).data
        web = data["services"]["web"]
        assert (web["workers"], "abandoned" in web) == (12, False)
        assert web["endpoints"]["get"]["recorded"]["calls"]["db.get"]["call"][0] == "limit"
        assert data["services"]["limit"]["seconds"] == 0.123456
        assert f"from {2 * count} calls" in data["description"]
    assert "workers: 12  # entered" in file.read_text()


def test_file_without_edits_is_replaced_by_the_new_model(file, tmp_path):
    (tmp_path / "new").mkdir()
    model = learned(5, "cache")
    fresh = model.save(tmp_path / "new" / "shop.yaml")
    assert model.save(file, force=True).read_text() == fresh.read_text()


@pytest.mark.parametrize("changes", [{"callee": "cache"}, {"pods": 2, "count": 8}])
def test_edit_of_a_service_that_is_gone_or_has_become_a_replica_set_is_named(file, changes):
    edit(file, "  db:\n", "  db:\n    queue_limit: 4\n")
    with pytest.warns(UserWarning, match=r"enter them again: services\.db\.queue_limit$"):
        learned(**changes).save(file, force=True)
    assert "queue_limit" not in file.read_text()


def test_edit_that_makes_the_new_model_invalid_is_kept_with_a_warning(file):
    edit(file, "variants:", "faults: [{kind: outage, service: db, start: 1}]\nvariants:")
    with pytest.warns(UserWarning, match="do not fit the new model"):
        learned(callee="cache").save(file, force=True)
    assert "outage" in file.read_text()


def test_edited_file_that_cannot_be_read_is_not_replaced(file):
    edit(file, "workers: null", "workers: [12")
    with pytest.raises(InvalidFile):
        learned().save(file, force=True)
    assert "workers: [12" in file.read_text()


def test_command_names_the_edits_that_it_kept(tmp_path):
    traces, file = tmp_path / "calls.csv", tmp_path / "shop.yaml"
    traces.write_text("service,start,time,status\napi,0,0.5,200\napi,1.2,1.4,200\n")
    command = ["learn", str(traces), "--out", str(file), "--force"]
    assert "kept" not in CliRunner().invoke(app, command).output
    edit(file, "workers: null", "workers: 12")
    assert "Kept your edits to services.api.workers" in CliRunner().invoke(app, command).output
