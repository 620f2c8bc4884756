"""`foundation-lab run` with a SimPy script."""

import json

import pytest

from foundation_lab.recording.recording import Recording
from tests.cli.running import command_line, refused

SCRIPT = """
import os, sys, simpy

def patient():
    with nurse.request() as turn:
        yield turn
        yield env.timeout(30)
    assert "--fail" not in sys.argv, "no bandages"

print("opened with", sys.argv[1:])
os.chdir("..")
env = simpy.Environment()
nurse = simpy.Resource(env)
patients = [env.process(patient()) for _ in range(2)]
env.run(until=120)
"""


@pytest.fixture
def run(tmp_path):
    (tmp_path / "clinic.py").write_text(SCRIPT)
    return lambda *arguments: command_line("run", *arguments, folder=tmp_path)


def test_output_of_the_script_is_followed_by_the_bottleneck(run, tmp_path):
    done = run("clinic.py", "--seed", 4, "--", "--nurses", 3)
    own, answer = done.stdout.split("\n\n")[:2]
    assert (done.returncode, own) == (0, "opened with ['--nurses', '3']")
    assert answer.splitlines()[1].startswith("The bottleneck is `nurse` (capacity 1, 50 % busy)")
    assert "seed 4 · 120 time units simulated" in done.stdout
    assert "nurse 2 50 % 0.5 0.25 15 28.5 " in " ".join(done.stdout.split())
    (page,) = tmp_path.glob("runs/clinic-4-*/report.html")
    assert "The bottleneck is <code>nurse</code>" in page.read_text(encoding="utf-8")


def test_json_is_the_only_output_and_counts_from_the_warm_up(run):
    done = run("clinic.py", "--json", "--no-report", "--warm-up", 20)
    assert json.loads(done.stdout)["model_resources"][0]["utilisation"] == 0.4
    assert "opened with" in done.stderr


def test_failure_names_its_line_and_saves_the_recording(run, tmp_path):
    done = run("clinic.py", "--out", "saved", "--", "--fail")
    assert done.returncode == 3
    assert "error: clinic.py failed: AssertionError: no bandages (clinic.py, line 8)" in done.stderr
    assert Recording.load(tmp_path / "saved").facts.until == 30


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("clinic.py --until 5", "--until only applies to scenarios"),
        ("ward.py", "ward.py: no such script"),
        ("first_run --warm-up 5", "--warm-up only applies to a SimPy script"),
        ("first_run shop", "Unexpected argument 'shop'"),
    ],
)
def test_wrong_usage_is_refused(run, arguments, message):
    assert refused(run(*arguments.split())).startswith(message)
