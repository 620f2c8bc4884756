"""`lab.run` runs a SimPy script as Python does."""

import statistics
import sys

import pytest

from foundation_lab import analytics, lab
from foundation_lab.errors import EventsNotKept, SimulationFailed

MODEL = """
import random, sys
import simpy
from shop_settings import TILLS

def customer(env, till):
    with till.request() as turn:
        yield turn
        yield env.timeout(1 + random.random())
    if "fail" in sys.argv:
        raise KeyError("change")

def main(tills):
    env = simpy.Environment()
    till = simpy.Resource(env, tills)
    env.process(customer(env, till))
    env.run(until=4)

if __name__ == "__main__":
    main(TILLS)
    if "again" in sys.argv:
        main(9)
    sys.exit(5 if "exit" in sys.argv else 0)
"""


@pytest.fixture
def script(tmp_path):
    (tmp_path / "shop_settings.py").write_text("TILLS = 2")
    (tmp_path / "shop.py").write_text(MODEL)
    return tmp_path / "shop.py"


def capacity(recording):
    return analytics.resource_usage(recording).filter(resource="till")["capacity"].item()


def test_script_runs_as_main_and_leaves_the_interpreter_as_it_was(script):
    before = list(sys.argv), list(sys.path), sys.modules["__main__"]
    recording = lab.run(script, seed=3, warm_up=1)
    facts = recording.facts
    assert (facts.name, facts.seed, facts.warm_up, facts.status) == ("shop", 3, 1, "complete")
    assert capacity(recording) == 2
    assert (sys.argv, sys.path, sys.modules["__main__"]) == before
    assert "shop_settings" not in sys.modules


def test_seed_decides_the_run(script):
    first, again, other = (lab.run(script, seed=seed).digest for seed in (1, 1, 2))
    assert first == again != other


def test_next_run_sees_an_edited_sibling(script):
    lab.run(script)
    script.with_name("shop_settings.py").write_text("TILLS = 300")
    assert capacity(lab.run(script)) == 300


def test_sibling_hides_an_imported_module_only_during_the_run(script):
    script.with_name("statistics.py").write_text("TILLS = 7")
    script.write_text(MODEL.replace("shop_settings", "statistics"))
    assert capacity(lab.run(script)) == 7
    assert sys.modules["statistics"] is statistics


def test_last_environment_is_returned_with_a_note(script):
    with lab.record() as runs:
        last = lab.run(script, arguments=["again"])
    assert capacity(last) == 9
    assert "ran 2 environments" in last.facts.notes[0]
    assert [capacity(each) for each in runs] == [2, 9]


@pytest.mark.parametrize(
    ("argument", "text"),
    [("fail", r"KeyError: 'change' \(shop.py, line 11\)"), ("exit", r"sys.exit\(5\)")],
)
def test_failure_carries_the_recording(script, argument, text):
    with pytest.raises(SimulationFailed, match=text) as failure:
        lab.run(script, arguments=[argument])
    assert failure.value.recording.facts.status == "failed"
    assert capacity(failure.value.recording) == 2


def test_script_without_a_model_is_refused(script):
    with pytest.raises(EventsNotKept, match="did not run a SimPy environment"):
        lab.run(script.with_name("shop_settings.py"))


def test_file_that_only_defines_a_model_is_refused_with_the_name_of_its_function(tmp_path):
    file = tmp_path / "models.py"
    file.write_text(
        "def rate(): ...\n"
        "def bakery(seed=1): return Simulation(seed=seed)\n"
        "def guest(env): yield\n"
        "def _old(seed): return Simulation(seed=seed)\n"
    )
    for call in (lab.run, lambda path: lab.run(path, until=1), lab.sweep):
        with pytest.raises((EventsNotKept, ValueError), match=r"models\.py:bakery"):
            call(file)


def test_options_of_the_other_kind_of_model_are_refused(script):
    with pytest.raises(ValueError, match="until=5 applies only to a scenario"):
        lab.run(script, until=5)
    with pytest.raises(ValueError, match=r"warm_up=5 applies only to a .py script"):
        lab.run("first_run", warm_up=5)


def test_search_over_the_arguments_of_a_script_in_its_time_unit(script):
    two_customers = "[env.process(customer(env, till)) for _ in range(2)]"
    model = MODEL.replace("env.process(customer(env, till))", two_customers)
    script.write_text(model.replace("main(TILLS)", "main(int(sys.argv[1]))"))

    def shop(seed, tills):
        return lab.run(script, seed=seed, arguments=[tills], time_unit="minutes")

    found = lab.find(shop, "tills", [1, 2], "till.mean_wait", at_most="10s", workers=0)
    assert found.value == 2
