"""Each command that takes a scenario takes a function, and the folder of its run."""

import json

import pytest

from foundation_lab import lab
from tests.cli.running import command_line, process, refused
from tests.handed_over import KEY, MODEL, received, write_model

SHOP = "shop_file.py:shop"

COMMANDS = {
    "run {} --no-report --force": "made by shop(tills=3, rate=5, api_key='***')",
    "run {} --no-report --force --row-limit 20": "made by shop(tills=3, rate=5, api_key='***')",
    "run {} --keep aggregates --force": "made by shop(tills=3, rate=5, api_key='***')",
    "sweep {} --vary tills=1,2 --seeds 2 --workers 0 --page page.html": "2 settings · 2 seeds",
    "find {} tills=2..3 --at-most mean=5s --at-most users.error_rate=50% --workers 0": (
        "`tills=2` is the first value"
    ),
    "sensitivity {} tills=1..3 --trajectories 2 --workers 0": "tills",
    "gate {} --seeds 2 --at-least success=0.5 --workers 0": "shop passed",
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    with received(tmp_path_factory.mktemp("received")) as filled:
        yield filled


def typed(line, folder):
    return command_line(*line.split(), folder=folder)


@pytest.mark.parametrize("model", [f"{SHOP} --until 6 --set tills=3", f"monday --model {SHOP}"])
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.grid
def test_command_takes_a_function_or_its_run(folder, command, model):
    done = typed(f"{command.format(model)} --seed 4 --set rate=5 --set api_key={KEY}", folder)
    assert done.returncode == 0, done.stderr
    assert COMMANDS[command] in done.stdout
    assert "building" not in done.stdout
    assert KEY not in done.stdout + done.stderr
    files = (each for each in folder.rglob("*") if each.is_file())
    assert [each for each in files if KEY.encode() in each.read_bytes()] == []


@pytest.mark.parametrize(
    ("model", "reason"),
    [
        ("lost.py:shop", "lost.py: no such file"),
        ("shop_file.py:shoq", "did you mean 'shop'"),
        ("shop_file.py --until 6", " shop_file.py:shop"),
        (f"{SHOP} --until 6 --set rates=1", "Invalid argument for"),
        (SHOP, "--until 5m"),
        ("monday", "--model FILE.py:shop"),
        ("monday --model shop_file.py", "such as model.py:shop"),
        ("tills", "contains a sweep"),
    ],
)
@pytest.mark.parametrize("command", COMMANDS)
def test_mistake_is_refused_with_a_remedy(folder, command, model, reason):
    done = typed(command.format(model), folder)
    assert reason in refused(done._replace(stderr=done.stderr.replace("building\n", "")))


@pytest.mark.parametrize("function", ["broken", "fails_later"])
@pytest.mark.parametrize("command", ["run --no-report", "gate --at-most p99=1 --workers 0"])
def test_bug_is_not_taken_for_a_missed_limit(folder, command, function):
    done = typed(f"{command} shop_file.py:{function} --until 6 --set api_key={KEY}", folder)
    assert done.returncode == 3
    assert "shop_file.py, line" in done.stderr
    assert KEY not in done.stdout + done.stderr


@pytest.mark.parametrize(
    ("line", "code", "text"),
    [
        (f"gate {SHOP} --until 6 --seeds 2 --at-least success=1 --workers 0", 1, "shop failed"),
        (f"validate {SHOP} --set tills=4", 0, "valid (shop(tills=4, rate=7, api_key=''), seed 1)"),
        (f"validate {SHOP} --set tills=0", 2, "shop_file.py, line"),
        (f"compare {SHOP} --until 6 --workers 0", 0, "1 run of 6 s"),
        (f"compare {SHOP} monday", 2, "Pass two functions"),
        (f"check {SHOP} monday", 2, "Only a learned model"),
        (f"reproduce monday --model {SHOP}", 0, "identical"),
        (f"reproduce monday --model {SHOP} --set tills=1", 2, "use 'run'"),
        ("reproduce monday", 2, "--model FILE.py:shop"),
        (f"report monday --model {SHOP}", 0, "report.html"),
        ("run shop_file:shop", 2, " shop_file.py:shop"),
        ("report tills", 0, "report.html"),
        ("import tills", 2, "does not need to be imported"),
        ("learn tills", 2, "contains a sweep"),
    ],
)
def test_other_command_gives_its_verdict(folder, line, code, text):
    done = typed(line, folder)
    assert done.returncode == code, done.stderr
    assert text in done.stdout + done.stderr


def test_edited_function_is_a_regression_and_does_not_reproduce(folder):
    write_model(folder / "new", MODEL.replace("duration=1", "duration=4"))
    assert typed(f"compare {SHOP} new/{SHOP} --until 10", folder).returncode == 1
    assert typed(f"compare new/{SHOP} {SHOP} --until 10", folder).returncode == 0
    assert typed(f"reproduce monday --model new/{SHOP}", folder).returncode == 1


def test_key_is_supplied_to_reproduce_a_run(folder):
    done = typed(f"run {SHOP} --until 6 --set api_key={KEY} --out keyed --json", folder)
    assert json.loads(done.stdout)["run"]["call"] == "shop(tills=2, rate=7, api_key='***')"
    again = f"reproduce keyed --model {SHOP}"
    assert "--set api_key=VALUE" in refused(typed(again, folder))
    assert typed(f"{again} --set api_key={KEY}", folder).returncode == 0


def test_folder_of_a_scenario_is_replayed(tmp_path):
    lab.run("first_run", until=1, seed=5).save(tmp_path / "first")
    change = "services.db.concurrency=1"
    typed(f"run first --set {change} --out second --no-report -q", tmp_path)
    expected = lab.run("first_run", until=1, seed=5, overrides=change)
    assert lab.load(tmp_path / "second").digest == expected.digest


def test_workers_find_the_file_from_another_folder_and_leave_json_alone(folder, tmp_path):
    options = ["--vary=tills=1,2", "--seeds=2", "--until=6", "--workers=1", "--json"]
    done = process("sweep", folder / SHOP, *options, folder=tmp_path)
    assert "warning" not in done.stderr
    assert json.loads(done.stdout)["digest"] == lab.load(folder / "tills").digest
