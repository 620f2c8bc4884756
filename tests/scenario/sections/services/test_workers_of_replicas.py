"""The key `workers` of a replica set, as it is written for a single server."""

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario


@pytest.fixture
def replica_set(tmp_path):
    def load(each, total):
        path = tmp_path / "system.yaml"
        server = f"{{kind: server, workers: {each}, endpoints: {{get: 1}}}}"
        path.write_text(
            "name: system\ndescription: A test.\nseed: 1\nhorizon: 10\n"
            f"services: {{api: {{kind: replica_set, replicas: 2, backend: {server}}}}}\n"
            "workloads: {web: {call: [api], arrivals: {kind: poisson, rate: 1}}}\n"
        )
        return load_scenario(path, overrides=[f"services.api.workers={total}"]).services["api"]

    return load


@pytest.mark.parametrize(
    ("each", "total", "expected"), [(3, 9, (3, 3)), (3, 3, (1, 3)), ("null", 8, (2, 4))]
)
def test_workers_are_those_of_all_replicas_together(replica_set, each, total, expected):
    with pytest.warns(UserWarning, match="'replicas: {}' with {} each".format(*expected)):
        api = replica_set(each, total)
    assert (api.replicas, api.backend.workers) == expected


@pytest.mark.parametrize(("each", "total"), [(3, 7), (3, 0), (3, "many"), ("null", 7), (1, "true")])
def test_other_numbers_are_refused_with_the_keys_to_use(replica_set, each, total):
    with pytest.raises(InvalidFile, match=r"'replicas', or set backend\.workers"):
        replica_set(each, total)
