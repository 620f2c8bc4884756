"""`Partition(groups=...)`: one fault that splits a network."""

import pytest

from foundation_lab import Latency, Partition, Simulation, inject, lab
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.errors import InvalidFile

NAMES = "abcd"
EVERY_LINK = {a + b for a in NAMES for b in NAMES if a != b}
SPLIT = Partition(groups=[["a"], ["b", "c"]], start=2.2, duration=3.5)


def chatter(seed=1, own=None):
    sim = Simulation(seed)
    network = Network(sim, latency=0.5)
    registry = AgentRegistry(sim, network=network)

    def talk(agent):
        while True:
            yield 1
            for name in NAMES.replace(agent.name, ""):
                agent.send(name, "hello")

    for name in NAMES:
        registry.register(name, main=talk, behaviour=lambda *_: None)
    if own:
        inject(sim, network, own)
    return sim


def cut_links(run, sent_at):
    received = run.frame("mabeam.coordination.message_received").select("time", "from", "to")
    return EVERY_LINK - {a + b for time, a, b in received.rows() if time == sent_at + 0.5}


@pytest.mark.parametrize("options", [{"inject": [SPLIT]}, {"overrides": {"own": SPLIT}}])
def test_it_cuts_the_links_between_groups_and_drops_messages_in_transit(options):
    run = lab.run(chatter, until=8, **options)
    across = {"ab", "ba", "ac", "ca"}
    assert [cut_links(run, time) for time in (1, 2, 5, 6)] == [set(), across, across, set()]
    assert run.frame("fault.injected")["service"].to_list() == ["a | b, c"]


def test_it_outlasts_other_faults_of_its_agents_and_they_outlast_it():
    others = [
        Latency(service="a", delay=0, start=2.6, duration=0.1),
        Partition(groups=[["a"], ["d"]], start=2.6, duration=1),
        Partition(service="b", start=4.8, duration=2),
    ]
    run = lab.run(chatter, until=8, inject=[SPLIT, *others])
    assert cut_links(run, 3) == {"ab", "ba", "ac", "ca", "ad", "da"}
    assert cut_links(run, 4) == {"ab", "ba", "ac", "ca"}
    assert cut_links(run, 6) == {link for link in EVERY_LINK if "b" in link}


def test_a_saved_run_repeats_it(tmp_path):
    vote = {"kind": "majority_vote", "question": "go?", "choices": ["yes", "no"]}
    sessions = {"protocol": vote, "interval": 1, "timeout": 1}
    agents = {"members": ["a", "b", "c"], "capabilities": ["vote"], "sessions": sessions}
    scenario = {
        "name": "talk",
        "description": "A split.",
        "seed": 1,
        "horizon": 8,
        "agents": agents,
    }
    run = lab.run(scenario, inject=[SPLIT])
    run.save(tmp_path / "run")
    assert lab.run(lab.load(tmp_path / "run")).digest == run.digest
    fault = {"kind": "partition", "groups": [["a"], ["b", "c"]], "start": 2.2, "duration": 3.5}
    own = lab.run(scenario | {"faults": [fault]})
    assert own.frame("fault.injected").equals(run.frame("fault.injected"))
    with pytest.raises(InvalidFile, match="'x'"):
        lab.run(scenario | {"faults": [fault | {"groups": [["a"], ["x"]]}]})


@pytest.mark.parametrize(
    "arguments",
    [
        {"groups": [["a"]]},
        {"groups": [["a"], []]},
        {"groups": [["a"], ["a", "b"]]},
        {"groups": [["a"], ["x"]]},
        {"groups": ["a", "b"]},
        {"groups": [["a"], ["b"]], "service": "a"},
        {"groups": [["a"], ["b"]], "detect_after": 1},
    ],
)
def test_wrong_groups_are_refused(arguments):
    with pytest.raises((ValueError, TypeError), match=r"groups|'x'|detect_after"):
        lab.run(chatter, until=8, inject=[Partition(**arguments)])
