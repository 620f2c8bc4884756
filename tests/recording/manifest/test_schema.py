"""The facts of a run."""

import pytest
from msgspec.structs import replace

from foundation_lab import Backend, Simulation
from foundation_lab.recording.manifest.schema import Facts, FunctionCall
from foundation_lab.telemetry.resource_facts import ResourceFacts


@pytest.mark.parametrize(("length", "is_restored"), [(10_000, True), (10_001, False)])
def test_a_very_long_argument_is_not_parsed(length, is_restored):
    call = FunctionCall(name="shop", arguments={}, literals={"text": repr("x" * (length - 2))})
    assert ("text" in call.values) == is_restored


def test_an_older_call_is_restored_without_its_secrets_and_says_what_it_lacks():
    call = FunctionCall(name="shop", arguments={"size": "2", "token": "'***'"})
    assert (call.identifier, call.values) == ("shop", {"size": 2})
    assert "defaults were not recorded" in str(call)


def test_aggregates_keep_no_facts_that_grow_with_the_run():
    pool = ResourceFacts("pool", "db", spans=bytes(32), capacities=bytes(16))
    facts = Facts(resources=(pool,), requesters=bytes(4))
    assert facts.for_aggregates() == Facts(resources=(ResourceFacts("pool", "db"),))


def test_facts_of_aggregates_have_nothing_that_grows_with_the_run():
    sim = Simulation()
    sim.process(Backend(sim, "db", service_time=2).request())
    sim.run(until=1)
    facts = replace(sim.recording.facts, requesters=bytes(4)).for_aggregates()
    (db,) = facts.resources
    assert (db.spans, db.capacities, facts.requesters, sum(db.seconds)) == (b"", b"", b"", 1)
