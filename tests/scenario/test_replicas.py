"""The key `replicas` on a single service, which is short for a replica set of it."""

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario

SERVER = "{kind: server, workers: 2, endpoints: {get: 1}}"


@pytest.fixture
def load(tmp_path):
    def scenario(api, *changes):
        path = tmp_path / "system.yaml"
        path.write_text(
            "name: system\ndescription: A test.\nseed: 1\nhorizon: 10\n"
            f"services:\n  api: {api}\n"
            "workloads: {web: {call: [api], arrivals: {kind: poisson, rate: 1}}}\n"
        )
        return load_scenario(path, overrides=[f"services.api.{each}" for each in changes])

    return scenario


@pytest.mark.parametrize("api", [SERVER, "{kind: backend, service_time: 1}"])
@pytest.mark.parametrize("change", ["replicas=3", "algorithm=random"])
def test_short_form_equals_the_replica_set(load, api, change):
    assert load(api, change) == load(f"{{kind: replica_set, backend: {api}}}", change)


@pytest.mark.parametrize("changes", [("replicas=3", "workers=6"), ("workers=6", "replicas=3")])
def test_other_keys_are_those_of_each_replica_in_any_order(load, changes):
    api = load(SERVER, *changes).services["api"]
    assert (api.replicas, api.backend.workers) == (3, 6)


def test_errors_name_the_place_where_the_value_was_written(load):
    with pytest.raises(InvalidFile) as refused:
        load(SERVER.replace("2", "0"), "replicas=many")
    assert "system.yaml:6:32" in str(refused.value)
    assert "--set services.api.replicas=many: services.api.replicas: Exp" in str(refused.value)


def test_table_of_an_override_may_lie_outside_the_folder(load):
    change = "endpoints.get={recorded: {file: ../missing.parquet, endpoint: api.get}}"
    with pytest.raises(InvalidFile, match="not found"):
        load(SERVER, "replicas=2", change)


def test_only_the_backends_of_a_replica_set_have_the_short_form(load):
    with pytest.raises(InvalidFile, match="Unknown key 'replicas'"):
        load("{kind: retry}", "replicas=2")
