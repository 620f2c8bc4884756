"""Stored scenarios may have the keys `abandon` and `line`, which have been renamed since."""

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile


def scenario(**service):
    return {"name": "t", "description": "t", "seed": 1, "horizon": 1, "services": {"t": service}}


@pytest.mark.parametrize("in_file", ["abandon", "unfinished_work"])
@pytest.mark.parametrize("in_override", ["abandon", "unfinished_work"])
def test_override_replaces_a_key_under_either_name(in_file, in_override):
    limit = scenario(kind="timeout", seconds=1, **{in_file: "interrupt"})
    run = lab.run(limit, overrides=[f"services.t.{in_override}=ghost"])
    assert run.parameters["services.t.unfinished_work"] == "ghost"


@pytest.mark.parametrize(
    "service",
    [
        {"kind": "backend", "service_time": 1},
        {"kind": "processor_sharing", "service_time": 1},
        {"kind": "load_shedder", "max_concurrent": 1},
    ],
)
def test_line_means_discipline(service):
    older = lab.run(scenario(**service, line={"kind": "lifo"}))
    current = lab.run(scenario(**service, discipline={"kind": "lifo"}))
    assert older.parameters == current.parameters != lab.run(scenario(**service)).parameters


def test_key_under_both_names_is_refused():
    limit = scenario(kind="timeout", seconds=1, abandon="ghost", unfinished_work="interrupt")
    with pytest.raises(InvalidFile, match="abandon"):
        lab.run(limit)
