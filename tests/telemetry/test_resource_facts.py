"""The facts of a resource, as a manifest stores them."""

import msgspec
import pytest

from foundation_lab.telemetry.resource_facts import ResourceFacts


def test_figures_that_a_manifest_omits_are_zero():
    facts = msgspec.convert({"kind": "pool", "name": "db"}, ResourceFacts)
    assert {facts.since, *facts.counts, *facts.seconds} == {0}


@pytest.mark.parametrize("cut", [{"spans": bytes(24)}, {"capacities": bytes(8)}, {"counts": (1,)}])
def test_truncated_facts_are_refused(cut):
    with pytest.raises(ValueError, match="pool 'db'"):
        ResourceFacts("pool", "db", **cut)


def test_part_of_a_run_keeps_the_capacities_and_says_that_it_lacks_the_spans():
    part = ResourceFacts("pool", "db", spans=bytes(32), capacities=bytes(16)).without_spans()
    assert (part.spans, part.capacities, part.is_complete) == (b"", bytes(16), False)
