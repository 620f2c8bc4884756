"""``foundation-lab fault-sweep``, and commands that rerun injected faults."""

import json

import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.cli.running import command_line, refused
from tests.experiments.fault_sweep import models

LIMITED = ("--at-most", "max=900ms")
ARGUMENTS = ("fault-sweep", "first_run", "--until", 6, "--seeds", 1, "--workers", 0, *LIMITED)


def test_command_gives_the_rows_of_python_and_writes_a_report(tmp_path):
    chosen = [
        "--fault",
        "pause",
        "--fault",
        "SlowDown(factor=2)",
        "--duration",
        "100ms",
        "--duration",
        "1",
    ]
    done = command_line(*ARGUMENTS, *chosen, "--json", folder=tmp_path)
    found = lab.fault_sweep(
        "first_run",
        until=6,
        seeds=1,
        at_most={"max": 0.9},
        faults=[fl.Pause(), fl.SlowDown(factor=2)],
        durations=[0.1, 1],
        workers=0,
    )
    assert found.frame["verdict"].to_list() == ["limit missed", "tolerated"]
    assert json.loads(done.stdout)["faults"] == found.frame.to_dicts()
    assert "limit missed from 1 s" in (tmp_path / "runs/first_run-faults/faults.html").read_text(
        "utf-8"
    )

    shown = command_line(*ARGUMENTS, *chosen, "--report", "faults.md", folder=tmp_path).stdout
    assert found.headline in shown
    assert found.frame["test"][0] in (tmp_path / "faults.md").read_text("utf-8")


def test_unknown_fault_is_refused(tmp_path):
    assert "cache_flush" in refused(command_line(*ARGUMENTS, "--fault", "melt", folder=tmp_path))


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_run_of_a_recording_keeps_its_injected_faults(keep, tmp_path):
    run = lab.run("first_run", until=2, inject=[fl.Outage(service="db", start=1)])
    run.save(tmp_path / "saved")
    done = command_line("run", "saved", "--keep", keep, "--json", folder=tmp_path)
    assert json.loads(done.stdout)["run"]["events"] == len(run)


@pytest.mark.parametrize("bug", [True, False])
def test_schedule_that_breaks_a_rule_fails_the_command(bug, tmp_path):
    model = f"{models.__file__}:till"
    options = ["--schedules", 20, "--target", "shop", "--target", "bank", "--set", f"bug={bug}"]
    arguments = ["fault-sweep", model, "--until", 12, "--workers", 0, "--json", *options]
    done = command_line(*arguments, folder=tmp_path)
    answer = json.loads(done.stdout)
    assert (done.returncode, answer["schedules"], len(answer["rules"])) == (bug, 20, bug)
    assert (answer["passed"], answer["single_faults"]) == (not bug, 8)
    assert (tmp_path / "runs/till-faults/faults.html").exists()
    for rule in answer["rules"]:
        assert repr(model) in rule["test"]


@pytest.mark.parametrize(
    ("trouble", "code", "headline"),
    [
        ("raise KeyboardInterrupt", 130, "Partial result of an interrupted search: no rule"),
        ("1 / 0", 3, "No rule was broken in 4 of 5 schedules and"),
    ],
)
def test_incomplete_search_does_not_succeed(trouble, code, headline, tmp_path):
    (tmp_path / "flaky.py").write_text(
        "from tests.experiments.fault_sweep.models import till\n"
        "def model(seed=1):\n"
        f"    if seed == 4: {trouble}\n"
        "    return till(seed)\n"
    )
    options = ["--until", 4, "--schedules", 5, "--workers", 0]
    done = command_line("fault-sweep", "flaky.py:model", *options, folder=tmp_path)
    assert done.returncode == code
    assert done.stdout.splitlines()[1].startswith(headline)
